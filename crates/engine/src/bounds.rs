//! How many calls a user, a peer or a source has: what the partitions have counted, and what this
//! engine has begun since.
//!
//! The engine reuses the sum of these counts for a second while the sum is far below its limits.
//! Near a limit, the partitions count again for every INVITE, so that a call which has just ended
//! does not cause a refusal.
//!
//! Deliberately absent: a lock. An engine does not see the calls that other engines begin at the
//! same moment.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use admission::{Name, Quota, Reached};
use tier_protocol::{Command, Count};
use vocab::{CallKey, Instant, Label, LabelKind, PartitionId};

use crate::arrival::Arrival;
use crate::stats::Stats;
use crate::tier::Tier;

const GOOD_FOR: Duration = Duration::from_secs(1);
/// An engine uses at most one of so many parts of the room that is left, before it asks again.
const SHARES: u32 = 16;
/// How long an INVITE waits for a partition. After that, what the partition said last counts.
pub(crate) const PATIENCE: Duration = Duration::from_secs(1);
/// A sum that is not asked for is forgotten after once to twice this time.
const KEPT_FOR: Duration = Duration::from_secs(10);
/// Bounds the labels of a record whose Call-ID and From tag are used by one caller after another.
const LABELS_MAX: usize = 48;

/// Why a call does not begin.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Hindrance {
    /// A partition has yet to count, and is waited for until then.
    Uncounted(Instant),
    /// This bound of a quota is used up.
    Full(Box<Quota>, Reached),
}

/// The calls of one label.
#[derive(Debug, Default)]
struct Sum {
    asked_at: Instant,
    good_until: Instant,
    parts: BTreeMap<PartitionId, Count>,
    /// The INVITEs that began here and are in no part yet, by their identities. The number orders
    /// each among the questions: a put reaches its primary before any later question does.
    since: BTreeMap<u64, (PartitionId, u64)>,
}

impl Sum {
    /// The calls at once and those of the last minute, with `more` of each.
    fn with(&self, more: usize) -> (u32, u32) {
        let more = u32::try_from(more).unwrap_or(u32::MAX);
        self.parts.values().fold((more, more), |(calls, begun), part| {
            (calls.saturating_add(part.calls), begun.saturating_add(part.begun))
        })
    }

    fn is_good_for(&self, now: Instant, bounds: admission::Bounds) -> bool {
        let (calls, begun) = self.with((self.since.len() + 1) * SHARES as usize);
        now < self.good_until && bounds.reached(calls, begun).is_none()
    }
}

/// A question to all partitions.
#[derive(Debug)]
struct Question {
    /// The call that waits for it.
    key: CallKey,
    labels: Vec<Label>,
    missing: BTreeSet<PartitionId>,
    until: Instant,
}

/// The sums of the labels that this engine has lately had calls for.
#[derive(Debug, Default)]
pub(crate) struct Bounds {
    sums: BTreeMap<Label, Sum>,
    questions: BTreeMap<u64, Question>,
    /// The calls that wait for the directory to tell of their payer, and until when.
    payers: Vec<(Name, CallKey, Instant)>,
    pruned_at: Instant,
}

impl Bounds {
    /// Has the partitions count for an INVITE, unless its sums are good.
    pub(crate) fn ask(&mut self, now: Instant, key: CallKey, of: &mut Arrival, tier: &mut Tier) {
        if of.quotas.iter().all(|quota| self.is_good(now, quota.label, quota.bounds)) {
            return;
        }
        let labels = of.quotas.iter().map(|quota| quota.label).collect();
        of.counted_by = Some(self.count(now, key, labels, tier));
    }

    /// Whether the sum of a label is so new, and so far below its bounds, that nobody need count.
    pub(crate) fn is_good(&self, now: Instant, label: Label, bounds: admission::Bounds) -> bool {
        self.sums.get(&label).is_some_and(|sum| sum.is_good_for(now, bounds))
    }

    /// The bound that has no room for one more leg of a call whose record has the label `stored`
    /// times, and which has `own` such legs by now.
    pub(crate) fn reached(
        &self,
        label: Label,
        bounds: admission::Bounds,
        stored: usize,
        own: usize,
    ) -> Option<Reached> {
        let unknown = Sum::default();
        let sum = self.sums.get(&label).unwrap_or(&unknown);
        let (calls, begun) = sum.with(sum.since.len() + own.saturating_sub(stored));
        let ended = u32::try_from(stored.saturating_sub(own)).unwrap_or(u32::MAX);
        bounds.reached(calls.saturating_sub(ended), begun)
    }

    pub(crate) fn await_user(&mut self, name: Name, key: CallKey, until: Instant) {
        self.payers.push((name, key, until));
    }

    /// Takes the calls that have waited for this user.
    pub(crate) fn hear_user(&mut self, name: &Name) -> Vec<CallKey> {
        self.payers.extract_if(.., |(payer, ..)| payer == name).map(|(_, key, _)| key).collect()
    }

    /// Has the partitions count for a call. Returns the number of the question.
    pub(crate) fn count(
        &mut self,
        now: Instant,
        key: CallKey,
        labels: Vec<Label>,
        tier: &mut Tier,
    ) -> u64 {
        for label in &labels {
            self.sums.entry(*label).or_default().asked_at = now;
        }
        let (turn, mut missing) = (tier.next_number(), BTreeSet::new());
        for key in tier.map.a_key_of_each() {
            tier.tell_primary(key, |view| Command::Count {
                view,
                key,
                turn,
                labels: labels.clone(),
            });
            missing.extend(tier.map.is_up(key, now).then(|| tier.map.find(key).0));
        }
        self.questions.insert(turn, Question { key, labels, missing, until: now + PATIENCE });
        turn
    }

    /// Whether a question has this number.
    pub(crate) fn awaits(&self, number: u64) -> bool {
        self.questions.contains_key(&number)
    }

    /// Takes a partition's answer. With the last one it returns the call that waited.
    pub(crate) fn hear(
        &mut self,
        number: u64,
        from: PartitionId,
        counts: &[Count],
    ) -> Option<CallKey> {
        let question = self.questions.get_mut(&number)?;
        question.missing.remove(&from);
        for (at, label) in question.labels.iter().enumerate() {
            let sum = self.sums.entry(*label).or_default();
            sum.parts.insert(from, counts.get(at).copied().unwrap_or_default());
            sum.since.retain(|_, (partition, begun)| *partition != from || *begun > number);
            if question.missing.is_empty() {
                sum.good_until = question.until - PATIENCE + GOOD_FOR;
            }
        }
        question.missing.is_empty().then(|| self.questions.remove(&number))?.map(|it| it.key)
    }

    /// Forgets questions whose time is over, and sums that nobody needs.
    pub(crate) fn prune(&mut self, now: Instant, stats: &mut Stats) {
        while let Some(late) = self.questions.first_entry().filter(|it| it.get().until <= now) {
            late.remove();
            stats.bound_uncounted += 1;
        }
        let is_empty = self.sums.is_empty() && self.payers.is_empty();
        if !is_empty && now.since(self.pruned_at) > KEPT_FOR {
            self.payers.retain(|(.., until)| *until > now);
            self.pruned_at = now;
            self.sums.retain(|_, sum| now.since(sum.asked_at) < KEPT_FOR);
        }
    }

    /// Whether an INVITE may begin a call. Its record has `held` labels, and `gained` ones from
    /// other INVITEs of the same turn.
    pub(crate) fn judge(
        &self,
        invite: &Arrival,
        held: usize,
        gained: &[(Label, u64)],
    ) -> Result<(), Hindrance> {
        if let Some(question) = invite.counted_by.and_then(|number| self.questions.get(&number)) {
            return Err(Hindrance::Uncounted(question.until));
        }
        let unknown = Sum::default();
        for quota in &invite.quotas {
            let sum = self.sums.get(&quota.label).unwrap_or(&unknown);
            // An INVITE whose put was refused is judged again, and is not in its own way.
            let others = sum.since.len() - usize::from(sum.since.contains_key(&invite.identity));
            let beside = gained.iter().filter(|(label, _)| *label == quota.label).count();
            let is_crowded = held + gained.len() >= LABELS_MAX;
            let (calls, begun) = sum.with(if is_crowded { usize::MAX } else { others + beside });
            if let Some(reached) = quota.bounds.reached(calls, begun) {
                return Err(Hindrance::Full(Box::new(quota.clone()), reached));
            }
        }
        Ok(())
    }

    /// A record is being put that has gained these labels, by the INVITEs of these identities.
    pub(crate) fn note_begun(&mut self, key: CallKey, gained: &[(Label, u64)], tier: &mut Tier) {
        for (label, identity) in gained {
            let begun = (tier.map.find(key).0, tier.next_number());
            self.sums.entry(*label).or_default().since.insert(*identity, begun);
        }
    }

    /// A record that `had` some labels is being put, and `has` one for each of its outside legs.
    pub(crate) fn note_legs(
        &mut self,
        key: CallKey,
        had: &[Label],
        has: &[Label],
        tier: &mut Tier,
    ) {
        for (at, label) in has.iter().enumerate().filter(|(_, label)| is_of_leg(**label)) {
            let times = |among: &[Label]| among.iter().filter(|other| *other == label).count();
            if times(&has[..=at]) > times(had)
                && let Some(sum) = self.sums.get_mut(label)
            {
                let number = tier.next_number();
                sum.since.insert(number, (tier.map.find(key).0, number));
            }
        }
    }
}

/// Whether the state of a call says when its record has this counted label.
fn is_of_leg(label: Label) -> bool {
    label.is(LabelKind::Payer) || label.is(LabelKind::Trunk)
}

/// The labels of a record: the call's own, and each counted one that it had or has gained, at most
/// once for each of its places.
pub(crate) fn labels(
    call: &call::Call,
    edges: &call::Edges,
    had: &[Label],
    gained: &[(Label, u64)],
) -> Box<[Label]> {
    let mut labels = call.labels();
    labels.extend(call.edge_labels(edges));
    // A call without a relay or an edge of its own has nothing to move.
    if !labels.is_empty() && call.moves_first() {
        labels.push(Label::MOVES_FIRST);
    }
    call.add_paid_labels(&mut labels);
    let had = had.iter().filter(|label| label.is_counted() && !is_of_leg(**label));
    for label in had.chain(gained.iter().map(|(label, _)| label)) {
        if labels.iter().filter(|other| *other == label).count() < call.places(*label) {
            labels.push(*label);
        }
    }
    labels.into()
}
