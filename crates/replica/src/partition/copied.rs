//! How one replica copies calls to another: page by page to a joiner, to a member whose calls were
//! found to differ, and to all members when the primary changed a call without an engine.
//!
//! Of two states of a call the newer stamp wins, and a removal wins over every older state.

use std::collections::BTreeSet;
use std::time::Duration;

use tier_protocol::{CopiedCall, CopiedRun, KeyRange, PeerMessage, SpilledCall, Tombstone};
use vocab::{CallKey, LockToken, ReplicaId, SiteId, Stamp};

use crate::calls::call::Call;
use crate::calls::saved::is_lasting;
use crate::calls::{Removals, Spilled, merged};
use crate::digest::digest_of;
use crate::partition::{Inspector, Partition};
use crate::values::{Line, Parts};

/// Calls that a member asks to have mended at a time.
pub(crate) const REPAIR_MAX: usize = 256;
/// Removals that take the room of one call on a page.
const REMOVALS_A_CALL: usize = 8;
/// Within this time, a copy from another site has reached every member, or its batch is applied
/// again.
const COPY_ARRIVES: Duration = Duration::from_secs(10);

impl Inspector<'_> {
    /// A call as another replica needs it; `None` while it has no record.
    pub(crate) fn copied(&self, key: CallKey) -> Option<CopiedCall> {
        let call = self.0.calls.get(key)?;
        let lock = call.lock();
        Some(CopiedCall {
            record: call.aged(self.0.cx.now)?,
            state: call.state(),
            lock: lock.filter(|lock| lock.has_put).map(|lock| (lock.engine, lock.token)),
            floor: lock.map_or_else(|| self.0.calls.next_token(&self.0.cx), |lock| lock.token),
            activated_from: call.activated_from(),
            marks: self.0.outbound.marks(key),
        })
    }

    /// A spilled call as another replica needs it.
    fn copied_spilled(&self, key: CallKey) -> Option<SpilledCall> {
        let spilled = self.0.calls.spilled(key)?;
        Some(SpilledCall {
            key,
            stamp: spilled.stamp(),
            due_in: spilled.due_at().map(|at| at.since(self.0.cx.now)),
            digest: spilled.digest(),
            state: spilled.state(),
            origin: spilled.origin(),
            activated_from: spilled.activated_from(),
            marks: self.0.outbound.record_marks(key),
            labels: self.0.calls.labels().of(key).to_vec(),
            topic: self.0.calls.watchers().topic(key),
            wakes_in: self.0.calls.alarms().of(key).map(|at| at.since(self.0.cx.now)),
        })
    }

    /// What is held after a key, as much as goes on a page, and where the next one starts.
    fn run_after(&self, after: Option<CallKey>, calls_max: usize) -> (CopiedRun, Option<CallKey>) {
        let (mut run, mut bytes, mut last) = (CopiedRun::default(), 0, after);
        let removals = self.0.calls.removals();
        let cdrs = self.0.outbound.cdrs();
        let ended = merged(removals.keys_after(after), cdrs.keys_after(after));
        for key in merged(self.0.calls.keys_after(after), ended) {
            let count = run.calls.len() + run.spilled.len() + run.removed.len() / REMOVALS_A_CALL;
            if count >= calls_max || bytes >= self.0.cx.config.limits.copy_bytes_max {
                return (run, last);
            }
            last = Some(key);
            bytes += cdrs.copy(key, &mut run.cdrs);
            run.spilled.extend(self.copied_spilled(key));
            if let Some(call) = self.copied(key) {
                bytes += call.record.body_bytes();
                run.calls.push(call);
            }
            // What lingers of a call that is over brings its tombstone along.
            let is_held = self.0.calls.stamp(key).is_some();
            if let Some(stamp) = removals.tombstone(key).filter(|_| !is_held) {
                run.removed.push((key, stamp));
                run.untold
                    .extend(self.0.outbound.removal_marks(key).into_iter().map(|to| (key, to)));
            }
        }
        (run, None)
    }

    fn keys_in(&self, range: KeyRange) -> impl Iterator<Item = CallKey> {
        let keys = self.0.calls.keys_after(range.after);
        keys.take_while(move |key| range.to.is_none_or(|to| *key <= to))
    }

    /// The first `max` calls after `after`: how many there are, and the last of them unless it is
    /// the last of all.
    pub(crate) fn measure(&self, after: Option<CallKey>, max: usize) -> (usize, Option<CallKey>) {
        match self.0.calls.keys_after(after).take(max).enumerate().last() {
            Some((index, key)) if index + 1 == max => (max, Some(key)),
            Some((index, _)) => (index + 1, None),
            None => (0, None),
        }
    }

    /// Every call of the run that has a record, here or in the database, and its digest.
    pub(crate) fn digests_in(&self, range: KeyRange) -> impl Iterator<Item = (CallKey, u64)> {
        self.keys_in(range).filter_map(|key| Some((key, self.digest_at(key)?)))
    }

    fn digest_at(&self, key: CallKey) -> Option<u64> {
        match self.0.calls.get(key) {
            Some(call) => call.record().map(|record| digest_of(record, call.is_dormant())),
            None => self.0.calls.spilled(key).map(Spilled::digest),
        }
    }

    /// The sum of the digests of the calls in a range of keys. It does not depend on their order.
    pub(crate) fn digest_of(&self, range: KeyRange) -> u64 {
        self.digests_in(range).fold(0, |sum: u64, (_, digest)| sum.wrapping_add(digest))
    }
}

impl Partition {
    /// A joiner asks for a page.
    pub(crate) fn give_page(&mut self, to: ReplicaId, after: Option<CallKey>, calls_max: u32) {
        if !self.cx.leads() || !self.cx.view().joining.contains(&to) {
            return;
        }
        if self.lasting.is_reading(self.cx.now) {
            // The joiner asks again. Its own file stays as it is until it has all records.
            return;
        }
        let calls_max = usize::try_from(calls_max).unwrap_or(usize::MAX);
        let calls_max = calls_max.clamp(1, self.cx.config.limits.copy_page_max);
        if after.is_none() {
            self.quarantine.tell_joiner(&mut self.cx, to);
        }
        let (run, next) = self.inspect().run_after(after, calls_max);
        self.cx.counts.copied_out += (run.calls.len() + run.spilled.len()) as u64;
        let total = self.calls.len_with_spilled() as u64;
        let (view, floor) = (self.cx.view_number(), self.calls.beginning_floor(&self.cx));
        self.cx.tell_peer(to, PeerMessage::CopyPage { view, after, run, next, total, floor });
    }

    pub(crate) fn removals(&mut self) -> &mut Removals {
        self.calls.removals_mut()
    }

    /// Takes a page of the primary's calls.
    pub(crate) fn take_page(
        &mut self,
        after: Option<CallKey>,
        run: CopiedRun,
        next: Option<CallKey>,
        floor: LockToken,
    ) {
        let CopiedRun { calls, spilled, removed, untold, cdrs } = run;
        cdrs.iter().for_each(|put| self.outbound.cdrs_mut().install(&mut self.cx, put));
        let copied = calls.iter().map(|call| call.record.header.key);
        let keys = copied.chain(spilled.iter().map(|call| call.key)).collect();
        self.drop_late_puts(KeyRange { after, to: next }, &keys, floor);
        self.install_removed(removed, untold);
        for call in calls {
            if self.lacks(call.record.header.key, call.record.header.stamp) {
                self.install(call);
            }
        }
        for call in spilled {
            if self.lacks(call.key, call.stamp) {
                self.install_spilled(call);
            }
        }
        self.calls.removals_mut().note_copied(next, floor);
        if next.is_none() {
            self.lasting.joined(&self.cx);
        }
    }

    /// Takes the removals that came with a page. Late records of these calls are then refused here
    /// too, and this replica can report the removals to other sites if it becomes the primary.
    fn install_removed(&mut self, removed: Vec<(CallKey, Stamp)>, untold: Vec<(CallKey, SiteId)>) {
        for (key, stamp) in removed {
            let held = self.calls.stamp(key);
            if held.is_some_and(|held| held > stamp) {
                continue;
            }
            if held.is_some() {
                self.forget(key);
            }
            self.bury(Tombstone { key, stamp });
        }
        for (key, site) in untold {
            let is_held = self.calls.stamp(key).is_some();
            let stamp = self.calls.removals().tombstone(key).filter(|_| !is_held);
            if let Some(stamp) = stamp {
                self.outbound.note_removal(&self.cx, site, Tombstone { key, stamp });
            }
        }
    }

    /// Drops the puts that came before their page if their locks had ended and the page lacks their
    /// calls. The primary has refused such puts.
    fn drop_late_puts(&mut self, range: KeyRange, page: &BTreeSet<CallKey>, floor: LockToken) {
        // A copy's token is of another site's locks. It came from an engine that tells the primary,
        // too.
        let is_late = |key: CallKey, stamp: Stamp| stamp.token < floor && !page.contains(&key);
        let is_copy = |key: CallKey| self.calls.get(key).is_some_and(Call::is_copy);
        let late: Vec<CallKey> = self
            .inspect()
            .keys_in(range)
            .filter(|key| self.calls.stamp(*key).is_some_and(|stamp| is_late(*key, stamp)))
            .filter(|key| !is_copy(*key))
            .collect();
        for key in late {
            self.forget(key);
        }
        self.calls.removals_mut().forget_late(range.to, is_late);
    }

    /// Whether a copied call is taken: nothing as new is held, nor was it removed since.
    fn lacks(&self, key: CallKey, stamp: Stamp) -> bool {
        let is_held = self.calls.stamp(key).is_some_and(|held| held >= stamp);
        !is_held && !self.is_removed(key, stamp)
    }

    fn is_removed(&self, key: CallKey, stamp: Stamp) -> bool {
        self.calls.removals().removed_at(key).is_some_and(|removed| removed >= stamp)
    }

    /// Puts a copied call in the place of whatever is held of it.
    pub(crate) fn install(&mut self, copied: CopiedCall) {
        let CopiedCall { record, state, lock, floor: _, activated_from, marks } = copied;
        let (key, stamp) = (record.header.key, record.header.stamp);
        let is_to_save = is_lasting(&record.header) && !self.lasting.is_off();
        self.forget(key);
        self.calls.install(self.cx.now, record, state, activated_from);
        if is_to_save {
            self.calls.save(&mut self.cx, key);
        }
        self.cx.counts.copied_in += 1;
        let Some(call) = self.calls.get(key) else { return };
        let (is_over, may_cross) = (call.is_over_for_others(), call.may_cross());
        let tombstone = call.tombstone(Tombstone { key, stamp });
        if is_over && !marks.is_empty() {
            self.bury(tombstone);
        }
        for site in marks {
            if is_over {
                // What the site misses of a call that is over is its end.
                if !self.outbound.is_removal_marked(site, key) {
                    self.outbound.note_removal(&self.cx, site, tombstone);
                }
            } else {
                let boundaries = (state.at_boundary, may_cross);
                self.outbound.note_copied(&self.cx, site, key, boundaries, false);
            }
        }
        match lock {
            Some((engine, token)) => self.calls.infer_lock(&self.cx, key, engine, token),
            None => self.rearm(key),
        }
    }

    fn install_spilled(&mut self, copied: SpilledCall) {
        let SpilledCall {
            key,
            stamp,
            due_in,
            digest,
            state,
            origin,
            activated_from,
            marks,
            wakes_in,
            labels,
            topic,
        } = copied;
        self.forget(key);
        let due_at = due_in.map(|after| self.cx.now + after);
        self.calls.pack(key, &Parts { stamp, digest, due_at, origin, activated_from, state });
        self.calls.labels_mut().set(key, &labels);
        self.calls.watchers_mut().set(key, topic, state.is_dormant.then_some(stamp.epoch.site));
        if let Some(after) = wakes_in {
            let precedence = self.calls.precedence(key);
            let line = Line { home: stamp.epoch.site, is_spilled: true, precedence };
            self.calls.alarms_mut().set(key, line, self.cx.now + after);
        }
        self.cx.counts.copied_in += 1;
        for site in marks {
            let boundaries = (state.at_boundary, state.was_at_boundary);
            self.outbound.note_copied(&self.cx, site, key, boundaries, true);
        }
    }

    /// Gives another member what is held of these calls.
    pub(crate) fn repair(&mut self, to: ReplicaId, keys: &[CallKey]) {
        let (mut calls, mut spilled, mut gone) = (Vec::new(), Vec::new(), Vec::new());
        for key in keys.iter().take(REPAIR_MAX) {
            if let Some(call) = self.inspect().copied_spilled(*key) {
                spilled.push(call);
            } else if let Some(copied) = self.inspect().copied(*key) {
                calls.push(copied);
            } else if self.calls.get(*key).is_none() {
                gone.push(*key);
            }
            // Else it is just beginning.
        }
        let (view, floor) = (self.cx.view_number(), self.calls.next_token(&self.cx));
        self.cx.tell_peer(to, PeerMessage::Repaired { view, calls, spilled, gone, floor });
    }

    /// Sends the other members the calls that this replica changed without a command of an engine.
    /// They would otherwise learn of the change only from a comparison.
    pub(super) fn share(&mut self, keys: &[CallKey]) {
        if !self.cx.leads() {
            return;
        }
        for other in self.cx.others_in_view() {
            for run in keys.chunks(REPAIR_MAX) {
                self.repair(other, run);
            }
        }
    }

    /// The primary gives what it holds of calls that differ here.
    pub(crate) fn repaired(
        &mut self,
        calls: Vec<CopiedCall>,
        spilled: Vec<SpilledCall>,
        gone: &[CallKey],
        floor: LockToken,
    ) {
        for copied in calls {
            let (key, stamp) = (copied.record.header.key, copied.record.header.stamp);
            let digest = digest_of(&copied.record, copied.state.is_dormant);
            if self.is_to_mend(key, stamp, digest, copied.floor) {
                self.install(copied);
            }
        }
        for copied in spilled {
            if self.is_to_mend(copied.key, copied.stamp, copied.digest, floor) {
                self.lasting.save_later(&self.cx, copied.key);
                self.install_spilled(copied);
            }
        }
        for key in gone {
            let is_held = self.calls.get(*key).is_some() || self.calls.is_spilled(*key);
            if is_held && !self.may_be_ahead(*key, floor) {
                self.cx.counts.repaired += 1;
                self.forget(*key);
            }
        }
    }

    fn is_to_mend(&mut self, key: CallKey, stamp: Stamp, digest: u64, floor: LockToken) -> bool {
        let is_same = self.inspect().digest_at(key) == Some(digest);
        let is_to_mend = !is_same && !self.is_removed(key, stamp) && !self.may_be_ahead(key, floor);
        self.cx.counts.repaired += u64::from(is_to_mend);
        is_to_mend
    }

    /// Whether this member's state of the call may be newer than the primary's: a put under a lock
    /// that the primary has not ended, or a copy that came a moment ago. A copy is judged by time,
    /// because its token is from another site and cannot be compared with those of this site.
    fn may_be_ahead(&self, key: CallKey, floor: LockToken) -> bool {
        if let Some(call) = self.calls.get(key).filter(|call| call.is_copy()) {
            return self.cx.now < call.put_at() + COPY_ARRIVES;
        }
        if self.calls.spilled(key).is_some_and(|call| call.state().is_dormant) {
            return false;
        }
        self.calls.stamp(key).is_some_and(|held| held.token >= floor)
    }
}
