//! The merge: a site that stood still, that a balancer has given up, or that hears a silent site
//! again, asks that site which of its calls have woken there, and yields only those.
//!
//! ```text
//!   resumed, fenced, or heard ─► ToAsk ◄─► Asked ──last page──► Settling ──► Applying ──► merged
//! ```
//! A call that has woken and ended at the other site is on no page. Its removal crosses in a batch
//! as soon as that site hears this one, so the merge ends only after such batches are applied.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use tier_protocol::{
    Condition, Fenced, KeysetEntry, KeysetKind, MergeMessage, SiteInput, SiteMessage,
};
use vocab::{CallKey, Epoch, Instant, PartitionId, SiteId};

use crate::Gate;

/// A merge that makes no progress for so long holds the site's deadlines back no more: the site may
/// be the last one alive.
const PATIENCE: Duration = Duration::from_secs(2);
/// The removals of the other site have this long to arrive, after its last page.
const SETTLES_FOR: Duration = Duration::from_millis(250);
/// A fence counts for so long after a ping that named it.
const FENCED_FOR: Duration = Duration::from_secs(2);
/// Fences that are remembered, both standing and merged ones. The oldest goes first.
const FENCES_MAX: usize = 32;

#[derive(Clone, Copy, Debug)]
enum Step {
    /// Waits for the site to answer at all.
    ToAsk {
        cursor: Option<CallKey>,
    },
    Asked {
        ask: u64,
        cursor: Option<CallKey>,
        until: Instant,
    },
    Settling {
        until: Instant,
    },
    /// Waits for the batches up to this row of the queue.
    Applying {
        row: Option<u64>,
    },
}

#[derive(Debug)]
struct Merge {
    step: Step,
    /// The fences that it will answer; none after a pause alone.
    fences: Vec<u64>,
    progressed_at: Instant,
}

/// The merges of this site, and what it knows of fences.
#[derive(Debug, Default)]
pub(super) struct Merges {
    with: BTreeMap<SiteId, Merge>,
    asks: u64,
    /// The sites that may have woken calls of this one in a pause, cut or fence, until a merge.
    owed: BTreeSet<SiteId>,
    /// The silent sites whose calls were ordered to wake here.
    activated: BTreeSet<SiteId>,
    /// The sites that were ever fenced in favour of this one, and whether each has its calls back.
    taken_over: BTreeMap<SiteId, bool>,
    /// The fences of other sites, each with the end of its validity.
    of_others: VecDeque<(Fenced, Instant)>,
    merged: VecDeque<u64>,
    pub(super) takeovers_commanded: u64,
}

impl Merges {
    /// Whether a balancer drops the call traffic of `site`, so that it must be given no call.
    pub(super) fn is_fenced(&self, site: SiteId) -> bool {
        self.of_others.iter().any(|(fenced, _)| fenced.site == site)
    }

    pub(super) fn wake_at(&self, now: Instant) -> Option<Instant> {
        let merges = self.with.values().flat_map(|merge| {
            let step = match merge.step {
                Step::Asked { until, .. } | Step::Settling { until } => Some(until),
                Step::ToAsk { .. } | Step::Applying { .. } => None,
            };
            [step, Some(merge.progressed_at + PATIENCE)]
        });
        let fences = self.of_others.iter().map(|(_, until)| *until);
        merges.flatten().chain(fences).filter(|at| *at > now).min()
    }

    /// The link to `site` is gone, and with it any question on its way.
    pub(super) fn forget(&mut self, site: SiteId) {
        if let Some(merge) = self.with.get_mut(&site)
            && let Step::Asked { cursor, .. } = merge.step
        {
            merge.step = Step::ToAsk { cursor };
        }
    }

    fn begin(&mut self, now: Instant, site: SiteId, fence: Option<u64>) {
        let mut fences = self.with.remove(&site).map(|merge| merge.fences).unwrap_or_default();
        fences.extend(fence);
        fences.drain(..fences.len().saturating_sub(FENCES_MAX));
        let step = Step::ToAsk { cursor: None };
        self.with.insert(site, Merge { step, fences, progressed_at: now });
    }

    fn begin_for_fence(&mut self, now: Instant, site: SiteId, id: u64) {
        let is_begun = self.with.get(&site).is_some_and(|merge| merge.fences.contains(&id));
        if !is_begun && !self.merged.contains(&id) {
            self.owed.insert(site);
            self.begin(now, site, Some(id));
        }
    }

    /// Takes what the partitions have last reported: whether no call of a site goes on here.
    pub(super) fn note_returns(&mut self, has_returned: impl Fn(SiteId) -> bool) {
        self.taken_over.iter_mut().for_each(|(site, is_back)| *is_back = has_returned(*site));
    }

    /// The sites of which a balancer may be waiting to hear that they have all their calls back.
    /// A report that they have is not final while records are on their way there (`is_crossing`).
    pub(super) fn awaited_returns(&self, is_crossing: bool) -> impl Iterator<Item = SiteId> {
        let out = self
            .taken_over
            .iter()
            .filter(move |(site, is_back)| !**is_back || is_crossing || self.is_fenced(**site));
        out.map(|(site, _)| *site)
    }

    /// A site has lost its memory, and with it any call of this one that it had woken.
    pub(super) fn note_restart(&mut self, site: SiteId) {
        self.owed.remove(&site);
    }

    /// A site answers again that did not for a while, and that has not restarted.
    pub(super) fn hear_again(&mut self, now: Instant, site: SiteId) {
        self.begin(now, site, None);
    }

    /// Returns whether the page answers the question that is open.
    fn note_page(
        &mut self,
        now: Instant,
        site: SiteId,
        answered: u64,
        next: Option<CallKey>,
    ) -> bool {
        let Some(merge) = self.with.get_mut(&site) else { return false };
        let Step::Asked { ask, cursor, until: _ } = merge.step else { return false };
        if ask != answered {
            return false;
        }
        // A page that does not advance would be asked for for ever.
        merge.step = match next.filter(|next| cursor.is_none_or(|cursor| *next > cursor)) {
            Some(next) => Step::ToAsk { cursor: Some(next) },
            None => Step::Settling { until: now + SETTLES_FOR },
        };
        merge.progressed_at = now;
        true
    }

    fn note_merged(&mut self, id: u64) {
        if !self.merged.contains(&id) {
            self.merged.truncate(FENCES_MAX - 1);
            self.merged.push_front(id);
        }
    }
}

impl Gate {
    /// This process stood still since `since`. A site that was silent before is not asked, because
    /// a survivor would wait for its dead peer after each pause.
    pub(super) fn resumed(&mut self, now: Instant, since: Instant) {
        for status in self.peers.alive(since, self.config.silent_after) {
            // It was this site that did not listen, so the other one has not fallen silent.
            self.peers.hear(now, status.site);
            self.merges.begin(now, status.site, None);
        }
        self.merges.owed.extend(&self.config.peers);
        // The pause is no reason to stop waiting.
        self.merges.with.values_mut().for_each(|merge| merge.progressed_at = now);
    }

    /// A balancer's ping has named this fence.
    pub(super) fn note_fence(&mut self, now: Instant, fenced: Fenced) {
        if fenced.site == self.config.here {
            if self.config.peers.contains(&fenced.by) {
                self.merges.begin_for_fence(now, fenced.by, fenced.id);
            }
            return;
        }
        if fenced.by == self.config.here && self.config.peers.contains(&fenced.site) {
            self.merges.taken_over.entry(fenced.site).or_default();
        }
        let all = &mut self.merges.of_others;
        if let Some((_, until)) = all.iter_mut().find(|(known, _)| *known == fenced) {
            *until = now + FENCED_FOR;
            return;
        }
        all.truncate(FENCES_MAX - 1);
        all.push_front((fenced, now + FENCED_FOR));
        // A fence follows a death at once. After a longer silence this site may have been cut off.
        if self.peers.silent_for(now, fenced.site) > Some(4 * self.config.silent_after) {
            self.merges.owed.insert(fenced.site);
        }
        self.tell_fences(fenced.site);
    }

    /// Passes the fences of `site` on to it, because it may hear no balancer.
    pub(super) fn tell_fences(&mut self, site: SiteId) {
        let (here, merges) = (self.config.here, &self.merges);
        let is_due =
            |it: &Fenced| it.site == site && it.by == here && !merges.merged.contains(&it.id);
        let due: Vec<Fenced> = merges.of_others.iter().map(|(it, _)| *it).filter(is_due).collect();
        for Fenced { id, .. } in due {
            self.tell_merge(site, MergeMessage::Fenced { id });
        }
    }

    pub(super) fn hear_merge(&mut self, now: Instant, site: SiteId, message: MergeMessage) {
        match message {
            MergeMessage::Fenced { id } if self.merges.merged.contains(&id) => {
                self.tell_merge(site, MergeMessage::Merged { id });
            }
            MergeMessage::Fenced { id } => self.merges.begin_for_fence(now, site, id),
            MergeMessage::Merged { id } => self.merges.note_merged(id),
            MergeMessage::Ask { ask, cursor } => {
                let ask = self.keyset.note_asked(now, &self.config, site, Some(ask));
                self.tell_primaries(&SiteInput::MovedAsk { site, cursor, ask });
            }
            MergeMessage::Page { ask, next, calls } => {
                if !self.merges.note_page(now, site, ask, next) {
                    return;
                }
                let mut dealt: BTreeMap<PartitionId, Vec<KeysetEntry>> = BTreeMap::new();
                for (key, epoch) in calls {
                    let entry = KeysetEntry { key, epoch, kind: KeysetKind::Moved };
                    dealt.entry(self.partition_of(key)).or_default().push(entry);
                }
                for (partition, entries) in dealt {
                    self.tell_replica(partition, SiteInput::KeysetPage { entries });
                }
            }
        }
    }

    /// Goes on with each merge.
    pub(super) fn merge(&mut self, now: Instant) {
        self.merges.of_others.retain(|(_, until)| *until > now);
        self.merges.activated.extend(&self.steering.standing.activating);
        self.merges.activated.retain(|it| !self.peers.is_alive(now, self.config.silent_after, *it));
        if self.merges.with.is_empty() {
            return;
        }
        for (site, mut merge) in std::mem::take(&mut self.merges.with) {
            merge.step = self.next_step(now, site, merge.step);
            let is_applied = |row| !self.inbox.has_from(site) || !self.inbox.has_up_to(row);
            if matches!(merge.step, Step::Applying { row } if row.is_none_or(is_applied)) {
                self.stats.merges += 1;
                self.merges.owed.remove(&site);
                for id in merge.fences {
                    self.merges.note_merged(id);
                    self.tell_merge(site, MergeMessage::Merged { id });
                }
            } else if merge.fences.is_empty() && now >= merge.progressed_at + PATIENCE {
                self.stats.merges_unanswered += 1;
            } else {
                self.merges.with.insert(site, merge);
            }
        }
    }

    fn next_step(&mut self, now: Instant, site: SiteId, step: Step) -> Step {
        let cursor = match step {
            Step::ToAsk { cursor } => cursor,
            Step::Asked { cursor, until, .. } if until <= now => cursor,
            Step::Settling { until } if until <= now => {
                return Step::Applying { row: self.inbox.last_row() };
            }
            Step::Asked { .. } | Step::Settling { .. } | Step::Applying { .. } => return step,
        };
        if !self.peers.is_alive(now, self.config.silent_after, site) || !self.hears_primaries() {
            return Step::ToAsk { cursor };
        }
        self.merges.asks += 1;
        let ask = self.merges.asks;
        self.tell_merge(site, MergeMessage::Ask { ask, cursor });
        Step::Asked { ask, cursor, until: now + self.config.pull_wait / 2 }
    }

    pub(super) fn tell_merge(&mut self, site: SiteId, message: MergeMessage) {
        if self.peers.is_linked(site) {
            self.tell_site(site, SiteMessage::Merge { message });
        }
    }

    /// What engines are told.
    pub(super) fn condition(&self) -> Condition {
        let is_awaited = |merge: &Merge| self.now < merge.progressed_at + PATIENCE;
        let fenced = self.merges.of_others.iter().filter(|(it, _)| it.by == self.config.here);
        let fenced: BTreeSet<SiteId> = fenced.map(|(it, _)| it.site).collect();
        let restart = |site: &SiteId| {
            Some(Epoch::of_start(*site, self.peers.start_of(*site).filter(|start| *start > 1)?))
        };
        Condition {
            restarts: self.config.peers.iter().filter_map(restart).collect(),
            detours: self
                .config
                .peers
                .iter()
                .copied()
                .filter(|it| self.peers.merging_start(*it).is_some())
                .collect(),
            outranks: fenced.intersection(&self.merges.owed).copied().collect(),
            fenced: self
                .config
                .peers
                .iter()
                .copied()
                .filter(|it| self.merges.is_fenced(*it) && !fenced.contains(it))
                .collect(),
            activated: self.merges.activated.iter().copied().collect(),
            returned: self
                .merges
                .taken_over
                .iter()
                .filter(|(_, is_back)| **is_back)
                .map(|(site, _)| *site)
                .collect(),
            takeovers_commanded: self.merges.takeovers_commanded,
            is_merging: self.merges.with.values().any(is_awaited),
            merged: self.merges.merged.iter().copied().collect(),
            is_return_paused: !self.returns(),
            evacuates: self.steering.evacuate_to.is_some(),
            silent_after_ms: self.config.silent_after.as_millis().try_into().unwrap_or(u64::MAX),
        }
    }
}
