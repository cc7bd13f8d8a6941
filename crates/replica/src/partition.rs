//! The calls of one partition, with all that depends on them: what has yet to cross, which site
//! they belong to, which records are in the database, and which calls are in quarantine.
//!
//! Each of these is a value that owns its state. Work that needs several of them is a method of the
//! partition. Whatever waited for a lock is taken up in one place, at the end of that lock.

mod answers;
mod bulk;
mod copied;
mod inspector;
mod judge;
mod lock;
mod news;
mod nudges;
mod peers;
mod put;
mod put_cdrs;
mod remote;
mod restore;
mod spilled;

use tier_protocol::{Command, PartitionView, Reply};
use vocab::{EngineId, Instant, ReplicaId};

use crate::calls::Calls;
use crate::config::Config;
use crate::context::Context;
use crate::editions::Editions;
use crate::homes::Homes;
use crate::input_output::Reason;
use crate::lasting::Lasting;
use crate::outbound::Outbound;
use crate::pushes::Pushes;
use crate::quarantine::Quarantine;
use crate::spill::{Spilling, Why};
use crate::values::{Ending, Waiter, Wake};

pub(crate) use inspector::Inspector;

/// The calls of one partition.
#[derive(Debug)]
pub(crate) struct Partition {
    cx: Context,
    calls: Calls,
    outbound: Outbound,
    homes: Homes,
    spilling: Spilling,
    lasting: Lasting,
    postponed: restore::Postponed,
    quarantine: Quarantine,
    editions: Editions,
    pushes: Pushes,
}

impl Partition {
    pub(crate) fn new(now: Instant, config: Config) -> Self {
        Self {
            calls: Calls::new(&config),
            outbound: Outbound::new(),
            homes: Homes::new(&config),
            spilling: Spilling::new(&config),
            lasting: Lasting::new(now, &config),
            postponed: restore::Postponed::default(),
            quarantine: Quarantine::new(&config.limits),
            editions: Editions::default(),
            pushes: Pushes::new(config.pace.notify_per_s),
            cx: Context::new(now, config),
        }
    }

    /// An empty partition that knows what this one knows of the site.
    pub(crate) fn reborn(&self, now: Instant, config: Config) -> Self {
        Self { homes: self.homes.reborn(&config), ..Self::new(now, config) }
    }

    #[cfg(test)]
    pub(crate) fn calls(&self) -> &Calls {
        &self.calls
    }

    pub(crate) fn inspect(&self) -> Inspector<'_> {
        Inspector(self)
    }

    pub(crate) fn cx(&self) -> &Context {
        &self.cx
    }

    pub(crate) fn cx_mut(&mut self) -> &mut Context {
        &mut self.cx
    }

    /// An engine's link is up.
    pub(crate) fn engine_up(&mut self, engine: EngineId) {
        self.calls.engine_up(engine);
        self.quarantine.acquit(engine);
    }

    /// Whether an engine's link is up. Commands of others are dropped: a lock of theirs would never
    /// break.
    pub(crate) fn knows_engine(&mut self, engine: EngineId) -> bool {
        let is_known = self.calls.has_engine(engine);
        self.cx.counts.unknown_engine += u64::from(!is_known);
        is_known
    }

    /// An engine sends a command.
    pub(crate) fn command(&mut self, engine: EngineId, command: Command) {
        if !self.cx.serves(&command) {
            let (key, current) = (command.key(), self.cx.view_number());
            self.cx.counts.stale_view += 1;
            return self.cx.reply(engine, Reply::StaleView { key, current });
        }
        if !self.lasting.is_quiet() && restore::postpones(self, engine, &command) {
            return;
        }
        let cx = &mut self.cx;
        match command {
            Command::LockAndGet { view: _, key, turn, begins, cached, yields } => {
                self.lock_and_get(key, Waiter { engine, turn, begins, yields, cached });
            }
            Command::Get { view: _, key, turn } if self.calls.is_spilled(key) => {
                self.spilling.read(cx, key, engine, turn);
                self.ask_rows();
            }
            Command::Get { view: _, key, turn } => news::read(self, engine, key, turn),
            Command::Announce { view: _, key: _, editions } => news::hear(self, &editions),
            Command::Retract { view: _, key: _, editions } => {
                editions.into_iter().for_each(|it| self.calls.watchers_mut().retract(it));
            }
            Command::Count { view: _, key, turn, labels } => {
                let counts = self.calls.labels_mut().count(cx.now, &labels);
                cx.reply(engine, Reply::Counted { key, turn, counts });
            }
            Command::Find { view: _, key, turn, labels, named, after } => {
                let named =
                    named.filter(|it| self.calls.brief(*it).is_some_and(|it| !it.has_ended));
                let (keys, has_more) = self.calls.labels().find(&labels, named, after);
                cx.reply(engine, Reply::Found { key, turn, keys, has_more });
            }
            Command::Nudge { view: _, key: _, labels } => {
                labels.into_iter().for_each(|label| self.calls.nudge(cx.now, engine, label));
            }
            Command::Confirm { view: _, key, turn } => {
                cx.reply(engine, Reply::Confirmed { key, turn });
            }
            Command::Put { view: _, record, base, flags, cdrs } => {
                let id = (record.header.key, record.header.stamp);
                self.put(engine, record, base, flags);
                put_cdrs::note(self, id, base, cdrs);
            }
            Command::CopyCdrs { view: _, key, base, cdrs } => {
                self.outbound.cdrs_mut().note_lost(cx, (key, base), cdrs);
            }
            Command::Unlock { view: _, key, token } => self.unlock(key, token),
            Command::Renew { view: _, key, token } => self.calls.prolong(cx, key, token),
            Command::Delete { view: _, tombstone, base, cdrs } => {
                self.delete(engine, tombstone, base);
                put_cdrs::note(self, (tombstone.key, tombstone.stamp), Some(base), cdrs);
            }
            Command::StoreDormant { view: _, batch, record } => {
                let (key, stamp) = (record.header.key, record.header.stamp);
                let outcome = self.store_copy(record);
                self.homes.note_outcome(&mut self.cx, stamp, outcome);
                self.cx.reply(engine, Reply::Dormant { key, batch, outcome });
            }
            Command::StoreTombstone { view: _, batch, tombstone } => {
                let key = tombstone.key;
                let outcome = self.store_tombstone(tombstone);
                self.homes.note_outcome(&mut self.cx, tombstone.stamp, outcome);
                self.cx.reply(engine, Reply::Dormant { key, batch, outcome });
            }
            Command::Poisoned { view: _, key, strike } => {
                let is_news = self.quarantine.poisoned(cx, &self.calls, engine, key, strike);
                if is_news && cx.leads() {
                    self.judge_if_free(key);
                }
            }
        }
    }

    /// Does the work that has become due by time or by the last inputs. A replica that
    /// `is_suspended` answers nobody. `youngest`: the member that is to build the batches, if it is
    /// not this one.
    pub(crate) fn run(&mut self, is_suspended: bool, youngest: Option<ReplicaId>) {
        if !is_suspended {
            if self.cx.leads() {
                self.run_primary(youngest);
            }
            self.run_spill();
            news::run(self);
            if !self.lasting.is_quiet()
                || self.cx.unsaved.len() > 0
                || self.lasting.due_at() <= self.cx.now
            {
                restore::run(self);
            }
        }
        self.quarantine.tell_strikes(&mut self.cx);
    }

    fn run_primary(&mut self, youngest: Option<ReplicaId>) {
        while let Some(key) = self.calls.next_expired(self.cx.now) {
            self.end_lock(key, Ending::LeaseOver);
        }
        while let Some(key) =
            self.homes.ring_alarms(&self.cx, &mut self.calls, self.spilling.may_want(self.cx.now))
        {
            self.want_row(key, Why::Activate);
        }
        self.run_bulks();
        if self.calls.labels().owes_nudges() && self.calls.are_nudges_next() {
            nudges::hand(self);
        }
        self.hand();
        nudges::hand(self);
        let Self { cx, calls, outbound, homes, .. } = self;
        outbound.settle(cx, calls);
        outbound.send_batches(cx, calls, youngest);
        outbound.send_cdrs(cx);
        outbound.end_waits(cx, calls);
        homes.ask_refills(cx, calls);
        outbound.run_sweep(cx, calls);
    }

    /// When [`Self::run`] has something to do by time alone.
    pub(crate) fn next_wake(&self, is_suspended: bool) -> Wake {
        let Self { cx, calls, outbound, homes, spilling, .. } = self;
        if is_suspended {
            return Wake::NEVER;
        }
        let spill =
            spilling.next_wake(cx, calls, outbound).or(self.lasting.wake_at(), Reason::Disk);
        if !cx.leads() {
            return spill;
        }
        let may_fetch = spilling.may_want(cx.now);
        spill
            .min(calls.next_wake(cx, may_fetch))
            .or(self.hand_at(), Reason::Hand)
            .or(news::next_wake(self), Reason::Hand)
            .min(homes.next_wake(cx, calls, outbound, may_fetch))
            .min(outbound.next_wake(cx))
    }

    /// Serves in a view that names this replica.
    pub(crate) fn serve(&mut self, view: PartitionView) {
        let led = self.cx.leads();
        let cx = &mut self.cx;
        let before = std::mem::replace(&mut cx.config.view, view);
        let (me, view) = (cx.config.replica, cx.view());
        // Whoever joins others is a joiner first.
        let founds = !before.names(me) && view.members == [me];
        let loses_slots = !before.slots.without(&view.slots).is_empty();
        let gains_slots = !view.slots.without(&before.slots).is_empty();
        cx.counts.views += 1;
        if founds {
            self.spilling.found(cx);
            self.lasting.found(cx.now, &cx.config);
        }
        if loses_slots {
            self.shed();
        }
        let leads = self.cx.leads();
        if leads && !led {
            self.lead();
        }
        if leads && (!led || gains_slots) {
            self.homes.take_up_orders(&self.cx, &self.calls);
            if !self.calls.watchers().is_empty() {
                self.pushes.begin(None);
            }
        }
    }

    /// This replica has become the primary. The locks that it has inferred now count as granted,
    /// and it accepts no put under any other earlier lock.
    fn lead(&mut self) {
        self.cx.counts.promoted += 1;
        for key in self.calls.renew_all(&self.cx) {
            self.end_lock(key, Ending::Broken);
        }
        // What the primary before had not judged is judged.
        for key in self.quarantine.suspects() {
            self.judge_if_free(key);
        }
        self.outbound.evaluate_all(&mut self.cx, &mut self.calls);
    }

    /// Forgets the calls of slots that are not this partition's any more.
    fn shed(&mut self) {
        let gone: Vec<_> = self.calls.keys_after(None).filter(|key| !self.cx.owns(*key)).collect();
        self.cx.counts.shed += gone.len() as u64;
        for key in gone {
            self.forget(key);
        }
        self.spilling.shed(&self.cx);
    }
}
