//! The turns that are under way, at most one for each call, and how much waits in them.

use std::collections::{BTreeMap, BTreeSet};

use hashbrown::HashMap;
use vocab::{CallKey, Instant, PartitionId};

use crate::arrival::Arrival;
use crate::config::Limits;
use crate::input_output::Reason;
use crate::partition_map::PartitionMap;
use crate::turn::{State, Turn};

/// The turns under way.
#[derive(Default)]
pub(crate) struct Turns {
    turns: HashMap<CallKey, Turn>,
    /// Every turn, once.
    wakes: BTreeSet<(Instant, CallKey)>,
    /// Turns that read another call, by that call and the number of the question.
    readers: BTreeMap<(CallKey, u64), CallKey>,
    room: Room,
}

/// What waits in turns.
#[derive(Clone, Copy, Debug, Default)]
struct Room {
    inputs: usize,
    bytes: usize,
    registrations: usize,
}

impl Turns {
    pub(crate) fn len(&self) -> usize {
        self.turns.len()
    }

    pub(crate) fn inputs_len(&self) -> usize {
        self.room.inputs
    }

    pub(crate) fn bytes(&self) -> usize {
        self.room.bytes
    }

    pub(crate) fn registrations_len(&self) -> usize {
        self.room.registrations
    }

    pub(crate) fn get(&self, key: CallKey) -> Option<&Turn> {
        self.turns.get(&key)
    }

    /// When the next turn wants to be woken, and what for.
    pub(crate) fn next_wake(&self) -> (Instant, Reason) {
        let Some((at, key)) = self.wakes.first() else {
            return (Instant::NEVER, Reason::Idle);
        };
        (*at, self.turns.get(key).map_or(Reason::Idle, Turn::reason))
    }

    /// Takes out a turn whose time has come.
    pub(crate) fn take_due(&mut self, now: Instant) -> Option<(CallKey, Turn)> {
        while let Some((at, key)) = self.wakes.first().copied().filter(|(at, _)| *at <= now) {
            if let Some(turn) = self.take(key) {
                return Some((key, turn));
            }
            self.wakes.remove(&(at, key));
        }
        None
    }

    /// Whether the message may wait for its call. The last quarter of every limit is closed to
    /// requests that begin calls, because existing calls go first.
    pub(crate) fn has_room(&self, limits: &Limits, key: CallKey, arrival: &Arrival) -> bool {
        let needs_turn = !self.turns.contains_key(&key);
        let share = |max: usize| if arrival.begins() { max / 4 * 3 } else { max };
        (!needs_turn || self.turns.len() < share(limits.turns_max))
            && self.room.inputs < share(limits.inputs_max)
            && self.room.bytes + arrival.bytes() <= share(limits.inputs_bytes_max)
    }

    /// Half of a bound on SIP is used: other sites' batches yield, before any call is refused.
    pub(crate) fn is_pressed(&self, limits: &Limits) -> bool {
        self.turns.len() >= limits.turns_max.div_ceil(2)
            || self.room.inputs >= limits.inputs_max.div_ceil(2)
            || self.room.bytes >= limits.inputs_bytes_max.div_ceil(2)
    }

    pub(crate) fn keys_of(&self, map: &PartitionMap, partition: PartitionId) -> Vec<CallKey> {
        let of = |key: &CallKey| map.find(*key).0 == partition;
        let mut keys: Vec<_> = self.wakes.iter().map(|(_, key)| *key).filter(of).collect();
        keys.sort_unstable();
        keys
    }

    /// The call whose turn asked this question about `of`.
    pub(crate) fn reader(&self, of: CallKey, number: u64) -> Option<CallKey> {
        self.readers.get(&(of, number)).copied()
    }

    /// The calls whose turns read a call of this partition.
    pub(crate) fn readers_in(&self, map: &PartitionMap, partition: PartitionId) -> Vec<CallKey> {
        let read = self.readers.iter().filter(|((of, _), _)| map.find(*of).0 == partition);
        read.map(|(_, key)| *key).collect()
    }

    /// The turn that waits for the answer to this ask.
    pub(crate) fn take_asking(&mut self, key: CallKey, number: u64) -> Option<Turn> {
        let turn = self.turns.get(&key)?;
        let asking = match &turn.state {
            State::Lock | State::Pull => turn.number == number,
            State::Pause
            | State::Confirm(_)
            | State::Read(_)
            | State::Meter(_)
            | State::Store(_) => false,
        };
        if asking { self.take(key) } else { None }
    }

    /// Takes the turn of a call out, and its share of the bounds back.
    pub(crate) fn take(&mut self, key: CallKey) -> Option<Turn> {
        let turn = self.turns.remove(&key)?;
        self.wakes.remove(&(turn.wake_at, key));
        if let State::Read(reading) = &turn.state {
            self.readers.remove(&(reading.reader.of, reading.reader.number));
        }
        for arrival in turn.all() {
            self.room.inputs -= 1;
            self.room.registrations -= usize::from(arrival.registers() || arrival.subscribes());
            self.room.bytes -= arrival.bytes();
        }
        Some(turn)
    }

    pub(crate) fn keep(&mut self, key: CallKey, turn: Turn) {
        for arrival in turn.all() {
            self.room.inputs += 1;
            self.room.registrations += usize::from(arrival.registers() || arrival.subscribes());
            self.room.bytes += arrival.bytes();
        }
        self.wakes.insert((turn.wake_at, key));
        if let State::Read(reading) = &turn.state {
            self.readers.insert((reading.reader.of, reading.reader.number), key);
        }
        self.turns.insert(key, turn);
    }
}
