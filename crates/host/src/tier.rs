//! The replica and the gate of a process: what they tell each other, engines and other replicas.

mod accepted;

use std::collections::BTreeMap;

use replica::{PeerNews, Replica, SiteInput};
use site_gate::{ActivationMode, Gate, GateConfig, GateInput, GateOutput};
use tier_protocol::frame::TierFrame;
use tier_protocol::{
    Command, Fenced, GateBound, PROTOCOL_VERSION, PartitionView, Record, Reply, SiteMap,
    SiteMessage, SiteState,
};
use vocab::{CallKey, EngineId, Instant, PartitionId, ReplicaId, SiteId};

use crate::LOG;
use crate::commit::{Gap, Reach};
use crate::config::{PARTITION, SiteConfig, TierConfig};
use crate::input_output::{LinkEvent, LinkId, Output, QueueNews, QueueOrder};
use crate::loads::Loads;
use crate::partitions::{conflicts, dropped_text};
use crate::pause::GRACE;
use crate::peers::Peers;
use crate::pending::{CoreInput, Pending};
use crate::site_links::SiteLinks;
use accepted::Accepted;

/// A gatekeeper waits so long for its view to drop members whose processes have ended.
const MINORITY_FOR: std::time::Duration = std::time::Duration::from_millis(500);

/// Replica and gate of a process.
pub struct Tier {
    /// The replica. Its inputs go through the host.
    pub replica: Replica,
    /// The gate. Its inputs go through the host.
    pub gate: Gate,
    /// What is known of the loads of sites.
    pub loads: Loads,
    /// How often the queue was opened.
    openings: u64,
    /// Of a site of several processes: while this one keeps the gate.
    is_queue_open: bool,
    /// Of a state process among several.
    peers: Option<Peers>,
    /// What this process calls itself in its greetings.
    name: String,
    partition: PartitionId,
    /// The site that is configured to keep the copies.
    backup_to: Option<SiteId>,
    /// When the calls of each other site wake here.
    pub(crate) activation: BTreeMap<SiteId, ActivationMode>,
    /// After a pause of this length, other sites may have missed this one; `None` without any.
    missed_after: Option<std::time::Duration>,
    /// The replica takes no input until it has a successor.
    is_expelled: bool,
    /// The first engine of this very process, to which messages go by function call.
    own_engine: Option<EngineId>,
    /// The links that others dialled.
    accepted: BTreeMap<u64, Accepted>,
    engine_links: BTreeMap<EngineId, u64>,
    pub(crate) sites: SiteLinks,
    gap: Gap,
    replica_wake_at: Instant,
    gate_wake_at: Instant,
    /// The call that [`Self::record`] asks for at this moment: its answer goes to no engine.
    asked: Option<CallKey>,
    got: Option<Record>,
    /// The last order about partitions that was dropped, and why.
    pub(crate) order_dropped: String,
    /// What did not fit together when it was looked at last.
    conflicts: Vec<String>,
}

impl Tier {
    pub(crate) fn new(
        now: Instant,
        site: &SiteConfig,
        TierConfig { replica, gate }: TierConfig,
        own_engine: Option<EngineId>,
        pending: &mut Pending,
    ) -> Self {
        let is_shared = replica.shared.is_some();
        let mut tier = Self {
            name: replica.shared.as_ref().map(|shared| shared.name.clone()).unwrap_or_default(),
            partition: replica.partition,
            backup_to: site.backup_to,
            activation: gate.activation.clone(),
            missed_after: (!gate.peers.is_empty())
                .then(|| gate.silent_after.saturating_sub(gate.heartbeat_every)),
            replica: Replica::new(now, replica),
            gate: Gate::new(now, GateConfig { backup_to: site.backup_to, ..gate }),
            openings: 0,
            is_queue_open: false,
            peers: is_shared.then(Peers::default),
            is_expelled: false,
            own_engine,
            accepted: BTreeMap::new(),
            engine_links: BTreeMap::new(),
            sites: SiteLinks::new(site, is_shared),
            loads: Loads::default(),
            gap: Gap::default(),
            replica_wake_at: now,
            gate_wake_at: Instant::NEVER,
            asked: None,
            got: None,
            order_dropped: String::new(),
            conflicts: Vec::new(),
        };
        if !is_shared {
            tier.open_gate(pending);
        }
        tier
    }

    /// The site that is to have the copies of the calls that live here: what was ordered goes
    /// before what is configured.
    #[must_use]
    pub fn backup_to(&self, now: Instant) -> Option<SiteId> {
        self.gate.stats(now).steering.backup_to.or(self.backup_to)
    }

    /// The link on which `site` hears this one.
    #[must_use]
    pub fn link_to(&self, site: SiteId) -> Option<LinkId> {
        self.sites.link_to(site)
    }

    /// Links of sites that were closed at their greeting, by the names of their counters.
    #[must_use]
    pub fn link_counters(&self) -> [(&'static str, u64); 2] {
        self.sites.counters()
    }

    /// Whether the queue is open, and was last opened with this number.
    #[must_use]
    pub fn uses_queue(&self, opening: u64) -> bool {
        self.is_queue_open && opening == self.openings
    }

    pub(crate) fn take_queue(&self, opening: u64, news: QueueNews, pending: &mut Pending) {
        if !self.uses_queue(opening) {
            return;
        }
        pending.for_gate(match news {
            QueueNews::Loaded(held) => GateInput::QueueLoaded(held),
            QueueNews::Appended(row) => GateInput::QueueAppended { row },
            QueueNews::Refused(row) => GateInput::QueueRefused { row },
            QueueNews::MayHaveLost => GateInput::QueueMayHaveLost,
        });
    }

    pub(crate) fn wake_at(&self) -> Instant {
        self.replica_wake_at.min(self.gate_wake_at)
    }

    pub(crate) fn wake(&mut self, now: Instant, pending: &mut Pending) {
        if self.gate_wake_at <= now {
            pending.for_gate(GateInput::Wake);
        }
        if self.replica_wake_at <= now {
            pending.for_replica(replica::Input::Wake);
            self.review_commits(now, pending);
        }
    }

    /// A gatekeeper that cannot commit falls silent, because no other site would wake the calls of
    /// a site that it still hears.
    fn review_commits(&mut self, now: Instant, pending: &mut Pending) {
        if !self.is_shared() || !self.is_queue_open {
            self.gap = Gap::default();
            return;
        }
        let replica = &self.replica;
        let answers = |member| member == replica.id() || replica.hears(now, member);
        let reach = Reach::of(&replica.view().members, answers);
        let is_stuck = self.gap.note(now, reach, MINORITY_FOR);
        self.sites.set_silent(is_stuck, "cannot commit", pending);
    }

    /// What the gate last said of this site.
    pub(crate) fn is_serving(&self) -> bool {
        self.replica.is_site_serving()
    }

    /// What `site` last said of itself; it may be dead since.
    #[must_use]
    pub fn state_of(&self, site: SiteId) -> Option<SiteState> {
        self.sites.state_of(site)
    }

    /// Reads the queue, and dials the other sites.
    fn open_gate(&mut self, pending: &mut Pending) {
        self.openings += 1;
        self.is_queue_open = true;
        pending.say(Output::Queue(QueueOrder::Open { opening: self.openings }));
        self.sites.open(pending);
    }

    /// Whether the site's map says that this process keeps the gate; one that is alone does.
    #[must_use]
    pub fn keeps_gate(&self) -> bool {
        !self.is_shared() || self.replica.map().gatekeeper() == Some(self.replica.id())
    }

    /// An engine that may be told something: this process's own, or the first that is linked.
    pub(crate) fn any_engine(&self) -> Option<EngineId> {
        self.own_engine.or_else(|| self.engine_links.keys().next().copied())
    }

    /// Reads one record, without its lock.
    pub(crate) fn record(
        &mut self,
        now: Instant,
        key: CallKey,
        pending: &mut Pending,
    ) -> Option<Record> {
        let (engine, view) = (self.any_engine()?, self.replica.view().number);
        let command = Command::Get { view, key, turn: 0 };
        self.asked = Some(key);
        self.run_replica(now, replica::Input::Command { engine, command }, pending);
        self.asked = None;
        self.got.take()
    }

    pub(crate) fn run_replica(
        &mut self,
        now: Instant,
        input: replica::Input,
        pending: &mut Pending,
    ) {
        if self.is_expelled {
            return;
        }
        if let replica::Input::Order(_) = input {
            self.order_dropped.clear();
        }
        let may_conflict = matches!(
            &input,
            replica::Input::Store(_)
                | replica::Input::Peer {
                    news: PeerNews::Up | PeerNews::Down | PeerNews::Gone { .. },
                    ..
                }
        );
        let may_wait = matches!(input, replica::Input::Command { .. }) && self.asked.is_none();
        self.replica.handle_input(now, input);
        if may_conflict {
            self.note_conflicts();
        }
        // Outputs keep their order, and the replica finds its next wake once for many commands.
        let is_another =
            |next: &CoreInput| matches!(next, CoreInput::Replica(replica::Input::Command { .. }));
        if may_wait && pending.messages.front().is_some_and(is_another) {
            return;
        }
        self.drain_replica(pending);
    }

    fn drain_replica(&mut self, pending: &mut Pending) {
        loop {
            match self.replica.poll_output() {
                replica::Output::Reply { reply: Reply::Got { key, record, .. }, .. }
                    if self.asked == Some(key) =>
                {
                    self.got = record;
                }
                replica::Output::Reply { engine, view, reply }
                    if Some(engine.in_pool().0) == self.own_engine =>
                {
                    let input = engine::Input::Reply { from: self.replica.id(), view, reply };
                    pending.for_own(engine, input);
                }
                replica::Output::Reply { engine, view, reply } => {
                    let frame = TierFrame::Reply { partition: PARTITION, view, reply, sent_us: 0 };
                    self.tell_engine(engine, frame, pending);
                }
                replica::Output::Peer { replica, message } => {
                    self.tell_peer(replica, TierFrame::Peer(message), pending);
                }
                replica::Output::Store(ask) => pending.say(Output::Store(ask)),
                replica::Output::Dropped { order, why } => {
                    self.order_dropped = dropped_text(self.replica.map(), order, why);
                    tracing::warn!(target: LOG, order = self.order_dropped, "an order was dropped");
                }
                replica::Output::Map(map) => {
                    self.tell_map(&map, pending);
                    let replica = self.replica.id();
                    pending.for_gate(GateInput::Map { replica, map });
                }
                replica::Output::Expelled => {
                    (self.is_expelled, self.replica_wake_at) = (true, Instant::NEVER);
                    return pending.say(Output::Expelled);
                }
                replica::Output::Database(ask) => pending.say(Output::Database(ask)),
                replica::Output::Disk(ask) => pending.say(Output::Disk(ask)),
                replica::Output::Gate(output) => self.tell_gate(output, pending),
                replica::Output::WakeAt(at, _) => {
                    self.replica_wake_at = at;
                    return;
                }
            }
        }
    }

    pub(crate) fn run_gate(&mut self, now: Instant, input: GateInput, pending: &mut Pending) {
        if let GateInput::FromSite { site, message: SiteMessage::Load { load } } = input {
            return self.loads.hear(site, load);
        }
        self.loads.note(&input, self.own_engine);
        self.gate.handle_input(now, input);
        loop {
            match self.gate.poll_output() {
                GateOutput::ToSite { site, message } => self.sites.send(site, message, pending),
                GateOutput::ToEngine { engine, message }
                    if Some(engine.in_pool().0) == self.own_engine =>
                {
                    pending.for_own(engine, engine::Input::Gate(message));
                }
                GateOutput::ToEngine { engine, message } => {
                    self.tell_engine(engine, TierFrame::Gate(message), pending);
                }
                GateOutput::ToReplica { partition, input } => {
                    self.tell_primary(partition, input, pending);
                }
                GateOutput::ToReplicas(input) => {
                    if let Some(peers) = &self.peers {
                        peers.send_all(&TierFrame::ToPartition(input.clone()), pending);
                    }
                    self.take_from_gate(input, pending);
                }
                GateOutput::Open => {
                    tracing::info!(target: LOG, "this process keeps the site's gate");
                    self.open_gate(pending);
                }
                GateOutput::Close => {
                    tracing::info!(target: LOG, "this process keeps the site's gate no more");
                    self.is_queue_open = false;
                    pending.say(Output::Queue(QueueOrder::Close));
                    self.sites.close(pending);
                }
                GateOutput::QueueAppend { batch } => {
                    pending.say(Output::Queue(QueueOrder::Append(batch)))
                }
                GateOutput::QueueRemove { row } => {
                    pending.say(Output::Queue(QueueOrder::Remove(row)))
                }
                GateOutput::QueueSetAside { row } => {
                    pending.say(Output::Queue(QueueOrder::SetAside(row)))
                }
                GateOutput::WakeAt(at, _) => {
                    self.gate_wake_at = at;
                    return;
                }
            }
        }
    }

    /// Carries a message of this replica to the gate, wherever it is kept.
    fn tell_gate(&mut self, mut output: GateBound, pending: &mut Pending) {
        if let GateBound::Progress(progress) = &mut output {
            progress.load.extend(self.loads.own.clone());
        }
        let partition = self.replica.view().partition;
        if self.keeps_gate() {
            pending.for_gate(GateInput::FromReplica { partition, output });
        } else if let Some(gatekeeper) = self.replica.map().gatekeeper() {
            self.tell_peer(gatekeeper, TierFrame::ToGate { partition, message: output }, pending);
        }
    }

    /// Carries a message of this gate to the primary of a partition.
    fn tell_primary(&mut self, partition: PartitionId, message: SiteInput, pending: &mut Pending) {
        let view = self.replica.map().view(partition);
        let primary = view.and_then(PartitionView::primary);
        if !self.is_shared() || primary == Some(self.replica.id()) {
            self.take_from_gate(message, pending);
        } else if let Some(primary) = primary {
            self.tell_peer(primary, TierFrame::ToPartition(message), pending);
        }
    }

    fn tell_peer(&self, replica: ReplicaId, frame: TierFrame, pending: &mut Pending) {
        if let Some(peers) = &self.peers {
            peers.send(replica, frame, pending);
        }
    }

    /// Takes a message of the gate to this process's replica.
    fn take_from_gate(&mut self, input: SiteInput, pending: &mut Pending) {
        if let (SiteInput::Status { view, steering, .. }, Some(_)) = (&input, &self.peers) {
            // If the gate comes to this process it goes on with that.
            let (view, steering) = (*view, steering.clone());
            pending.for_gate(GateInput::Steered { view, steering });
        }
        pending.for_replica(replica::Input::Site(input));
    }

    /// A balancer routes the calls of these homes here.
    pub(crate) fn take_routed(
        &self,
        engine: EngineId,
        mut homes: Vec<SiteId>,
        pending: &mut Pending,
    ) {
        homes.retain(|home| self.gate.wakes_unordered(*home));
        pending.for_replica(replica::Input::Routed { engine, homes });
    }

    /// What an engine has passed on of the pings of balancers.
    pub(crate) fn take_verdict(
        &self,
        now: Instant,
        (engine, heard): (EngineId, Vec<SiteId>),
        fences: Vec<Fenced>,
        holds: bool,
        pending: &mut Pending,
    ) {
        if holds {
            pending.for_replica(replica::Input::Hold { until: now + GRACE });
        }
        if !heard.is_empty() {
            pending.for_replica(replica::Input::Heard { engine, homes: heard });
        }
        fences.into_iter().for_each(|fenced| pending.for_gate(GateInput::Fenced(fenced)));
    }

    /// This process has not run from `since` to `now`. The replica hears of it before all else.
    pub(crate) fn note_pause(&mut self, now: Instant, since: Instant, pending: &mut Pending) {
        self.sites.note_pause(now.since(since));
        for link in self.accepted.values_mut() {
            link.transit.note_pause(now.since(since));
        }
        if self.missed_after.is_some_and(|after| now.since(since) >= after) {
            pending.messages.push_front(CoreInput::Gate(GateInput::Resumed { since }));
            let hold = replica::Input::Hold { until: now + GRACE };
            pending.messages.push_front(CoreInput::Replica(hold));
        }
    }

    /// Whether it is one process of several.
    pub(crate) fn is_shared(&self) -> bool {
        self.peers.is_some()
    }

    fn tell_engine(&self, engine: EngineId, frame: TierFrame, pending: &mut Pending) {
        if let Some(link) = self.engine_links.get(&engine) {
            pending.say(Output::Tier(LinkId::Engine(*link), frame));
        }
    }

    /// The others went on without this replica: it goes on as another one, empty, and every link is
    /// made anew.
    pub(crate) fn begin_again(&mut self, now: Instant, replica: ReplicaId, pending: &mut Pending) {
        if !std::mem::take(&mut self.is_expelled) {
            return;
        }
        tracing::warn!(
            target: LOG,
            %replica,
            "this replica was left out of its view; it joins anew, empty"
        );
        self.replica = self.replica.reborn(now, replica);
        self.replica_wake_at = now;
        for link in std::mem::take(&mut self.accepted).into_keys() {
            pending.say(Output::Close(LinkId::Engine(link)));
        }
        for engine in std::mem::take(&mut self.engine_links).into_keys() {
            pending.for_gate(GateInput::EngineDown { engine });
        }
        if let Some(peers) = &mut self.peers {
            peers.hang_up(pending);
        }
        pending.for_replica(replica::Input::Wake);
    }

    /// Tells every engine who serves what, and dials the replicas that are new.
    fn tell_map(&mut self, map: &SiteMap, pending: &mut Pending) {
        for link in self.engine_links.values() {
            map_frames(map)
                .for_each(|frame| pending.say(Output::Tier(LinkId::Engine(*link), frame)));
        }
        if let Some(peers) = &mut self.peers {
            peers.note_seats(self.replica.id(), &map.seats, pending);
        }
        let view = self.replica.view();
        let (number, leads) = (view.number.0, self.replica.leads());
        let (members, joining) = (view.members.len(), view.joining.len());
        tracing::info!(
            target: LOG,
            partition = view.partition.0,
            number,
            leads,
            members,
            joining,
            "a new map"
        );
    }

    /// Says aloud what does not fit together, once.
    fn note_conflicts(&mut self) {
        let seen = conflicts(self);
        for conflict in seen.iter().filter(|conflict| !self.conflicts.contains(conflict)) {
            tracing::error!(
                target: LOG,
                conflict,
                "the configurations of two state processes do not fit"
            );
        }
        self.conflicts = seen;
    }

    /// Of a link that this process dialled to another replica.
    pub(crate) fn take_peer_link(
        &mut self,
        replica: ReplicaId,
        event: LinkEvent<TierFrame>,
        pending: &mut Pending,
    ) {
        let hello = self.hello();
        let news = self.peers.as_mut().and_then(|peers| peers.take(replica, event, hello, pending));
        let Some(news) = news else { return };
        match news {
            PeerNews::Up => pending.for_gate(GateInput::ReplicaUp { replica }),
            PeerNews::Down | PeerNews::Gone { .. } => {
                pending.for_gate(GateInput::ReplicaDown { replica })
            }
            PeerNews::Message(_) => {}
        }
        pending.for_replica(replica::Input::Peer { replica, news });
    }

    /// How this process says hello.
    fn hello(&self) -> TierFrame {
        let (replica, partition, name) = (self.replica.id(), self.partition, self.name.clone());
        TierFrame::Replica { replica, partition, name, version: PROTOCOL_VERSION }
    }
}

/// Who is where, and who serves what.
fn map_frames(map: &SiteMap) -> impl Iterator<Item = TierFrame> {
    let views = map.partitions.iter().filter(|view| !view.members.is_empty());
    let seats = TierFrame::Seats(map.seats.clone());
    std::iter::once(seats).chain(views.cloned().map(Box::new).map(TierFrame::View))
}
