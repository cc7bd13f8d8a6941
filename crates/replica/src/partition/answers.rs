//! What the partition answers to the site's gate.

use tier_protocol::{
    DormantOutcome, KeysetEntry, KeysetKind, Progress, PullAnswer, SiteInput, SiteOrder, Tombstone,
};
use vocab::{CallKey, Epoch, SiteId};

use crate::calls::call::Call;
use crate::homes::{Homes, keyset, pull};
use crate::input_output::GateBound;
use crate::partition::remote::stub;
use crate::partition::{Partition, restore};
use crate::spill::Why;

/// Whether an engine here may be about to put the first record of the call. Another site must not
/// hear that there is none, or it could begin the same one.
fn is_beginning(call: &Call) -> bool {
    call.is_locked() && call.record().is_none()
}

impl Partition {
    /// Takes a message from the gate. If an answer is returned, it may be sent only after the other
    /// replicas have confirmed the view.
    pub(crate) fn hear_gate(&mut self, input: SiteInput) -> Option<GateBound> {
        if restore::postpones_gate(self, &input) {
            return None;
        }
        let Self { cx, calls, outbound, homes, quarantine, .. } = self;
        match input {
            SiteInput::Status { view, .. } | SiteInput::LinkDown { view, .. }
                if !homes.believes(view) =>
            {
                cx.counts.old_keeper += 1;
            }
            SiteInput::Status { view: _, here, alive, waiting, steering } => {
                homes.status(cx, calls, outbound, here, &alive, &waiting);
                homes.steer(cx, calls, outbound, steering);
            }
            SiteInput::LinkDown { view: _, site } => Homes::link_down(cx, outbound, site),
            SiteInput::BatchStored { site, id } => outbound.batch_stored(cx, calls, site, id),
            SiteInput::BatchRefused { site, id } => outbound.batch_refused(cx, site, id),
            SiteInput::Order(SiteOrder::Sweep { site }) => {
                outbound.begin_sweep(cx, calls, site);
            }
            // The steering has every order that stands. An older gatekeeper sends it here, too.
            SiteInput::Order(
                SiteOrder::ActivateAll { .. }
                | SiteOrder::StopActivating { .. }
                | SiteOrder::DropBackup { .. }
                | SiteOrder::Replication { .. }
                | SiteOrder::Retired { .. },
            ) => {}
            SiteInput::ProgressAsk => {
                let progress = self.progress();
                self.cx.tell_gate(GateBound::Progress(Box::new(progress)));
            }
            SiteInput::Sweep { site, ask, message } if cx.leads() => {
                outbound.hear_sweep(cx, calls, quarantine, (site, ask), message);
            }
            SiteInput::Superseded(away) => {
                for call in &away {
                    self.note_elsewhere(call.key, call.epoch);
                }
                self.share(&away.iter().map(|call| call.key).collect::<Vec<_>>());
            }
            // The gate asks the primary when it has the map; the site asks again.
            SiteInput::KeysetAsk { site, cursor, ask }
            | SiteInput::MovedAsk { site, cursor, ask }
                if cx.leads() =>
            {
                let with_dormant = matches!(input, SiteInput::KeysetAsk { .. });
                let (entries, next) = keyset(cx, calls, site, cursor, with_dormant);
                return Some(GateBound::KeysetPage { site, ask, entries, next });
            }
            SiteInput::Pull { site, key, ask } => return self.pull(site, key, ask),
            SiteInput::Read { site, key, ask, for_twin } => {
                return self.read((site, ask), key, for_twin);
            }
            SiteInput::KeysetPage { entries } => self.take_keyset(&entries),
            SiteInput::Pulled { from, key, answer } => self.pulled(from, key, answer),
            // The view's business.
            SiteInput::Settled { .. }
            | SiteInput::GatekeeperAsk { .. }
            | SiteInput::Sweep { .. }
            | SiteInput::KeysetAsk { .. }
            | SiteInput::MovedAsk { .. } => {}
        }
        None
    }

    /// Another site asks for a call as its own.
    fn pull(&mut self, site: SiteId, key: CallKey, ask: u64) -> Option<GateBound> {
        let answer = match self.calls.get(key) {
            _ if !self.cx.leads() || self.lasting.is_unread(self.cx.now, key) => {
                PullAnswer::AskLater
            }
            Some(call) if is_beginning(call) => PullAnswer::AskLater,
            Some(call) => pull(self.cx.now, site, call),
            None => self.pull_spilled(site, key),
        };
        if matches!(answer, PullAnswer::Lives(_)) {
            self.on_spilled(key, |partition| partition.note_known(key));
        }
        // The one says of itself that it may be wrong, the other is found out on the way.
        let is_safe = matches!(answer, PullAnswer::AskLater | PullAnswer::Lives(_));
        self.answer(GateBound::PullAnswer { site, ask, key, answer }, is_safe)
    }

    /// A record in the database is fetched, so that it is here when the site asks again.
    fn pull_spilled(&mut self, site: SiteId, key: CallKey) -> PullAnswer {
        let Some(call) = self.calls.brief(key) else {
            return PullAnswer::NoSuch;
        };
        match (call.stamp.epoch.site == site, call.is_dormant) {
            (false, _) => PullAnswer::Lives(call.stamp.epoch),
            (true, false) => PullAnswer::NoSuch,
            (true, true) => self.fetch_for_later(key),
        }
    }

    fn fetch_for_later(&mut self, key: CallKey) -> PullAnswer {
        if self.spilling.may_want(self.cx.now) {
            self.want_row(key, Why::Asked);
        }
        PullAnswer::AskLater
    }

    /// Another site wants to read a call. Nothing changes by it: neither where the call lives nor
    /// whose lock it has.
    fn read(
        &mut self,
        (site, ask): (SiteId, u64),
        key: CallKey,
        for_twin: bool,
    ) -> Option<GateBound> {
        let answer = match self.calls.get(key) {
            _ if !self.cx.leads() || self.lasting.is_unread(self.cx.now, key) => {
                PullAnswer::AskLater
            }
            None if self.calls.is_spilled(key) => self.fetch_for_later(key),
            Some(call) if is_beginning(call) => PullAnswer::AskLater,
            _ if for_twin && let Some(epoch) = self.ended_twin(site, key) => {
                PullAnswer::Copy(stub(key, epoch, epoch.site))
            }
            Some(call) if !call.is_set_aside() && !call.is_stub() => {
                let record = self.editions.shown(self.cx.now, key, call);
                record.map_or(PullAnswer::AskLater, |aged| PullAnswer::Copy(aged.trimmed()))
            }
            Some(_) | None => PullAnswer::NoSuch,
        };
        let is_safe = answer != PullAnswer::NoSuch;
        self.answer(GateBound::PullAnswer { site, ask, key, answer }, is_safe)
    }

    /// The last epoch of a call that has ended at another site than `asker`. The asker's false
    /// start may have been replicated here since, and does not hide it.
    fn ended_twin(&self, asker: SiteId, key: CallKey) -> Option<Epoch> {
        let held = self.calls.get(key).and_then(Call::header);
        let stamp = self.calls.removals().removed_at(key)?;
        let is_end = !Tombstone { key, stamp }.is_of_copy() && stamp.epoch.site != asker;
        (is_end && held.is_none_or(|it| it.origin == asker)).then_some(stamp.epoch)
    }

    fn answer(&mut self, message: GateBound, is_safe: bool) -> Option<GateBound> {
        if !is_safe {
            return Some(message);
        }
        self.cx.tell_gate(message);
        None
    }

    /// This site returns, and another one tells where its calls are.
    fn take_keyset(&mut self, entries: &[KeysetEntry]) {
        let mut moved = Vec::new();
        for KeysetEntry { key, epoch, kind } in entries.iter().copied() {
            let held = self.calls.brief(key).filter(|call| !call.is_stub);
            let is_held = held.is_some_and(|held| held.stamp.epoch >= epoch);
            let removed = self.calls.removals().tombstone(key);
            // A key can begin again in the epoch in which it ended: the fetched stamp decides that.
            if is_held || removed.is_some_and(|removed| removed.epoch > epoch) {
                continue;
            }
            match kind {
                KeysetKind::Moved => {
                    self.note_elsewhere(key, epoch);
                    moved.push(key);
                }
                KeysetKind::Dormant => self.homes.fetch(&mut self.cx, key),
            }
        }
        self.share(&moved);
    }

    /// Another site answers for a call that is to be fetched.
    fn pulled(&mut self, from: Option<SiteId>, key: CallKey, answer: PullAnswer) {
        match answer {
            PullAnswer::Yours(record) if record.header.key == key => {
                let stamp = record.header.stamp;
                if from.is_some_and(|site| self.has_lost_what_stub_names(site, key, stamp.epoch)) {
                    self.drop_stub(key);
                }
                let outcome = self.store_copy(record);
                self.homes.note_outcome(&mut self.cx, stamp, outcome);
                if outcome == DormantOutcome::Full {
                    return self.homes.refill_again(&mut self.cx, &self.calls, key);
                }
                self.cx.counts.refilled += u64::from(self.homes.refill_done(key));
                self.share(&[key]);
            }
            PullAnswer::Lives(epoch) => {
                self.homes.refill_done(key);
                self.note_elsewhere(key, epoch);
                self.share(&[key]);
            }
            PullAnswer::NoSuch if from.is_some() => {
                self.cx.counts.refill_missed += u64::from(self.homes.refill_done(key));
                self.drop_stub(key);
            }
            // Whoever listed it does not answer at the moment. Copies are for readers.
            PullAnswer::Yours(_)
            | PullAnswer::NoSuch
            | PullAnswer::AskLater
            | PullAnswer::Copy(_) => self.homes.refill_again(&mut self.cx, &self.calls, key),
        }
    }

    /// Whether a stub names an epoch that `site` has lost in a restart, and so would supersede the
    /// only copy that is left, which is of the epoch `offered`.
    fn has_lost_what_stub_names(&self, site: SiteId, key: CallKey, offered: Epoch) -> bool {
        let Some(status) = self.cx.sites.get(&site) else { return false };
        let Some(held) = self.calls.brief(key) else { return false };
        let named = held.stamp.epoch;
        let is_of_earlier_start = named < Epoch::of_start(site, status.start);
        held.is_stub && named.site == site && is_of_earlier_start && offered < named
    }

    fn drop_stub(&mut self, key: CallKey) {
        if self.calls.is_free(key) && self.calls.get(key).is_some_and(Call::is_stub) {
            self.drop_record(key);
            self.free(key);
        }
    }

    /// An operator has looked at a call in quarantine, or at all of them.
    pub(crate) fn drop_quarantined(&mut self, key: Option<CallKey>) {
        self.quarantine.drop(&mut self.cx, key);
    }

    /// How much work the operators' orders have left.
    pub(crate) fn progress(&self) -> Progress {
        let is_fetching = self.spilling.is_any_to_wake() || self.lasting.is_reading(self.cx.now);
        self.homes.progress(&self.cx, &self.calls, &self.outbound, is_fetching)
    }

    #[cfg(test)]
    pub(crate) fn steering(&self) -> &tier_protocol::Steering {
        self.homes.steering()
    }
}
