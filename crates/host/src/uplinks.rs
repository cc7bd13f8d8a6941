//! The links from an engine to the state processes of its site, if those are other processes.
//!
//! The engine connects to each configured address, and to each that the state tier names. A link
//! counts when its replica has said who it is. If it is silent for a second, it is given up even if
//! the socket is open, because the process at the other end may have stopped. Who serves which
//! calls is not decided here.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

use tier_protocol::frame::TierFrame;
use tier_protocol::{PROTOCOL_VERSION, PartitionView, Seat, SlotSet, dictionary};
use vocab::{EngineId, Instant, PartitionId, ReplicaId};

use crate::LOG;
use crate::commit::{Gap, Reach};
use crate::input_output::{LinkEvent, LinkId, Output};
use crate::pending::Pending;
use crate::transit::Transit;

/// Time between two signs of life.
const PING_EVERY: Duration = Duration::from_millis(250);
/// A link on which nothing came for so long is given up.
const SILENT_AFTER: Duration = Duration::from_secs(1);
/// A replica that has missed two pings does not count for a commit. Balancers learn that before
/// they could give the other site up in favour of this engine.
const LATE_AFTER: Duration = Duration::from_millis(750);
/// Addresses that are dialled, configured ones and those that the state tier names.
const ADDRESSES_MAX: usize = 256;

/// What a link's message means for the engine.
#[expect(clippy::large_enum_variant, reason = "moved once, and most are the large one")]
pub(crate) enum News {
    /// A replica can be reached.
    Up(ReplicaId),
    /// A replica cannot be reached.
    Down(ReplicaId),
    /// A replica says something.
    Message(ReplicaId, TierFrame),
}

struct Uplink {
    /// Known once it said who it is.
    replica: Option<ReplicaId>,
    heard_at: Instant,
    transit: Transit,
    /// Where replicas are, as it last told.
    seats: BTreeSet<SocketAddr>,
}

/// All links of one engine process to its state tier.
pub(crate) struct Uplinks {
    engine: EngineId,
    name: String,
    /// Those that are dialled whatever the map says.
    configured: BTreeSet<SocketAddr>,
    dialled: BTreeMap<SocketAddr, u64>,
    up: BTreeMap<u64, Uplink>,
    by_replica: BTreeMap<ReplicaId, u64>,
    /// `None` where links are not watched.
    pub(crate) pinged_at: Option<Instant>,
    numbers: u64,
    /// The newest view of each partition, as far as it has a member.
    views: BTreeMap<PartitionId, PartitionView>,
    /// The replicas on the site's map. The last view of a partition that is gone names others.
    seated: BTreeSet<ReplicaId>,
    gap: Gap,
}

impl Uplinks {
    pub(crate) fn new(
        now: Instant,
        engine: EngineId,
        name: String,
        addresses: &[SocketAddr],
        pending: &mut Pending,
    ) -> Self {
        let mut uplinks = Self {
            engine,
            name,
            configured: addresses.iter().copied().collect(),
            dialled: BTreeMap::new(),
            up: BTreeMap::new(),
            by_replica: BTreeMap::new(),
            pinged_at: Some(now),
            numbers: 0,
            views: BTreeMap::new(),
            seated: BTreeSet::new(),
            gap: Gap::default(),
        };
        addresses.iter().for_each(|address| uplinks.dial(*address, pending));
        uplinks
    }

    fn dial(&mut self, address: SocketAddr, pending: &mut Pending) {
        if self.dialled.contains_key(&address) || self.dialled.len() >= ADDRESSES_MAX {
            return;
        }
        self.numbers += 1;
        pending.say(Output::Dial(LinkId::State(self.numbers), address));
        self.dialled.insert(address, self.numbers);
    }

    /// Dials the replicas that one of them names, and gives up the addresses that none names any
    /// more. One of them may know an older map than the others do.
    pub(crate) fn note_seats(
        &mut self,
        from: ReplicaId,
        seats: &[Seat],
        pending: &mut Pending,
    ) -> Vec<News> {
        self.seated = seats.iter().map(|seat| seat.replica).collect();
        let mut named = BTreeSet::new();
        for seat in seats {
            match seat.address.parse() {
                Ok(address) => {
                    named.insert(address);
                }
                Err(_) => {
                    tracing::warn!(
                        target: LOG,
                        address = seat.address,
                        "a replica names no address"
                    )
                }
            }
        }
        let link = self.by_replica.get(&from).and_then(|link| self.up.get_mut(link));
        if let Some(uplink) = link {
            uplink.seats.clone_from(&named);
        }
        let is_named = |address: &SocketAddr| {
            self.configured.contains(address)
                || named.contains(address)
                || self.up.values().any(|uplink| uplink.seats.contains(address))
        };
        let all = self.dialled.keys().copied();
        let left: Vec<SocketAddr> = all.filter(|address| !is_named(address)).collect();
        let lost = left.into_iter().filter_map(|address| self.forget(address, pending)).collect();
        named.into_iter().for_each(|address| self.dial(address, pending));
        lost
    }

    fn forget(&mut self, address: SocketAddr, pending: &mut Pending) -> Option<News> {
        let link = self.dialled.remove(&address)?;
        pending.say(Output::HangUp(LinkId::State(link)));
        self.lose(link)
    }

    /// Whether a replica can be reached at all.
    pub(crate) fn any_up(&self) -> bool {
        !self.by_replica.is_empty()
    }

    /// Whether this engine lacks the replicas to commit in some partition.
    pub(crate) fn is_stuck(&mut self, now: Instant) -> bool {
        let answers = |replica| !self.seated.contains(&replica) || self.is_timely(now, replica);
        let views = self.views.values().filter(|view| view.slots != SlotSet::NONE);
        let worst = views.map(|view| Reach::of(&view.members, answers)).min();
        self.gap.note(now, worst.unwrap_or(Reach::All), Duration::ZERO)
    }

    fn is_timely(&self, now: Instant, replica: ReplicaId) -> bool {
        let uplink = self.by_replica.get(&replica).and_then(|link| self.up.get(link));
        uplink.is_some_and(|it| self.pinged_at.is_none() || now.since(it.heard_at) < LATE_AFTER)
    }

    /// Whether the process that keeps the gate answers its pings. Without enough other replicas,
    /// this engine could not tell whether that process has been deposed.
    pub(crate) fn hears_gate(&mut self, now: Instant) -> bool {
        self.gatekeeper().is_some_and(|replica| self.is_timely(now, replica)) && !self.is_stuck(now)
    }

    /// Whether the frames of most members come late, so that another engine reaches them better.
    /// The frames of some replica must be on time, because a busy engine reads all of them late.
    pub(crate) fn is_slow(&self, now: Instant) -> bool {
        let mut late = 0;
        let mut prompt = 0;
        for member in self.views.values().flat_map(|view| &view.members) {
            match self.by_replica.get(member).and_then(|link| self.up.get(link)) {
                Some(uplink) if uplink.transit.delays.is_prompt(now) => prompt += 1,
                Some(_) => late += 1,
                None => {}
            }
        }
        late > prompt && self.up.values().any(|uplink| uplink.transit.delays.is_prompt(now))
    }

    pub(crate) fn note_pause(&mut self, pause: Duration) {
        for uplink in self.up.values_mut() {
            uplink.transit.note_pause(pause);
        }
    }

    /// Takes an event of a link.
    pub(crate) fn take(
        &mut self,
        now: Instant,
        link: u64,
        event: LinkEvent<TierFrame>,
        pending: &mut Pending,
    ) -> Option<News> {
        match event {
            // A link that stood up just as its address was given up is one too many.
            LinkEvent::Up { .. } if self.dialled.values().all(|number| *number != link) => {
                self.close(link, pending)
            }
            LinkEvent::Up { .. } => {
                let (role, name) = (self.engine, self.name.clone());
                let (version, dictionary) = (PROTOCOL_VERSION, dictionary::NEWEST);
                let hello =
                    TierFrame::Hello { role, name, version, dictionary, schema: call::SCHEMA };
                pending.say(Output::Tier(LinkId::State(link), hello));
                let uplink = Uplink {
                    replica: None,
                    heard_at: now,
                    transit: Transit::default(),
                    seats: BTreeSet::new(),
                };
                self.up.insert(link, uplink);
                None
            }
            LinkEvent::Frame(frame) => self.take_frame(now, link, frame, pending),
            LinkEvent::Down => self.lose(link),
            LinkEvent::Refused => None,
        }
    }

    fn take_frame(
        &mut self,
        now: Instant,
        link: u64,
        mut frame: TierFrame,
        pending: &mut Pending,
    ) -> Option<News> {
        let uplink = self.up.get_mut(&link)?;
        uplink.heard_at = now;
        uplink.transit.age(now, &mut frame);
        match (uplink.replica, frame) {
            (None, TierFrame::Replica { replica, version, name, .. })
                if version == PROTOCOL_VERSION =>
            {
                uplink.replica = Some(replica);
                self.by_replica.insert(replica, link);
                tracing::info!(target: LOG, %replica, name, "linked to the state tier");
                Some(News::Up(replica))
            }
            (None, TierFrame::Replica { version, .. }) => {
                tracing::warn!(
                    target: LOG,
                    version,
                    "the state tier speaks another version of the protocol"
                );
                self.close(link, pending)
            }
            (Some(_), TierFrame::Pong { .. }) => None,
            (Some(replica), frame) => Some(News::Message(replica, frame)),
            (None, _) => {
                tracing::warn!(
                    target: LOG,
                    "the state tier sent a message before it said who it is"
                );
                self.close(link, pending)
            }
        }
    }

    fn close(&mut self, link: u64, pending: &mut Pending) -> Option<News> {
        pending.say(Output::Close(LinkId::State(link)));
        self.lose(link)
    }

    fn lose(&mut self, link: u64) -> Option<News> {
        let replica = self.up.remove(&link)?.replica?;
        if self.by_replica.get(&replica) == Some(&link) {
            self.by_replica.remove(&replica);
        }
        tracing::warn!(target: LOG, %replica, "the link to a replica is lost");
        Some(News::Down(replica))
    }

    /// What sends a frame to one replica; nothing while it cannot be reached.
    pub(crate) fn to(&self, replica: ReplicaId, frame: TierFrame) -> Option<Output> {
        Some(Output::Tier(LinkId::State(*self.by_replica.get(&replica)?), frame))
    }

    /// Says something to every replica that can be reached.
    pub(crate) fn tell_all(&self, frame: &TierFrame, pending: &mut Pending) {
        for (link, _) in self.up.iter().filter(|(_, uplink)| uplink.replica.is_some()) {
            pending.say(Output::Tier(LinkId::State(*link), frame.clone()));
        }
    }

    /// A replica tells who serves a partition.
    pub(crate) fn note_view(&mut self, view: &PartitionView) {
        let known = self.views.get(&view.partition).map(|known| known.number);
        if known < Some(view.number) {
            self.views.insert(view.partition, view.clone());
        }
    }

    /// The replica whose process keeps the site's gate, as on the site's map.
    pub(crate) fn gatekeeper(&self) -> Option<ReplicaId> {
        self.views.values().find_map(PartitionView::primary)
    }

    /// Asks for signs of life, and gives up the links that show none.
    pub(crate) fn ping(&mut self, now: Instant, pending: &mut Pending) -> Vec<News> {
        let passed = self.pinged_at.map_or(Duration::ZERO, |at| now.since(at));
        if passed < PING_EVERY {
            return Vec::new();
        }
        self.pinged_at = Some(now);
        // This process stood still itself: what it should have heard may still lie in its sockets.
        let stood_still = passed > 3 * PING_EVERY;
        let mut silent = Vec::new();
        for (link, uplink) in &mut self.up {
            if stood_still {
                uplink.heard_at = now;
            }
            if now.since(uplink.heard_at) >= SILENT_AFTER {
                silent.push(*link);
            } else if uplink.replica.is_some() {
                pending.say(Output::Tier(LinkId::State(*link), TierFrame::Ping { sent_us: 0 }));
            }
        }
        silent.into_iter().filter_map(|link| self.close(link, pending)).collect()
    }

    pub(crate) fn wake_at(&self) -> Instant {
        self.pinged_at.map_or(Instant::NEVER, |at| at + PING_EVERY)
    }
}

#[cfg(test)]
mod tests;
