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

use admission::{Quota, Refusal};
use tier_protocol::{Command, Count};
use vocab::{CallKey, Instant, Label, PartitionId};

use crate::arrival::Arrival;
use crate::stats::Stats;
use crate::tier::Tier;

const GOOD_FOR: Duration = Duration::from_secs(1);
/// An engine uses at most one of so many parts of the room that is left, before it asks again.
const SHARES: u32 = 16;
/// How long an INVITE waits for a partition. After that, what the partition said last counts.
const PATIENCE: Duration = Duration::from_secs(1);
/// A sum that is not asked for is forgotten after once to twice this time.
const KEPT_FOR: Duration = Duration::from_secs(10);
/// Bounds the labels of a record whose Call-ID and From tag are used by one caller after another.
const LABELS_MAX: usize = 48;

/// Why a call does not begin.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Hindrance {
    /// A partition has yet to count, and is waited for until then.
    Uncounted(Instant),
    /// The quota of this label is used up.
    Full(Label, Box<Refusal>),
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

    fn is_good_for(&self, now: Instant, quota: &Quota) -> bool {
        let (calls, begun) = self.with((self.since.len() + 1) * SHARES as usize);
        now < self.good_until && quota.refusal(calls, begun).is_none()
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
    pruned_at: Instant,
}

impl Bounds {
    /// Has the partitions count for an INVITE, unless its sums are good.
    pub(crate) fn ask(&mut self, now: Instant, key: CallKey, of: &mut Arrival, tier: &mut Tier) {
        let is_good = |quota: &Quota| {
            self.sums.get(&quota.label).is_some_and(|sum| sum.is_good_for(now, quota))
        };
        if of.quotas.iter().all(is_good) {
            return;
        }
        let labels: Vec<Label> = of.quotas.iter().map(|quota| quota.label).collect();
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
        of.counted_by = Some(turn);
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
        if !self.sums.is_empty() && now.since(self.pruned_at) > KEPT_FOR {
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
            if let Some(refusal) = quota.refusal(calls, begun) {
                return Err(Hindrance::Full(quota.label, Box::new(refusal)));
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
    let had = had.iter().filter(|label| label.is_counted());
    for label in had.chain(gained.iter().map(|(label, _)| label)) {
        if labels.iter().filter(|other| *other == label).count() < call.places() {
            labels.push(*label);
        }
    }
    labels.into()
}
