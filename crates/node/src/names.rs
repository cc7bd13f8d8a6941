//! Looks up the host names of next hops in the background.
//!
//! - Only addresses that the socket can send to are used.
//! - What was found is kept for 30 s, and is still used while the name is looked up again.
//!   Strangers name hosts too, and a slow name must not delay the next hops of others.
//! - Datagrams for a name that is looked up for the first time wait, up to a limit; SIP repeats the
//!   others.

mod dns;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::mpsc;
use vocab::Instant;

use crate::event::Event;
use crate::place::{Query, Server};
use dns::Dns;

const KEPT_FOR: Duration = Duration::from_secs(30);
/// A name that was not found is asked for again after this.
const FAILED_FOR: Duration = Duration::from_secs(2);
const NAMES_MAX: usize = 1_024;
const WAITING_MAX: usize = 64;
/// Bytes that wait, for all names together.
const WAITING_BYTES_MAX: usize = 8 << 20;
/// Longest host name (RFC 1035 section 2.3.4).
const NAME_BYTES_MAX: usize = 255;
/// Addresses of one name that are used.
const ADDRESSES_MAX: usize = 8;

/// The IP versions that SIP can be sent by.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Family {
    /// The socket takes one version: IPv4, or IPv6.
    Only { v4: bool },
    /// A balancer sends, whose socket is not known here: addresses of this version come first.
    First { v4: bool },
    /// The socket takes both.
    Both,
}

impl Family {
    /// The addresses that can be used, best first.
    fn of(self, mut found: Vec<Server>) -> Vec<Server> {
        match self {
            Self::Only { v4 } => found.retain(|one| one.place.addr.is_ipv4() == v4),
            Self::First { v4 } => {
                found.sort_by_key(|one| (one.rank, one.place.addr.is_ipv4() != v4))
            }
            Self::Both => {}
        }
        found.truncate(ADDRESSES_MAX);
        found
    }
}

/// What is known of a name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Found {
    /// Its addresses, one at least.
    At(Vec<Server>),
    /// It is being looked up for the first time.
    Later,
    /// It does not exist, or has no address that the socket can send to.
    Nowhere,
}

/// A datagram that waits for its name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Waiting {
    pub(crate) attempt: u8,
    pub(crate) bytes: Bytes,
}

pub(crate) struct Names {
    known: BTreeMap<Query, Name>,
    dns: Dns,
    events: mpsc::Sender<Event>,
    family: Family,
    waiting_bytes: usize,
    dropped: u64,
}

enum Name {
    /// Being looked up; these wait for it.
    Asked { waiting: Vec<Waiting> },
    /// Looked up; nothing was found when the list is empty.
    Known { found: Vec<Server>, until: Instant, is_asked_again: bool },
}

impl Names {
    pub(crate) fn new(events: mpsc::Sender<Event>, family: Family, servers: &[SocketAddr]) -> Self {
        let dns = Dns::new(servers.to_vec());
        Self { known: BTreeMap::new(), dns, events, family, waiting_bytes: 0, dropped: 0 }
    }

    /// Sets whether NAPTR and SRV records may lead to SCTP.
    pub(crate) fn with_sctp(mut self, may_choose: bool) -> Self {
        self.dns.may_choose_sctp = may_choose;
        self
    }

    /// The addresses of `name`. While it is looked up for the first time `datagram` is kept, if
    /// there is one and room for it.
    pub(crate) fn find(&mut self, now: Instant, name: &Query, datagram: Option<Waiting>) -> Found {
        if name.name.len() > NAME_BYTES_MAX {
            return self.nowhere(datagram);
        }
        if let Some(ip) = name.ip() {
            return Found::At(vec![name.at(ip)]);
        }
        match self.known.get_mut(name) {
            Some(Name::Known { found, until, is_asked_again })
                if now < *until || !found.is_empty() =>
            {
                let found = found.clone();
                if now >= *until && !std::mem::replace(is_asked_again, true) {
                    self.look_up(name.clone(), found.iter().any(|one| one.weight.is_some()));
                }
                return if found.is_empty() { self.nowhere(datagram) } else { Found::At(found) };
            }
            Some(Name::Asked { .. }) => {}
            Some(Name::Known { .. }) | None => {
                let bytes = datagram.as_ref().map_or(0, |datagram| datagram.bytes.len());
                if self.waiting_bytes + bytes > WAITING_BYTES_MAX || !self.has_room(now) {
                    self.dropped += u64::from(datagram.is_some());
                    return Found::Later;
                }
                self.known.insert(name.clone(), Name::Asked { waiting: Vec::new() });
                self.look_up(name.clone(), false);
            }
        }
        if let Some(datagram) = datagram {
            self.keep(name, datagram);
        }
        Found::Later
    }

    fn nowhere(&mut self, datagram: Option<Waiting>) -> Found {
        self.dropped += u64::from(datagram.is_some());
        Found::Nowhere
    }

    fn keep(&mut self, name: &Query, datagram: Waiting) {
        let fits = self.waiting_bytes + datagram.bytes.len() <= WAITING_BYTES_MAX;
        match self.known.get_mut(name) {
            Some(Name::Asked { waiting }) if fits && waiting.len() < WAITING_MAX => {
                self.waiting_bytes += datagram.bytes.len();
                waiting.push(datagram);
            }
            Some(Name::Asked { .. } | Name::Known { .. }) | None => self.dropped += 1,
        }
    }

    /// Takes what was found; returns what waited for it.
    pub(crate) fn note(&mut self, now: Instant, name: &Query, found: Vec<Server>) -> Vec<Waiting> {
        // It was let go while it was looked up again.
        let Some(before) = self.known.get_mut(name) else { return Vec::new() };
        let was_found = !found.is_empty();
        let found = self.family.of(found);
        if was_found && found.is_empty() {
            tracing::debug!(%name, "only addresses of another IP version are found");
            let host = String::from_utf8_lossy(&name.name);
            let name = crate::discreet::host(&host);
            tracing::warn!(%name, "a host has no address of the IP version that SIP is sent by");
        }
        let until = now + if found.is_empty() { FAILED_FOR } else { KEPT_FOR };
        if found.is_empty()
            && let Name::Known { found: _, until: before, is_asked_again } = before
        {
            // What was found before is the best that is known.
            (*before, *is_asked_again) = (until, false);
            return Vec::new();
        }
        let known = Name::Known { found, until, is_asked_again: false };
        let Name::Asked { waiting } = std::mem::replace(before, known) else {
            return Vec::new();
        };
        self.waiting_bytes -= waiting.iter().map(|datagram| datagram.bytes.len()).sum::<usize>();
        waiting
    }

    /// Datagrams whose name was not found or had no room to wait.
    pub(crate) fn dropped(&self) -> u64 {
        self.dropped
    }

    fn has_room(&mut self, now: Instant) -> bool {
        if self.known.len() >= NAMES_MAX {
            self.known.retain(|_, name| match name {
                Name::Asked { .. } => true,
                // Longer than its time: a next hop in use is not to make room for a flood.
                Name::Known { found, until, .. } if found.is_empty() => now < *until,
                Name::Known { until, .. } => now < *until + KEPT_FOR,
            });
        }
        self.known.len() < NAMES_MAX
    }

    fn look_up(&self, name: Query, had_srv: bool) {
        let (events, dns) = (self.events.clone(), self.dns.clone());
        tokio::spawn(async move {
            let found = dns.locate(&name, had_srv).await;
            // The owner is gone only when the process ends.
            drop(events.send(Event::Resolved { name, found }).await);
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const V4: Family = Family::Only { v4: true };

    fn query(host: &str) -> Query {
        Query::read(&format!("{host}:5060")).unwrap()
    }

    fn server(ip: &str) -> Server {
        query("any").at(ip.parse().unwrap())
    }

    fn datagram(attempt: u8, bytes: &Bytes) -> Option<Waiting> {
        Some(Waiting { attempt, bytes: bytes.clone() })
    }

    #[tokio::test(flavor = "current_thread")]
    async fn what_waited_for_a_name_leaves_when_it_is_found() {
        let (events, mut inbox) = crate::event::channel();
        let mut names = Names::new(events, V4, &[]);
        let (name, bytes) = (query("localhost"), Bytes::from_static(b"INVITE"));
        assert_eq!(names.find(Instant(1), &name, datagram(0, &bytes)), Found::Later);
        assert_eq!(names.find(Instant(1), &name, datagram(1, &bytes)), Found::Later);
        let Some(Event::Resolved { name, found }) = inbox.recv().await else { panic!("no answer") };
        assert!(found.iter().all(|one| one.place.addr.ip().is_loopback()) && !found.is_empty());
        let ready = names.note(Instant(2), &name, found);
        assert_eq!(ready.iter().map(|waiting| waiting.attempt).collect::<Vec<_>>(), [0, 1]);
        let here = Found::At(vec![server("127.0.0.1")]);
        assert_eq!(names.find(Instant(3), &name, datagram(0, &bytes)), here);
    }

    #[tokio::test(flavor = "current_thread")]
    async fn an_address_needs_no_look_up_and_a_flood_of_names_is_bounded() {
        let (events, _inbox) = crate::event::channel();
        let mut names = Names::new(events, V4, &[]);
        let bytes = Bytes::from_static(b"INVITE");
        let v6 = names.find(Instant(1), &query("[::1]"), datagram(0, &bytes));
        assert_eq!(v6, Found::At(vec![server("::1")]));
        for n in 0..2 * NAMES_MAX {
            let name = query(&format!("host{n}.invalid"));
            names.find(Instant(1), &name, datagram(0, &bytes));
        }
        assert_eq!(names.known.len(), NAMES_MAX);
        assert_eq!(names.dropped(), NAMES_MAX as u64);
    }

    #[tokio::test(flavor = "current_thread")]
    async fn only_addresses_that_the_socket_can_send_to_are_used() {
        let found = || ["2001:db8::1", "192.0.2.1", "192.0.2.2"].map(server);
        let [v6, one, two] = found();
        for (family, expect) in [
            (V4, vec![one, two]),
            (Family::Only { v4: false }, vec![v6]),
            (Family::First { v4: true }, vec![one, two, v6]),
            (Family::First { v4: false }, vec![v6, one, two]),
            (Family::Both, vec![v6, one, two]),
        ] {
            let (events, _inbox) = crate::event::channel();
            let mut names = Names::new(events, family, &[]);
            let name = query("both.invalid");
            assert_eq!(names.find(Instant(1), &name, None), Found::Later);
            assert!(names.note(Instant(1), &name, found().to_vec()).is_empty());
            assert_eq!(names.find(Instant(1), &name, None), Found::At(expect), "{family:?}");
        }
        let (events, _inbox) = crate::event::channel();
        let mut names = Names::new(events, V4, &[]);
        let (name, bytes) = (query("six.invalid"), Bytes::from_static(b"INVITE"));
        assert_eq!(names.find(Instant(1), &name, datagram(0, &bytes)), Found::Later);
        assert_eq!(names.note(Instant(1), &name, vec![v6]).len(), 1);
        assert_eq!(names.find(Instant(1), &name, datagram(0, &bytes)), Found::Nowhere);
        assert_eq!(names.dropped(), 1);
    }

    #[tokio::test(flavor = "current_thread")]
    async fn a_name_that_was_found_waits_for_no_other_look_up() {
        let (events, mut inbox) = crate::event::channel();
        let mut names = Names::new(events, V4, &[]);
        let (name, bytes) = (query("localhost"), Bytes::from_static(b"INVITE"));
        assert_eq!(names.find(Instant(1), &name, datagram(0, &bytes)), Found::Later);
        assert!(matches!(inbox.recv().await, Some(Event::Resolved { .. })));
        let ip = server("192.0.2.1");
        assert_eq!(names.note(Instant(1), &name, vec![ip]).len(), 1);
        let later = Instant(1) + KEPT_FOR;
        for n in 0..2 * NAMES_MAX {
            let name = query(&format!("host{n}.invalid"));
            names.find(later, &name, datagram(0, &bytes));
        }
        let find = |names: &mut Names| names.find(later, &name, datagram(0, &bytes));
        assert_eq!(find(&mut names), Found::At(vec![ip]), "and is looked up beside");
        assert!(names.note(later, &name, Vec::new()).is_empty());
        assert_eq!(find(&mut names), Found::At(vec![ip]), "until it is found anew");
    }

    #[tokio::test(flavor = "current_thread")]
    async fn what_waits_for_names_is_bounded_in_bytes() {
        let (events, _inbox) = crate::event::channel();
        let mut names = Names::new(events, V4, &[]);
        let bytes = Bytes::from(vec![b'x'; 60_000]);
        for n in 0..200 {
            let name = query(&format!("host{n}.invalid"));
            names.find(Instant(1), &name, datagram(0, &bytes));
            names.find(Instant(1), &name, datagram(0, &bytes));
        }
        let held = names.known.values().map(|name| match name {
            Name::Asked { waiting } => waiting.iter().map(|waiting| waiting.bytes.len()).sum(),
            Name::Known { .. } => 0,
        });
        assert!(held.sum::<usize>() <= WAITING_BYTES_MAX);
        assert_eq!(names.dropped(), 400 - (WAITING_BYTES_MAX / 60_000) as u64);
        for n in 0..200 {
            let name = query(&format!("host{n}.invalid"));
            let _ = names.note(Instant(2), &name, Vec::new());
        }
        assert_eq!(names.waiting_bytes, 0);
    }
}
