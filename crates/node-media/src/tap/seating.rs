//! Muting and whispering. Both happen at the tap, so they hold at whichever mixer has the room.
//!
//! Those who whisper under one name sit in a second room beside their conference. A party speaks
//! there while it is muted, and in the conference otherwise, so that nobody hears it twice. It
//! hears both rooms.

use std::collections::VecDeque;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};

use super::rtp::{Frame, PACKET_SAMPLES};
use super::task::lock;

/// Whispers wait for the frames of the conference, and are never later than this.
const WAITING_MAX: usize = 10 * PACKET_SAMPLES;

/// A room that a party sits in: its conference, or the room for whispering.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Side {
    Conference,
    Whisper,
}

/// What the two rooms of one party share.
#[derive(Default)]
pub(super) struct Seating {
    is_muted: AtomicBool,
    whispered: Mutex<VecDeque<i16>>,
}

impl Seating {
    pub(super) fn set_muted(&self, is_muted: bool) {
        self.is_muted.store(is_muted, Ordering::Relaxed);
    }

    /// What a room gets of a frame that the party has said.
    pub(super) fn towards(&self, side: Side, frame: Frame) -> Frame {
        let is_muted = self.is_muted.load(Ordering::Relaxed);
        let speaks_in = if is_muted { Side::Whisper } else { Side::Conference };
        if side == speaks_in {
            return frame;
        }
        Frame { samples: vec![0; frame.samples.len()].into(), ..frame }
    }

    /// What the party is to hear now that a room has sent a frame.
    pub(super) fn mix(&self, side: Side, frame: Frame) -> Option<Frame> {
        let mut whispered = lock(&self.whispered);
        if side == Side::Whisper {
            whispered.extend(frame.samples.iter());
            let excess = whispered.len().saturating_sub(WAITING_MAX);
            whispered.drain(..excess);
            return None;
        }
        if whispered.is_empty() {
            return Some(frame);
        }
        let add = |sample: &i16| sample.saturating_add(whispered.pop_front().unwrap_or(0));
        Some(Frame { samples: frame.samples.iter().map(add).collect(), ..frame })
    }
}
