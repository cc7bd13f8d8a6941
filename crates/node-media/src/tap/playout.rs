//! The audio that a bot has sent and its phone has yet to hear, with the marks between it.

use std::collections::VecDeque;

use super::counters;
use super::rtp::{PACKET_SAMPLES, SAMPLES_PER_MS};

/// Two minutes. More is dropped, because a `clear` could not pass audio that is left unread.
const SAMPLES_MAX: usize = 120_000 * SAMPLES_PER_MS;
/// Beyond this the oldest mark is returned early.
const MARKS_MAX: usize = 1_024;

#[derive(Default)]
pub(super) struct Playout {
    samples: VecDeque<i16>,
    /// How many samples have left, and how many must have for each mark.
    taken: usize,
    marks: VecDeque<(usize, String)>,
    /// Less than a packet was there at the last turn.
    has_waited: bool,
}

impl Playout {
    pub(super) fn push(&mut self, samples: &[i16]) {
        let room = SAMPLES_MAX - self.samples.len();
        if samples.len() > room {
            counters::SPEECH_DROPPED.count();
        }
        self.samples.extend(samples.iter().take(room));
    }

    pub(super) fn mark(&mut self, name: String) {
        self.marks.push_back((self.taken + self.samples.len(), name));
    }

    /// Drops the audio, which makes all marks due.
    pub(super) fn clear(&mut self) {
        self.taken += std::mem::take(&mut self.samples).len();
    }

    pub(super) fn is_empty(&self) -> bool {
        self.samples.is_empty()
    }

    /// The next 20 ms. A part of a packet waits one turn for its rest, so that no word is torn.
    pub(super) fn packet(&mut self) -> [i16; PACKET_SAMPLES] {
        let (mut packet, count) = ([0; PACKET_SAMPLES], self.samples.len().min(PACKET_SAMPLES));
        self.has_waited = (1..PACKET_SAMPLES).contains(&count) && !self.has_waited;
        if !self.has_waited {
            packet.iter_mut().zip(self.samples.drain(..count)).for_each(|(to, it)| *to = it);
            self.taken += count;
        }
        packet
    }

    pub(super) fn due_mark(&mut self) -> Option<String> {
        let is_due = self.marks.front()?.0 <= self.taken || self.marks.len() > MARKS_MAX;
        is_due.then(|| self.marks.pop_front())?.map(|(_, name)| name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mark_is_due_when_its_audio_has_left_or_was_cleared() {
        let mut playout = Playout::default();
        playout.push(&[7; 200]);
        playout.mark("one".into());
        let turns = [(); 3].map(|()| (playout.packet()[0], playout.due_mark()));
        assert_eq!(turns, [(7, None), (0, None), (7, Some("one".into()))]);
        playout.push(&[7; 8_000]);
        playout.mark("two".into());
        playout.clear();
        assert_eq!((playout.due_mark(), playout.packet()[0]), (Some("two".into()), 0));
    }

    #[test]
    fn audio_and_marks_that_wait_are_bounded() {
        let mut playout = Playout::default();
        for _ in 0..2_000 {
            playout.push(&[1; 800]);
            playout.mark(String::new());
            playout.due_mark();
        }
        assert_eq!((playout.samples.len(), playout.marks.len()), (SAMPLES_MAX, MARKS_MAX));
    }
}
