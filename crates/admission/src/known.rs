//! What the stage has learnt of users and of where their phones are, and when it asks again.
//!
//! Names that the directory does not know are kept apart from users, so that made-up names push no
//! user out. The directory is asked about both kinds equally often, so that the time of an answer
//! does not show whether a user exists.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use hashbrown::HashMap;
use sip_message::StatusCode;
use vocab::{Instant, TokenSecret};

use crate::recent::Recent;
use crate::stats::Stats;
use crate::user::{Name, User};
use crate::verdict::{Arrived, Question, Refusal, Stop};

/// For how long an answer is believed without asking again.
const FRESH_FOR: Duration = Duration::from_secs(2);
/// How long a request waits for an answer that it can do without; less than T1.
const PATIENCE: Duration = Duration::from_millis(300);
/// How long it waits for a user who was never heard of.
const WAIT_MAX: Duration = Duration::from_secs(2);
/// Entries that are always remembered: of users, and of what strangers can make up.
const USERS_LEAST: usize = 100_000;
const OTHERS_LEAST: usize = 10_000;
/// Phones of one user.
const PHONES_MAX: usize = 16;
/// For how long a phone that was found in a user's record counts as registered.
const FOUND_FOR: Duration = Duration::from_secs(60);
/// Senders are hashed into so many lanes, and each lane has one record read in a second.
const LANES: usize = 256;

/// How near a sender is to a registered phone of a user.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Nearness {
    Elsewhere,
    SameHost,
    SamePort,
}

/// The phones of one user.
struct Phones {
    domain: u64,
    /// The phones count for as long as the domain has had so many departures.
    departures: u32,
    /// Where each phone is, and until when.
    places: Vec<(SocketAddr, Instant)>,
}

pub(crate) struct Known {
    secret: TokenSecret,
    /// Each with the moment of the answer.
    users: Recent<(Instant, Arc<User>)>,
    nobodies: Recent<Instant>,
    /// By user.
    phones: Recent<Phones>,
    /// By domain: how many tenants have left it. Only the operator can add to this.
    departures: HashMap<u64, u32>,
    /// By host, and by host and port: the user who has registered from there last.
    hosts: Recent<u64>,
    /// By user: when the record was asked for, and whether it has been read since.
    readings: Recent<(Instant, bool)>,
    /// When each lane may read again. Emergency calls have lanes of their own.
    lanes: Vec<Instant>,
}

impl Known {
    pub(crate) fn new(secret: TokenSecret) -> Self {
        Self {
            secret,
            users: Recent::new(USERS_LEAST),
            nobodies: Recent::new(OTHERS_LEAST),
            phones: Recent::new(USERS_LEAST),
            departures: HashMap::new(),
            hosts: Recent::new(2 * USERS_LEAST),
            readings: Recent::new(OTHERS_LEAST),
            lanes: vec![Instant(0); 2 * LANES],
        }
    }

    pub(crate) fn key(&self, name: &Name) -> u64 {
        self.secret.authenticate(&[b"user", name.name.as_bytes(), name.domain.as_bytes()])
    }

    /// An IPv6 host may use any address of its /64 (RFC 8981).
    pub(crate) fn host_key(&self, ip: IpAddr) -> u64 {
        match ip.to_canonical() {
            IpAddr::V4(ip) => self.secret.authenticate(&[b"host", &ip.octets()]),
            IpAddr::V6(ip) => self.secret.authenticate(&[b"host", &ip.octets()[..8]]),
        }
    }

    pub(crate) fn note_user(&mut self, now: Instant, name: &Name, user: Option<Arc<User>>) {
        let key = self.key(name);
        self.users.take(key);
        self.nobodies.take(key);
        match user {
            Some(user) => {
                if user.name != name.name {
                    self.users.put(self.key(&user.own_name()), (now, user.clone()));
                }
                self.users.put(key, (now, user));
            }
            None => self.nobodies.put(key, now),
        }
    }

    pub(crate) fn forget_user(&mut self, name: &Name) {
        self.users.take(self.key(name));
    }

    /// The phones of a tenant that is gone must not pass for those of the next one with its domain.
    pub(crate) fn forget_phones_of(&mut self, domain: &str) {
        let domain = self.domain_key(domain);
        *self.departures.entry(domain).or_default() += 1;
    }

    fn domain_key(&self, domain: &str) -> u64 {
        self.secret.authenticate(&[b"domain", domain.as_bytes()])
    }

    fn departures_from(&self, domain: u64) -> u32 {
        self.departures.get(&domain).copied().unwrap_or_default()
    }

    fn are_current(&self, phones: &Phones) -> bool {
        phones.departures == self.departures_from(phones.domain)
    }

    /// The user of this name. An old answer is used only when no new one comes in time: the user
    /// may have been removed since.
    pub(crate) fn user(
        &self,
        arrived: &Arrived,
        name: &Name,
        stats: &mut Stats,
    ) -> Result<Option<Arc<User>>, Stop> {
        let key = self.key(name);
        let user = self.users.get(key).map(|(at, user)| (*at, Some(user.clone())));
        let heard = user.or(self.nobodies.get(key).map(|at| (*at, None)));
        let until = arrived.since + if heard.is_some() { PATIENCE } else { WAIT_MAX };
        match heard {
            Some((at, user)) if arrived.since < at + FRESH_FOR || arrived.now >= until => Ok(user),
            None if arrived.now >= until => {
                stats.no_directory += 1;
                let refusal = Refusal::new(StatusCode::SERVICE_UNAVAILABLE, "Directory Is Away");
                Err(refusal.retry_after(Duration::from_secs(5 + arrived.id % 6)).into())
            }
            Some(_) | None => Err(Stop::Waits(Question::WhoIs(name.clone()), until)),
        }
    }

    /// The user however old the answer is, for an emergency call, which waits only briefly.
    pub(crate) fn last_heard_of(
        &self,
        arrived: &Arrived,
        name: &Name,
    ) -> Result<Option<&User>, Stop> {
        let key = self.key(name);
        // A slow record must leave the directory its time, or the call would show no number.
        let until = match self.readings.get(key) {
            Some((read_at, true)) => arrived.since.max(*read_at) + PATIENCE,
            Some(_) | None => arrived.since + PATIENCE,
        };
        match self.users.get(key) {
            None if self.nobodies.get(key).is_none() && arrived.now < until => {
                Err(Stop::Waits(Question::WhoIs(name.clone()), until))
            }
            heard => Ok(heard.map(|(_, user)| &**user)),
        }
    }

    /// Whether a user has the number that an emergency call dials. A directory that is away gets
    /// half the patience, so that time is left to find the caller's registration.
    pub(crate) fn is_user(&self, arrived: &Arrived, name: &Name) -> Result<bool, Stop> {
        let key = self.key(name);
        let user = self.users.get(key);
        let heard_at = user.map(|(at, _)| at).or(self.nobodies.get(key));
        let is_fresh = heard_at.is_some_and(|at| arrived.since < *at + FRESH_FOR);
        let until = arrived.since + PATIENCE / 2;
        if !is_fresh && arrived.now < until {
            return Err(Stop::Waits(Question::WhoIs(name.clone()), until));
        }
        Ok(user.is_some())
    }

    /// Whether the caller of an emergency call is locked. It waits as [`Self::is_user`] does.
    pub(crate) fn is_locked(&self, arrived: &Arrived, name: &Name) -> Result<bool, Stop> {
        let heard = self.users.get(self.key(name));
        match heard {
            // The stage forgets a user who gets locked, so an old answer will do.
            Some((_, user)) => Ok(user.is_locked),
            None => self.is_user(arrived, name).map(|_| false),
        }
    }

    pub(crate) fn note_phone(&mut self, name: &Name, at: SocketAddr, until: Instant) {
        let (key, at) = (self.key(name), SocketAddr::new(at.ip().to_canonical(), at.port()));
        let known = self.phones.take(key).filter(|phones| self.are_current(phones));
        let mut phones = known.unwrap_or_else(|| {
            let domain = self.domain_key(&name.domain);
            Phones {
                domain,
                departures: self.departures_from(domain),
                places: Vec::with_capacity(1),
            }
        });
        phones.places.retain(|(other, _)| *other != at);
        phones.places.truncate(PHONES_MAX - 1);
        phones.places.insert(0, (at, until));
        self.phones.put(key, phones);
        let host = self.host_key(at.ip());
        self.hosts.put(host, key);
        self.hosts.put(host ^ u64::from(at.port()), key);
    }

    pub(crate) fn note_reading(&mut self, now: Instant, name: &Name, sources: &[SocketAddr]) {
        let key = self.key(name);
        self.readings.put(key, (now, true));
        for source in sources {
            if self.remembered(now, key, *source) != Nearness::SamePort {
                self.note_phone(name, *source, now + FOUND_FOR);
            }
        }
    }

    fn remembered(&self, now: Instant, user: u64, sender: SocketAddr) -> Nearness {
        let known = self.phones.get(user).filter(|phones| self.are_current(phones));
        let phones = known.into_iter().flat_map(|phones| &phones.places);
        let near =
            phones.filter(|(at, until)| now < *until && at.ip() == sender.ip().to_canonical());
        let nearness = near.map(|(at, _)| match at.port() == sender.port() {
            true => Nearness::SamePort,
            false => Nearness::SameHost,
        });
        nearness.max().unwrap_or(Nearness::Elsewhere)
    }

    /// Whether this engine knows of anybody's phone at the sender's host.
    pub(crate) fn has_phone_at(&self, now: Instant, sender: SocketAddr) -> bool {
        let user = self.hosts.get(self.host_key(sender.ip()));
        user.is_some_and(|user| self.remembered(now, *user, sender) != Nearness::Elsewhere)
    }

    /// The user whose phone has last registered from the sender's host and port.
    pub(crate) fn user_at(&self, now: Instant, sender: SocketAddr) -> Option<&User> {
        let key = *self.hosts.get(self.host_key(sender.ip()) ^ u64::from(sender.port()))?;
        let (_, user) = self.users.get(key)?;
        (self.remembered(now, key, sender) == Nearness::SamePort).then_some(user)
    }

    /// The domain of that user, or else of the one who has last registered from the sender's host.
    pub(crate) fn domain_at(&self, now: Instant, sender: SocketAddr) -> Option<&str> {
        if let Some(user) = self.user_at(now, sender) {
            return Some(&user.domain);
        }
        let (_, user) = self.users.get(*self.hosts.get(self.host_key(sender.ip()))?)?;
        self.has_phone_at(now, sender).then_some(user.domain.as_str())
    }

    /// Lets an emergency call wait for its user's record, if that is still being read. Otherwise
    /// the INVITE could be challenged and its retransmission admitted, which would make two calls.
    pub(crate) fn await_reading(&self, arrived: &Arrived, name: &Name) -> Result<(), Stop> {
        let Some((asked_at, false)) = self.readings.get(self.key(name)) else { return Ok(()) };
        let until = arrived.since.min(*asked_at) + WAIT_MAX;
        if arrived.now < until {
            return Err(Stop::Waits(Question::WhereIs(name.clone()), until));
        }
        Ok(())
    }

    /// How near the sender is to a phone of this user. Another engine or site may have taken the
    /// REGISTER, so the user's record is read if this one remembers none.
    pub(crate) fn nearness(
        &mut self,
        arrived: &Arrived,
        name: &Name,
        sender: SocketAddr,
        is_emergency: bool,
        stats: &mut Stats,
    ) -> Result<Nearness, Stop> {
        let (now, key, until) = (arrived.now, self.key(name), arrived.since + PATIENCE);
        let nearness = self.remembered(now, key, sender);
        let reading = self.readings.get(key).filter(|(at, _)| now < *at + FRESH_FOR);
        if nearness == Nearness::SamePort || now >= until || matches!(reading, Some((_, true))) {
            return Ok(nearness);
        }
        if reading.is_none() {
            let lane = self.host_key(sender.ip()).wrapping_add(sender.port().into());
            let free_at =
                &mut self.lanes[lane as usize % LANES + usize::from(is_emergency) * LANES];
            if now < *free_at {
                stats.not_read += 1;
                return Ok(nearness);
            }
            *free_at = now + Duration::from_secs(1);
            self.readings.put(key, (now, false));
        }
        Err(Stop::Waits(Question::WhereIs(name.clone()), until))
    }
}
