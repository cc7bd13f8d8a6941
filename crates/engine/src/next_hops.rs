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
//! Deliberately absent: where a request went. Its transaction stores that
//! ([`call::Call::choose_addresses`]), because another engine may repeat it.

mod choosing;
mod names;
mod order;
mod query;
mod registrar;
mod watch;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use call::TransportAddress;
use vocab::{EngineId, Instant, Peer, SiteId, TokenSecret, Transport};

use names::Names;
pub(crate) use names::Waiting;
pub use query::{Query, Server};
use registrar::Registrar;
pub use watch::Standing;
use watch::Watch;

/// An address that a call went past is tried last for so long, or until it answers an OPTIONS.
const DOUBTED_FOR: Duration = Duration::from_secs(30);
/// Names of next hops are looked up anew after this; what was found is kept for longer than that.
const LOOK_UP_EVERY: Duration = Duration::from_secs(1);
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

/// The next hops of all groups, as an engine sees them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Picture {
    /// Every address of every next hop, by group.
    pub seen: Vec<Seen>,
    /// What was judged anew since the last picture.
    pub news: Vec<News>,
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
    groups: BTreeMap<Bytes, Known>,
    /// The groups that are no longer configured, each with the moment at which it is forgotten.
    retired: BTreeMap<Bytes, Instant>,
    /// The groups of trunks that are registered, each with the server that has the registration.
    registrars: BTreeMap<Bytes, Registrar>,
    names: Names,
    watches: BTreeMap<TransportAddress, Watch>,
    /// OPTIONS sent, repetitions aside.
    number: u64,
    marks: BTreeMap<TransportAddress, Mark>,
    look_up_at: Instant,
    wake_at: Instant,
    /// The last picture that was given out.
    told: Vec<Seen>,
    news: Vec<News>,
    pub(crate) counts: Counts,
}

/// A group, and the addresses of each of its hops.
#[derive(Debug)]
struct Known {
    group: Group,
    addresses: Vec<Vec<Server>>,
    /// A name of it is being looked up for the first time.
    is_looked_up: bool,
    /// The address that it has only because its trunk is registered there, while the DNS gives
    /// others. The next REGISTER goes to those.
    withdrawn: Option<TransportAddress>,
}

impl Hops {
    /// Its first [`Self::wake`] is due at once.
    pub(crate) fn new(asker: Asker, groups: Vec<Group>, counts: Counts) -> Self {
        let mut hops = Self {
            asker,
            groups: BTreeMap::new(),
            retired: BTreeMap::new(),
            registrars: BTreeMap::new(),
            names: Names::default(),
            watches: BTreeMap::new(),
            number: 0,
            marks: BTreeMap::new(),
            look_up_at: Instant::NEVER,
            wake_at: Instant::NEVER,
            told: Vec::new(),
            news: Vec::new(),
            counts,
        };
        if !groups.is_empty() {
            hops.change(Instant(0), groups);
        }
        hops
    }

    pub(crate) fn counts(&self) -> Counts {
        Counts { names_dropped: self.counts.names_dropped + self.names.dropped, ..self.counts }
    }

    pub(crate) fn set_secret(&mut self, secret: &TokenSecret) {
        self.asker.secret.clone_from(secret);
    }

    /// Takes other groups. What is known of addresses stays.
    pub(crate) fn change(&mut self, now: Instant, groups: Vec<Group>) {
        let names: std::collections::BTreeSet<_> = groups.iter().map(|group| &group.name).collect();
        for (name, known) in &mut self.groups {
            if !names.contains(name) {
                self.retired.entry(name.clone()).or_insert(now + RETIRED_FOR);
                known.group.watch_every = None;
            }
        }
        for group in groups {
            self.retired.remove(&group.name);
            if self.groups.get(&group.name).is_none_or(|known| known.group != group) {
                // The trunk may have another carrier now; the next inquiry tells.
                self.registrars.entry(group.name.clone()).and_modify(|it| it.by = None);
                let addresses = vec![Vec::new(); group.hops.len()];
                let known = Known { group, addresses, is_looked_up: true, withdrawn: None };
                self.groups.insert(known.group.name.clone(), known);
            }
        }
        (self.look_up_at, self.wake_at) = (now, now);
    }

    /// When [`Self::wake`] has something to do.
    pub(crate) fn wake_at(&self) -> Instant {
        self.wake_at
    }

    /// Notes which server has the registration of the trunk whose group is `name`.
    pub(crate) fn note_registrar(
        &mut self,
        name: Bytes,
        at: Option<SocketAddr>,
        by: Option<Transport>,
    ) {
        match at.filter(|_| self.groups.contains_key(&name)) {
            Some(at) => self.registrars.insert(name, Registrar { at, by }),
            None => self.registrars.remove(&name),
        };
    }

    /// The host name by which `place` was found, in `group` or in any group.
    pub(crate) fn name_of(&self, group: Option<&Bytes>, place: TransportAddress) -> Option<Bytes> {
        let groups =
            self.groups.values().filter(|known| group.is_none_or(|name| known.group.name == name));
        let mut hops = groups.flat_map(|known| known.group.hops.iter().zip(&known.addresses));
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
        let asked = self.watches.iter_mut().find(|(_, watch)| watch.has_asked(branch));
        let Some((address, watch)) = asked else { return false };
        let (address, was) = (*address, watch.standing());
        watch.answered(now, status);
        self.news.extend((was != watch.standing()).then(|| watch.news(address)));
        if let Some(mark) = self.mark(now, address) {
            (mark.heard_at, mark.doubted_until) = (now, now);
        }
        true
    }

    /// Nobody listens at `address`. Returns the requests that can go elsewhere: their calls
    /// need not wait for an answer.
    pub(crate) fn refuse(&mut self, now: Instant, address: TransportAddress) -> Vec<Bytes> {
        if let Some(watch) = self.watches.get_mut(&address) {
            let was = watch.standing();
            watch.refused(now);
            self.news.extend((was != watch.standing()).then(|| watch.news(address)));
        }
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
        if now >= self.look_up_at {
            self.look_up(now);
        }
        let mut sent = Vec::new();
        for (address, watch) in &mut self.watches {
            let was = watch.standing();
            let asked = watch.wake(now, &self.asker, &mut self.number);
            sent.extend(asked.map(|bytes| (*address, bytes)));
            self.news.extend((was != watch.standing()).then(|| watch.news(*address)));
        }
        let next = self.watches.values().map(Watch::wake_at).min().unwrap_or(Instant::NEVER);
        self.wake_at = next.min(self.look_up_at);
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
        let is_member =
            self.groups.values().flat_map(|known| &known.group.hops).any(|hop| hop.at == *name);
        if !is_member && found.len() > UNGROUPED_ADDRESSES_MAX {
            self.counts.names_truncated += 1;
            found.truncate(UNGROUPED_ADDRESSES_MAX);
        }
        let waited = self.names.note(now, name, found, is_partial);
        if is_member {
            self.look_up(now);
            self.wake_at = now;
        }
        waited
    }

    /// Whether [`Self::take_asks`] or [`Self::take_picture`] has news between two wakes.
    pub(crate) fn has_outputs(&self) -> bool {
        !self.names.asks.is_empty() || !self.news.is_empty()
    }

    /// The names to look up, and whether each had SRV records the last time.
    pub(crate) fn take_asks(&mut self) -> Vec<(Query, bool)> {
        std::mem::take(&mut self.names.asks)
    }

    fn look_up(&mut self, now: Instant) {
        self.groups.retain(|name, _| self.retired.get(name).is_none_or(|until| now < *until));
        self.retired.retain(|_, until| now < *until);
        self.registrars.retain(|name, _| self.groups.contains_key(name));
        let mut has_names = false;
        let mut watched: BTreeMap<TransportAddress, (String, Duration)> = BTreeMap::new();
        for Known { group, addresses, is_looked_up, withdrawn } in self.groups.values_mut() {
            (*is_looked_up, *withdrawn) = (false, None);
            let registrar = self.registrars.get(&group.name);
            let owner = registrar.and_then(|it| it.member(&group.hops, addresses));
            for (hop, addresses) in group.hops.iter().zip(addresses) {
                has_names |= hop.at.ip().is_none();
                let found = self.names.find(now, &hop.at);
                *is_looked_up |= found.is_none();
                // A trunk whose host has just been changed must not go on with the old one.
                let is_in_vain = found.as_ref().is_some_and(Vec::is_empty);
                let owner = owner.filter(|_| is_in_vain || !addresses.is_empty());
                *addresses = found.unwrap_or_default();
                if let Some((_, server)) = owner.filter(|(owner, _)| *owner == hop)
                    && addresses.iter().all(|it| it.place != server.place)
                {
                    *withdrawn = (!addresses.is_empty()).then_some(server.place);
                    addresses.push(server);
                }
                for address in addresses.iter().filter(|_| group.watch_every.is_some()) {
                    let every = group.watch_every.unwrap_or_default();
                    let asked =
                        watched.entry(address.place).or_insert_with(|| (hop.label(), every));
                    asked.1 = asked.1.min(every);
                }
            }
        }
        self.watches.retain(|address, _| watched.contains_key(address));
        for (address, (label, every)) in watched {
            self.watches.entry(address).or_insert_with(|| Watch::new(now, label, every));
        }
        let forget_at = self.retired.values().copied().min().unwrap_or(Instant::NEVER);
        self.look_up_at = if has_names { now + LOOK_UP_EVERY } else { forget_at };
    }

    /// The picture, if it differs from the last one.
    pub(crate) fn take_picture(&mut self) -> Option<Picture> {
        let seen = self.picture();
        if seen == self.told && self.news.is_empty() {
            return None;
        }
        self.told.clone_from(&seen);
        Some(Picture { seen, news: std::mem::take(&mut self.news) })
    }

    /// Every next hop of every group, by group.
    fn picture(&self) -> Vec<Seen> {
        let mut all = Vec::new();
        let configured =
            self.groups.values().filter(|it| !self.retired.contains_key(&it.group.name));
        for Known { group, addresses, .. } in configured {
            for (hop, addresses) in group.hops.iter().zip(addresses) {
                let seen = |address: Option<TransportAddress>| {
                    let watch = address.and_then(|address| self.watches.get(&address));
                    Seen {
                        group: String::from_utf8_lossy(&group.name).into_owned(),
                        hop: hop.label(),
                        address: address.map(|place| place.addr),
                        transport: address.map(|place| place.transport).unwrap_or_default(),
                        standing: watch.map(|watch| (watch.standing(), watch.since())),
                    }
                };
                if addresses.is_empty() {
                    all.push(seen(None));
                }
                all.extend(addresses.iter().map(|address| seen(Some(address.place))));
            }
        }
        all
    }
}

#[cfg(test)]
mod tests;
