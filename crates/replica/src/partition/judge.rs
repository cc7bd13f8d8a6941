//! What becomes of a call whose turns fail again and again.
//!
//! A condemned call is handed to an engine once, to be ended, and to no engine after that. That
//! also holds for a call that has come home and is still dormant. A dormant call of another site is
//! not ended, but removed without a tombstone: its home may have a better version, whose arrival
//! lifts the quarantine.

use tier_protocol::{Cause, PeerMessage, SetAside, Tombstone};
use vocab::{CallKey, Stamp, Version};

use crate::calls::call::{Call, Teardown};
use crate::partition::Partition;
use crate::values::Waiter;

impl Partition {
    /// Looks at a free call again if the strikes against it are enough to condemn it.
    pub(super) fn judge_if_free(&mut self, key: CallKey) {
        if self.calls.is_free(key) && self.quarantine.is_proven(self.cx.now, key) {
            self.free(key);
        }
    }

    /// Looks at a call whose lock is over, before anybody else gets it.
    pub(super) fn judge(&mut self, key: CallKey) {
        if !self.cx.leads() || !self.quarantine.is_proven(self.cx.now, key) {
            return;
        }
        let call = self.calls.get(key).filter(|it| it.record().is_some() && !it.is_stub());
        match call.map(Call::teardown) {
            Some(Teardown::None) => {
                self.quarantine.set_aside(&mut self.cx, &self.calls, key);
                self.condemn(key, Teardown::Pending);
            }
            Some(Teardown::Done) => self.remove_condemned(key),
            Some(Teardown::Pending) | None => {}
        }
    }

    /// Puts a call into quarantine. The copy of another site's call is removed at once.
    fn condemn(&mut self, key: CallKey, teardown: Teardown) {
        self.quarantine.forget_strikes(key);
        if self.calls.get(key).and_then(Call::home) != Some(self.cx.config.here) {
            return self.drop_record(key);
        }
        self.calls.condemn(key, teardown);
        self.outbound.forget_record(key);
    }

    /// Removes a call that no engine could end. No SIP message is sent; only the sites that may
    /// know the call get its tombstone.
    pub(super) fn remove_condemned(&mut self, key: CallKey) {
        let Some(held) = self.calls.get(key).and_then(|call| call.stamp()) else { return };
        let token = self.calls.take_token(&self.cx);
        let stamp = Stamp { token, version: Version(held.version.0 + 1), ..held };
        let tombstone = Tombstone { key, stamp };
        self.cx.counts.condemned_removed += 1;
        self.quarantine.forget_strikes(key);
        self.remove_for_good(tombstone);
        self.cx.tell_others(&PeerMessage::Removed { view: self.cx.view_number(), tombstone });
    }

    /// Answers an ask for a free, condemned call: the asking engine ends it.
    pub(super) fn ask_for_condemned(&mut self, key: CallKey, waiter: Waiter) -> bool {
        self.judge_if_free(key);
        let is_condemned = self.calls.get(key).is_some_and(|call| {
            !call.is_locked() && call.teardown() == Teardown::Pending && call.record().is_some()
        });
        if is_condemned {
            self.calls.grant(&mut self.cx, key, waiter.engine, Cause::Quarantined, None, None);
        }
        is_condemned
    }

    /// The primary has set a call aside.
    pub(crate) fn peer_set_aside(&mut self, aside: SetAside) {
        let (key, dormant) = (aside.key, aside.dormant);
        let stamp = aside.record.as_ref().map(|record| record.header.stamp);
        self.quarantine.keep(&mut self.cx, aside);
        self.on_spilled(key, |partition| {
            let Some(call) = partition.calls.get(key) else { return };
            let (Some(stamp), Some(held)) = (stamp, call.stamp()) else { return };
            let is_it = stamp.epoch == held.epoch && call.is_dormant() == dormant;
            if !is_it || (dormant && held != stamp) {
                return;
            }
            // What it was ended with may have come before this message.
            let teardown = if held == stamp { Teardown::Pending } else { Teardown::Done };
            partition.condemn(key, teardown);
            partition.free_if_unlocked(key);
        });
    }

    /// The primary has removed a call that no engine could end.
    pub(crate) fn peer_removed(&mut self, tombstone: Tombstone) {
        let Tombstone { key, stamp } = tombstone;
        self.on_spilled(key, |partition| {
            let held = partition.calls.get(key).and_then(|call| call.stamp());
            if held.is_some_and(|held| held.epoch == stamp.epoch && held < stamp) {
                partition.remove_everywhere(tombstone);
                partition.free_if_unlocked(key);
            }
        });
    }
}
