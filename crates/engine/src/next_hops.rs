//! Next hops: which address a request for a name goes to, and which addresses are alive.
//!
//! A host name may have several addresses, and a group in the configuration has several hosts. An
//! engine puts them in order: first the server that has a trunk's registration, then those that are
//! alive, and within a group by weight. If a request gets no answer, or 503, its next attempt gets
//! the next address (RFC 3263 §4.3).
//!
//! The members of groups are watched with OPTIONS; about other addresses, only the experience of
//! calls is known. An address counts once for each transport.
//!
//! Each trunk is a group, so there may be thousands. Nothing here visits them all: groups and
//! watches wait in the order in which they are due, and one wake takes a few of each.
//!
//! Deliberately absent: where a request went. Its transaction stores that
//! ([`call::Call::choose_addresses`]), because another engine may repeat it.

mod choosing;
mod groups;
mod names;
mod order;
mod query;
mod registrar;
mod watch;
mod watches;

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use call::TransportAddress;
use hashbrown::HashMap;
use vocab::{EngineId, Instant, Peer, SiteId, TokenSecret, Transport};

use groups::Known;
use names::Names;
pub(crate) use names::Waiting;
pub use query::{Query, Server};
use registrar::Registrar;
pub use watch::Standing;
use watch::Watch;
use watches::Watches;

/// An address that a call went past is tried last for so long, or until it answers an OPTIONS.
const DOUBTED_FOR: Duration = Duration::from_secs(30);
/// What one wake does at most: groups that it renews, names that it has looked up, and OPTIONS.
const RENEWALS_MAX: usize = 64;
const LOOK_UPS_MAX: usize = 8;
const OPTIONS_MAX: usize = 16;
/// The pause after a wake that has left work undone.
const PAUSE: Duration = Duration::from_millis(10);
/// A group that is no longer configured is kept for so long, for the calls that ring there.
const RETIRED_FOR: Duration = Duration::from_secs(3_600);
/// Addresses of which is known what calls found out.
const MARKS_MAX: usize = 1_024;
/// Addresses that are used of a name outside the groups, which a stranger may have chosen.
const UNGROUPED_ADDRESSES_MAX: usize = 8;
/// Requests to one address that can be answered when it refuses them.
const UNHEARD_MAX: usize = 64;

/// Next hops under one name, as they are configured.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Group {
    /// What routes call it. The group of a trunk has the trunk's name.
    pub name: Bytes,
    /// Its members.
    pub hops: Vec<Hop>,
    /// Pause between two OPTIONS to each of them; they are not watched when absent.
    pub watch_every: Option<Duration>,
    /// The hops are a tenant's trunk, so their silence must move nobody else's calls.
    pub is_of_tenant: bool,
}

/// One next hop of a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hop {
    /// Its host.
    pub at: Query,
    /// Its share of the calls; the hops of a group stand in order where none has a weight.
    pub weight: Option<u32>,
}

impl Hop {
    /// The hop as it stands in a URI.
    fn label(&self) -> String {
        self.at.to_string()
    }
}

/// Who asks, in an OPTIONS.
#[derive(Clone, Debug)]
pub(crate) struct Asker {
    pub(crate) secret: TokenSecret,
    pub(crate) site: SiteId,
    pub(crate) engine: EngineId,
    /// `host:port` in Via and From.
    pub(crate) edge: String,
}

/// What happened, counted since the start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, derive_more::AddAssign)]
pub struct Counts {
    /// Requests that went to another address, as the one before did not answer or refused.
    pub went_on: u64,
    /// Requests that were refused by the host they were sent to, where nobody listens.
    pub refused: u64,
    /// Requests that had nowhere to go.
    pub unreachable: u64,
    /// Messages whose host name was not found, or that had no room to wait for it.
    pub names_dropped: u64,
    /// Names outside the groups that were found with more addresses than are used.
    pub names_truncated: u64,
}

/// What has changed of the next hops, as an engine sees them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Picture {
    /// Every address of each group that has changed, by its name. A group that is gone has none.
    pub seen: BTreeMap<String, Vec<Seen>>,
    /// What was judged anew since the last picture.
    pub news: Vec<News>,
}

impl Picture {
    /// Brings the names of the groups up to date whose servers are all silent or unwilling.
    pub(crate) fn note_dead(&self, dead: &mut BTreeSet<String>) {
        for (group, servers) in &self.seen {
            let mut standings = servers.iter().filter_map(|server| server.standing).peekable();
            let is_dead = standings.peek().is_some()
                && standings.all(|(it, _)| matches!(it, Standing::Silent | Standing::Unwilling));
            if is_dead {
                dead.insert(group.clone());
            } else {
                dead.remove(group);
            }
        }
    }
}

/// One address of a next hop.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Seen {
    /// The name of its group.
    pub group: String,
    /// The next hop, as it stands in a URI.
    pub hop: String,
    /// `None` while its name has no address.
    pub address: Option<SocketAddr>,
    /// How it is reached.
    pub transport: Transport,
    /// How it is judged, and since when; `None` where it is not watched.
    pub standing: Option<(Standing, Instant)>,
}

/// A next hop that is judged anew.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct News {
    /// The next hop, as it stands in a URI.
    pub hop: String,
    /// Which of its addresses.
    pub address: TransportAddress,
    /// The judgement.
    pub standing: Standing,
}

/// What calls found out about an address that is one of several.
#[derive(Debug, Default)]
struct Mark {
    /// When something last came from there.
    heard_at: Instant,
    /// It is tried last until then.
    doubted_until: Instant,
    /// Requests since it was heard that could go elsewhere.
    unheard: Vec<Bytes>,
}

/// See the module.
#[derive(Debug)]
pub(crate) struct Hops {
    asker: Asker,
    groups: HashMap<Bytes, Known>,
    /// When groups are renewed or forgotten, each with its name.
    due: BTreeSet<(Instant, Bytes)>,
    /// The groups that have each host name.
    members: BTreeMap<Query, BTreeSet<Bytes>>,
    /// The groups of trunks that are registered, each with the server that has the registration.
    registrars: HashMap<Bytes, Registrar>,
    names: Names,
    watches: Watches,
    marks: BTreeMap<TransportAddress, Mark>,
    paused_until: Instant,
    wake_at: Instant,
    /// The groups that the next picture has.
    untold: BTreeSet<Bytes>,
    pub(crate) counts: Counts,
}

impl Hops {
    /// Its first [`Self::wake`] is due at once.
    pub(crate) fn new(asker: Asker, groups: &[Group], counts: Counts) -> Self {
        let mut hops = Self {
            asker,
            groups: HashMap::new(),
            due: BTreeSet::new(),
            members: BTreeMap::new(),
            registrars: HashMap::new(),
            names: Names::default(),
            watches: Watches::default(),
            marks: BTreeMap::new(),
            paused_until: Instant(0),
            wake_at: Instant::NEVER,
            untold: BTreeSet::new(),
            counts,
        };
        hops.change(Instant(0), &[], groups);
        hops
    }

    pub(crate) fn counts(&self) -> Counts {
        Counts { names_dropped: self.counts.names_dropped + self.names.dropped, ..self.counts }
    }

    pub(crate) fn set_secret(&mut self, secret: &TokenSecret) {
        self.asker.secret.clone_from(secret);
    }

    /// Works out [`Self::wake_at`], which the engine reads with every message.
    fn plan_wake(&mut self) {
        let group = self.due.first().map_or(Instant::NEVER, |(at, _)| *at);
        self.wake_at = group.min(self.watches.wake_at()).max(self.paused_until);
    }

    /// When [`Self::wake`] has something to do.
    pub(crate) fn wake_at(&self) -> Instant {
        self.wake_at
    }

    /// The host name by which `place` was found, in `group` or in any group.
    pub(crate) fn name_of(&self, group: Option<&Bytes>, place: TransportAddress) -> Option<Bytes> {
        let known = self.groups.get(group.or_else(|| self.watches.groups_at(place).next())?)?;
        let mut hops = known.group.hops.iter().zip(&known.addresses);
        let (hop, _) = hops.find(|(_, servers)| servers.iter().any(|one| one.place == place))?;
        hop.at.ip().is_none().then(|| hop.at.name.clone())
    }

    /// The host name that `place` has to prove over TLS, if it was chosen for `name`.
    pub(crate) fn host_of(&self, name: Bytes, place: TransportAddress) -> Option<Bytes> {
        if self.groups.contains_key(&name) {
            return self.name_of(Some(&name), place);
        }
        let query = Query { name, port: place.addr.port(), choice: call::Choice::default() };
        query.ip().is_none().then_some(query.name)
    }

    /// What is known of an address that is one of several; `None` when there is no room.
    fn mark(&mut self, now: Instant, address: TransportAddress) -> Option<&mut Mark> {
        if self.marks.len() >= MARKS_MAX && !self.marks.contains_key(&address) {
            self.marks.retain(|_, mark| now < mark.doubted_until);
            if self.marks.len() >= MARKS_MAX {
                return None;
            }
        }
        Some(self.marks.entry(address).or_default())
    }

    /// Hears what came from outside. True when no call is to hear it, because it answers an OPTIONS
    /// of ours.
    pub(crate) fn hear(&mut self, now: Instant, source: Peer, bytes: &[u8]) -> bool {
        if self.marks.is_empty() && self.watches.is_empty() {
            return false;
        }
        let place = TransportAddress::from(source);
        // Only the answer of an edge that could open no connection comes without one. The edge
        // answers each request, so none is answered here.
        if source.transport.is_stream() && source.connection().is_none() {
            self.refuse(now, place);
            return watch::answer(bytes).is_some_and(|(branch, _)| {
                self.watches.get(&place).is_some_and(|watch| watch.has_asked(branch))
            });
        }
        if let Some(mark) = self.marks.get_mut(&place) {
            mark.heard_at = now;
            mark.unheard.clear();
        }
        if self.watches.is_empty() {
            return false;
        }
        let Some((branch, status)) = watch::answer(bytes) else { return false };
        let Some(address) = self.watches.answered(now, branch, status) else { return false };
        if let Some(mark) = self.marks.get_mut(&address) {
            mark.heard_at = now;
            mark.doubted_until = now;
        }
        true
    }

    /// Nobody listens at `address`. Returns the requests that can go elsewhere: their calls
    /// need not wait for an answer.
    pub(crate) fn refuse(&mut self, now: Instant, address: TransportAddress) -> Vec<Bytes> {
        self.watches.refused(now, address);
        let Some(mark) = self.marks.get_mut(&address) else { return Vec::new() };
        mark.doubted_until = now + DOUBTED_FOR;
        self.counts.refused += mark.unheard.len() as u64;
        std::mem::take(&mut mark.unheard)
    }

    /// Asks those whose turn it is; returns the OPTIONS to send.
    pub(crate) fn wake(&mut self, now: Instant) -> Vec<(TransportAddress, Bytes)> {
        if now < self.wake_at {
            return Vec::new();
        }
        for _ in 0..RENEWALS_MAX {
            match self.due.first() {
                Some((at, name)) if *at <= now && self.names.asks.len() < LOOK_UPS_MAX => {
                    self.renew(now, &name.clone());
                }
                Some(_) | None => break,
            }
        }
        let sent = self.watches.wake(now, &self.asker, OPTIONS_MAX);
        self.plan_wake();
        if self.wake_at <= now {
            self.paused_until = now + PAUSE;
            self.plan_wake();
        }
        sent
    }

    /// Takes the servers of a name, which may be one of the groups'. Returns what waited for it.
    pub(crate) fn note_found(
        &mut self,
        now: Instant,
        name: &Query,
        mut found: Vec<Server>,
        is_partial: bool,
    ) -> Vec<Waiting> {
        let is_member = self.members.contains_key(name);
        if !is_member && found.len() > UNGROUPED_ADDRESSES_MAX {
            self.counts.names_truncated += 1;
            found.truncate(UNGROUPED_ADDRESSES_MAX);
        }
        let waited = self.names.note(now, name, found, is_partial);
        self.renew_groups_with(now, name);
        waited
    }

    /// Whether [`Self::take_asks`] or [`Self::take_picture`] has news between two wakes.
    pub(crate) fn has_outputs(&self) -> bool {
        !self.names.asks.is_empty() || !self.untold.is_empty() || self.watches.has_changed()
    }

    /// The names to look up, and whether each had SRV records the last time.
    pub(crate) fn take_asks(&mut self) -> Vec<(Query, bool)> {
        std::mem::take(&mut self.names.asks)
    }

    /// What has changed since the last picture, if anything has.
    pub(crate) fn take_picture(&mut self) -> Option<Picture> {
        let (addresses, news) = self.watches.take_changes();
        for address in addresses {
            self.untold.extend(self.watches.groups_at(address).cloned());
        }
        if self.untold.is_empty() && news.is_empty() {
            return None;
        }
        let mut seen = BTreeMap::new();
        for name in std::mem::take(&mut self.untold) {
            let of_group = self.groups.get(&name).map(|known| known.seen(&self.watches));
            seen.insert(String::from_utf8_lossy(&name).into(), of_group.unwrap_or_default());
        }
        Some(Picture { seen, news })
    }
}

#[cfg(test)]
mod tests;
