//! Calls that leave memory for the database, and come back.

use vocab::{CallKey, EngineId};

use crate::calls::Spilled;
use crate::calls::agenda::Kind;
use crate::calls::call::Call;
use crate::database::DatabaseMessage;
use crate::homes::IN_A_ROW;
use crate::partition::{Partition, news};
use crate::spill::{Fetched, Why};
use crate::values::{Awaited, Parts};

impl Partition {
    /// The database answers.
    pub(crate) fn hear_database(&mut self, message: DatabaseMessage) {
        let Self { cx, calls, outbound, spilling, lasting, .. } = self;
        match message {
            DatabaseMessage::Stored { rows } => spilling.stored(cx, calls, outbound, rows),
            DatabaseMessage::Fetched { key, asked, row } => {
                lasting.backfill().hear(cx, calls, key, row.as_ref());
                match spilling.fetched(cx, calls, key, asked, row) {
                    Fetched::Late => return,
                    Fetched::Elsewhere => {}
                    Fetched::Found(record) => return self.take_back(key, record),
                    // The call ends as if it had never been here.
                    Fetched::Lost => self.forget(key),
                }
                self.serve_awaited(key);
            }
            DatabaseMessage::Cleared { view } => spilling.cleared(view),
            DatabaseMessage::Refused(refused) => spilling.refused(cx, calls, refused),
            DatabaseMessage::Away => spilling.note_away(cx.now, true),
            DatabaseMessage::Back => spilling.note_away(cx.now, false),
        }
    }

    /// Lets a record leave memory, whether its row is durable or not.
    #[cfg(test)]
    pub(crate) fn spill_now(&mut self, key: CallKey) {
        let Self { cx, calls, outbound, .. } = self;
        crate::spill::Spilling::spill(cx, calls, outbound, key);
    }

    /// Does the work between memory and database that has become due.
    pub(crate) fn run_spill(&mut self) {
        self.spilling.end_waits(&mut self.cx);
        self.spilling.run_rows(&mut self.cx, &self.calls);
        self.ask_rows();
        if self.cx.leads() {
            self.fetch_due();
            while self.spilling.may_want(self.cx.now)
                && let Some(key) = self.outbound.recall(self.cx.now, self.spilling.ahead())
            {
                self.want_row(key, Why::Cross);
            }
            self.spilling.end_stores(&mut self.cx, &mut self.calls);
        }
        self.spilling.end_rests(&mut self.cx, &mut self.calls, &mut self.outbound);
    }

    /// Fetches calls whose deadlines have passed.
    fn fetch_due(&mut self) {
        let now = self.cx.now;
        while self.calls.may_hand(&self.cx)
            && self.spilling.may_want(now)
            && let Some((at, key)) = self.calls.first_spilled_due().filter(|(at, _)| *at <= now)
            && let Some(spilled) = self.calls.spilled(key)
        {
            let home = spilled.stamp().epoch.site;
            let sleeps = spilled.state().is_dormant;
            if sleeps && !self.homes.is_given_up(&self.cx, &self.calls, home) {
                // It is the home's to end.
                let again_at = now + self.cx.config.pace.dead_home_after;
                self.calls.set_spilled_due(key, again_at);
                continue;
            }
            self.calls.take_spilled_due(at, key);
            self.want_row(key, Why::Needed);
        }
    }

    /// Fetches a spilled call that no engine asks for.
    pub(super) fn want_row(&mut self, key: CallKey, why: Why) {
        self.spilling.want(key, why);
        self.ask_rows();
    }

    /// Asks for the rows that are wanted, as far as there is room.
    pub(super) fn ask_rows(&mut self) {
        while let Some(key) = self.spilling.ask_rows(&mut self.cx, &self.calls) {
            self.serve_awaited(key);
        }
    }

    fn take_back(&mut self, key: CallKey, record: tier_protocol::Record) {
        self.unpack(key);
        let awaited = self.spilling.take_awaited(key).unwrap_or_default();
        let Awaited { waiters, readers, activates, only_crosses, is_asked } = awaited;
        self.calls.take_back(key, record, self.cx.now, only_crosses);
        self.cx.counts.fetched += 1;
        if activates && self.calls.get(key).is_some_and(Call::is_dormant) {
            self.calls.queue_for_waking(self.cx.now, key);
        }
        if is_asked {
            // However short its rest is, it stays for the next questions.
            let until = self.cx.now + self.cx.config.pace.retry_after * IN_A_ROW;
            self.calls.arm(key, Kind::Rest, until);
        }
        self.answer_readers(key, readers);
        self.calls.let_wait(key, waiters.into_iter());
        self.free(key);
    }

    fn answer_readers(&mut self, key: CallKey, readers: Vec<(EngineId, u64)>) {
        for (engine, turn) in readers {
            news::read(self, engine, key, turn);
        }
    }

    /// The call is not spilled any more: whoever waited asks as if it never had been.
    fn serve_awaited(&mut self, key: CallKey) {
        let Some(awaited) = self.spilling.take_awaited(key) else {
            return;
        };
        self.answer_readers(key, awaited.readers);
        for waiter in awaited.waiters {
            self.lock_and_get(key, waiter);
        }
    }

    /// Runs `change`, which may replace or remove the call. A spilled call that `change` leaves as
    /// it is stays spilled.
    pub(super) fn on_spilled<R>(&mut self, key: CallKey, change: impl FnOnce(&mut Self) -> R) -> R {
        let removal = self.spilling.removal(key);
        let spilled = self.unpack(key);
        let result = change(self);
        let call = self.calls.get(key).filter(|call| call.is_hollow());
        if let Some((spilled, state)) = spilled.zip(call.map(Call::state)) {
            // Whoever comes to lead has a condemned call ended.
            let due_at = if state.is_condemned { Some(self.cx.now) } else { spilled.due_at() };
            self.calls.pack(key, &Parts { state, due_at, ..spilled.parts() });
            self.outbound.note_away(key);
            if let Some((engine, tombstone)) = removal {
                self.spilling.keep_removal(engine, tombstone);
            }
        }
        result
    }

    /// Takes a spilled call into memory without its record.
    pub(super) fn unpack(&mut self, key: CallKey) -> Option<Spilled> {
        let spilled = self.calls.unpack(&self.cx, key)?;
        self.spilling.forget_removal(key);
        self.outbound.note_back(key);
        Some(spilled)
    }
}
