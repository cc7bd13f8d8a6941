//! From a put to the release of its effects, and what happens when replicas do not answer.

use std::time::Duration;

use call::{Effect, Heard};
use tier_protocol::{Command, Record, RecordHeader, Refusal};
use vocab::{CallKey, Epoch, Instant, PartitionId, ReplicaId, Stamp, ViewNumber};

use crate::arrival::Arrival;
use crate::cache::Cached;
use crate::engine::Engine;
use crate::held::Stored;
use crate::input_output::Output;
use crate::planted::Planted;
use crate::questions::{is_for_call, is_for_resource, is_lookup};
use crate::turn::{Became, State, Storing, Turn, What};

/// Puts of one turn that may be refused before its messages are dropped. Each refusal means that
/// a newer lock or record exists, so a turn that reaches this is fighting with another engine.
const REFUSALS_MAX: u32 = 8;

/// A lease however short is not renewed more often than this.
const RENEW_MIN: Duration = Duration::from_millis(10);

impl Engine {
    /// Puts the state that explains what is held.
    pub(crate) fn store(&mut self, now: Instant, mut storing: Storing, refusals: u32) {
        let key = storing.what.key();
        storing.put_at = now;
        let has_copies = self.config.setting.accounts || self.config.setting.copies_events;
        if has_copies && (self.config.backup.is_some() || self.sites.hears_any()) {
            storing.cdrs = storing.held.pack_cdrs(now, &self.config.setting);
        }
        self.tier.tell_everybody(key, |view| {
            storing.what.command(view, Duration::ZERO, storing.cdrs.clone())
        });
        if self.planted == Some(Planted::SendBeforeStored) {
            let early = storing.held.leak();
            self.transmit(early, storing.what.epoch());
        }
        let mut turn = Turn::new(Vec::new());
        turn.refusals = refusals;
        turn.until = now + self.config.limits.store_wait;
        turn.wake_at = now + self.renew_after();
        turn.state = State::Store(Box::new(storing));
        self.turns.keep(key, turn);
    }

    /// Bills a call that all sites may have lost. Nothing is put for it, so its CDRs go to the
    /// replicas by themselves: the backup site may never have heard of the call.
    pub(crate) fn bill_lost(&mut self, now: Instant, record: &Record, unseen_for: Duration) {
        let RecordHeader { key, stamp, .. } = *record.header;
        let mut bills = crate::step::bill_lost(record, unseen_for, now, &self.config.setting);
        if let Some(cdrs) = crate::cdrs::pack(&mut bills, now, &self.config.setting) {
            let command = |view| Command::CopyCdrs { view, key, base: stamp, cdrs: cdrs.clone() };
            self.tier.tell_everybody(key, command);
        }
        self.transmit(bills, stamp.epoch);
    }

    pub(crate) fn renew_after(&self) -> Duration {
        (self.config.limits.lock_lease / 3).max(RENEW_MIN)
    }

    /// The turn whose put has this stamp, and what it stores; any other turn stays as it is.
    fn take_storing(&mut self, key: CallKey, stamp: Stamp) -> Option<(Turn, Box<Storing>)> {
        let mut turn = self.turns.take(key)?;
        match std::mem::replace(&mut turn.state, State::Lock) {
            State::Store(storing) if storing.held.stamp() == Some(stamp) => Some((turn, storing)),
            state @ (State::Store(_)
            | State::Lock
            | State::Pause
            | State::Pull
            | State::Confirm(_)
            | State::Read(_)
            | State::Meter(_)) => {
                turn.state = state;
                self.turns.keep(key, turn);
                None
            }
        }
    }

    /// A member has the put. When all have it, its effects leave, and then the lock.
    pub(crate) fn on_stored(
        &mut self,
        now: Instant,
        from: ReplicaId,
        (key, stamp): (CallKey, Stamp),
        is_unprotected: bool,
    ) {
        let Some((mut turn, mut storing)) = self.take_storing(key, stamp) else { return };
        if is_unprotected {
            storing.held.note_unprotected();
        }
        let view = self.tier.map.view(key);
        let has_it = |member| member == from || storing.stored_by.contains(&member);
        let proof = match self.planted {
            Some(Planted::UnlockBeforeAllStored) => Some(Stored::forged()),
            Some(
                Planted::SendBeforeStored | Planted::NotHereBelieved | Planted::AddressForgotten,
            )
            | None => view.and_then(|view| Stored::by_all(view.everybody(), has_it)),
        };
        let Some(proof) = proof else {
            storing.stored_by.insert(from);
            turn.state = State::Store(storing);
            return self.turns.keep(key, turn);
        };
        let Storing { held, token, what, call, became, answered, number, cdrs, .. } = *storing;
        let wait = (now, self.config.limits.unlock_wait);
        self.stats.answers.note(answered);
        self.tier.out.extend(crate::receipt::all(held.arrivals()));
        let has_bills = cdrs.is_some() && held.has_bills();
        self.transmit(held.release(&proof), what.epoch());
        match what {
            What::Put { record, flags, .. } => {
                let goes_on = matches!(became, Became::Begun | Became::Stepped) && !flags.boundary;
                // Only an unlock commits CDRs, and gives a lock back that the primary has handed.
                let is_kept = goes_on && !flags.ended && !has_bills && number != 0;
                self.tier.unlock_everywhere(wait, (key, token), is_kept.then_some((stamp, number)));
                // A registration, or a call that has ended, is seldom needed again soon, and many
                // would push all calls out. The answer to a ping takes its record out again.
                if let Some(call) = call
                    && (!call.is_only_timers() || call.expects_pong())
                    && !call.has_ended()
                {
                    self.cache.insert(key, Cached { header: record.header, call });
                }
            }
            // Where one replica serves alone, a removal ends its lock.
            What::Delete { .. } if self.tier.map.is_alone(key) => {}
            What::Delete { .. } => self.tier.unlock_everywhere(wait, (key, token), None),
        }
        self.stats.stored += 1;
        match became {
            Became::Begun => self.stats.begun += 1,
            Became::Stepped => {}
            Became::Activated => self.stats.activated += 1,
            Became::HandedBack => self.stats.handed_back += 1,
            Became::Ended => self.stats.ended += 1,
            Became::TornDown => self.stats.torn_down += 1,
            Became::Removed => self.stats.not_torn_down += 1,
        }
        self.go_on(now, key, turn.arrivals);
    }

    /// The put is not stored: its effects are dropped, its messages stepped again on newer state.
    pub(crate) fn on_refused(
        &mut self,
        now: Instant,
        key: CallKey,
        stamp: Stamp,
        why: Refusal,
        by_primary: bool,
    ) {
        let Some((mut turn, storing)) = self.take_storing(key, stamp) else { return };
        self.stats.refused_puts += 1;
        let mut worked = storing.held.into_arrivals();
        // Another site may have served their retransmissions meanwhile, to the end of the call.
        let waited = (now + self.config.limits.store_wait).since(turn.until);
        if storing.what.awaits_backup() && waited >= self.config.setting.timers.t1 {
            self.drop_late(&std::mem::take(&mut worked));
        }
        let later = std::mem::replace(&mut turn.arrivals, worked);
        turn.arrivals.extend(later);
        turn.refusals += 1;
        match why {
            Refusal::Full => {
                self.unlock(key, storing.token);
                for arrival in &turn.arrivals {
                    self.refuse_overload(arrival);
                }
                return;
            }
            // The primary may have it: then its effects have yet to leave, and the lock stays.
            Refusal::NotTheBase { .. } if !by_primary => {
                turn.number = storing.number;
                if turn.refusals <= REFUSALS_MAX && turn.number != 0 {
                    return self.ask_again(now, key, turn);
                }
            }
            Refusal::NotTheBase { .. } => self.unlock(key, storing.token),
            Refusal::OldToken => {}
        }
        if turn.refusals > REFUSALS_MAX {
            self.drop_late(&turn.arrivals);
        } else if !turn.arrivals.is_empty() {
            // A grant that was handed without a message comes again by itself.
            self.ask(now, key, turn);
        }
    }

    fn drop_late(&mut self, arrivals: &[Arrival]) {
        self.stats.dropped_late += arrivals.len() as u64;
        self.turn_away(arrivals, &Heard::NotNow);
    }

    /// Asks again for what came in the meantime.
    pub(crate) fn go_on(&mut self, now: Instant, key: CallKey, arrivals: Vec<Arrival>) {
        if !arrivals.is_empty() {
            self.begin_turn(now, key, Turn::new(arrivals));
        }
    }

    /// A state's time is over, or it is time to say again what it waits for.
    pub(crate) fn on_turn_wake(&mut self, now: Instant, key: CallKey, mut turn: Turn) {
        let over = now >= turn.until;
        match &mut turn.state {
            State::Lock | State::Pull if over => {
                self.drop_late(&turn.arrivals);
            }
            State::Lock => {
                self.command_lock(key, &turn);
                turn.wake_at = turn.until;
                self.turns.keep(key, turn);
            }
            State::Pull => {
                turn.wake_at = turn.until;
                self.turns.keep(key, turn);
            }
            State::Pause if turn.is_batched => self.begin_turn(now, key, turn),
            State::Pause => self.ask(now, key, turn),
            State::Confirm(_) if over => self.drop_late(&turn.arrivals),
            State::Read(_) => self.on_reading_wake(now, key, turn),
            State::Meter(_) => crate::counting::go_on(self, now, key, turn),
            State::Confirm(confirming) => {
                self.renew(key, &confirming.believed);
                self.confirm_again(now, key, turn);
            }
            State::Store(storing) if over => {
                // No `Unlock`: if the put is stored after all, the lease hands it to another
                // engine, which sends its effects.
                self.drop_late(storing.held.arrivals());
                self.go_on(now, key, turn.arrivals);
            }
            State::Store(storing) => {
                let token = storing.token;
                // A primary that refuses the view of the put does not count it as a sign of life.
                self.tier.tell_primary(key, |view| Command::Renew { view, key, token });
                let repeats = std::mem::take(&mut storing.repeat);
                if repeats {
                    storing.stored_by.clear();
                }
                // One of several may have had no room for it while its view was in doubt.
                if repeats || !self.tier.map.is_alone(key) {
                    let waited = now.since(storing.put_at);
                    let command = |view| storing.what.command(view, waited, storing.cdrs.clone());
                    self.tier.tell_lacking(key, &storing.stored_by, command);
                }
                turn.wake_at = turn.until.min(now + self.renew_after());
                self.turns.keep(key, turn);
            }
        }
    }

    /// A member serves another view. Ours is old, and the newer one is on its way, or the member
    /// will hear of ours: what waits is said again after a while.
    pub(crate) fn on_stale_view(
        &mut self,
        now: Instant,
        from: ReplicaId,
        key: CallKey,
        current: ViewNumber,
    ) {
        if self.tier.map.adopt_number(key, from, current) {
            let (partition, _) = self.tier.map.find(key);
            return self.repeat_in_view(now, partition);
        }
        let soon = now + self.config.limits.seek_every;
        if let Some(mut turn) = self.turns.take(key) {
            match &mut turn.state {
                State::Lock | State::Confirm(_) => turn.wake_at = soon,
                State::Store(storing) => {
                    storing.repeat = true;
                    turn.wake_at = soon;
                }
                State::Pause | State::Pull | State::Read(_) | State::Meter(_) => {}
            }
            self.turns.keep(key, turn);
        }
        self.read_again(self.tier.map.find(key).0, soon);
        self.with_inbox(|inbox, to| inbox.defer_call(to, key));
    }

    /// Says again what waits: the view is another, or one of its members can be reached again.
    pub(crate) fn repeat_in_view(&mut self, now: Instant, partition: PartitionId) {
        self.tier.send_unlocks(Instant::NEVER);
        for key in self.turns.keys_of(&self.tier.map, partition) {
            let Some(mut turn) = self.turns.take(key) else { continue };
            match &mut turn.state {
                State::Lock | State::Confirm(_) => turn.wake_at = now,
                State::Store(storing) => {
                    storing.repeat = true;
                    turn.wake_at = now;
                }
                State::Pause | State::Pull | State::Read(_) | State::Meter(_) => {}
            }
            self.turns.keep(key, turn);
        }
        self.read_again(partition, now);
        self.on_wake(now);
        self.with_inbox(|inbox, to| inbox.repeat(to, partition));
    }

    /// Lets effects out that were decided in this epoch.
    pub(crate) fn transmit(&mut self, effects: Vec<Effect>, epoch: Epoch) {
        self.stats.released += effects.len() as u64;
        for effect in effects {
            match effect {
                Effect::Transmit { to, bytes, .. } => self.send(to, bytes),
                Effect::Ask(question) if is_lookup(&question) => self.lookups.ask(*question),
                Effect::Ask(question) if is_for_resource(&question) || is_for_call(&question) => {
                    self.tellers.ask(*question)
                }
                Effect::Ask(mut question) => {
                    // An earlier home of the call may have been further than the copy that it left.
                    question.is_repeated |= !epoch.n.is_multiple_of(Epoch::PER_START);
                    self.tier.push(Output::Ask(question));
                }
                Effect::Heard { ticket, heard } => {
                    self.tier.out.extend(self.tellers.answer(ticket, heard));
                }
                Effect::Notice(notice) => {
                    if notice.kind == call::NoticeKind::ByeChallenged
                        && !self.config.setting.bye_challengers.contains(&notice.text)
                    {
                        self.config.setting.update(|it| it.note_bye_challenger(&notice.text));
                    }
                    self.tier.push(Output::Notice(notice));
                }
                Effect::Events(events) => self.tier.push(Output::Events { events, epoch }),
                Effect::Cdr(mut account) => {
                    crate::cdrs::date(&mut account, self.now, &self.config.setting);
                    self.stats.accounts += 1;
                    self.tier.push(Output::Cdr { account, epoch });
                }
            }
        }
    }
}
