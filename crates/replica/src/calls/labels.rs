//! The calls of the partition by their labels: how many each has, and which are owed a nudge.
//!
//! Every member keeps this index from the headers that it holds, so a new primary needs no message
//! for it. It stays in memory while a record is in the database. Most calls have no label.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use hashbrown::HashMap;
use tier_protocol::Count;
use vocab::{CallKey, EngineId, Instant, Label, LabelKind};

use crate::calls::Calls;
use crate::calls::call::Call;
use crate::context::Context;
use crate::pace::Pacer;
use crate::values::Precedence;

const SECOND: Duration = Duration::from_secs(1);
const MINUTE: Duration = Duration::from_secs(60);
/// How many beginnings of calls are remembered; a call has one for each counted label. Beyond this
/// number, the oldest are forgotten before their minute is over.
const BEGUN_MAX: usize = 1 << 20;
/// Every engine reports the same death, so a call ignores the nudges of the others for this long.
const QUIET_FOR: Duration = Duration::from_secs(1);
/// Each nudged call may send two re-INVITEs, and new calls must get through beside them. This
/// pace holds only for a replica that is not told how busy its engines and their relays are.
const NUDGES_PER_S: u32 = 1_000;
/// Keys in one answer to `Find`. The engine works on all of them at once.
const FOUND_MAX: usize = 64;

/// The lines in which calls wait for their nudge, in the order in which they are served. Spilled
/// calls come last, so that a database that is away delays no other. While it answers, a spilled
/// emergency call is fetched at once.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    Emergency,
    Talking,
    SettingUp,
    SpilledEmergency,
    Spilled,
}

impl Rank {
    fn is_emergency(self) -> bool {
        matches!(self, Self::Emergency | Self::SpilledEmergency)
    }
}

/// The index.
#[derive(Debug)]
pub(crate) struct Labels {
    by_key: HashMap<CallKey, Box<[Label]>>,
    counts: HashMap<Label, Count>,
    /// The subscriptions of each user. One change of the directory may ask for those of thousands.
    subscriptions: BTreeSet<(Label, CallKey)>,
    /// The calls that began in the last minute, the oldest first.
    begun: VecDeque<(Instant, Label)>,
    /// The legs that left by a trunk in the last second, the oldest first.
    begun_at_trunks: VecDeque<(Instant, Label)>,
    /// The calls that can be nudged, and from when on.
    users: BTreeMap<(Label, CallKey), Instant>,
    /// The engine that has just nudged each label, and until when the others are ignored.
    nudgers: BTreeMap<Label, (EngineId, Instant)>,
    /// The calls that are owed a nudge. One that is locked or being fetched leaves `waiting`, and
    /// returns to it when it is free.
    owed: BTreeMap<CallKey, Rank>,
    waiting: BTreeSet<(Rank, CallKey)>,
    pacer: Pacer,
    /// When the lease of the last nudge ends. Until then, calls may be changing their relay.
    moves_until: Instant,
}

impl Labels {
    pub(super) fn new() -> Self {
        Self {
            by_key: HashMap::new(),
            counts: HashMap::new(),
            subscriptions: BTreeSet::new(),
            begun: VecDeque::new(),
            begun_at_trunks: VecDeque::new(),
            users: BTreeMap::new(),
            nudgers: BTreeMap::new(),
            owed: BTreeMap::new(),
            waiting: BTreeSet::new(),
            pacer: Pacer::new(NUDGES_PER_S),
            moves_until: Instant::default(),
        }
    }

    pub(crate) fn of(&self, key: CallKey) -> &[Label] {
        self.by_key.get(&key).map_or(&[], |labels| labels)
    }

    /// Replaces the labels of a call.
    pub(crate) fn set(&mut self, key: CallKey, labels: &[Label]) {
        if self.of(key) == labels {
            return;
        }
        for label in self.by_key.remove(&key).unwrap_or_default() {
            if label.is_counted() {
                self.change(label, |count| count.calls -= 1);
                if label.is(LabelKind::Subscriber) {
                    self.subscriptions.remove(&(label, key));
                }
            } else if !labels.contains(&label) {
                self.users.remove(&(label, key));
            }
        }
        for label in labels {
            if label.is_counted() {
                self.change(*label, |count| count.calls += 1);
                if label.is(LabelKind::Subscriber) {
                    self.subscriptions.insert((*label, key));
                }
            } else {
                self.users.entry((*label, key)).or_default();
            }
        }
        if labels.iter().all(|label| label.is_counted()) {
            self.settle(key);
        }
        if !labels.is_empty() {
            self.by_key.insert(key, labels.into());
        }
    }

    fn change(&mut self, label: Label, change: impl FnOnce(&mut Count)) {
        let count = self.counts.entry(label).or_default();
        change(count);
        if *count == Count::default() {
            self.counts.remove(&label);
        }
    }

    /// A record is about to have these labels. Each counted one that it gains is a new call.
    pub(super) fn note_begun(&mut self, now: Instant, key: CallKey, labels: &[Label]) {
        for (at, label) in labels.iter().enumerate().filter(|(_, label)| label.is_counted()) {
            let times = |among: &[Label]| among.iter().filter(|other| *other == label).count();
            if times(&labels[..=at]) > times(self.of(key)) {
                if label.is(LabelKind::Trunk) {
                    self.begun_at_trunks.push_back((now, *label));
                } else {
                    self.begun.push_back((now, *label));
                }
                self.change(*label, |count| count.begun += 1);
                self.forget_begun(now);
            }
        }
    }

    fn forget_begun(&mut self, now: Instant) {
        while let Some((at, label)) = self.begun_at_trunks.front().copied()
            && at + SECOND <= now
        {
            self.begun_at_trunks.pop_front();
            self.change(label, |count| count.begun -= 1);
        }
        while let Some((at, label)) = self.begun.front().copied()
            && (at + MINUTE <= now || self.begun.len() > BEGUN_MAX)
        {
            self.begun.pop_front();
            self.change(label, |count| count.begun -= 1);
        }
    }

    /// The count of each of these labels.
    pub(crate) fn count(&mut self, now: Instant, labels: &[Label]) -> Vec<Count> {
        self.forget_begun(now);
        labels.iter().map(|label| self.counts.get(label).copied().unwrap_or_default()).collect()
    }

    /// The lowest keys above `after` among `named` and the records with these counted labels, and
    /// whether there are more.
    pub(crate) fn find(
        &self,
        labels: &[Label],
        named: Option<CallKey>,
        after: Option<CallKey>,
    ) -> (Vec<CallKey>, bool) {
        let is_next = |key: &CallKey| Some(*key) > after;
        let mut keys: BTreeSet<CallKey> = named.into_iter().filter(is_next).collect();
        for label in labels {
            if label.is(LabelKind::Subscriber) {
                let from = self.subscriptions.range((*label, after.unwrap_or(CallKey([0; 16])))..);
                let own = from.take_while(|(of, _)| of == label).map(|(_, key)| *key);
                keys.extend(own.filter(is_next).take(FOUND_MAX + 1));
            } else if self.counts.get(label).is_some_and(|count| count.calls > 0) {
                // Only an operator asks for calls, so no call pays for an index.
                let own = self.by_key.iter().filter(|(_, labels)| labels.contains(label));
                keys.extend(own.map(|(key, _)| *key).filter(is_next));
            }
        }
        let has_more = keys.len() > FOUND_MAX;
        (keys.into_iter().take(FOUND_MAX).collect(), has_more)
    }

    /// Cancels the nudge that the call is owed. Returns whether it was owed one.
    pub(crate) fn settle(&mut self, key: CallKey) -> bool {
        let Some(rank) = self.owed.remove(&key) else { return false };
        self.waiting.remove(&(rank, key));
        true
    }

    /// The calls that can be nudged, once for each such label.
    pub(super) fn nudgeable(&self) -> impl Iterator<Item = CallKey> {
        self.users.keys().map(|(_, key)| *key)
    }

    pub(crate) fn owes_nudges(&self) -> bool {
        !self.waiting.is_empty()
    }

    fn first(&self, may_fetch: bool) -> Option<(Rank, CallKey)> {
        let first = *self.waiting.first()?;
        if !may_fetch {
            return (first.0 < Rank::SpilledEmergency).then_some(first);
        }
        let spilled = self.waiting.range((Rank::SpilledEmergency, CallKey([0; 16]))..).next();
        let urgent = spilled.filter(|(rank, _)| *rank == Rank::SpilledEmergency);
        Some(urgent.copied().unwrap_or(first))
    }

    /// When the next call is to be nudged. `may_fetch`: a spilled call can be fetched now.
    pub(super) fn nudge_at(&self, cx: &Context, may_fetch: bool) -> Option<Instant> {
        let (rank, _) = self.first(may_fetch)?;
        Some(if rank.is_emergency() {
            cx.now
        } else if cx.throttle.congestion().is_some() {
            cx.throttle.opens_at()
        } else {
            self.pacer.wake_at(cx.now)
        })
    }

    /// The call whose turn has come. It is owed its nudge until [`Self::settle`].
    pub(crate) fn next_nudge(&mut self, cx: &Context, may_fetch: bool) -> Option<CallKey> {
        let (rank, key) = self.first(may_fetch)?;
        let may_go = if rank.is_emergency() {
            true
        } else if cx.throttle.congestion().is_some() {
            cx.throttle.opens_at() <= cx.now
        } else {
            self.pacer.take(cx.now)
        };
        if !may_go {
            return None;
        }
        self.waiting.remove(&(rank, key));
        self.moves_until = cx.now + cx.config.pace.lock_lease;
        Some(key)
    }

    /// Whether calls have just been nudged, and may be silent until they have moved.
    pub(crate) fn are_calls_moving(&self, now: Instant) -> bool {
        now < self.moves_until
    }
}

impl Calls {
    pub(crate) fn labels(&self) -> &Labels {
        &self.labels
    }

    pub(crate) fn labels_mut(&mut self) -> &mut Labels {
        &mut self.labels
    }

    /// Owes a nudge to each call with this label. An engine that nudges twice has news, as when a
    /// whole line is found to be down just after one trunk.
    pub(crate) fn nudge(&mut self, now: Instant, by: EngineId, label: Label) {
        self.labels.nudgers.retain(|_, (_, until)| now < *until);
        let has_news = self.labels.nudgers.get(&label).is_some_and(|(first, _)| *first == by);
        self.labels.nudgers.entry(label).or_insert((by, now + QUIET_FOR));
        let all = (label, CallKey([0; 16]))..=(label, CallKey([u8::MAX; 16]));
        let mut keys = Vec::new();
        for ((_, key), from) in self.labels.users.range_mut(all) {
            if has_news || *from <= now {
                *from = now + QUIET_FOR;
                keys.push(*key);
            }
        }
        keys.into_iter().for_each(|key| self.owe_nudge(key));
    }

    /// Lets a call wait for its nudge, if it lives here.
    pub(super) fn owe_nudge(&mut self, key: CallKey) {
        self.labels.settle(key);
        let is_user = self.labels.of(key).iter().any(|label| !label.is_counted());
        if !is_user || self.brief(key).is_none_or(|call| call.is_dormant) {
            return;
        }
        let rank = match self.get(key).map(Call::was_at_boundary) {
            Some(_) if self.precedence(key) == Precedence::Emergency => Rank::Emergency,
            Some(true) => Rank::Talking,
            Some(false) => Rank::SettingUp,
            None if self.precedence(key) == Precedence::Emergency => Rank::SpilledEmergency,
            None => Rank::Spilled,
        };
        self.labels.owed.insert(key, rank);
        self.labels.waiting.insert((rank, key));
    }
}
