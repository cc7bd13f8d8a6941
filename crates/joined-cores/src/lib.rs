//! The cores of one site, joined by function calls: engines, a replica and, where there are other
//! sites, the gate. Tests, benches and the simulator's storms are built on it.
//!
//! Nothing is lost, late or encoded here. [`Site::poll_output`] gives each output of a core to the
//! caller, who looks at it, and may change or drop it; [`Site::carry`] brings it to the core that
//! it is for:
//!
//! ```text
//!   while let Some(output) = site.poll_output() {
//!       match output {
//!           Output::Engine(_, engine::Output::Transmit { to, bytes, .. }) => sent.push((to, bytes)),
//!           output => site.carry(output),
//!       }
//!   }
//! ```
//!
//! Deliberately absent: everything between processes. What happens when links break, and processes
//! stand still, is the business of the crate `sim`.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use engine::Engine;
use replica::Replica;
use site_gate::{Gate, GateInput, GateOutput, QueuedBatch};
use tier_protocol::dictionary;
use vocab::{EngineId, Instant};

mod setting;

pub use setting::{ALICE, BOB, PARTITION, b2bua, engine_config, replica_config, secret, setting};

/// What a site takes for an engine: the real one, or one that a test plays.
pub trait EngineCore {
    /// Takes one input.
    fn handle_input(&mut self, now: Instant, input: engine::Input);
    /// The next output; `WakeAt` ends the drain.
    fn poll_output(&mut self) -> engine::Output;
}

impl EngineCore for Engine {
    fn handle_input(&mut self, now: Instant, input: engine::Input) {
        Self::handle_input(self, now, input);
    }

    fn poll_output(&mut self) -> engine::Output {
        Self::poll_output(self)
    }
}

/// An output of one of the cores, `WakeAt` aside.
#[derive(Debug)]
pub enum Output {
    /// Of the engine with this name.
    Engine(EngineId, engine::Output),
    /// Of the replica.
    Replica(replica::Output),
    /// Of the gate.
    Gate(GateOutput),
}

/// The cores, in the order in which their outputs are taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Core {
    Engine(EngineId),
    Replica,
    Gate,
}

/// The cores of one site.
#[derive(Debug)]
pub struct Site<E = Engine> {
    /// The present, which the caller sets.
    pub now: Instant,
    /// The engines that live.
    pub engines: BTreeMap<EngineId, E>,
    /// The only replica of the only partition.
    pub replica: Replica,
    /// The gate; `None` where the caller plays it, or there is no other site.
    pub gate: Option<Gate>,
    /// The durable queue of what other sites send, by row.
    pub queue: BTreeMap<u64, QueuedBatch>,
    /// How far the clock of the gate is ahead of `now`.
    gate_ahead: Duration,
    wakes: BTreeMap<Core, Instant>,
    /// Cores that had an input since their outputs were taken.
    busy: BTreeSet<Core>,
    /// The core whose outputs are being taken.
    current: Option<Core>,
}

impl<E: EngineCore> Site<E> {
    /// A site without engines, whose gate has read what is on the queue.
    #[must_use]
    pub fn new(
        now: Instant,
        replica: Replica,
        gate: Option<Gate>,
        queue: BTreeMap<u64, QueuedBatch>,
    ) -> Self {
        let loaded = queue.values().cloned().collect();
        let mut site = Self {
            now,
            engines: BTreeMap::new(),
            replica,
            gate,
            queue,
            gate_ahead: Duration::ZERO,
            wakes: BTreeMap::new(),
            busy: BTreeSet::from([Core::Replica]),
            current: None,
        };
        site.to_gate(GateInput::QueueLoaded(loaded));
        site
    }

    /// An engine starts, and is linked to replica and gate.
    pub fn add_engine(&mut self, id: EngineId, engine: E) {
        self.engines.insert(id, engine);
        self.busy.insert(Core::Engine(id));
        self.to_replica(replica::Input::EngineUp { engine: id });
        self.to_gate(GateInput::EngineUp {
            engine: id,
            dictionary: dictionary::NEWEST,
            schema: call::SCHEMA,
        });
    }

    /// An engine dies: replica and gate notice its broken links.
    pub fn kill_engine(&mut self, id: EngineId) {
        self.engines.remove(&id);
        self.wakes.remove(&Core::Engine(id));
        self.to_replica(replica::Input::EngineDown { engine: id });
        self.to_gate(GateInput::EngineDown { engine: id });
    }

    /// Gives an input to an engine, if it lives.
    pub fn to_engine(&mut self, id: EngineId, input: engine::Input) {
        if let Some(engine) = self.engines.get_mut(&id) {
            engine.handle_input(self.now, input);
            self.busy.insert(Core::Engine(id));
        }
    }

    /// Gives an input to the replica.
    pub fn to_replica(&mut self, input: replica::Input) {
        self.replica.handle_input(self.now, input);
        self.busy.insert(Core::Replica);
    }

    /// Gives an input to the gate, if there is one.
    pub fn to_gate(&mut self, input: GateInput) {
        if let Some(gate) = &mut self.gate {
            gate.handle_input(self.now + self.gate_ahead, input);
            self.busy.insert(Core::Gate);
        }
    }

    /// Lets time pass for the gate alone, so that it need not wait to believe in a site's silence.
    pub fn hurry_gate(&mut self, time: Duration) {
        self.gate_ahead += time;
        self.to_gate(GateInput::Wake);
    }

    /// The next output of any core; `None` when all of them are at rest.
    pub fn poll_output(&mut self) -> Option<Output> {
        loop {
            let core = self.current.take().or_else(|| self.busy.pop_first())?;
            let output = self.poll(core);
            if output.is_some() {
                self.current = Some(core);
                return output;
            }
        }
    }

    fn poll(&mut self, core: Core) -> Option<Output> {
        let at = match core {
            Core::Engine(id) => match self.engines.get_mut(&id)?.poll_output() {
                engine::Output::WakeAt(at, _) => at,
                output => return Some(Output::Engine(id, output)),
            },
            Core::Replica => match self.replica.poll_output() {
                replica::Output::WakeAt(at, _) => at,
                output => return Some(Output::Replica(output)),
            },
            Core::Gate => match self.gate.as_mut()?.poll_output() {
                GateOutput::WakeAt(Instant::NEVER, _) => Instant::NEVER,
                GateOutput::WakeAt(at, _) => at - self.gate_ahead,
                output => return Some(Output::Gate(output)),
            },
        };
        self.wakes.insert(core, at);
        None
    }

    /// Brings an output to the core that it is for. What is for nobody at this site is dropped: the
    /// caller has seen it.
    ///
    /// # Panics
    /// When a replica or a gate that serves its site alone speaks as if there were others, or the
    /// gate cannot read a batch.
    pub fn carry(&mut self, output: Output) {
        match output {
            Output::Engine(engine, engine::Output::Command { command, .. }) => {
                self.to_replica(replica::Input::Command { engine, command });
            }
            Output::Engine(engine, engine::Output::Gate(message)) => {
                self.to_gate(GateInput::FromEngine { engine, message });
            }
            Output::Engine(..) => {}
            Output::Replica(replica::Output::Reply { engine, view, reply }) => {
                let from = self.replica.id();
                self.to_engine(engine, engine::Input::Reply { from, view, reply });
            }
            Output::Replica(replica::Output::Gate(output)) => {
                let partition = self.replica.view().partition;
                self.to_gate(GateInput::FromReplica { partition, output });
            }
            Output::Replica(other) => panic!("a replica that is alone said {other:?}"),
            Output::Gate(output) => self.carry_of_gate(output),
        }
    }

    fn carry_of_gate(&mut self, output: GateOutput) {
        match output {
            GateOutput::ToEngine { engine, message } => {
                self.to_engine(engine, engine::Input::Gate(message));
            }
            GateOutput::ToReplica { input, .. } | GateOutput::ToReplicas(input) => {
                self.to_replica(replica::Input::Site(input));
            }
            GateOutput::QueueAppend { batch } => {
                let row = batch.row;
                self.queue.insert(row, batch);
                self.to_gate(GateInput::QueueAppended { row });
            }
            GateOutput::QueueRemove { row } => {
                self.queue.remove(&row);
            }
            GateOutput::ToSite { .. } | GateOutput::WakeAt(..) => {}
            other @ (GateOutput::QueueSetAside { .. } | GateOutput::Open | GateOutput::Close) => {
                panic!("the gate of a site of one process said {other:?}")
            }
        }
    }

    /// Carries outputs until all cores are at rest, for a caller who need not see them.
    pub fn settle(&mut self) {
        while let Some(output) = self.poll_output() {
            self.carry(output);
        }
    }

    /// When a core wants to be woken next.
    #[must_use]
    pub fn wake_at(&self) -> Instant {
        self.wakes.values().copied().min().unwrap_or(Instant::NEVER)
    }

    /// Lets the time pass up to the next moment at which a core wants to be woken, and wakes it.
    /// When there is none before `until` it is that late, and the answer is `false`.
    pub fn wake_before(&mut self, until: Instant) -> bool {
        let at = self.wake_at();
        if at > until {
            self.now = until;
            return false;
        }
        assert!(at >= self.now, "no core wakes in the past");
        self.now = at;
        self.wake();
        true
    }

    /// Wakes every core that is due.
    pub fn wake(&mut self) {
        let now = self.now;
        let due: Vec<Core> =
            self.wakes.iter().filter(|(_, at)| **at <= now).map(|(core, _)| *core).collect();
        for core in due {
            self.wakes.remove(&core);
            match core {
                Core::Engine(id) => self.to_engine(id, engine::Input::Wake),
                Core::Replica => self.to_replica(replica::Input::Wake),
                Core::Gate => self.to_gate(GateInput::Wake),
            }
        }
    }
}
