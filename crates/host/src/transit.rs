//! How long a frame between two processes was held up on its way.
//!
//! All times in a record count from its put, and each holder adds its own wait to the record's age.
//! A wait that nobody adds, as while TCP repeats a lost segment, is missing from the call's bill
//! and delays its timers. So a frame names its sender's clock. The two clocks need not agree,
//! because a frame is only compared with the quickest one of the last seconds.

use std::time::Duration;

use tier_protocol::frame::TierFrame;
use tier_protocol::{Command, Delays, Record, Reply, SiteMessage};
use vocab::Instant;

/// A frame is the measure for one or two such periods, in which no clock drifts noticeably.
const PERIOD: Duration = Duration::from_secs(2);
/// A link that is silent for longer is closed, so more lateness means that a clock has stood still.
const LATE_MAX: Duration = Duration::from_secs(1);

/// Writes the sender's clock into frames with a record, and into pings and pongs.
pub(crate) fn stamp(now: Instant, frame: &mut TierFrame) {
    if let Some((sent_us, _)) = timed_parts(frame) {
        *sent_us = micros(now);
    }
}

/// Writes the sender's clock into batches and heartbeats.
pub(crate) fn stamp_for_site(now: Instant, message: &mut SiteMessage) {
    if let SiteMessage::Hello { sent_us, .. } | SiteMessage::Batch { sent_us, .. } = message {
        *sent_us = micros(now);
    }
}

/// What one end of a link knows of the frames that have arrived.
#[derive(Debug, Default)]
pub(crate) struct Transit {
    /// When this period began; `None` before the first frame.
    since: Option<Instant>,
    /// The least difference between the two clocks, in this period and in the one before.
    least_us: [Option<i128>; 2],
    /// For how long this process has stood still, while frames may have waited in its socket.
    stood_still: Duration,
    pub(crate) delays: Delays,
}

impl Transit {
    /// Takes a frame that has just arrived, and adds its lateness to the age of its record.
    pub(crate) fn age(&mut self, now: Instant, frame: &mut TierFrame) {
        let Some((&mut sent_us, record)) = timed_parts(frame) else { return };
        let lateness = self.lateness(now, sent_us);
        self.delays.note(now, lateness);
        if let Some(record) = record {
            record.header.age = record.header.age.saturating_add(lateness);
        }
    }

    /// Takes a message of another site, and adds its lateness to the wait of a batch.
    pub(crate) fn age_batch(&mut self, now: Instant, message: &mut SiteMessage) {
        match message {
            SiteMessage::Hello { sent_us, .. } => _ = self.lateness(now, *sent_us),
            SiteMessage::Batch { sent_us, waited, .. } => *waited = self.lateness(now, *sent_us),
            _ => {}
        }
    }

    /// Keeps the measure over a pause of this process, which all waiting frames are late by.
    pub(crate) fn note_pause(&mut self, pause: Duration) {
        self.since = self.since.map(|since| since + pause);
        self.stood_still += pause;
    }

    fn lateness(&mut self, now: Instant, sent_us: u64) -> Duration {
        // The message was not stamped when it left.
        if sent_us == 0 {
            return Duration::ZERO;
        }
        let since = self.since.get_or_insert(now);
        if now.since(*since) >= 2 * PERIOD {
            self.least_us = [None, None];
            *since = now;
        } else if now.since(*since) >= PERIOD {
            self.least_us = [None, self.least_us[0]];
            *since = *since + PERIOD;
        }

        let difference = i128::from(micros(now)) - i128::from(sent_us);
        let of_period = self.least_us[0].map_or(difference, |least| least.min(difference));
        self.least_us[0] = Some(of_period);
        let least = self.least_us[1].map_or(of_period, |least| least.min(of_period));
        let late_us = u64::try_from(difference - least).unwrap_or(u64::MAX);
        let lateness = Duration::from_micros(late_us).min(LATE_MAX + self.stood_still);
        self.stood_still = self.stood_still.min(lateness);
        lateness
    }
}

fn micros(now: Instant) -> u64 {
    now.0 / 1_000
}

fn timed_parts(frame: &mut TierFrame) -> Option<(&mut u64, Option<&mut Record>)> {
    match frame {
        TierFrame::Ping { sent_us } | TierFrame::Pong { sent_us } => Some((sent_us, None)),
        TierFrame::Command {
            command: Command::Put { record, .. } | Command::StoreDormant { record, .. },
            sent_us,
            ..
        }
        | TierFrame::Reply {
            reply: Reply::Granted { record: Some(record), .. }, sent_us, ..
        } => Some((sent_us, Some(record))),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The lateness of each frame, given as the milliseconds of the sender's clock and of ours.
    fn lateness_ms<const N: usize>(frames: [(u64, u64); N]) -> [u128; N] {
        let mut transit = Transit::default();
        frames.map(|(sent_ms, now_ms)| {
            let now = Instant(0) + Duration::from_millis(now_ms);
            transit.lateness(now, sent_ms * 1_000).as_millis()
        })
    }

    #[test]
    fn a_frame_is_late_by_what_it_took_longer_than_the_quickest() {
        let frames = [(90_000, 1_005), (90_250, 1_251), (90_700, 2_101), (91_200, 2_201)];
        assert_eq!(lateness_ms(frames), [0, 0, 400, 0]);
    }

    #[test]
    fn a_frame_that_has_waited_in_a_paused_process_is_late_by_the_whole_pause() {
        let pause = Duration::from_secs(9);
        let mut transit = Transit::default();
        transit.lateness(Instant(0), 1);
        transit.note_pause(pause);
        assert_eq!(transit.lateness(Instant(0) + pause, 1), pause);
    }

    #[test]
    fn a_clock_that_stood_still_ages_records_little_and_not_for_long() {
        assert_eq!(lateness_ms([(10, 0), (20, 3_000), (1_020, 4_000)]), [0, 1_000, 0]);
        assert_eq!(lateness_ms([(10, 0), (20, 60_000)]), [0, 0]);
    }
}
