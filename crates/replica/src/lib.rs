//! One replica of one partition of a site's state tier.
//!
//! A replica holds calls as opaque records: it locks them, hands them to engines when a deadline is
//! due or a lock broke, and lets them cross to other sites. It never decodes a call, and it has no
//! clock, no socket and no disk: see [`Replica::handle_input`].
//!
//! [`Replica`] routes inputs. What happens to calls is in `partition`, who serves them in `view`,
//! and how a new member gets them in `copies`. Each of these types owns its state:
//!
//! | type | what it owns |
//! |---|---|
//! | `View` | who serves the partition, and what the others must confirm |
//! | `Copies` | joining, and comparing members |
//! | `Partition` | the calls, and the steps that concern several of the following types |
//! | `Calls` | records, locks, puts, removals, deadlines |
//! | `Outbound` | what has yet to cross to other sites; sweeps |
//! | `Homes` | which site a call belongs to: orders, waking, giving back |
//! | `Spilling` (`spill`) | calls that move between memory and the database |
//! | `Lasting` | what is saved on the replica's disk, and read back |
//! | `Quarantine` | calls that broke their engines |
//! | `Pushes` | which watchers have yet to be notified |

// A new state or input must break every place that has to think about it; tests may look for one.
#![cfg_attr(not(test), deny(clippy::wildcard_enum_match_arm))]

mod calls;
pub mod cdrs;
mod config;
mod context;
mod copies;
pub mod database;
mod digest;
pub mod disk;
mod editions;
pub mod hint;
mod homes;
pub mod input_output;
pub mod lag;
mod lasting;
mod oldest_out;
mod outbound;
mod pace;
mod partition;
mod planted;
mod pushes;
mod quarantine;
mod spill;
pub mod stats;
mod throttle;
mod unsaved;
mod values;
mod view;

use tier_protocol::{Command, PartitionView, PeerMessage, Progress, Record, SetAside, SiteMap};
use vocab::{CallKey, Instant, ReplicaId};

pub use config::{Config, Limits, Pace, Placement, Saves, Sender, Shared, Spill, SpillAfter};
pub use database::{DatabaseAsk, DatabaseMessage, FoundRow, Refused, SpillRow};
pub use disk::{DiskAsk, DiskMessage, Saved};
pub use input_output::{
    GateBound, Input, Lapse, Order, Output, PeerNews, Reason, SiteInput, SiteOrder, SiteStatus,
    StoreAsk, StoreMessage,
};
#[doc(hidden)]
pub use planted::Planted;
pub use stats::{CallStory, CallSummary, CopyStats, ResourceSummary, Stats};
pub use throttle::Congestion;
pub use tier_protocol::Steering;
pub use view::{Conflict, outside};

use copies::Copies;
use partition::Partition;
use stats::ViewStats;
use values::Wake;
use view::{Deferred, Learned, View};

/// One replica of one partition.
#[derive(Debug)]
pub struct Replica {
    partition: Partition,
    view: View,
    copies: Copies,
    owed: Owed,
}

/// Whether commands have left work for [`Replica::run`], which runs once for many commands.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Owed {
    Nothing,
    /// It is to run before the drain, and before any input that is no command.
    Run,
    /// A call may have become free, so it is also to run before the next lock is asked for.
    /// Otherwise a call that is locked again and again would never be handed for its timers.
    RunBeforeLock,
}

impl Owed {
    fn after(command: &Command) -> Self {
        let frees_nothing = matches!(command, Command::LockAndGet { .. } | Command::Put { .. });
        if frees_nothing { Self::Run } else { Self::RunBeforeLock }
    }

    fn is_due_before(self, input: &Input) -> bool {
        let Input::Command { command, .. } = input else { return self != Self::Nothing };
        self == Self::RunBeforeLock && matches!(command, Command::LockAndGet { .. })
    }
}

impl Replica {
    /// An empty replica.
    #[must_use]
    pub fn new(now: Instant, config: Config) -> Self {
        let partition = Partition::new(now, config);
        Self { partition, view: View::new(now), copies: Copies::default(), owed: Owed::Nothing }
    }

    /// The successor of a replica that was removed from its view: empty, and with another id.
    #[must_use]
    pub fn reborn(&self, now: Instant, replica: ReplicaId) -> Self {
        let config = self.view.next_life(now, &self.partition.cx().config, replica);
        let partition = self.partition.reborn(now, config);
        Self { partition, view: View::new(now), copies: Copies::default(), owed: Owed::Nothing }
    }

    /// Takes new limits on calls, their bytes and their waiters. Calls beyond the new limits stay.
    pub fn set_limits(&mut self, new: Limits) {
        let limits = &mut self.partition.cx_mut().config.limits;
        (limits.calls_max, limits.bytes_max) = (new.calls_max, new.bytes_max);
        limits.waiters_per_call_max = new.waiters_per_call_max;
    }

    /// Takes what waits in a process that also has the engine. Returns whether that has changed,
    /// in which case an [`Input::Wake`] has to follow.
    pub fn note_congestion(&mut self, congestion: Congestion) -> bool {
        self.partition.cx_mut().throttle.note(congestion)
    }

    /// Puts a bug back, for the simulator's proof of itself.
    #[doc(hidden)]
    pub fn plant(&mut self, planted: Planted) {
        self.partition.cx_mut().planted = Some(planted);
    }

    /// Drops a copy without a trace. The simulator injects this fault, which a sweep must find.
    #[doc(hidden)]
    pub fn lose_copy(&mut self, key: CallKey) {
        self.partition.forget(key);
    }

    /// Takes one input; drain [`Self::poll_output`] after it. Several commands of engines may come
    /// before one drain.
    pub fn handle_input(&mut self, now: Instant, input: Input) {
        if self.owed.is_due_before(&input) {
            self.run();
        }
        self.partition.cx_mut().now = now;
        if self.view.is_expelled() {
            return;
        }
        match input {
            Input::EngineUp { engine } => self.partition.engine_up(engine),
            Input::EngineDown { engine } => {
                self.view.forget_deferred(engine);
                self.partition.engine_down(engine, Instant::NEVER);
            }
            Input::EngineSilent { engine, since } => {
                self.view.forget_deferred(engine);
                self.partition.engine_down(engine, since);
            }
            Input::Overdue(engines) => self.partition.pass_over(engines),
            Input::Routed { engine, homes } => self.partition.cx_mut().note_routed(engine, &homes),
            Input::Heard { engine, homes } => self.partition.cx_mut().note_heard(engine, &homes),
            Input::Hold { until } => self.partition.cx_mut().hold(until),
            Input::Command { engine, command } => {
                let view = command.view();
                self.owed = self.owed.max(Owed::after(&command));
                if self.partition.knows_engine(engine) {
                    self.hear(Deferred::Command(engine, command));
                }
                self.partition.cx_mut().answer_in_old_view(view);
                return;
            }
            Input::Site(input) => self.hear_gate(input),
            Input::Order(order) => self.order(order),
            Input::Peer { replica, news } => {
                self.view.hear_peer(self.partition.cx_mut(), replica, &news);
                if let PeerNews::Message(message) = news {
                    self.hear_peer(replica, message);
                }
            }
            Input::Store(message) => self.hear_store(message),
            Input::Database(message) => self.hear(Deferred::Database(message)),
            Input::Disk(message) => self.partition.hear_disk(message),
            Input::Wake => {}
        }
        self.run();
        while let Some(ask) = self.partition.postponed_keyset() {
            self.hear_gate(ask);
        }
    }

    /// Does the work that has become due by time or by the last inputs.
    fn run(&mut self) {
        self.owed = Owed::Nothing;
        let is_copied = self.copies.is_copied();
        self.view.run(self.partition.cx_mut(), is_copied);
        self.copies.ask_page(&mut self.partition);
        let is_suspended = self.view.is_suspended() || self.view.is_expelled();
        let youngest = self.view.youngest(self.partition.cx());
        self.partition.run(is_suspended, youngest);
        if !is_suspended {
            self.copies.run_compare(&mut self.partition);
        }
        self.view.end_unconfirmed(self.partition.cx_mut());
    }

    /// The next output; [`Output::WakeAt`] ends the drain.
    pub fn poll_output(&mut self) -> Output {
        if self.owed != Owed::Nothing {
            self.run();
        }
        let output = self.partition.cx_mut().out.pop_front();
        output.unwrap_or_else(|| {
            // The ring begins at its start again, which is still in the processor's cache.
            self.partition.cx_mut().out.clear();
            let Wake { at, reason } = self.next_wake();
            Output::WakeAt(at.max(self.partition.cx().now), reason)
        })
    }

    fn next_wake(&self) -> Wake {
        let cx = self.partition.cx();
        let is_suspended = self.view.is_suspended() || self.view.is_expelled();
        let view = self.view.next_wake(cx, self.copies.is_copied());
        view.min(self.copies.next_wake(cx, is_suspended))
            .min(self.partition.next_wake(is_suspended))
    }

    /// Takes a command of an engine, or an answer of the database. It is deferred while the view is
    /// being decided.
    fn hear(&mut self, message: Deferred) {
        if self.view.is_suspended() {
            return self.view.keep(self.partition.cx_mut(), message);
        }
        match message {
            Deferred::Command(engine, command) => self.partition.command(engine, command),
            Deferred::Database(message) => self.partition.hear_database(message),
        }
    }

    fn hear_deferred(&mut self) {
        while let Some(message) = self.view.next_deferred() {
            self.hear(message);
        }
    }

    /// The gate sends something. Two messages are about the view; the partition takes the others.
    fn hear_gate(&mut self, input: SiteInput) {
        if let SiteInput::Settled { life } = input {
            self.view.settle(life);
        } else if let SiteInput::GatekeeperAsk { gatekeeper, ask } = input {
            self.view.gatekeeper_asked(self.partition.cx_mut(), gatekeeper, ask);
        } else if let Some(answer) = self.partition.hear_gate(input) {
            self.view.tell_gate_confirmed(self.partition.cx_mut(), answer);
        }
    }

    fn order(&mut self, order: Order) {
        match order {
            Order::DropQuarantined(key) => self.partition.drop_quarantined(key),
            Order::RoundTrip(key) => self.partition.round_trip(key),
            Order::MoveSlots(_) | Order::CancelMove { .. } | Order::Refound => {
                self.view.order(self.partition.cx_mut(), order);
            }
        }
    }

    /// Whether a message from another replica is valid, given the view in which it was sent.
    fn is_current(&self, from: ReplicaId, message: &PeerMessage) -> bool {
        let view = self.view();
        let is_primary = || view.primary() == Some(from);
        match message {
            PeerMessage::Ping { .. }
            | PeerMessage::Pong { .. }
            | PeerMessage::News { .. }
            | PeerMessage::CdrsCrossed { .. }
            | PeerMessage::Crossed { .. } => true,
            // A primary that has just come to lead sends them in a view that others have yet to
            // hear of.
            PeerMessage::Struck { view: of, .. }
            | PeerMessage::Quarantined { view: of, .. }
            | PeerMessage::Removed { view: of, .. }
            | PeerMessage::QuarantineDropped { view: of, .. } => {
                *of >= view.number && view.names(from)
            }
            PeerMessage::CopyAsk { view: of, .. }
            | PeerMessage::CopyPage { view: of, .. }
            | PeerMessage::Repair { view: of, .. }
            | PeerMessage::Repaired { view: of, .. }
            | PeerMessage::CompareAsk { view: of, .. }
            | PeerMessage::SpilledAsk { view: of, .. }
            | PeerMessage::RowsFree { view: of, .. }
            | PeerMessage::ViewAsk { view: of, .. }
            | PeerMessage::ViewSame { view: of, .. }
            | PeerMessage::Ship { view: of, .. }
            | PeerMessage::Shipped { view: of, .. } => {
                *of == view.number && view.names(from) && !self.view.is_suspended()
            }
            PeerMessage::Compare { view: of, .. }
            | PeerMessage::CompareKeys { view: of, .. }
            | PeerMessage::Spilled { view: of, .. }
            | PeerMessage::RowsAsk { view: of, .. } => {
                *of == view.number && is_primary() && !self.view.is_suspended()
            }
        }
    }

    /// Another replica sends something. Three messages are about the view, or for a joiner; the
    /// partition takes the others.
    fn hear_peer(&mut self, from: ReplicaId, message: PeerMessage) {
        if !self.is_current(from, &message) {
            self.partition.cx_mut().counts.peer_stale += 1;
            return;
        }
        let partition = &mut self.partition;
        if let PeerMessage::News { revision, store_revision, map } = message {
            self.view.note_store_revision(store_revision);
            self.learn(revision, map);
            self.hear_deferred();
        } else if let PeerMessage::CopyPage { view: _, after, run, next, total, floor } = message {
            self.copies.take_page(partition, after, run, next, (total, floor));
        } else if let PeerMessage::ViewSame { view: _, ask } = message {
            self.view.confirmed(partition.cx_mut(), from, ask);
        } else {
            partition.hear_peer(from, message);
        }
    }

    /// The coordination store answers, or tells something new.
    fn hear_store(&mut self, message: StoreMessage) {
        let cx = self.partition.cx_mut();
        match message {
            StoreMessage::Map { is_answer, revision, store_revision, map } => {
                self.view.store_answered();
                self.view.note_store_revision(store_revision);
                self.learn(revision, map);
                if is_answer && !self.view.is_expelled() {
                    let is_copied = self.copies.is_copied();
                    self.view.go_on_with_change(self.partition.cx_mut(), is_copied);
                }
            }
            StoreMessage::Written { revision } => {
                if let Some(next) = self.view.written(cx) {
                    self.learn(revision, next);
                }
            }
            StoreMessage::Lost => self.view.lost(cx.now),
            StoreMessage::Away { may_have_happened } => {
                self.view.store_away(cx.now, may_have_happened);
            }
        }
        self.hear_deferred();
    }

    /// Takes a newer map in.
    fn learn(&mut self, revision: u64, map: SiteMap) {
        match self.view.learn(self.partition.cx_mut(), revision, map) {
            Learned::Nothing | Learned::Expelled => {}
            Learned::Serves(view) => {
                self.partition.serve(view);
                self.copies.begin(&mut self.partition);
                self.view.serves(self.partition.cx_mut());
            }
        }
    }
}

/// What others may know of a replica.
impl Replica {
    /// Whether this replica answers reads and keeps the locks.
    #[must_use]
    pub fn leads(&self) -> bool {
        self.partition.cx().leads()
    }

    /// The view that it serves in.
    #[must_use]
    pub fn view(&self) -> &PartitionView {
        self.partition.cx().view()
    }

    /// The site's map as last heard; empty for a replica of its own.
    #[must_use]
    pub fn map(&self) -> &SiteMap {
        self.view.map()
    }

    /// Its own name among the replicas.
    #[must_use]
    pub fn id(&self) -> ReplicaId {
        self.partition.cx().config.replica
    }

    /// The view on the map that this replica serves in, joins, or waits for; `None` while its
    /// partition is not made.
    #[must_use]
    pub fn acting_view(&self) -> Option<&PartitionView> {
        self.view.acting_view(self.partition.cx())
    }

    /// Whether another replica has answered so lately that it is not taken to be dead.
    #[must_use]
    pub fn hears(&self, now: Instant, replica: ReplicaId) -> bool {
        self.view.hears(self.partition.cx(), now, replica)
    }

    /// Whether another replica answers. `None` if that is unknown, because this replica has a link
    /// to it but does not ping it.
    #[must_use]
    pub fn heard(&self, now: Instant, replica: ReplicaId) -> Option<bool> {
        self.view.heard(self.partition.cx(), now, replica)
    }

    /// What does not fit together in how the site's processes are configured.
    #[must_use]
    pub fn conflicts(&self) -> Vec<Conflict> {
        self.view.conflicts(self.partition.cx())
    }

    /// Whether this replica's last write to the coordination store failed. The store may still
    /// answer reads.
    #[must_use]
    pub fn is_store_unwritable(&self) -> bool {
        self.view.is_store_unwritable()
    }

    /// Whether the site takes traffic, as its gatekeeper says.
    #[must_use]
    pub fn is_site_serving(&self) -> bool {
        self.partition.inspect().is_site_serving()
    }

    /// The numbers.
    #[must_use]
    pub fn stats(&self, now: Instant) -> Stats {
        let view = self.view.stats(self.partition.cx(), now);
        self.partition.inspect().stats(now, ViewStats { copy: self.copies.stats(), ..view })
    }

    /// The site that puts wait for, and its link. Unlike [`Self::stats`], this looks at no call.
    #[must_use]
    pub fn protection(&self, now: Instant) -> Option<(vocab::SiteId, stats::ProtectionStats)> {
        self.partition.inspect().protection(now)
    }

    /// Whether the backup site acknowledges each change in time, so that both sites hold it in
    /// memory until a shared sync.
    #[must_use]
    pub fn is_protected(&self) -> bool {
        self.partition.inspect().is_protected()
    }

    /// How much work the operators' orders have left.
    #[must_use]
    pub fn progress(&self) -> Progress {
        self.partition.progress()
    }

    /// The records that it holds and their bounds. What its process uses is left at 0.
    #[must_use]
    pub fn load(&self) -> tier_protocol::Load {
        self.partition.inspect().load()
    }

    /// A page of the calls held, by rising key, after `cursor`.
    #[must_use]
    pub fn calls(&self, cursor: Option<CallKey>, limit: usize) -> Vec<CallSummary> {
        self.partition.inspect().summaries(cursor, limit)
    }

    /// A page of the calls whose newest state has yet to cross to some site, by rising key, after
    /// `cursor`: those at risk and those in set-up. Calls that are over are not among them.
    #[must_use]
    pub fn marked(&self, cursor: Option<CallKey>, limit: usize) -> Vec<CallKey> {
        self.partition.inspect().marked(cursor, limit)
    }

    /// A page of the resources that are held or watched here, and the cursor of the next one.
    #[must_use]
    pub fn resources(
        &self,
        cursor: Option<u64>,
        limit: usize,
    ) -> (Vec<ResourceSummary>, Option<u64>) {
        self.partition.inspect().watchers().page(cursor, limit)
    }

    /// The resource of this key, if it is held or watched here.
    #[must_use]
    pub fn resource(&self, key: CallKey) -> Option<ResourceSummary> {
        self.partition.inspect().watchers().summary(tier_protocol::resource::resource_id(key))
    }

    /// All that is known of one call.
    #[must_use]
    pub fn get(&self, now: Instant, key: CallKey) -> Option<CallStory> {
        self.partition.inspect().story(now, key)
    }

    /// A page of whole records by rising key, after `cursor`, their ages current. Stubs are among
    /// them; locks, waits and records that are in the database are not.
    #[must_use]
    pub fn copy(&self, now: Instant, cursor: Option<CallKey>, limit: usize) -> Vec<Record> {
        self.partition.inspect().records(now, cursor, limit)
    }

    /// A digest of every record held. Locks and waits do not count, nor does time.
    #[must_use]
    pub fn digest(&self) -> u64 {
        self.partition.inspect().digest_of(tier_protocol::KeyRange::default())
    }

    /// Everything that is set aside, by rising key.
    #[must_use]
    pub fn quarantined(&self, now: Instant) -> Vec<SetAside> {
        self.partition.inspect().quarantined(now)
    }

    /// What is kept of one call that is set aside.
    #[must_use]
    pub fn quarantined_call(&self, now: Instant, key: CallKey) -> Option<SetAside> {
        self.partition.inspect().quarantined_call(now, key)
    }
}

#[cfg(test)]
mod tests;
