//! Next hops: which address a request for a name goes to, and which addresses are alive.
//!
//! A host name may have several addresses, and a group in the configuration has several hosts.
//! [`Hops`] puts them in order: first those that are alive, and within a group by weight. If a call
//! gets no answer, or 503, its next attempt gets the next address (RFC 3263 §4.3). Repetitions, the
//! CANCEL and the ACK go where their own attempt went.
//!
//! This is a plain value: it gets the time as an argument, and returns what is to be sent. Its
//! owner looks host names up. The members of groups are watched with OPTIONS ([`watch`]); about
//! other addresses, only the experience of calls is known. An address counts once for each
//! transport.

mod order;
mod tried;
pub(crate) mod watch;

use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use sip_message::{Limits, Message, Method, Request, parse_datagram};
use vocab::{EngineId, Instant, Peer, SiteId, TokenSecret, Transport};

use crate::place::{Place, Query, Server};
use tried::{Tried, Try};
pub(crate) use watch::Standing;
use watch::Watch;

/// An address that a call went past is tried last for so long, or until it answers an OPTIONS.
const DOUBTED_FOR: Duration = Duration::from_secs(30);
/// Names of next hops are looked up anew after this; what was found is kept for longer than that.
const LOOK_UP_EVERY: Duration = Duration::from_secs(1);
/// A request other than INVITE goes to the next address when it is repeated after so much silence.
const SILENT_FOR: Duration = Duration::from_secs(3);
/// A group that is no longer configured is kept for so long, for the calls that ring there.
const RETIRED_FOR: Duration = Duration::from_secs(3_600);
/// Addresses of which is known what calls found out.
const MARKS_MAX: usize = 1_024;
/// Requests to one address that can be answered when it refuses them.
const UNHEARD_MAX: usize = 64;

/// Next hops under one name, as they are configured.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Group {
    pub(crate) name: Bytes,
    pub(crate) hops: Vec<Hop>,
    /// Pause between two OPTIONS to each of them; they are not watched when absent.
    pub(crate) watch_every: Option<Duration>,
}

/// One next hop of a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Hop {
    pub(crate) at: Query,
    /// Its share of the calls; the hops of a group stand in order where none has a weight.
    pub(crate) weight: Option<u32>,
}

impl Hop {
    /// The hop as it stands in a URI.
    pub(crate) fn label(&self) -> String {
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

/// A request for a name: which one, and how often its call has begun anew with another address.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Wanted<'a> {
    pub(crate) query: &'a Query,
    pub(crate) attempt: u8,
}

/// What happened, counted since the start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Counts {
    /// Requests that went to another address, as the one before did not answer or refused.
    pub(crate) went_on: u64,
    /// Requests that were refused by the host they were sent to, where nobody listens.
    pub(crate) refused: u64,
    /// Requests whose address was forgotten for lack of room.
    pub(crate) forgotten: u64,
}

/// A next hop as it is seen, for people.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Seen {
    pub(crate) group: String,
    pub(crate) hop: String,
    /// `None` while its name has no address.
    pub(crate) address: Option<SocketAddr>,
    pub(crate) transport: Transport,
    /// `None` where it is not watched.
    pub(crate) standing: Option<Standing>,
    /// For how long.
    pub(crate) since: Duration,
}

/// A next hop that is judged anew.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct News {
    pub(crate) hop: String,
    pub(crate) address: Place,
    pub(crate) standing: Standing,
}

/// What calls found out about an address that is one of several.
#[derive(Debug, Default)]
struct Mark {
    /// When something last came from there.
    heard_at: Instant,
    /// It is tried last until then.
    doubted_until: Instant,
    /// INVITEs since then that could go elsewhere.
    unheard: Vec<Bytes>,
    /// When it last took no connection, or no datagram.
    refused_at: Option<Instant>,
    /// The branches of the last other requests that could go elsewhere.
    movable: VecDeque<Bytes>,
}

/// See the module.
#[derive(Debug)]
pub(crate) struct Hops {
    asker: Asker,
    groups: BTreeMap<Bytes, Known>,
    /// The groups that are no longer configured, each with the moment at which it is forgotten.
    retired: BTreeMap<Bytes, Instant>,
    watches: BTreeMap<Place, Watch>,
    /// OPTIONS sent, repetitions aside.
    number: u64,
    marks: BTreeMap<Place, Mark>,
    tried: Tried,
    look_up_at: Instant,
    wake_at: Instant,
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
}

/// Where a message goes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Way {
    /// To these addresses: one, as a rule.
    To(Vec<Place>),
    /// That is not known yet: what is dropped comes again.
    Later,
    /// There is no address, or none that its call has not tried.
    Nowhere,
}

impl Hops {
    pub(crate) fn new(now: Instant, asker: Asker, groups: Vec<Group>) -> Self {
        let known = |group: Group| {
            let addresses = vec![Vec::new(); group.hops.len()];
            (group.name.clone(), Known { group, addresses, is_looked_up: true })
        };
        let groups: BTreeMap<Bytes, Known> = groups.into_iter().map(known).collect();
        let first = if groups.is_empty() { Instant::NEVER } else { now };
        Self {
            asker,
            groups,
            retired: BTreeMap::new(),
            watches: BTreeMap::new(),
            number: 0,
            marks: BTreeMap::new(),
            tried: Tried::new(now),
            look_up_at: first,
            wake_at: first,
            news: Vec::new(),
            counts: Counts::default(),
        }
    }

    /// Takes other groups. What is known of addresses stays, and so does where requests went.
    pub(crate) fn change(&mut self, now: Instant, groups: Vec<Group>) {
        for (name, known) in &mut self.groups {
            if groups.iter().all(|group| group.name != *name) {
                self.retired.entry(name.clone()).or_insert(now + RETIRED_FOR);
                known.group.watch_every = None;
            }
        }
        for group in groups {
            self.retired.remove(&group.name);
            if self.groups.get(&group.name).is_none_or(|known| known.group != group) {
                let addresses = vec![Vec::new(); group.hops.len()];
                let known = Known { group, addresses, is_looked_up: true };
                self.groups.insert(known.group.name.clone(), known);
            }
        }
        (self.look_up_at, self.wake_at) = (now, now);
    }

    /// When [`Self::wake`] has something to do.
    pub(crate) fn wake_at(&self) -> Instant {
        self.wake_at
    }

    /// The addresses of the group `name` for a request, best first; `None` when it is no group.
    /// `of_call` decides between hops with weights, so that all requests of a call agree.
    fn in_group(&self, name: &Bytes, of_call: &[u8]) -> Option<Vec<Place>> {
        let Known { group, addresses, is_looked_up: _ } = self.groups.get(name)?;
        let secret = &self.asker.secret;
        let weights: Vec<_> = group.hops.iter().map(|hop| hop.weight).collect();
        let order = order::draw(&weights, secret, of_call);
        let mut all: Vec<Place> = Vec::new();
        for address in order
            .into_iter()
            .flat_map(|index| order::of_servers(&addresses[index], secret, of_call))
        {
            if !all.contains(&address) {
                all.push(address);
            }
        }
        Some(all)
    }

    /// The host name by which `place` was found, in `group` or in any group.
    pub(crate) fn name_of(&self, group: Option<&Bytes>, place: Place) -> Option<Bytes> {
        let groups =
            self.groups.values().filter(|known| group.is_none_or(|name| known.group.name == name));
        let mut hops = groups.flat_map(|known| known.group.hops.iter().zip(&known.addresses));
        let (hop, _) = hops.find(|(_, servers)| servers.iter().any(|one| one.place == place))?;
        hop.at.ip().is_none().then(|| hop.at.name.clone())
    }

    /// Whether `name` is a group of the configuration, and no host.
    pub(crate) fn is_group(&self, name: &Bytes) -> bool {
        self.groups.contains_key(name)
    }

    /// Where `bytes` go, which are for a group or for a host with the addresses `found`.
    ///
    /// It is one address, except for a CANCEL or an ACK whose INVITE another engine sent: that one
    /// goes to all, as those who know of no such INVITE answer 481 (RFC 3261 §9.2), or nothing.
    pub(crate) fn choose(
        &mut self,
        now: Instant,
        wanted: Wanted<'_>,
        bytes: &Bytes,
        found: &[Server],
    ) -> Way {
        let Wanted { query: Query { name, port, choice }, mut attempt } = wanted;
        if found.len() == 1 && attempt == 0 {
            return Way::To(vec![found[0].place]);
        }
        let request = match parse_datagram(bytes, &Limits::default()) {
            Ok(Message::Request(request)) => Some(request),
            Ok(Message::Response(_)) | Err(_) => None,
        };
        let of_call = request.as_ref().and_then(|request| request.headers.call_id().ok().cloned());
        let of_call = of_call.unwrap_or_default();
        let mut order = self
            .in_group(name, &of_call)
            .unwrap_or_else(|| order::of_servers(found, &self.asker.secret, &of_call));
        if choice.transport.is_some_and(Transport::is_secure) {
            order.retain(|place| place.transport.is_secure());
        }
        order.sort_by_key(|address| self.doubts(now, *address));
        let Some(first) = order.first().copied() else {
            let is_looked_up = self.groups.get(name).is_some_and(|known| known.is_looked_up);
            return if is_looked_up { Way::Later } else { Way::Nowhere };
        };
        let Some(request) = request else { return Way::To(vec![first]) };
        let number = request.headers.cseq().map_or(0, |cseq| cseq.number).to_be_bytes();
        let parts: [&[u8]; 5] = [b"next hop", name, &port.to_be_bytes(), &of_call, &number];
        let key = self.asker.secret.authenticate(&parts);
        let tries = self.tried.of(now, key);
        // A call begins anew only with an INVITE. Other requests move on with their repetitions.
        let moves_here = !matches!(request.method, Method::Invite | Method::Cancel | Method::Ack);
        if let Some(last) = tries.last().filter(|_| moves_here) {
            attempt =
                last.attempt + u8::from(order.len() > tries.len() && self.has_failed(now, last));
        }
        if let Some(made) = tries.iter().find(|made| made.attempt == attempt) {
            return match (made.to, &request.method) {
                // The ACK to our own refusal: it was sent to nobody.
                (None, Method::Ack) => Way::To(Vec::new()),
                (None, _) => Way::Nowhere,
                (Some(to), _) => Way::To(vec![to]),
            };
        }
        if matches!(request.method, Method::Cancel | Method::Ack) {
            return Way::To(order);
        }
        let chosen = untried(&order, &tries, attempt, |address| self.doubts(now, address));
        self.doubt_silent(now, &tries);
        let made = Try { attempt, to: chosen, at: now };
        self.counts.forgotten += self.tried.note(now, key, made);
        let Some(to) = chosen else { return Way::Nowhere };
        self.counts.went_on += u64::from(attempt > 0);
        if order.len() > tries.len() + 1
            && let Some(mark) = self.mark(now, to)
        {
            if begins(&request) && mark.unheard.len() < UNHEARD_MAX {
                mark.unheard.push(bytes.clone());
            } else if let Ok(Some(branch)) = request.headers.top_branch()
                && moves_here
            {
                mark.movable.push_front(Bytes::copy_from_slice(&branch));
                mark.movable.truncate(UNHEARD_MAX);
            }
        }
        Way::To(vec![to])
    }

    /// How late an address is tried: 0 for those that live.
    fn doubts(&self, now: Instant, address: Place) -> u8 {
        let standing = self.watches.get(&address).map(Watch::standing);
        let is_doubted = self.marks.get(&address).is_some_and(|mark| now < mark.doubted_until);
        match standing {
            Some(Standing::Silent) => 2,
            Some(Standing::Unwilling) => 1,
            Some(Standing::Alive | Standing::Unknown) | None => u8::from(is_doubted),
        }
    }

    /// The call goes on to another address: those of its earlier ones that have said nothing since
    /// then are tried last by others. One that answered 503 has spoken for this call alone.
    fn doubt_silent(&mut self, now: Instant, tries: &[Try]) {
        for made in tries {
            let Some(mark) = made.to.and_then(|to| self.mark(now, to)) else { continue };
            if mark.heard_at < made.at {
                mark.doubted_until = now + DOUBTED_FOR;
            }
        }
    }

    /// Whether the address of an attempt has refused since, or has been silent for long.
    fn has_failed(&self, now: Instant, made: &Try) -> bool {
        made.to.and_then(|to| self.marks.get(&to)).is_some_and(|mark| {
            mark.refused_at >= Some(made.at)
                || mark.heard_at < made.at && now.since(made.at) >= SILENT_FOR
        })
    }

    /// What is known of an address that is one of several; `None` when there is no room.
    fn mark(&mut self, now: Instant, address: Place) -> Option<&mut Mark> {
        if self.marks.len() >= MARKS_MAX && !self.marks.contains_key(&address) {
            self.marks.retain(|_, mark| now < mark.doubted_until);
            if self.marks.len() >= MARKS_MAX {
                return None;
            }
        }
        Some(self.marks.entry(address).or_default())
    }

    /// Hears what came from outside. True when no call is to hear it: it answers an OPTIONS of
    /// ours, or it refuses a request whose repetition will go elsewhere.
    pub(crate) fn hear(&mut self, now: Instant, source: Peer, bytes: &[u8]) -> bool {
        let place = Place::from(source);
        // Only the answer of an edge that could open no connection comes without one.
        if source.transport.is_stream() && source.connection().is_none() {
            self.refuse(now, place);
            return watch::answer(bytes).is_some_and(|(branch, _)| {
                self.watches.get(&place).is_some_and(|watch| watch.has_asked(branch))
                    || self
                        .marks
                        .get(&place)
                        .is_some_and(|mark| mark.movable.iter().any(|one| one == branch))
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
        if let Some(mark) = self.marks.get_mut(address) {
            mark.doubted_until = now;
        }
        let was = watch.standing();
        watch.answered(now, status);
        self.news.extend((was != watch.standing()).then(|| watch.news(*address)));
        true
    }

    /// Nobody listens at `address`. Returns the INVITEs that can go elsewhere: their calls
    /// need not wait for an answer.
    pub(crate) fn refuse(&mut self, now: Instant, address: Place) -> Vec<Bytes> {
        if let Some(watch) = self.watches.get_mut(&address) {
            let was = watch.standing();
            watch.refused(now);
            self.news.extend((was != watch.standing()).then(|| watch.news(address)));
        }
        let Some(mark) = self.marks.get_mut(&address) else { return Vec::new() };
        mark.doubted_until = now + DOUBTED_FOR;
        mark.refused_at = Some(now);
        self.counts.refused += mark.unheard.len() as u64;
        std::mem::take(&mut mark.unheard)
    }

    /// Asks those whose turn it is; returns the OPTIONS to send. `look_up` knows the addresses of
    /// names; it says `None` of one that is being looked up for the first time.
    pub(crate) fn wake(
        &mut self,
        now: Instant,
        look_up: impl FnMut(&Query) -> Option<Vec<Server>>,
    ) -> Vec<(Place, Bytes)> {
        if now < self.wake_at {
            return Vec::new();
        }
        if now >= self.look_up_at {
            self.look_up(now, look_up);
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

    /// A name was looked up: it may be one of the groups'.
    pub(crate) fn note_found(&mut self, now: Instant) {
        if self.look_up_at != Instant::NEVER {
            (self.look_up_at, self.wake_at) = (now, now);
        }
    }

    fn look_up(&mut self, now: Instant, mut look_up: impl FnMut(&Query) -> Option<Vec<Server>>) {
        self.groups.retain(|name, _| self.retired.get(name).is_none_or(|until| now < *until));
        self.retired.retain(|_, until| now < *until);
        let mut has_names = false;
        let mut watched: BTreeMap<Place, (String, Duration)> = BTreeMap::new();
        for Known { group, addresses, is_looked_up } in self.groups.values_mut() {
            *is_looked_up = false;
            for (hop, addresses) in group.hops.iter().zip(addresses) {
                has_names |= hop.at.ip().is_none();
                let found = hop.at.ip().map(|ip| vec![hop.at.at(ip)]).or_else(|| look_up(&hop.at));
                *is_looked_up |= found.is_none();
                *addresses = found.unwrap_or_default();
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

    /// What was judged anew since the last time.
    pub(crate) fn take_news(&mut self) -> Vec<News> {
        std::mem::take(&mut self.news)
    }

    /// Every next hop of every group, by group.
    pub(crate) fn picture(&self, now: Instant) -> Vec<Seen> {
        let mut all = Vec::new();
        let configured =
            self.groups.values().filter(|it| !self.retired.contains_key(&it.group.name));
        for Known { group, addresses, is_looked_up: _ } in configured {
            for (hop, addresses) in group.hops.iter().zip(addresses) {
                let seen = |address: Option<Place>| {
                    let watch = address.and_then(|address| self.watches.get(&address));
                    Seen {
                        group: String::from_utf8_lossy(&group.name).into_owned(),
                        hop: hop.label(),
                        address: address.map(|place| place.addr),
                        transport: address.map(|place| place.transport).unwrap_or_default(),
                        standing: watch.map(Watch::standing),
                        since: watch.map_or(Duration::ZERO, |watch| watch.since(now)),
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

/// The first address that the call has not tried. Where another engine made some of its tries, as
/// many of those that live are left out.
fn untried(
    order: &[Place],
    tries: &[Try],
    attempt: u8,
    doubts: impl Fn(Place) -> u8,
) -> Option<Place> {
    let attempt = usize::from(attempt);
    if attempt >= order.len() {
        return None;
    }
    let is_left = |address: &&Place| tries.iter().all(|made| made.to != Some(**address));
    let left: Vec<Place> = order.iter().filter(is_left).copied().collect();
    let best = doubts(*left.first()?);
    let alike = left.iter().filter(|address| doubts(**address) == best).count();
    left.get(attempt.saturating_sub(tries.len()) % alike).copied()
}

/// Whether the request begins a call.
fn begins(request: &Request) -> bool {
    request.method == Method::Invite && matches!(request.headers.to_tag(), Ok(None))
}

#[cfg(test)]
mod tests;
