//! The messages that were read from the sockets and wait for the engine, and for how long.
//!
//! A backlog in the kernel's buffer has no age that the process can see, and when the buffer is
//! full it loses the messages of calls like any other. So a process that is behind reads its
//! sockets empty, and lets the messages wait here, in their order. The engine is told how long they
//! have waited, and decides what follows from that (decision 40).

use std::collections::VecDeque;
use std::time::Duration;

use engine::Input;
use vocab::Instant;

use crate::net::udp::BATCH;

/// With so many messages, or so many bytes of them, the sockets are not read.
const LEN_MAX: usize = 16_384;
const BYTES_MAX: usize = 16 << 20;
/// Batches that are read at once, so that a flood of what never waits here holds up no turn.
const READS_MAX: usize = 64;
/// On a slow machine a turn takes longer than this before any message is left over.
const TURN_MAX: Duration = Duration::from_millis(20);

#[derive(Debug, Default)]
pub(super) struct Backlog {
    /// Each with the moment at which it is taken to have come.
    waiting: VecDeque<(Input, Instant)>,
    bytes: usize,
    /// When the owner's last turn began and ended.
    turn: (Instant, Instant),
    told: Duration,
}

impl Backlog {
    /// How many batches may be read at once. Without overload control nothing is read ahead.
    pub(super) fn reads_max(is_on: bool) -> usize {
        if is_on { READS_MAX } else { 1 }
    }

    pub(super) fn has_room(&self) -> bool {
        self.waiting.len() < LEN_MAX && self.bytes < BYTES_MAX
    }

    pub(super) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    /// Whether messages are left over, or the last turn has kept new ones waiting for long.
    pub(super) fn is_behind(&self) -> bool {
        let (began, ended) = self.turn;
        !self.is_empty() || ended.since(began) > TURN_MAX
    }

    pub(super) fn note_turn(&mut self, began: Instant, ended: Instant) {
        self.turn = (began, ended);
    }

    /// When a message came that is read at `now`: in the middle of the last turn, unless the
    /// process has rested since then.
    pub(super) fn came_at(&self, now: Instant) -> Instant {
        let (began, ended) = self.turn;
        now - (ended.since(began) / 2).saturating_sub(now.since(ended))
    }

    pub(super) fn push(&mut self, input: Input, came_at: Instant) {
        self.bytes += bytes_of(&input);
        self.waiting.push_back((input, came_at));
    }

    /// Gives the oldest messages, after the time that they have waited; says how many.
    pub(super) fn hand_on(
        &mut self,
        now: Instant,
        is_on: bool,
        mut to: impl FnMut(Input),
    ) -> usize {
        let Some((_, came_at)) = self.waiting.front() else { return 0 };
        // In whole milliseconds, so that a process that keeps up has nothing to tell.
        let waited = Duration::from_millis(now.since(*came_at).as_millis() as u64);
        if waited != std::mem::replace(&mut self.told, waited) {
            to(Input::Waited(waited));
        }
        let count = self.waiting.len().min(if is_on { BATCH } else { usize::MAX });
        for (input, _) in self.waiting.drain(..count) {
            self.bytes -= bytes_of(&input);
            to(input);
        }
        if self.waiting.is_empty() {
            self.waiting.shrink_to(32 * BATCH);
        }
        count
    }
}

fn bytes_of(input: &Input) -> usize {
    if let Input::Datagram { bytes, .. } = input { bytes.len() } else { 0 }
}
