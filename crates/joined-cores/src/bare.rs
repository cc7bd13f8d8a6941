//! Engines and one replica without a process around them, and without a gate.
//!
//! [`Site::poll_output`] gives each output of a core to the caller, who looks at it, and may change
//! or drop it; [`Site::carry`] brings it to the core that it is for:
//!
//! ```text
//!   while let Some(output) = site.poll_output() {
//!       match output {
//!           Output::Engine(_, engine::Output::Transmit { bytes, .. }) => sent.push(bytes),
//!           output => site.carry(output),
//!       }
//!   }
//! ```

use std::collections::{BTreeMap, BTreeSet};

use engine::Engine;
use replica::Replica;
use vocab::{EngineId, Instant};

/// An output of one of the cores, `WakeAt` aside.
#[derive(Debug)]
pub enum Output {
    /// Of the engine with this name.
    Engine(EngineId, engine::Output),
    /// Of the replica.
    Replica(replica::Output),
}

/// The cores, in the order in which their outputs are taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Core {
    Engine(EngineId),
    Replica,
}

/// The cores of one site.
pub struct Site {
    /// The present, which the caller sets.
    pub now: Instant,
    /// The engines that live.
    pub engines: BTreeMap<EngineId, Engine>,
    /// The only replica of the only partition.
    pub replica: Replica,
    wakes: BTreeMap<Core, Instant>,
    /// Cores that had an input since their outputs were taken.
    busy: BTreeSet<Core>,
    /// The core whose outputs are being taken.
    current: Option<Core>,
}

impl Site {
    /// A site without engines.
    #[must_use]
    pub fn new(now: Instant, replica: Replica) -> Self {
        let (wakes, busy) = (BTreeMap::new(), BTreeSet::from([Core::Replica]));
        Self { now, engines: BTreeMap::new(), replica, wakes, busy, current: None }
    }

    /// An engine starts, and is linked to the replica.
    pub fn add_engine(&mut self, id: EngineId, engine: Engine) {
        self.engines.insert(id, engine);
        self.busy.insert(Core::Engine(id));
        self.to_replica(replica::Input::EngineUp { engine: id });
    }

    /// An engine dies: the replica notices its broken link.
    pub fn kill_engine(&mut self, id: EngineId) {
        self.engines.remove(&id);
        self.wakes.remove(&Core::Engine(id));
        self.to_replica(replica::Input::EngineDown { engine: id });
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
        };
        self.wakes.insert(core, at);
        None
    }

    /// Brings an output to the core that it is for. What is for nobody at this site is dropped: the
    /// caller has seen it.
    ///
    /// # Panics
    /// When a replica that serves its site alone speaks as if there were others.
    pub fn carry(&mut self, output: Output) {
        match output {
            Output::Engine(engine, engine::Output::Command { command, .. }) => {
                self.to_replica(replica::Input::Command { engine, command });
            }
            Output::Engine(..) | Output::Replica(replica::Output::Gate(_)) => {}
            Output::Replica(replica::Output::Reply { engine, view, reply }) => {
                let from = self.replica.id();
                self.to_engine(engine, engine::Input::Reply { from, view, reply });
            }
            Output::Replica(other) => panic!("a replica that is alone said {other:?}"),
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
            }
        }
    }
}
