//! Reduces sound to one channel, and a high rate to a part that still has all that a phone plays.
//!
//! Deliberately absent: a filter beyond the mean, because the relay resamples the result anyway.

use bytes::Bytes;

/// Samples of the result: 18 minutes of a sound with 44.1 kHz.
const SAMPLES_MAX: usize = 24_000_000;
const RATE_MAX: u32 = 24_000;

pub(super) struct Mono {
    rate: u32,
    /// How many samples of the source make one of the result.
    group: i32,
    /// The sum and the count of the samples of the present group.
    sum: i32,
    count: i32,
    samples: Vec<i16>,
}

impl Mono {
    pub(super) fn new(channels: usize, rate: u32) -> Self {
        let step = rate.div_ceil(RATE_MAX).max(1);
        let group = channels as i32 * step as i32;
        Self { rate: rate / step, group, sum: 0, count: 0, samples: Vec::new() }
    }

    /// Takes samples whose channels alternate.
    pub(super) fn extend(&mut self, samples: impl Iterator<Item = i16>) -> Result<(), String> {
        for sample in samples {
            self.sum += i32::from(sample);
            self.count += 1;
            if self.count == self.group {
                self.samples.push((self.sum / self.group) as i16);
                self.sum = 0;
                self.count = 0;
            }
        }
        if self.samples.len() > SAMPLES_MAX {
            return Err("it is too long: cut it to 16 minutes".into());
        }
        Ok(())
    }

    pub(super) fn into_wav(self) -> Result<Bytes, String> {
        if self.samples.is_empty() {
            return Err(super::UNKNOWN.into());
        }
        super::wav(1, self.rate, self.samples.into_iter())
    }
}
