//! The gate of each state process, and the messages between it, replicas and engines.
//!
//! As in `node`, messages between a process's own replica and gate wait in a queue until the
//! current input is finished. Messages to other processes travel on the replicas' links.

use site_gate::{Gate, GateInput, GateOutput};
use tier_protocol::{GateBound, PartitionView, SiteInput, SiteMap};
use vocab::{PartitionId, ReplicaId};

use crate::event::{Message, Node, Sleeper};
use crate::links::Party;
use crate::queue::QueueWork;
use crate::roles::Seen;
use crate::world::World;

/// A message inside a process.
#[derive(Debug)]
pub(crate) enum Inner {
    Replica(replica::Input),
    Gate(GateInput),
}

impl World {
    pub(crate) fn replica(&mut self, place: usize, input: replica::Input) {
        self.inner(place, Inner::Replica(input));
        self.run_inner();
    }

    pub(crate) fn gate(&mut self, place: usize, input: GateInput) {
        self.inner(place, Inner::Gate(input));
        self.run_inner();
    }

    /// Puts a message in the row of its process.
    pub(crate) fn inner(&mut self, place: usize, message: Inner) {
        if let Some(process) = &self.places[place].process {
            self.inner.push_back((place, process.process, message));
        }
    }

    fn run_inner(&mut self) {
        if std::mem::replace(&mut self.runs_inner, true) {
            return;
        }
        while let Some((place, process, message)) = self.inner.pop_front() {
            if !self.seen().has_process(place, process) {
                continue;
            }
            match message {
                Inner::Replica(input) => self.run_replica(place, input),
                Inner::Gate(input) => self.run_gate(place, input),
            }
        }
        self.runs_inner = false;
    }

    fn run_gate(&mut self, place: usize, input: GateInput) {
        let now = self.now;
        let Some(process) = self.places[place].process.as_mut() else { return };
        let (clock, life) = (process.clock, process.process);
        let Some(gate) = process.gate.as_mut() else { return };
        gate.handle_input(clock.shows(now), input);
        loop {
            let process = self.places[place].process.as_mut().filter(|one| one.process == life);
            let Some(gate) = process.and_then(|process| process.gate.as_mut()) else { return };
            match gate.poll_output() {
                GateOutput::ToSite { site, message } => self.send_to_site(place, site, message),
                GateOutput::ToEngine { engine, message } => {
                    let link = self.links.to(Node::State(place), Party::Engine(engine));
                    if let Some((link, end)) = link {
                        self.send_on(link, end, Message::Gate(message));
                    }
                }
                GateOutput::ToReplica { partition, input } => {
                    self.send_to_primary(place, partition, input);
                }
                GateOutput::ToReplicas(input) => {
                    for (link, end) in self.links.ends_of(Node::State(place)) {
                        if let Some(Party::Replica(_)) = self.links.all[&link].ends[end].peer {
                            self.send_on(link, end, Message::ToPartition(input.clone()));
                        }
                    }
                    self.take_from_gate(place, input);
                }
                GateOutput::Open => self.open_queue(place),
                GateOutput::Close => {
                    self.close_queue(place);
                    self.drop_wan(place);
                }
                GateOutput::QueueAppend { batch } => {
                    self.order_queue(place, QueueWork::Append(batch));
                }
                GateOutput::QueueRemove { row } => self.order_queue(place, QueueWork::Remove(row)),
                GateOutput::QueueSetAside { row } => {
                    self.set_aside += 1;
                    self.order_queue(place, QueueWork::Remove(row));
                }
                GateOutput::WakeAt(at, _) => {
                    self.agenda.wake_at(Sleeper::Gate(place), clock.moment(at));
                    return;
                }
            }
        }
    }

    /// A process dials whoever is new on its map; here the link may have stood before.
    pub(crate) fn note_seated(&mut self, place: usize, before: &SiteMap) {
        let Some(process) = &self.places[place].process else { return };
        let is_new = |replica: &ReplicaId| before.seat(*replica).is_none();
        let seats = process.map.seats.iter().map(|seat| seat.replica).filter(is_new);
        let node = Node::State(place);
        let is_up = |replica: &ReplicaId| self.links.to(node, Party::Replica(*replica)).is_some();
        for replica in seats.filter(is_up).collect::<Vec<_>>() {
            self.inner(place, Inner::Gate(GateInput::ReplicaUp { replica }));
        }
    }

    /// The site's map as the process at a place knows it.
    fn map_at(&self, place: usize) -> Option<&SiteMap> {
        let process = self.places[place].process.as_ref()?;
        let is_fixed = self.sizes.has_fixed_views();
        Some(if is_fixed { &process.map } else { process.replica.map() })
    }

    /// Carries a message of a replica to the gate of its site, wherever it is kept.
    pub(crate) fn send_to_gate(&mut self, place: usize, output: GateBound) {
        if self.sizes.sites == 1 {
            return;
        }
        let Some(process) = &self.places[place].process else { return };
        let partition = process.replica.view().partition;
        let me = process.replica.id();
        match self.map_at(place).and_then(SiteMap::gatekeeper) {
            Some(gatekeeper) if gatekeeper == me => {
                self.inner(place, Inner::Gate(GateInput::FromReplica { partition, output }));
            }
            Some(gatekeeper) => {
                let link = self.links.to(Node::State(place), Party::Replica(gatekeeper));
                if let Some((link, end)) = link {
                    self.send_on(link, end, Message::ToGate { partition, message: output });
                }
            }
            None => {}
        }
    }

    /// Carries a message of a gate to the primary of a partition.
    fn send_to_primary(&mut self, place: usize, partition: PartitionId, input: SiteInput) {
        let Some(process) = &self.places[place].process else { return };
        let view = self.map_at(place).and_then(|map| map.view(partition));
        match view.and_then(PartitionView::primary) {
            Some(primary) if primary == process.replica.id() => self.take_from_gate(place, input),
            Some(primary) => {
                let link = self.links.to(Node::State(place), Party::Replica(primary));
                if let Some((link, end)) = link {
                    self.send_on(link, end, Message::ToPartition(input));
                }
            }
            None => {}
        }
    }

    /// Takes a message of the gate to the replica of a process.
    pub(crate) fn take_from_gate(&mut self, place: usize, input: SiteInput) {
        self.note_site_input(place, &input);
        if let SiteInput::Status { view, steering, schemas, .. } = &input {
            // If the gate comes to this process it goes on with that.
            let (view, steering, schemas) = (*view, steering.clone(), schemas.clone());
            self.inner(place, Inner::Gate(GateInput::Steered { view, steering, schemas }));
        }
        self.replica(place, replica::Input::Site(input));
    }

    /// What was put of the calls here before may give way to what another site says of them.
    fn note_site_input(&mut self, place: usize, input: &SiteInput) {
        let site = self.places[place].site;
        match input {
            SiteInput::Superseded(calls) => {
                calls.iter().for_each(|call| self.watch.forget(site, call.key));
            }
            SiteInput::KeysetPage { entries, .. } => {
                entries.iter().for_each(|entry| self.watch.forget(site, entry.key));
            }
            SiteInput::Pulled { key, .. } => self.watch.forget(site, *key),
            SiteInput::Status { .. }
            | SiteInput::BatchStored { .. }
            | SiteInput::BatchRefused { .. }
            | SiteInput::LinkDown { .. }
            | SiteInput::MovedAsk { .. }
            | SiteInput::KeysetAsk { .. }
            | SiteInput::Pull { .. }
            | SiteInput::Read { .. }
            | SiteInput::Settled { .. }
            | SiteInput::Order(_)
            | SiteInput::Sweep { .. }
            | SiteInput::GatekeeperAsk { .. }
            | SiteInput::ProgressAsk => {}
        }
    }
}

impl Seen<'_> {
    /// Whether the process at a place takes itself for the one that keeps its site's gate.
    pub(crate) fn keeps_gate(&self, place: usize) -> bool {
        let process = self.places[place].process.as_ref();
        process.and_then(|process| process.gate.as_ref()).is_some_and(Gate::is_open)
    }
}
