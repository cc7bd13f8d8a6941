//! What waits inside a host: messages for its cores, and outputs for its driver.

use std::collections::VecDeque;

use site_gate::GateInput;

use crate::input_output::Output;

/// A message on its way to a core of this process.
#[derive(Debug)]
pub enum CoreInput {
    /// For the engine.
    Engine(engine::Input),
    /// From the replica or the gate, for the engine of this number in a pool; never the first.
    Pooled(usize, engine::Input),
    /// For the replica.
    Replica(replica::Input),
    /// For the gate.
    Gate(GateInput),
}

#[derive(Default)]
pub(crate) struct Pending {
    pub(crate) messages: VecDeque<CoreInput>,
    pub(crate) outputs: VecDeque<Output>,
}

impl Pending {
    pub(crate) fn for_engine(&mut self, input: engine::Input) {
        self.messages.push_back(CoreInput::Engine(input));
    }

    /// `engine` is one of this process.
    #[inline]
    pub(crate) fn for_own(&mut self, engine: vocab::EngineId, input: engine::Input) {
        self.messages.push_back(match engine.in_pool().1 {
            0 => CoreInput::Engine(input),
            nth => CoreInput::Pooled(nth, input),
        });
    }

    pub(crate) fn for_replica(&mut self, input: replica::Input) {
        self.messages.push_back(CoreInput::Replica(input));
    }

    pub(crate) fn for_gate(&mut self, input: GateInput) {
        self.messages.push_back(CoreInput::Gate(input));
    }

    pub(crate) fn say(&mut self, output: Output) {
        self.outputs.push_back(output);
    }
}
