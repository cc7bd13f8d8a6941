//! The frames that wait for the lane, and when they are written.
//!
//! Waking the other process costs more than most frames do. So on a busy lane, a frame that nobody
//! waits for leaves with the next one. The order of the frames never changes.

use std::collections::VecDeque;
use std::io::{self, Write};
use std::time::Duration;

use balancer::EdgeFrame;
use bytes::Bytes;
use vocab::Instant;

use super::{AREA_BYTES, LENGTH_BYTES};

/// A frame that can wait does so for this time at most. A full socket is tried as often.
pub(super) const WAIT: Duration = Duration::from_millis(2);
/// A lane is busy if this many frames have come within [`BUSY_WITHIN`]. On a quieter one, a frame
/// would mostly wait in vain.
pub(super) const BUSY_FRAMES: u64 = 128;
const BUSY_WITHIN: Duration = Duration::from_millis(100);
/// So many bytes wait for a process that does not read.
pub(super) const BYTES_MAX: usize = 4 << 20;
/// SIP has repeated an older frame. A process that goes on after a pause distrusts only what it
/// reads at once, so it must not be given stale frames later.
pub(super) const KEPT_FOR: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(in crate::net::tunnel) struct Outbox {
    /// Each frame with the moment at which it came.
    frames: VecDeque<(Instant, Bytes)>,
    bytes: usize,
    /// The socket has taken so many bytes of the first frame and its length.
    begun: usize,
    /// The bytes of one write.
    packed: Vec<u8>,
    due_at: Option<Instant>,
    is_socket_full: bool,
    /// When the count of frames was last a multiple of [`BUSY_FRAMES`].
    counted_at: Instant,
    busy_until: Instant,
    pub(in crate::net::tunnel) taken: u64,
    pub(in crate::net::tunnel) dropped: u64,
}

impl Outbox {
    pub(in crate::net::tunnel) fn push(&mut self, now: Instant, frame: Bytes) {
        if frame.len() > usize::from(u16::MAX) || self.bytes + frame.len() > BYTES_MAX {
            self.dropped += 1;
            return;
        }
        self.count(now);
        if !self.is_socket_full {
            let waits = now < self.busy_until && EdgeFrame::can_wait(&frame);
            let due_at = if waits { now + WAIT } else { now };
            self.due_at = Some(due_at.min(self.wake_at()));
        }
        self.bytes += frame.len();
        self.frames.push_back((now, frame));
    }

    fn count(&mut self, now: Instant) {
        self.taken += 1;
        if self.taken.is_multiple_of(BUSY_FRAMES) {
            if now.since(self.counted_at) <= BUSY_WITHIN {
                self.busy_until = now + BUSY_WITHIN;
            }
            self.counted_at = now;
        }
    }

    pub(in crate::net::tunnel) fn wake_at(&self) -> Instant {
        self.due_at.unwrap_or(Instant::NEVER)
    }

    /// Writes all frames if one of them is due, as far as the socket takes them.
    pub(super) fn write(&mut self, now: Instant, socket: &mut impl Write) -> io::Result<()> {
        if now < self.wake_at() {
            return Ok(());
        }
        self.drop_stale(now);
        while !self.frames.is_empty() {
            self.pack();
            match socket.write(&self.packed[self.begun..]) {
                Ok(count) => self.advance(count),
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => break,
                Err(error) => return Err(error),
            }
        }
        self.is_socket_full = !self.frames.is_empty();
        self.due_at = self.is_socket_full.then(|| now + WAIT);
        Ok(())
    }

    fn drop_stale(&mut self, now: Instant) {
        // A frame that has been begun must be finished, or the reader would lose its place.
        let first = usize::from(self.begun > 0);
        let stale = self.frames.partition_point(|(came_at, _)| now.since(*came_at) > KEPT_FOR);
        for (_, frame) in self.frames.drain(first..stale.max(first)) {
            self.bytes -= frame.len();
            self.dropped += 1;
        }
    }

    fn pack(&mut self) {
        self.packed.clear();
        for (_, frame) in &self.frames {
            let length = u16::try_from(frame.len()).expect("a longer frame is not taken");
            self.packed.extend_from_slice(&length.to_be_bytes());
            self.packed.extend_from_slice(frame);
            if self.packed.len() >= AREA_BYTES {
                return;
            }
        }
    }

    fn advance(&mut self, written: usize) {
        self.begun += written;
        while let Some((_, frame)) = self.frames.front()
            && let Some(beyond) = self.begun.checked_sub(LENGTH_BYTES + frame.len())
        {
            self.begun = beyond;
            self.bytes -= frame.len();
            self.frames.pop_front();
        }
    }

    /// Empties the outbox after the end of a connection.
    pub(super) fn take_unwritten(&mut self) -> Vec<Bytes> {
        self.bytes = 0;
        self.begun = 0;
        self.due_at = None;
        self.is_socket_full = false;
        self.frames.drain(..).map(|(_, frame)| frame).collect()
    }
}
