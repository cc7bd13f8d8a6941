//! What passes between the owner and the thread of an engine, and the loop of that thread.
//!
//! The thread takes one input at a time, and leaves its outputs before it takes the next. So an
//! engine that hangs holds nothing back, and its successor finds every input that still waits.

use std::collections::VecDeque;
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use engine::{Engine, Input, Output, Refusals, Stats};
use node_base::clock::Clock;
use tier_protocol::{GateMessage, Telling};
use tokio::sync::Notify;
use vocab::Instant;

use super::clocked::Clocked;
use crate::roles::site::callbacks::lock;

/// Inputs from outside the site that may wait for the thread.
const OUTSIDE_MAX: usize = 8_192;
/// Their bytes.
const OUTSIDE_BYTES_MAX: usize = 16 << 20;
/// Datagrams whose repetitions are dropped; the oldest is forgotten.
const BARRED_MAX: usize = 16;
/// A thread that always has more to do wakes the owner this often.
const BATCH_FOR: Duration = Duration::from_millis(1);
/// An idle thread sleeps no longer than this at a time.
const SLEEP_MAX: Duration = Duration::from_secs(3_600);

#[derive(Default)]
pub(super) struct Mailbox {
    content: Mutex<Content>,
    for_engine: Condvar,
    for_owner: Arc<Notify>,
}

#[derive(Default)]
struct Content {
    /// The number of the engine that serves. A thread with another number ends.
    serving: u64,
    sleeps: bool,
    /// What replicas and gate said, and when. It goes first and is never dropped: they answer what
    /// the engine has asked, and hand it a bounded number of calls and batches for each lease.
    inside: VecDeque<(Input, Instant)>,
    /// All else, with its size and when it came. Replies of services stand in front.
    outside: VecDeque<(Input, usize, Instant)>,
    outside_bytes: usize,
    /// The datagram that the thread took last.
    last_datagram: Option<Bytes>,
    barred: VecDeque<Bytes>,
    outputs: VecDeque<Output>,
    stats: Stats,
    refusals: Refusals,
}

/// The size of an input from outside the site, whose sender repeats it if it is dropped.
fn outside_bytes(input: &Input) -> Option<usize> {
    match input {
        Input::Datagram { bytes, .. } | Input::Delayed { bytes, .. } => Some(bytes.len()),
        // It stays in front of its datagram.
        Input::Repeats => Some(0),
        Input::Refused(_) => Some(0),
        Input::Told(told) => Some(told.body.len()),
        Input::Replied { replied, .. } => {
            Some(replied.result.as_ref().map_or_else(String::len, |body| body.len()))
        }
        Input::Gate(GateMessage::Forwarded { message, .. }) => match message.telling.as_deref() {
            Some(Telling::Told { body, .. } | Telling::Send { bytes: body, .. }) => {
                Some(body.len())
            }
            Some(Telling::Announce { editions }) => Some(size_of_val(&editions[..])),
            Some(Telling::Heard { .. }) | None => Some(message.bytes.len()),
        },
        _ => None,
    }
}

impl Content {
    fn has_inputs(&self) -> bool {
        !self.inside.is_empty() || !self.outside.is_empty()
    }
}

impl Mailbox {
    pub(super) fn new(for_owner: Arc<Notify>) -> Self {
        Self { for_owner, ..Self::default() }
    }

    /// Lets an input wait; gives it back if there is no room.
    pub(super) fn post(&self, now: Instant, input: Input) -> Option<Input> {
        let mut content = lock(&self.content);
        let Some(bytes) = outside_bytes(&input) else {
            content.inside.push_back((input, now));
            return None;
        };
        if content.outside.len() >= OUTSIDE_MAX || content.outside_bytes + bytes > OUTSIDE_BYTES_MAX
        {
            // The mark of a datagram must not pass on to the next one.
            if matches!(input, Input::Datagram { .. }) {
                content.outside.pop_back_if(|(last, ..)| matches!(last, Input::Repeats));
            }
            return Some(input);
        }
        content.outside_bytes += bytes;
        match input {
            Input::Replied { .. } => content.outside.push_front((input, bytes, now)),
            _ => content.outside.push_back((input, bytes, now)),
        }
        None
    }

    pub(super) fn wake_engine(&self) {
        let mut content = lock(&self.content);
        // Each notification is a system call, also if nobody waits for it.
        if content.has_inputs() && std::mem::take(&mut content.sleeps) {
            drop(content);
            self.for_engine.notify_all();
        }
    }

    pub(super) fn has_outputs(&self) -> bool {
        !lock(&self.content).outputs.is_empty()
    }

    pub(super) fn fetch_outputs(&self, into: &mut VecDeque<Output>) {
        into.append(&mut lock(&self.content).outputs);
    }

    /// The counters of the engine after its last batch of inputs.
    pub(super) fn counters(&self) -> (Stats, Refusals) {
        let content = lock(&self.content);
        (content.stats, content.refusals.clone())
    }

    /// Takes nothing more from the engine that has served. Gives the number of the next one.
    pub(super) fn dismiss(&self) -> u64 {
        let mut content = lock(&self.content);
        content.serving += 1;
        self.for_engine.notify_all();
        content.serving
    }

    /// Drops the repetitions of the last datagram. It hung the engine before its call was known, so
    /// there is no call whose strikes would stop them.
    pub(super) fn bar_last_datagram(&self) {
        let Content { last_datagram, barred, .. } = &mut *lock(&self.content);
        barred.extend(last_datagram.take());
        if barred.len() > BARRED_MAX {
            barred.pop_front();
        }
    }

    /// Drives the engine of this number until it is dismissed.
    pub(super) fn serve(&self, number: u64, engine: Engine, clock: Clock, lease: Duration) {
        let mut clocked = Clocked::new(engine);
        let (mut wake_at, mut batch_until) = (Instant::default(), Instant::default());
        while let Some((input, waited)) = self.next_input(number, clock, wake_at) {
            let now = clock.now();
            if let Input::Datagram { .. } = input {
                clocked.handle_input(now, Input::Waited(waited));
            }
            clocked.handle_input(now, input.after(waited, lease));
            let (engine, mut content) = (&mut clocked.engine, lock(&self.content));
            if content.serving != number {
                return;
            }
            wake_at = loop {
                match engine.poll_output() {
                    Output::WakeAt(at, _) => break at,
                    output => content.outputs.push_back(output),
                }
            };
            let now = clock.now();
            if now < batch_until && content.has_inputs() {
                continue;
            }
            batch_until = now + BATCH_FOR;
            content.stats = engine.stats();
            if content.refusals != *engine.refusals() {
                content.refusals = engine.refusals().clone();
            }
            if !content.outputs.is_empty() {
                drop(content);
                self.for_owner.notify_one();
            }
        }
    }

    /// Waits for the next input, and says how long that has waited.
    fn next_input(&self, number: u64, clock: Clock, wake_at: Instant) -> Option<(Input, Duration)> {
        let mut content = lock(&self.content);
        while content.serving == number {
            let now = clock.now();
            // A reply that came in time must not be overtaken by the deadline of its question.
            let has_reply = matches!(content.outside.front(), Some((Input::Replied { .. }, ..)));
            if !has_reply && let Some((input, at)) = content.inside.pop_front() {
                return Some((input, now.since(at)));
            }
            if wake_at <= now {
                return Some((Input::Wake, Duration::ZERO));
            }
            if let Some((input, bytes, came_at)) = content.outside.pop_front() {
                content.outside_bytes -= bytes;
                content.last_datagram = match &input {
                    Input::Datagram { bytes, .. } if content.barred.contains(bytes) => continue,
                    Input::Datagram { bytes, .. } => Some(bytes.clone()),
                    _ => None,
                };
                return Some((input, now.since(came_at)));
            }
            content.sleeps = true;
            let slept = self.for_engine.wait_timeout(content, wake_at.since(now).min(SLEEP_MAX));
            content = slept.unwrap_or_else(PoisonError::into_inner).0;
        }
        None
    }
}

#[cfg(test)]
mod tests;
