//! Puts and removals by this site's engines, at the primary and at its followers.
//!
//! The primary checks the lock, and the base: the record that the put was made from. Followers
//! check no base, because the primary grants locks in order, so a higher lock token is a newer put.
//! A record that only a follower stored is replaced by the next put, or by a comparison. A follower
//! infers the lock from each put, so that it knows which turns are open if it becomes the primary.
//! It does not know locks under which nothing was put; a new primary's view makes them void.

use tier_protocol::{PutFlags, Record, Refusal, Reply, Tombstone};
use vocab::{CallKey, EngineId, Stamp};

use crate::calls::call::Call;
use crate::calls::saved::save_end;
use crate::disk::Saved;
use crate::partition::Partition;
use crate::planted::Planted;
use crate::values::Ending;

impl Partition {
    /// An engine puts a record.
    pub(super) fn put(
        &mut self,
        engine: EngineId,
        record: Record,
        base: Option<Stamp>,
        flags: PutFlags,
    ) {
        let (key, stamp) = (record.header.key, record.header.stamp);
        if self.calls.stamp(key) == Some(stamp) {
            // Its engine waits for another member, and does not renew beside that.
            self.calls.prolong(&self.cx, key, stamp.token);
            return self.answer_put(engine, (key, stamp), flags);
        }
        let refusal = match self.cx.leads() {
            true => self.why_refused(&record, base),
            false => self.calls.why_not_followed(&self.cx, key, stamp),
        };
        if let Some(why) = refusal {
            self.cx.counts.refused += 1;
            return self.cx.reply(engine, Reply::Refused { key, stamp, why });
        }
        if !self.cx.leads() {
            self.unpack(key);
            self.calls.begin(key);
            self.calls.infer_lock(&self.cx, key, engine, stamp.token);
        }
        self.cx.counts.puts += 1;
        self.apply_put(record, base, flags);
        self.answer_put(engine, (key, stamp), flags);
    }

    fn answer_put(&mut self, engine: EngineId, (key, stamp): (CallKey, Stamp), flags: PutFlags) {
        match flags.awaits_backup && self.cx.leads() {
            true => self.outbound.await_backup(&mut self.cx, &self.calls, engine, (key, stamp)),
            false => self.cx.reply(engine, Reply::Stored { key, stamp }),
        }
    }

    fn why_refused(&self, record: &Record, base: Option<Stamp>) -> Option<Refusal> {
        let (key, stamp) = (record.header.key, record.header.stamp);
        let refusal = self.calls.why_refused(&self.cx, key, stamp, base, |base| stamp > base);
        let is_accepted = self.cx.has(Planted::OldTokenAccepted) && self.calls.get(key).is_some();
        let refusal = refusal.filter(|why| !(is_accepted && *why == Refusal::OldToken));
        // Only calls that begin are refused for lack of room.
        let bytes = self.calls.bytes().saturating_add(record.body_bytes());
        let is_full = base.is_none() && bytes > self.cx.config.limits.bytes_max;
        refusal.or(is_full.then_some(Refusal::Full))
    }

    fn apply_put(&mut self, record: Record, base: Option<Stamp>, flags: PutFlags) {
        let (key, stamp) = (record.header.key, record.header.stamp);
        self.quarantine.note_put(key, stamp.token);
        self.editions.note_put(self.cx.now, &self.calls, &record);
        let Self { cx, calls, outbound, homes, .. } = self;
        let may_be_known = homes.may_be_known(cx, flags, record.header.is_whole());
        let known = (outbound.is_removal(key), may_be_known);
        let is_call = calls.get(key).is_some_and(Call::is_call);
        let Some(applied) = calls.apply_put(cx, record, base, flags, known) else { return };
        if let Some(base) = base.filter(|_| applied.is_woken) {
            homes.note_woken(cx, base.epoch.site, is_call && !flags.wakes_unheard);
        }
        outbound.note_put(cx, calls, key, flags.boundary, applied);
    }

    /// An engine removes a call.
    pub(super) fn delete(&mut self, engine: EngineId, tombstone: Tombstone, base: Stamp) {
        let Tombstone { key, stamp } = tombstone;
        let leads = self.cx.leads();
        let is_known = match leads {
            true => self.calls.removals().is_of(tombstone),
            false => self.calls.removals().removed_at(key) == Some(stamp),
        };
        if is_known {
            return self.cx.reply(engine, Reply::Stored { key, stamp });
        }
        let refusal = match leads {
            true => {
                let follows = |base| stamp >= base;
                self.calls.why_refused(&self.cx, key, stamp, Some(base), follows)
            }
            false => self.calls.why_not_followed(&self.cx, key, stamp),
        };
        if let Some(why) = refusal {
            self.cx.counts.refused += 1;
            return self.cx.reply(engine, Reply::Refused { key, stamp, why });
        }
        self.cx.reply(engine, Reply::Stored { key, stamp });
        if leads && self.cx.is_alone() {
            self.cx.counts.deletes += 1;
            self.remove_for_good(tombstone);
            self.end_lock(key, Ending::Deleted);
        } else if leads {
            self.calls.keep_removal(tombstone);
        } else {
            self.follow_delete(engine, tombstone);
        }
    }

    fn follow_delete(&mut self, engine: EngineId, tombstone: Tombstone) {
        let key = tombstone.key;
        if self.calls.get(key).is_some_and(|call| call.record().is_some()) {
            self.calls.infer_lock(&self.cx, key, engine, tombstone.stamp.token);
            self.calls.keep_removal(tombstone);
        } else if self.calls.is_spilled(key) {
            self.spilling.keep_removal(engine, tombstone);
        } else {
            // A joiner's copy of it is still to come.
            self.cx.counts.deletes += 1;
            self.note_while_joining(tombstone);
            self.calls.removals_mut().keep(tombstone);
            self.free_if_unlocked(key);
        }
    }

    fn note_while_joining(&mut self, tombstone: Tombstone) {
        if self.calls.removals_mut().note_while_joining(&self.cx, tombstone) {
            // More calls ended than a partition may hold: the copy begins anew, with a memory that
            // is empty because nothing before it counts.
            self.cx.counts.copies_restarted += 1;
            self.calls.removals_mut().join();
        }
    }

    /// Carries out a removal at its `Unlock`, when every member has it and its effects have been
    /// sent.
    pub(super) fn remove_at_last(&mut self, tombstone: Tombstone) {
        self.cx.counts.deletes += 1;
        self.remove_everywhere(tombstone);
    }

    /// Removes a call with its lock, as every member does or has done.
    pub(super) fn remove_everywhere(&mut self, tombstone: Tombstone) {
        self.note_while_joining(tombstone);
        self.remove_for_good(tombstone);
        self.end_lock(tombstone.key, Ending::Deleted);
    }

    /// Removes the record and leaves its tombstone, marked for every site that may know the call.
    pub(super) fn remove_for_good(&mut self, removal: Tombstone) {
        let key = removal.key;
        let Some(tombstone) = self.calls.get(key).map(|call| call.tombstone(removal)) else {
            return;
        };
        if tombstone == removal && tombstone.is_of_copy() {
            return forget_copy(self, tombstone);
        }
        let (is_known, is_reported) =
            (self.calls.is_known_elsewhere(key), self.calls.is_end_reported(key));
        let knowers = self.calls.knowers(&self.cx, key);
        if !is_reported {
            self.calls.save_missed_end(&mut self.cx, tombstone);
        }
        self.drop_record(key);
        if !is_known || tombstone != removal {
            self.calls.removals_mut().keep(removal);
        }
        if !is_known {
            return;
        }
        self.bury(tombstone);
        // The tombstone of its end is marked until it is acknowledged, and none came to know the
        // call since.
        if !is_reported {
            self.outbound.tell_removal(&self.cx, tombstone, knowers);
        }
    }

    /// Keeps a tombstone.
    pub(super) fn bury(&mut self, tombstone: Tombstone) {
        if let Some(lost) = self.calls.removals_mut().bury(tombstone) {
            self.outbound.note_tombstone_lost(&mut self.cx, lost);
        }
    }

    /// Tells the sites that may know a call that it is over for them, once the effects of its end
    /// have left. Its record stays for what lingers; it crosses no more, unless it begins again.
    pub(super) fn tell_end(&mut self, key: CallKey) {
        if let Some(tombstone) = self.calls.take_end(key) {
            let knowers = self.calls.knowers(&self.cx, key);
            self.calls.save_missed_end(&mut self.cx, tombstone);
            self.bury(tombstone);
            self.outbound.tell_removal(&self.cx, tombstone, knowers);
        }
    }

    /// Notes that another site learns where the call lives, and may remember that.
    pub(super) fn note_known(&mut self, key: CallKey) {
        if self.calls.note_known(key) {
            self.tell_end(key);
        }
    }

    /// Empties a call: its lock and waiters stay, its marks and effects go.
    pub(super) fn drop_record(&mut self, key: CallKey) {
        let Some(call) = self.calls.get(key) else { return };
        if call.is_saved() {
            save_end(&mut self.cx, call, Saved::Nothing(key));
        }
        let row = self.calls.empty(key);
        self.outbound.forget_record(key);
        if let Some(stamp) = row {
            self.spilling.note_row_gone(&mut self.cx, key, stamp);
        }
    }

    /// Forgets a call as if it had never been here: lock, waiters, marks and all.
    pub(crate) fn forget(&mut self, key: CallKey) {
        self.unpack(key);
        self.drop_record(key);
        self.calls.forget(key);
    }
}

/// Removes a copy that has expired while its old home may still run the call. No tombstone is
/// kept or sent to that site, so its call crosses again when the link is back.
fn forget_copy(partition: &mut Partition, tombstone: Tombstone) {
    let key = tombstone.key;
    let woken_from = partition.calls.get(key).filter(|call| call.is_active());
    let old_home = woken_from.and_then(Call::activated_from).map(|epoch| epoch.site);
    partition.cx.counts.expired_in_doubt += 1;
    partition.drop_record(key);
    partition.calls.removals_mut().keep(tombstone);
    // A third site may have got the woken copy.
    let backup = partition.cx.config.backup_to;
    if let Some(third) = backup.filter(|site| old_home.is_some_and(|home| home != *site)) {
        partition.outbound.note_removal(&partition.cx, third, tombstone);
    }
}
