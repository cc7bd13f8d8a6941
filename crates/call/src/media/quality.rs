//! Computes loss and a mean opinion score from the readings of a relay.
//!
//! Loss is exact where the relay tells sequence numbers. Elsewhere it is estimated from the rate of
//! the packets, and checked against the RTCP of the other phone if there is any.

use vocab::Instant;

use crate::io::quality::Quality;
use crate::state::meter::{Arrivals, Meter, Reading, Stretch};

/// Good sound is told after this time, and at the end of its session.
const GOOD_STRETCH_MS: u64 = 300_000;
/// Bad sound is told sooner, so that the death of a host does not erase it.
const BAD_STRETCH_MS: u64 = 55_000;
const FIRST_BAD_STRETCH_MS: u64 = 15_000;
/// A shorter stretch says nothing.
const STRETCH_MIN_MS: u64 = 1_000;
/// People hear a loss of so many thousandths.
const LOSS_HEARD: u16 = 30;
/// So many packets may be missing because a phone began late or stopped early.
const SLACK_AT_EDGES: u64 = 35;
/// So many may be missing because they were held up on their way.
const SLACK_WITHIN: u64 = 10;
/// Fewer packets only keep a NAT open.
const STREAM_MIN: u64 = 5;
/// No codec has shorter packets, so a greater step of the sequence numbers is a new beginning.
const PACKET_MIN_MS: u64 = 10;
const RTP_HEADER_BYTES: u32 = 12;

impl Meter {
    /// Adds the interval since the last reading.
    pub(super) fn read(&mut self, asked_at: Instant, now: Instant, reading: &Reading) {
        let until = self.ended_at.unwrap_or(now).max(self.read_at);
        let ms = super::ms(until.since(self.read_at));
        if ms < STRETCH_MIN_MS && self.ended_at.is_none() {
            return;
        }
        let is_at_edge = self.last.is_none() || self.ended_at.is_some();
        let before = self.last.replace(reading.clone()).unwrap_or_default();
        let received = reading.packets.saturating_sub(before.packets);
        self.read_at = until;
        if self.ended_at.is_none() {
            self.late_ms = super::ms(now.since(asked_at));
        }
        self.stretch.ms += ms;
        self.stretch.packets_in += received;
        self.stretch.packets_out += reading.packets_out.saturating_sub(before.packets_out);
        if std::mem::take(&mut self.was_held) {
            return;
        }
        // A phone whose RTCP goes on is muted, and one whose BYE was slow has only hung up.
        let has_stopped = received == 0
            && reading.reports == before.reports
            && self.packet_ms > 0
            && (!is_at_edge || self.stretch.silent_ms > 0);
        if reading.packets < STREAM_MIN || has_stopped {
            self.stretch.silent_ms += ms;
        } else if let Some(expected) = numbered(&before, reading, ms) {
            self.add_within(expected, received);
        } else if let Some(expected) = ms.checked_div(self.length_of_packets(reading))
            // With fewer than half of the packets, a phone has more likely made pauses.
            && received > expected / 2
        {
            if !is_at_edge {
                self.add_within(expected, received);
            } else if received <= expected + SLACK_AT_EDGES {
                // A first reading with more has early media too, and would hide any loss.
                self.at_edges.add(expected, received.min(expected));
            }
        }
    }

    fn add_within(&mut self, expected: u64, received: u64) {
        self.within.add(expected, received);
        self.stretch.within.add(expected, received);
    }

    /// Phones need not obey `ptime`, but a codec of 64 kbit/s has 80 bytes for each 10 ms.
    fn length_of_packets(&self, reading: &Reading) -> u64 {
        if self.packet_ms == 0 || !matches!(&*reading.codec, "PCMU" | "PCMA" | "G722") {
            return self.packet_ms.into();
        }
        let payload = u64::from(reading.packet_bytes.saturating_sub(RTP_HEADER_BYTES));
        (payload + 40) / 80 * 10
    }

    fn is_exact(&self) -> bool {
        self.within.expected > 0 && self.last.as_ref().is_some_and(|it| it.sequence.is_some())
    }

    /// The edges of a session count only if it is too short to have anything else.
    fn loss(&self, within: Arrivals) -> Option<u16> {
        if self.is_exact() {
            return within.loss(0);
        }
        // What came while a busy engine let the reading wait is not lost.
        let uncounted = self.late_ms.checked_div(self.packet_ms.into()).unwrap_or(0);
        let estimate = match self.within.expected {
            0 => self.at_edges.loss(SLACK_AT_EDGES + uncounted),
            _ => within.loss(SLACK_WITHIN + uncounted),
        };
        let Some(heard) = self.as_heard else { return estimate };
        // What the other phone has not missed was a pause.
        let confirmed = estimate.map(|loss| loss.min(thousandths(heard.worst_loss_percent)));
        confirmed.or(Some(thousandths(heard.loss_percent)))
    }

    /// How much of this phone's sound was lost between the relay and the other phone.
    pub(super) fn loss_behind_relay(&self) -> Option<u16> {
        Some(thousandths(self.as_heard?.loss_percent).saturating_sub(self.loss(self.within)?))
    }

    pub(super) fn is_stretch_over(&self) -> bool {
        let Stretch { number, ms, silent_ms, within, .. } = self.stretch;
        let is_bad = silent_ms > 0 || self.loss(within).max(self.loss_out) >= Some(LOSS_HEARD);
        match (is_bad, number) {
            (false, _) => ms >= GOOD_STRETCH_MS,
            (true, 0) => ms >= FIRST_BAD_STRETCH_MS,
            (true, _) => ms >= BAD_STRETCH_MS,
        }
    }

    pub(super) fn end_stretch(&mut self) -> Option<Quality> {
        let next = Stretch { number: self.stretch.number + 1, ..Stretch::default() };
        let stretch = std::mem::replace(&mut self.stretch, next);
        if stretch.number == 0 && stretch.ms < STRETCH_MIN_MS || stretch.ms == 0 {
            return None;
        }
        let codec = &self.last.as_ref()?.codec;
        let loss = self.loss(stretch.within);
        let heard = self.as_heard.unwrap_or_default();
        // A jitter buffer holds about twice the jitter.
        let delay_ms = f64::from(heard.round_trip_ms) / 2.0 + 2.0 * f64::from(heard.jitter_ms);
        Some(Quality {
            leg: self.leg,
            session: self.session,
            stretch: stretch.number,
            trunk: self.trunk.clone(),
            relay: self.relay.clone(),
            codec: codec.clone(),
            ms: stretch.ms,
            silent_ms: stretch.silent_ms,
            packets_in: stretch.packets_in,
            packets_out: stretch.packets_out,
            loss,
            is_estimated: loss.is_some() && !self.is_exact() && self.as_heard.is_none(),
            loss_out: self.loss_out,
            jitter_ms: self.as_heard.map(|report| report.jitter_ms),
            mos: loss.max(self.loss_out).map(|loss| mos(codec, loss, delay_ms)),
        })
    }
}

impl Arrivals {
    fn add(&mut self, expected: u64, received: u64) {
        self.expected += expected;
        self.received += received;
    }

    /// The loss in thousandths; none if no more than `slack` packets are missing.
    fn loss(self, slack: u64) -> Option<u16> {
        let missing = self.expected.saturating_sub(self.received);
        let lost = if missing > slack { missing } else { 0 };
        (lost * 1_000).checked_div(self.expected)?.try_into().ok()
    }
}

fn thousandths(percent: u16) -> u16 {
    percent.min(100) * 10
}

/// How many packets a phone has numbered between two readings of one stream.
fn numbered(before: &Reading, now: &Reading, ms: u64) -> Option<u64> {
    let count = u64::from(now.sequence?.checked_sub(before.sequence?)?);
    let is_plausible = count <= (ms + STRETCH_MIN_MS) / PACKET_MIN_MS;
    (now.stream == before.stream && is_plausible).then_some(count)
}

/// The mean opinion score in tenths, by a simplified E-model (ITU-T G.107) for random loss. All
/// codecs but G.729 count as G.711 with concealment of loss.
fn mos(codec: &str, loss: u16, delay_ms: f64) -> u16 {
    let (of_codec, robustness) = if codec == "G729" { (11.0, 19.0) } else { (0.0, 25.1) };
    let percent = f64::from(loss) / 10.0;
    let of_loss = of_codec + (95.0 - of_codec) * percent / (percent + robustness);
    let of_delay = 0.024 * delay_ms + 0.11 * (delay_ms - 177.3).max(0.0);
    let rating = (93.2 - of_delay - of_loss).max(0.0);
    let score = 1.0 + 0.035 * rating + 7e-6 * rating * (rating - 60.0) * (100.0 - rating);
    (score * 10.0).round() as u16
}
