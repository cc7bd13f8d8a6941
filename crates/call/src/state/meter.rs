//! What a call keeps in order to tell the quality of its sound. A reading alone is not copied
//! to the backup site, which goes on from the last reading that it has.

use serde::{Deserialize, Serialize};
use vocab::Instant;

/// Measures one phone in one session, from when it has agreed to that session.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Meter {
    pub(crate) leg: u16,
    pub(crate) session: u32,
    /// The last reading comes after the end of leg and session, so their facts are kept here.
    pub(crate) is_party_a: bool,
    pub(crate) trunk: String,
    pub(crate) relay: String,
    /// The length of a packet that the SDP asks of the phone; 0 if the SDP lets it make pauses.
    pub(crate) packet_ms: u16,
    /// The last reading, and its time. Before the first one, that is the meter's beginning.
    pub(crate) last: Option<Reading>,
    pub(crate) read_at: Instant,
    /// The relay may have taken that reading up to so much earlier.
    pub(crate) late_ms: u64,
    pub(crate) ended_at: Option<Instant>,
    /// The phone was on hold at some time since the last reading.
    pub(crate) was_held: bool,
    /// The packets of the first and the last interval, in which a phone begins and stops to send.
    pub(crate) at_edges: Arrivals,
    /// The packets of all other intervals.
    pub(crate) within: Arrivals,
    /// What the other phone reports of this one's sound.
    pub(crate) as_heard: Option<Report>,
    /// The loss between relay and phone, in thousandths.
    pub(crate) loss_out: Option<u16>,
    pub(crate) stretch: Stretch,
}

/// What has been measured since the last event of a meter.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Stretch {
    /// How many events the meter has had.
    pub(crate) number: u32,
    pub(crate) ms: u64,
    pub(crate) silent_ms: u64,
    pub(crate) packets_in: u64,
    pub(crate) packets_out: u64,
    pub(crate) within: Arrivals,
}

/// How many packets a phone is taken to have sent, and how many came.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Arrivals {
    pub(crate) expected: u64,
    pub(crate) received: u64,
}

/// What a relay knows of one party's audio since their session began.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Reading {
    /// The packets of RTP that came from the party.
    pub packets: u64,
    /// Their mean size, with the header of RTP.
    pub packet_bytes: u32,
    /// The packets of RTCP that came from the party.
    pub reports: u64,
    /// The packets that were passed on to the party.
    pub packets_out: u64,
    /// The name of the codec that the party sends.
    pub codec: String,
    /// The SSRC of the party's stream.
    pub stream: u32,
    /// The highest sequence number of that stream, with its wraps. rtpengine 10.5 does not tell it.
    pub sequence: Option<u32>,
    /// What the party says by RTCP of the sound that it gets.
    pub report: Option<Report>,
}

/// The means of a party's receiver reports (RFC 3550 §6.4.1).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Report {
    /// The share of packets that it has missed.
    pub loss_percent: u16,
    /// That share in the worst report.
    pub worst_loss_percent: u16,
    /// Their jitter.
    pub jitter_ms: u16,
    /// The time to the other phone and back.
    pub round_trip_ms: u16,
}
