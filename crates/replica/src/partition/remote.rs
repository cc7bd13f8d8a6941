//! Records and removals from other sites: which of two copies of a call wins.
//!
//! The higher epoch wins, then the higher stamp of the same epoch; a tombstone counts as the newest
//! version of its epoch. Applying anything twice, or late, changes nothing.
//!
//! The stamps of one epoch can be compared because its home makes them all, with one exception: the
//! site that gives a call back makes that version, with its own lock token. If the home woke the
//! call by itself meanwhile, as it may behind a cut link, the two versions are unrelated, and the
//! home's version wins.

use std::time::Duration;

use bytes::Bytes;
use tier_protocol::{DormantOutcome, Newer, Record, RecordHeader, Tombstone};
use vocab::{CallKey, Epoch, Instant, LockToken, SiteId, Stamp, Version};

use crate::calls::call::{Call, Standing};
use crate::calls::saved::is_lasting;
use crate::partition::Partition;

/// Schema number of a stub: a record without content, which tells only where the call lives.
const STUB_SCHEMA: u32 = 0;
/// Two ages of one state that differ by less than this differ by the link's jitter.
const JITTER: Duration = Duration::from_millis(250);

/// Whether a repetition of the held copy shows that the copy has lain in a socket, which its age
/// does not count. Its timers would fire late by that time, and its bill would be too short.
fn came_late(now: Instant, held: &Call, again: &Record) -> bool {
    let is_as_it_came = !held.is_hollow() && held.header().is_some_and(|it| !it.is_restored());
    held.standing() == Standing::Copy && is_as_it_came && again.header.age > held.age(now) + JITTER
}

pub(super) fn stub(key: CallKey, epoch: Epoch, origin: SiteId) -> Record {
    let header = RecordHeader {
        key,
        stamp: Stamp { epoch, token: LockToken::default(), version: Version::default() },
        origin,
        backup: None,
        schema: STUB_SCHEMA,
        age: Duration::ZERO,
        deadline: None,
        crossing_deadline: None,
        hints: Vec::new(),
        crossed: Vec::new(),
        labels: Box::default(),
        newer: Newer::default(),
    };
    Record { header: Box::new(header), crossing: Bytes::new(), local: Bytes::new() }
}

impl Partition {
    /// A copy came from the call's home, or the call itself comes home.
    pub(super) fn store_copy(&mut self, record: Record) -> DormantOutcome {
        self.on_spilled(record.header.key, |partition| partition.store_newer(record))
    }

    fn store_newer(&mut self, record: Record) -> DormantOutcome {
        let (key, stamp, backup) = (record.header.key, record.header.stamp, record.header.backup);
        let removed = self.calls.removals().tombstone(key).map(|stamp| Tombstone { key, stamp });
        if removed.is_some_and(|it| it.forbids(stamp)) || self.quarantine.has_as_new(key, stamp) {
            return DormantOutcome::Stale;
        }
        let Some(call) = self.calls.get(key) else {
            let limits = &self.cx.config.limits;
            let bytes = self.calls.bytes().saturating_add(record.body_bytes());
            if self.calls.len() >= limits.calls_max || bytes > limits.bytes_max {
                return DormantOutcome::Full;
            }
            return self.take_in(record, backup);
        };
        // Without a record there is only the lock of a call that begins. Its holder's put is then
        // refused as not made from the newest.
        if let Some(held) = call.stamp() {
            if may_be_false_start(call, &record) {
                return DormantOutcome::Stale;
            }
            if held.epoch > stamp.epoch && !is_false_start(call, &record) {
                self.note_known(key);
                return DormantOutcome::Superseded { held: held.epoch };
            }
            if held == stamp && !call.is_stub() && !came_late(self.cx.now, call, &record) {
                return DormantOutcome::Stored;
            }
            let is_newest = match call.standing() {
                // Nobody else may write a call that is active here in its own epoch.
                Standing::Active => true,
                Standing::Copy => held > stamp,
                Standing::Given | Standing::Stub => false,
            };
            if held.epoch == stamp.epoch && is_newest {
                return DormantOutcome::Stale;
            }
            self.cx.counts.yielded += u64::from(call.is_active());
        }
        self.take_in(record, backup)
    }

    fn take_in(&mut self, record: Record, backup: Option<SiteId>) -> DormantOutcome {
        let (key, stamp) = (record.header.key, record.header.stamp);
        self.quarantine.lift(&mut self.cx, key);
        self.replace(record, false);
        let Self { cx, outbound, homes, .. } = self;
        homes.void_copy_of_giver(cx, outbound, Tombstone { key, stamp }, backup);
        DormantOutcome::Stored
    }

    /// A removal came from the call's home.
    pub(super) fn store_tombstone(&mut self, tombstone: Tombstone) -> DormantOutcome {
        self.on_spilled(tombstone.key, |partition| partition.end_copy(tombstone))
    }

    fn end_copy(&mut self, tombstone: Tombstone) -> DormantOutcome {
        let Tombstone { key, stamp } = tombstone;
        let epoch = tombstone.epoch();
        let call = self.calls.get(key).and_then(|call| Some((call, call.stamp()?)));
        let Some((call, held)) = call else {
            self.bury(tombstone);
            return DormantOutcome::Stored;
        };
        if tombstone.is_of_copy() && (call.is_active() || call.home() != Some(epoch.site)) {
            return DormantOutcome::Stale;
        }
        let (is_active, activated_from) = (call.is_active(), call.unproven_from());
        if is_active && epoch.site == self.cx.config.here {
            // This site ended the call before it restarted. The key may have begun anew since,
            // under a lower epoch. So only a call ends that has woken from a state before that end.
            let is_revived = call.is_call() && activated_from.is_some_and(|from| from < epoch);
            return if is_revived { end_silently(self, key) } else { DormantOutcome::Stale };
        }
        let yields = call.is_stub() || call.is_given() || held <= stamp;
        if held.epoch < epoch || (held.epoch == epoch && yields && !is_active) {
            self.bury(tombstone);
            self.cx.counts.in_removed += 1;
            self.drop_record(key);
            self.free_if_unlocked(key);
            return DormantOutcome::Stored;
        }
        if held.epoch == epoch {
            return DormantOutcome::Stale;
        }
        // Any site takes the changes of a resource. So the old home may have ended one for want of
        // what came here.
        let is_own = self.calls.watchers().is_resource(key);
        let is_of_old_home =
            activated_from.is_some_and(|from| from.site == epoch.site && from <= epoch);
        if is_active && is_of_old_home && !is_own {
            // The call had ended at its old home when it was taken over here: nobody is left to
            // talk to, so it goes without a message to its parties. A call in which phones have
            // spoken since stays: its home was cut off, and ended it for want of their refreshes.
            return end_silently(self, key);
        }
        self.note_known(key);
        DormantOutcome::Superseded { held: held.epoch }
    }

    /// Removes a call that had ended at its old home. The removal crosses like one that was made
    /// here.
    pub(super) fn end_as_old_home_did(&mut self, key: CallKey) {
        let Some(held) = self.calls.get(key).and_then(|call| call.stamp()) else {
            return;
        };
        let token = self.calls.take_token(&self.cx);
        let stamp = Stamp { token, version: Version(held.version.0 + 1), ..held };
        self.cx.counts.ended_by_old_home += 1;
        self.remove_for_good(Tombstone { key, stamp });
    }

    /// The call lives elsewhere under `epoch`: what is held of a lower one gives way to a stub.
    pub(super) fn note_elsewhere(&mut self, key: CallKey, epoch: Epoch) {
        self.on_spilled(key, |partition| partition.give_way(key, epoch));
    }

    fn give_way(&mut self, key: CallKey, epoch: Epoch) {
        let here = self.cx.config.here;
        let removed = self.calls.removals().tombstone(key);
        if removed.is_some_and(|removed| removed.epoch >= epoch) || epoch.site == here {
            return;
        }
        let held = self.calls.get(key);
        if held.is_none() && self.calls.len() >= self.cx.config.limits.calls_max {
            self.cx.counts.in_full += 1;
            return;
        }
        if held.and_then(|call| call.stamp()).is_some_and(|held| held.epoch >= epoch) {
            return;
        }
        // A copy says as much as a stub if it names the same home, and is all that is left of the
        // call if that site dies before the newer state has crossed.
        if held.is_some_and(|call| !call.is_stub() && call.home() == Some(epoch.site)) {
            return;
        }
        self.cx.counts.yielded += u64::from(held.is_some_and(|call| call.is_active()));
        self.replace(stub(key, epoch, here), true);
    }

    /// Replaces a call by a record from another site. The call becomes dormant, and all pending
    /// work for it is dropped. An engine that holds the lock keeps it, but its base is no longer
    /// the newest record.
    pub(super) fn replace(&mut self, record: Record, is_stub: bool) {
        let key = record.header.key;
        // A billed call must not return from the disk once a record without that mark replaces it.
        let stays_saved =
            |call: &Call| call.is_saved() && !call.header().is_some_and(RecordHeader::is_billed);
        let is_to_save = is_lasting(&record.header) || self.calls.get(key).is_some_and(stays_saved);
        let row = self.calls.take_row(key, record.header.stamp);
        self.drop_record(key);
        self.calls.take_in(self.cx.now, record, row, is_stub);
        if is_to_save {
            self.calls.save(&mut self.cx, key);
        }
        self.free_if_unlocked(key);
    }
}

/// Whether `held` and `copy` began at two sites with one INVITE, and only the copy was answered.
/// That happens when a site hears the INVITE but cannot send, so that its repetition goes to the
/// other one. The epochs of such calls say nothing about which of them the phones have.
fn is_false_start(held: &Call, copy: &Record) -> bool {
    if held.header().is_some_and(|it| it.is_tentative() && it.origin != copy.header.origin) {
        return true;
    }
    let has_stayed = |it: &RecordHeader| it.origin == it.home() && it.stamp.epoch.is_first();
    let is_unanswered = !held.was_at_boundary() || held.has_ended() && !held.is_known_elsewhere();
    held.is_active()
        && is_unanswered
        && held.header().is_some_and(|it| has_stayed(it) && it.origin != copy.header.origin)
        && has_stayed(&copy.header)
}

/// Whether `copy` is the twin of `held`, and has yet to show that the phones have it.
fn may_be_false_start(held: &Call, copy: &Record) -> bool {
    // An INVITE that was refused, as with 422, comes again under the same key.
    let is_earlier_try = || {
        held.has_ended()
            && held.is_known_elsewhere()
            && held.header().is_some_and(RecordHeader::is_tentative)
    };
    let is_twin = |it: &RecordHeader| it.origin != copy.header.origin;
    copy.header.is_tentative()
        && held.header().is_some_and(is_twin)
        && held.home() != Some(copy.header.home())
        && !is_earlier_try()
}

/// Has a call removed as soon as it is unlocked, without a message to its parties.
fn end_silently(partition: &mut Partition, key: CallKey) -> DormantOutcome {
    partition.calls.end_when_free(key);
    partition.free_if_unlocked(key);
    DormantOutcome::Stored
}
