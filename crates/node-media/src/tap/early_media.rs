//! Passes the early media of a callee to its caller, and a ringing tone while there is none (RFC
//! 3960 §3.2).

use std::f64::consts::TAU;
use std::time::Duration;

use call::media::order::Done;
use tokio::time::{Instant, MissedTickBehavior, interval};

use super::rtp::{self, Frame, PACKET_SAMPLES, SAMPLES_PER_MS, Stream};
use super::rtp_receiver::{Listener, RtpReceiver};
use super::task::Running;

/// A shorter pause may be the callee's silence suppression.
const RING_AFTER: Duration = Duration::from_secs(2);

pub(super) fn pass(mut callee: Listener, caller: &RtpReceiver) -> Running {
    let mouth = caller.mouth.clone();
    let ear = caller.listen();
    Running::start(|report| async move {
        // The way to the caller is kept while somebody listens.
        let _ear = ear;
        report.send_replace(Some(Ok(Done::default())));
        let mut stream = Stream::new();
        let mut tone = ringing_tone();
        let mut heard_at = Instant::now();
        let mut tick = interval(Duration::from_millis(20));
        tick.set_missed_tick_behavior(MissedTickBehavior::Skip);
        loop {
            let frame = tokio::select! {
                Some(frame) = callee.next() => {
                    heard_at = Instant::now();
                    Some(frame)
                }
                _ = tick.tick() => if heard_at.elapsed() > RING_AFTER { tone.next() } else { None },
            };
            if let Some(frame) = frame {
                mouth.pass(frame, &mut stream).await;
            }
        }
    })
}

/// 425 Hz for one second of five (ITU-T E.180).
fn ringing_tone() -> impl Iterator<Item = Frame> {
    const SECOND: usize = 1_000 * SAMPLES_PER_MS;
    let source = rtp::random() as u32;
    let sample = |at: usize| {
        let level = if at % (5 * SECOND) < SECOND { 8_000.0 } else { 0.0 };
        (level * (TAU * 425.0 * at as f64 / SECOND as f64).sin()) as i16
    };
    (0..).step_by(PACKET_SAMPLES).map(move |first: usize| {
        let samples = (first..first + PACKET_SAMPLES).map(sample).collect();
        Frame { source, timestamp: first as u32, samples }
    })
}
