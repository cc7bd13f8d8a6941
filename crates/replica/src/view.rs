//! Who serves the partition: what a replica believes about its view and the other replicas in it.
//!
//! ```text
//!             read map          it names me not          my copy is complete
//!  (unknown) ─────────► outside ───────────────► joining ───────────────────► member
//!                        ▲   └─ nobody serves: found ──────────────────────────►  │
//!                        └───────── reborn ◄─── expelled ◄── a view without me ───┘
//!
//!  a change:  Idle ──wanted──► Reading ──the map still wants it──► Deciding ──► Idle
//!                                                  ▲ may have happened ▼
//!                                                  └────── Unsure ◄────┘
//! ```
//! While a change is being decided, the replica answers no engine, because its view may be over. It
//! reads the site map before it proposes a change, and answers engines again if the coordination
//! store falls silent. So a store that is away stops no replica. If a compare-and-set may or may
//! not have been carried out, only another compare-and-set or a later map brings certainty.
//!
//! Safety rests on view numbers alone. Signs of life decide when a change is proposed, never
//! whether it is safe.

mod change;
mod confirm;
mod orders;
mod others;
mod seats;
mod wanted;

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use tier_protocol::{Command, PartitionView, PeerMessage, Seat, SiteMap};
use vocab::{EngineId, Instant, PartitionId, ReplicaId, ViewNumber};

use crate::config::{Config, Sender, Shared};
use crate::context::Context;
use crate::database::DatabaseMessage;
use crate::input_output::Reason;
use crate::input_output::{Order, Output, StoreAsk};
use crate::stats::ViewStats;
use crate::values::Wake;

use change::Change;
use confirm::Unconfirmed;
use orders::Ordered;
use others::Other;

pub use seats::Conflict;

/// Pause before a change is tried again.
const RETRY_AFTER: Duration = Duration::from_millis(200);
/// A replica that was a member for this long did not fail at its start, so its successor joins
/// after the shortest pause.
const GOOD_LIFE: Duration = Duration::from_secs(30);
const JOIN_AFTER_MIN: Duration = Duration::from_secs(1);
const JOIN_AFTER_MAX: Duration = Duration::from_secs(60);

/// How far a change is.
#[derive(Debug)]
enum Step {
    /// None is under way.
    Idle,
    /// The newest map is asked for, to see whether it still wants this change, if any.
    Reading(Option<Change>),
    /// The store decides about `next`, which replaces the map of the revision; without a change it
    /// is the same map.
    Deciding { change: Option<Change>, expected: u64, next: SiteMap },
    /// It may have decided; `is_asked` when the newest map is asked for.
    Unsure { change: Option<Change>, expected: u64, is_asked: bool },
}

/// An input that is deferred until it is certain in which view it is answered.
#[derive(Debug)]
pub(crate) enum Deferred {
    Command(EngineId, Command),
    Database(DatabaseMessage),
}

/// What a newer map means for the replica.
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "moved once, and views change rarely")]
pub(crate) enum Learned {
    /// It serves as before, or waits.
    Nothing,
    /// It serves in this view from here on.
    Serves(PartitionView),
    /// The other replicas have formed a view without this one.
    Expelled,
}

/// What a replica knows of its site's map and of those in it.
#[derive(Debug)]
pub(crate) struct View {
    map: SiteMap,
    revision: u64,
    store_revision: u64,
    is_known: bool,
    /// The store did not answer the last ask.
    is_away: bool,
    /// The store did not answer the last write, which is still needed. It may answer reads.
    writes_fail: bool,
    step: Step,
    /// What an operator ordered.
    ordered: Option<Ordered>,
    others: BTreeMap<ReplicaId, Other>,
    pinged_at: Instant,
    pings: u64,
    retry_at: Instant,
    /// Since when every member answers this replica, which is not in their view.
    heard_all_since: Option<Instant>,
    member_since: Option<Instant>,
    is_expelled: bool,
    deferred: VecDeque<Deferred>,
    /// Since when the view has fewer members than it should.
    short_since: Option<Instant>,
    /// How long it took the last time to have all of them again.
    healed_after: Option<Duration>,
    /// The newest life of this site for which the other sites have reported what they hold, as the
    /// gate knows it.
    settles: Option<u64>,
    unconfirmed: Unconfirmed,
}

impl View {
    pub(crate) fn new(now: Instant) -> Self {
        Self {
            map: SiteMap::default(),
            revision: 0,
            store_revision: 0,
            is_known: false,
            is_away: false,
            writes_fail: false,
            step: Step::Idle,
            ordered: None,
            others: BTreeMap::new(),
            pinged_at: now,
            pings: 0,
            retry_at: now,
            heard_all_since: None,
            member_since: None,
            is_expelled: false,
            deferred: VecDeque::new(),
            short_since: None,
            healed_after: None,
            settles: None,
            unconfirmed: Unconfirmed::default(),
        }
    }

    /// The configuration of the replica's next life, after the others went on without it.
    pub(crate) fn next_life(&self, now: Instant, before: &Config, replica: ReplicaId) -> Config {
        let mut config = before.clone();
        config.replica = replica;
        config.view = outside(config.partition);
        let lived = self.member_since.map(|since| now.since(since));
        if let Some(shared) = &mut config.shared {
            shared.join_after = match lived {
                Some(lived) if lived >= GOOD_LIFE => JOIN_AFTER_MIN,
                Some(_) | None => (shared.join_after * 2).clamp(JOIN_AFTER_MIN, JOIN_AFTER_MAX),
            };
        }
        config
    }

    pub(crate) fn map(&self) -> &SiteMap {
        &self.map
    }

    pub(crate) fn is_expelled(&self) -> bool {
        self.is_expelled
    }

    pub(crate) fn is_store_unwritable(&self) -> bool {
        self.writes_fail
    }

    /// Whether the replica defers its answers, because the coordination store is deciding about its
    /// view.
    pub(crate) fn is_suspended(&self) -> bool {
        match self.step {
            // Unsure of its change it is as good as one that has not heard of it: whoever has
            // refuses the view that is over, and so nothing is stored or confirmed in it.
            Step::Idle | Step::Reading(_) | Step::Unsure { .. } => false,
            // Once a later map is known, what was proposed is in it, or never will be written.
            Step::Deciding { expected, .. } => expected == self.revision,
        }
    }

    /// Defers an input until the view is certain. Only commands need a limit, because the database
    /// gives no more answers than it got requests.
    pub(crate) fn keep(&mut self, cx: &mut Context, deferred: Deferred) {
        let is_command = matches!(deferred, Deferred::Command(..));
        if is_command && self.deferred.len() >= cx.config.limits.muted_max {
            cx.counts.muted_lost += 1;
            return;
        }
        self.deferred.push_back(deferred);
    }

    pub(crate) fn forget_deferred(&mut self, engine: EngineId) {
        self.deferred
            .retain(|deferred| !matches!(deferred, Deferred::Command(of, _) if *of == engine));
    }

    /// The next deferred input, if it can be answered now.
    pub(crate) fn next_deferred(&mut self) -> Option<Deferred> {
        if self.is_suspended() { None } else { self.deferred.pop_front() }
    }

    /// Notes that the other sites have reported which of this site's calls they hold, for its lives
    /// up to this one.
    pub(crate) fn settle(&mut self, life: u64) {
        self.settles = Some(life);
    }

    /// Pings, and proposes what is to be changed. `is_copied`: a joiner has its copy.
    pub(crate) fn run(&mut self, cx: &mut Context, is_copied: bool) {
        if cx.config.shared.is_none() || self.is_expelled {
            return;
        }
        self.ping(cx);
        if cx.now < self.retry_at {
            return;
        }
        match &mut self.step {
            Step::Idle => {
                let change = self.wanted(cx, cx.now, is_copied);
                self.writes_fail &= change.is_some();
                if change.is_some() || !self.is_known {
                    self.step = Step::Reading(change);
                    cx.out.push_back(Output::Store(StoreAsk::Read));
                }
            }
            Step::Unsure { is_asked, .. } if !*is_asked => {
                *is_asked = true;
                cx.out.push_back(Output::Store(StoreAsk::Read));
            }
            Step::Reading(_) | Step::Deciding { .. } | Step::Unsure { .. } => {}
        }
    }

    pub(crate) fn next_wake(&self, cx: &Context, is_copied: bool) -> Wake {
        let change = Wake::NEVER.or(self.change_at(cx, is_copied), Reason::Membership);
        change.or(self.unconfirmed_at(), Reason::Wait)
    }

    /// When time alone may bring a change, or a ping.
    fn change_at(&self, cx: &Context, is_copied: bool) -> Option<Instant> {
        if cx.config.shared.is_none() || self.is_expelled {
            return None;
        }
        let ping_at = self.pinged_at + cx.config.pace.ping_every;
        let waits = match self.step {
            Step::Idle => {
                let at = self.retry_at.max(cx.now);
                !self.is_known || self.wanted(cx, at, is_copied).is_some()
            }
            Step::Unsure { is_asked, .. } => !is_asked,
            Step::Reading(_) | Step::Deciding { .. } => false,
        };
        Some(if waits { ping_at.min(self.retry_at) } else { ping_at })
    }

    pub(crate) fn store_answered(&mut self) {
        self.is_away = false;
    }

    pub(crate) fn note_store_revision(&mut self, revision: u64) {
        self.store_revision = self.store_revision.max(revision);
    }

    /// The member that is to build the batches for other sites, if it is another one that answers.
    pub(crate) fn youngest(&self, cx: &Context) -> Option<ReplicaId> {
        cx.config.shared.as_ref().filter(|shared| shared.sender == Sender::Youngest)?;
        let youngest = cx.view().members.last().copied()?;
        (youngest != cx.config.replica && self.hears(cx, cx.now, youngest)).then_some(youngest)
    }

    /// The map that was proposed is written.
    pub(crate) fn written(&mut self, cx: &mut Context) -> Option<SiteMap> {
        self.is_away = false;
        self.writes_fail = false;
        match std::mem::replace(&mut self.step, Step::Idle) {
            Step::Deciding { change, expected: _, next } => {
                change.into_iter().for_each(|change| self.forget_order(change));
                cx.counts.views_proposed += 1;
                Some(next)
            }
            Step::Idle | Step::Reading(_) | Step::Unsure { .. } => None,
        }
    }

    /// Another map was written before the one that was proposed.
    pub(crate) fn lost(&mut self, now: Instant) {
        self.writes_fail = false;
        self.step = Step::Idle;
        self.retry_at = now + RETRY_AFTER / 4;
    }

    /// The store did not answer.
    pub(crate) fn store_away(&mut self, now: Instant, may_have_happened: bool) {
        self.is_away = true;
        self.retry_at = now + RETRY_AFTER;
        self.writes_fail |= matches!(self.step, Step::Deciding { .. });
        self.step = match std::mem::replace(&mut self.step, Step::Idle) {
            Step::Deciding { change, expected, .. } if may_have_happened => {
                Step::Unsure { change, expected, is_asked: false }
            }
            Step::Unsure { change, expected, is_asked: _ } => {
                Step::Unsure { change, expected, is_asked: false }
            }
            Step::Idle | Step::Reading(_) | Step::Deciding { .. } => Step::Idle,
        };
    }

    /// The newest map is known: the change is proposed if it still makes sense.
    pub(crate) fn go_on_with_change(&mut self, cx: &mut Context, is_copied: bool) {
        let wanted = self.wanted(cx, cx.now, is_copied);
        let (change, must_write) = match std::mem::replace(&mut self.step, Step::Idle) {
            Step::Reading(change) => {
                (change.or(wanted).filter(|change| Some(*change) == wanted), false)
            }
            // Another map was written since: the one that was proposed was, or never will be.
            Step::Unsure { expected, .. } if expected != self.revision => (None, false),
            // Its reason may be over by now, and what it loses is lost for good.
            Step::Unsure { change, .. } => {
                let is_over = |change| wanted != Some(change);
                (change.filter(|change| *change != Change::Refound || !is_over(*change)), true)
            }
            step @ (Step::Idle | Step::Deciding { .. }) => {
                self.step = step;
                return;
            }
        };
        if change.is_none() && !must_write {
            return;
        }
        let next = change.and_then(|change| self.apply(cx, change));
        // The same map at a later revision settles what became of the write before.
        let next = next.or_else(|| must_write.then(|| self.map.clone()));
        let Some(next) = next else {
            change.into_iter().for_each(|change| self.give_order_up(cx, change));
            self.retry_at = cx.now + RETRY_AFTER;
            return;
        };
        let expected = self.revision;
        let map = next.clone();
        cx.out.push_back(Output::Store(StoreAsk::CompareAndSet { expected, map }));
        self.step = Step::Deciding { change, expected, next };
    }

    fn apply(&self, cx: &Context, change: Change) -> Option<SiteMap> {
        let shared = cx.config.shared.as_ref();
        let partitions = shared.map_or(1, |shared| shared.partitions);
        let acting = self.acting(cx.config.partition);
        let setting = |of: fn(&Shared) -> &String| shared.map(of).cloned().unwrap_or_default();
        let seat = Seat {
            replica: cx.config.replica,
            partition: cx.config.partition,
            name: setting(|shared| &shared.name),
            address: setting(|shared| &shared.address),
            partitions: shared.map_or(0, |shared| shared.partitions),
            replicas: shared.map_or(0, |shared| shared.replicas),
        };
        change::apply(change, &self.map, self.store_revision, &seat, acting, partitions)
    }

    /// The partition in whose view a replica of `home` acts: `home` itself, or the partition that
    /// it is to be divided from.
    fn acting(&self, home: PartitionId) -> PartitionId {
        if self.map.view(home).is_some() {
            return home;
        }
        self.map.moves.iter().find(|of| of.to == home).map_or(home, |of| of.from)
    }

    /// The view on the map that this replica serves in, joins, or waits for; `None` while its
    /// partition is not made.
    pub(crate) fn acting_view(&self, cx: &Context) -> Option<&PartitionView> {
        self.map.view(self.acting(cx.config.partition))
    }

    /// Takes a newer map in.
    pub(crate) fn learn(&mut self, cx: &mut Context, revision: u64, map: SiteMap) -> Learned {
        if self.is_known && revision <= self.revision {
            return Learned::Nothing;
        }
        self.is_known = true;
        self.writes_fail = false;
        self.revision = revision;
        self.map = map;
        self.note_view(cx);
        let me = cx.config.replica;
        let view = self.acting_view(cx).filter(|view| view.names(me)).cloned();
        if view.is_none() && cx.view().names(me) {
            self.is_expelled = true;
            cx.out.clear();
            cx.out.push_back(Output::Expelled);
            return Learned::Expelled;
        }
        cx.out.push_back(Output::Map(self.map.clone()));
        match view.filter(|view| view.number != cx.view_number()) {
            Some(view) => Learned::Serves(view),
            None => {
                self.tell_everybody(cx);
                Learned::Nothing
            }
        }
    }

    /// The replica serves in a new view.
    pub(crate) fn serves(&mut self, cx: &mut Context) {
        if !cx.is_joining() {
            self.member_since.get_or_insert(cx.now);
        }
        self.tell_everybody(cx);
    }

    /// Tells another replica the newest map: it may not reach the coordination store, and until it
    /// knows the view that names it nothing can be put.
    fn tell_news(&self, cx: &mut Context, replica: ReplicaId) {
        if self.is_known && self.revision > 0 {
            let (revision, store_revision) = (self.revision, self.store_revision);
            let map = self.map.clone();
            cx.tell_peer(replica, PeerMessage::News { revision, store_revision, map });
        }
    }

    /// Tells all other replicas the newest map, and notes how many members it has.
    fn tell_everybody(&mut self, cx: &mut Context) {
        for (replica, _) in self.others.iter().filter(|(_, other)| other.is_up()) {
            self.tell_news(cx, *replica);
        }
        let wanted = cx.config.shared.as_ref().map_or(1, |shared| usize::from(shared.replicas));
        // Who is in no view holds nothing that more replicas could hold.
        let is_short = cx.view().names(cx.config.replica) && cx.view().members.len() < wanted;
        if is_short {
            self.short_since.get_or_insert(cx.now);
        } else if let Some(since) = self.short_since.take() {
            self.healed_after = Some(cx.now.since(since));
        }
    }

    pub(crate) fn stats(&self, cx: &Context, now: Instant) -> ViewStats {
        let view = cx.view();
        ViewStats {
            number: view.number,
            leads: cx.leads(),
            members: view.members.len() as u64,
            joining: view.joining.len() as u64,
            copy: None,
            is_store_away: self.is_away,
            ordered: self.ordered_by_operator(),
            short_for: self.short_since.map(|since| now.since(since)),
            healed_after: self.healed_after,
        }
    }

    fn ordered_by_operator(&self) -> Option<Order> {
        self.ordered.as_ref().map(Ordered::order)
    }
}

/// The view of a replica that nobody has named yet.
#[must_use]
pub fn outside(partition: PartitionId) -> PartitionView {
    PartitionView {
        members: Vec::new(),
        ..PartitionView::alone(partition, ViewNumber(0), ReplicaId(0))
    }
}
