//! The samples of one recording, in one channel or two.

use std::io::Cursor;
use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

use super::counters;
use super::rtp::{Frame, SAMPLES_PER_MS, Timeline};

#[derive(Default)]
pub(super) struct Tape {
    pub(super) tracks: [Track; 2],
    pub(super) is_stereo: bool,
    pub(super) is_paused: bool,
    /// The tap had no room for its end.
    pub(super) is_cut: bool,
    room: Option<OwnedSemaphorePermit>,
}

#[derive(Default)]
pub(super) struct Track {
    pub(super) samples: Vec<i16>,
    timeline: Timeline,
}

impl Tape {
    /// `false` when it is full.
    pub(super) fn add(
        &mut self,
        channel: usize,
        frame: &Frame,
        max: usize,
        room: &Arc<Semaphore>,
    ) -> bool {
        let now = Instant::now();
        let other = self.tracks[1 - channel].timeline.by_clock(now);
        let Track { samples, timeline } = &mut self.tracks[channel];
        if timeline.by_clock(now).is_none() {
            *timeline = Timeline::after(other.unwrap_or(0));
        }
        let begin = timeline.place(frame, now).min(max);
        let end = (begin + frame.samples.len()).min(max);
        if let Some(more) = end.checked_sub(samples.len()) {
            let Ok(taken) = room.clone().try_acquire_many_owned(more as u32) else {
                counters::RECORDINGS_CUT.count();
                self.is_cut = true;
                return false;
            };
            match &mut self.room {
                Some(held) => held.merge(taken),
                None => self.room = Some(taken),
            }
            samples.resize(end, 0);
        }
        if !self.is_paused {
            samples[begin..end].copy_from_slice(&frame.samples[..end - begin]);
        }
        end < max
    }

    /// Makes silence of what has come in the last milliseconds.
    pub(super) fn erase(&mut self, ms: u64) {
        for Track { samples, timeline } in &mut self.tracks {
            let now = timeline.by_clock(Instant::now()).unwrap_or(0);
            let from = now.saturating_sub((ms as usize).saturating_mul(SAMPLES_PER_MS));
            samples.iter_mut().skip(from).for_each(|sample| *sample = 0);
        }
    }

    pub(super) fn samples(&self) -> usize {
        self.tracks[0].samples.len().max(self.tracks[1].samples.len())
    }

    pub(super) fn wav(&self) -> hound::Result<Vec<u8>> {
        let (channels, sample_format) = (1 + u16::from(self.is_stereo), hound::SampleFormat::Int);
        let spec =
            hound::WavSpec { channels, sample_rate: 8_000, bits_per_sample: 16, sample_format };
        let tracks = &self.tracks[..channels.into()];
        let mut file = Cursor::new(Vec::with_capacity(44 + 2 * tracks.len() * self.samples()));
        let mut writer = hound::WavWriter::new(&mut file, spec)?;
        for at in 0..self.samples() {
            for track in tracks {
                writer.write_sample(track.samples.get(at).copied().unwrap_or(0))?;
            }
        }
        writer.finalize()?;
        Ok(file.into_inner())
    }
}
