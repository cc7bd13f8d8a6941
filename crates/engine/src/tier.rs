//! How an engine reaches the state tier: which replicas keep each call, and the commands to them.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use tier_protocol::{Command, PartitionView};
use vocab::{CallKey, Instant, Label, LockToken, ReplicaId, ViewNumber};

use crate::input_output::Output;
use crate::partition_map::PartitionMap;
use crate::unlocks::{Kept, Unlocks};

/// More questions than one engine asks in years.
const NUMBERS_PER_ENGINE: u64 = 1 << 44;

/// Whatever leaves the engine leaves here, in order.
pub(crate) struct Tier {
    pub(crate) map: PartitionMap,
    pub(crate) out: VecDeque<Output>,
    pub(crate) unlocks: Unlocks,
    last_number: u64,
}

impl Tier {
    pub(crate) fn new(views: &[PartitionView], patience: Duration) -> Self {
        Self {
            map: PartitionMap::new(views, patience),
            out: VecDeque::new(),
            unlocks: Unlocks::default(),
            last_number: 0,
        }
    }

    /// The same views and links for another engine, with numbers that no earlier one has used.
    pub(crate) fn split_off(&mut self) -> Self {
        let last_number = self.last_number;
        self.last_number = last_number.wrapping_add(NUMBERS_PER_ENGINE);
        Self {
            map: self.map.clone(),
            out: VecDeque::new(),
            unlocks: Unlocks::default(),
            last_number,
        }
    }

    pub(crate) fn push(&mut self, output: Output) {
        if !self.unlocks.is_empty()
            && let Output::Command { to, command, .. } = &output
        {
            self.unlocks.precede(*to, command.key(), &mut self.out);
        }
        self.out.push_back(output);
    }

    /// Ends a lock under which something was put, at the latest after `wait`.
    pub(crate) fn unlock_everywhere(
        &mut self,
        (now, wait): (Instant, Duration),
        (key, token): (CallKey, LockToken),
        kept: Option<Kept>,
    ) {
        let waits = !wait.is_zero() && !self.map.is_alone(key) && self.unlocks.may_wait(now);
        match waits.then(|| self.map.view(key)).flatten() {
            Some(view) => self.unlocks.owe(view, (key, token), kept, now + wait),
            None => self.tell_everybody(key, |view| Command::Unlock { view, key, token }),
        }
    }

    /// Sends the unlocks that are due until then.
    pub(crate) fn send_unlocks(&mut self, until: Instant) {
        self.unlocks.send_due(until, &mut self.out);
    }

    /// The number of the last question.
    pub(crate) fn last_number(&self) -> u64 {
        self.last_number
    }

    /// A number for a question.
    pub(crate) fn next_number(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }

    /// Sends a command to the primary of the call's partition, if there is one.
    pub(crate) fn tell_primary(&mut self, key: CallKey, command: impl Fn(ViewNumber) -> Command) {
        let view = self.map.view(key);
        let Some((view, to)) = view.and_then(|view| Some((view, view.primary()?))) else { return };
        let (partition, command) = (view.partition, command(view.number));
        self.push(Output::Command { to, partition, command });
    }

    /// Has the calls with this label nudged, in every partition.
    pub(crate) fn nudge(&mut self, label: Label) {
        for key in self.map.a_key_of_each() {
            self.tell_everybody(key, |view| Command::Nudge { view, key, labels: vec![label] });
        }
    }

    /// Sends a command to all that take the puts of the call.
    pub(crate) fn tell_everybody(&mut self, key: CallKey, command: impl Fn(ViewNumber) -> Command) {
        self.tell_lacking(key, &BTreeSet::new(), command);
    }

    /// The same, but for those that have the put.
    pub(crate) fn tell_lacking(
        &mut self,
        key: CallKey,
        have: &BTreeSet<ReplicaId>,
        command: impl Fn(ViewNumber) -> Command,
    ) {
        let Some(view) = self.map.view(key) else { return };
        let (partition, number) = (view.partition, view.number);
        for to in view.everybody().filter(|to| !have.contains(to)) {
            if !self.unlocks.is_empty() {
                self.unlocks.precede(to, key, &mut self.out);
            }
            self.out.push_back(Output::Command { to, partition, command: command(number) });
        }
    }
}
