//! As much of RTP (RFC 3550 §5.1) as G.711 between the tap and its neighbours needs. There is no
//! RTCP and no jitter buffer: the mixer and the phones have their own.

use std::net::SocketAddr;
use std::sync::Arc;

use audio_codec_algorithms::{decode_alaw, decode_ulaw, encode_ulaw};
use tokio::net::UdpSocket;
use tokio::time::Instant;

pub(super) use crate::tap_protocol::{random, socket_to};

pub(super) const SAMPLES_PER_MS: usize = 8;
/// The samples of 20 ms. Janus takes G.711 in no other size.
pub(super) const PACKET_SAMPLES: usize = 160;
pub(super) const PACKET_BYTES_MAX: usize = 1500;
/// Sound is believed to be at most this many samples ahead of the clock, or late: one second.
const SLACK: usize = 8_000;

/// The sound of one packet, at 8 kHz.
#[derive(Clone, Debug)]
pub(super) struct Frame {
    pub(super) source: u32,
    pub(super) timestamp: u32,
    pub(super) samples: Arc<[i16]>,
}

impl Frame {
    /// `None` for whatever is not G.711.
    pub(super) fn parse(packet: &[u8]) -> Option<Self> {
        let (head, payload) = split(packet)?;
        let decode = match head[1] & 0x7f {
            0 => decode_ulaw,
            8 => decode_alaw,
            _ => return None,
        };
        Some(Self {
            timestamp: u32::from_be_bytes(*head[4..].first_chunk()?),
            source: u32::from_be_bytes(*head.last_chunk()?),
            samples: payload.iter().copied().map(decode).collect(),
        })
    }
}

/// What one packet says of a key (RFC 4733 §2.3).
#[derive(Clone, Copy)]
pub(super) struct KeyPacket {
    pub(super) key: char,
    timestamp: u32,
    /// For how long the key has been held so far, in the units of the timestamp.
    duration: u16,
}

impl KeyPacket {
    /// Reads a packet, if it has this payload type and names a key.
    pub(super) fn parse(packet: &[u8], payload_type: u8) -> Option<Self> {
        let (head, payload) = split(packet).filter(|(head, _)| head[1] & 0x7f == payload_type)?;
        let [event, _, high, low] = *payload.first_chunk()?;
        Some(Self {
            key: char::from(*super::dtmf::NAMES.get(usize::from(event))?),
            timestamp: u32::from_be_bytes(*head[4..].first_chunk()?),
            duration: u16::from_be_bytes([high, low]),
        })
    }

    /// Whether this packet belongs to the same press as the one `before`. All packets of a press
    /// should have one timestamp, but some senders advance it in the repeated end packets. A new
    /// press cannot begin while the key is still held.
    pub(super) fn continues(self, before: Self) -> bool {
        let elapsed = self.timestamp.wrapping_sub(before.timestamp);
        self.key == before.key && (elapsed == 0 || elapsed < before.duration.into())
    }
}

/// The fixed header and the payload.
fn split(packet: &[u8]) -> Option<(&[u8; 12], &[u8])> {
    let (head, rest) = packet.split_first_chunk::<12>().filter(|(head, _)| head[0] >> 6 == 2)?;
    let mut payload = rest.get(4 * usize::from(head[0] & 0x0f)..)?;
    if head[0] & 0x10 != 0 {
        let ([_, _, high, low], rest) = payload.split_first_chunk()?;
        payload = rest.get(4 * usize::from(u16::from_be_bytes([*high, *low]))..)?;
    }
    if head[0] & 0x20 != 0 {
        payload = &payload[..payload.len().checked_sub(usize::from(*payload.last()?))?];
    }
    Some((head, payload))
}

/// `kind` is the payload type with the marker bit.
pub(super) fn packet(
    kind: u8,
    sequence: u16,
    timestamp: u32,
    source: u32,
    payload: &[u8],
) -> Vec<u8> {
    let (timestamp, source) = (timestamp.to_be_bytes(), source.to_be_bytes());
    [&[0x80, kind][..], &sequence.to_be_bytes(), &timestamp, &source, payload].concat()
}

/// Places frames in time, so that pauses stay pauses and a new source goes on behind the old one.
#[derive(Default)]
pub(super) struct Timeline {
    /// The source, timestamp, place and arrival of the frame that is furthest ahead.
    newest: Option<(u32, u32, usize, Instant)>,
    end: usize,
}

impl Timeline {
    /// One whose first frame is placed behind this many samples.
    pub(super) fn after(samples: usize) -> Self {
        Self { newest: None, end: samples }
    }

    /// Where a frame would be placed by its arrival alone.
    pub(super) fn by_clock(&self, now: Instant) -> Option<usize> {
        let (_, _, place, at) = self.newest?;
        Some(place + (now - at).as_millis() as usize * SAMPLES_PER_MS)
    }

    /// How many samples after the first frame this one begins.
    pub(super) fn place(&mut self, frame: &Frame, now: Instant) -> usize {
        let place = self.newest.map_or(self.end, |(source, timestamp, place, at)| {
            let by_clock = place + (now - at).as_millis() as usize * SAMPLES_PER_MS;
            let step = frame.timestamp.wrapping_sub(timestamp).cast_signed();
            let believed = place.saturating_sub(SLACK)..=by_clock + SLACK;
            (place.checked_add_signed(step as isize))
                .filter(|claimed| source == frame.source && believed.contains(claimed))
                .unwrap_or(by_clock.max(self.end))
        });
        if place + frame.samples.len() > self.end {
            self.newest = Some((frame.source, frame.timestamp, place, now));
            self.end = place + frame.samples.len();
        }
        place
    }
}

/// Makes one stream of µ-law in packets of 20 ms from frames of any source and size.
pub(super) struct Stream {
    timeline: Timeline,
    source: u32,
    sequence: u16,
    /// The place of the first sample of `waiting`.
    place: usize,
    waiting: Vec<u8>,
}

impl Stream {
    pub(super) fn new() -> Self {
        let (timeline, waiting) = Default::default();
        Self { timeline, source: random() as u32, sequence: 0, place: 0, waiting }
    }

    /// The packets that this frame completes. A frame that was overtaken is dropped.
    pub(super) fn push(&mut self, frame: &Frame) -> Vec<Vec<u8>> {
        let place = self.timeline.place(frame, Instant::now());
        let Some(pause) = place.checked_sub(self.place + self.waiting.len()) else {
            return Vec::new();
        };
        self.place += pause;
        self.waiting.extend(frame.samples.iter().copied().map(encode_ulaw));
        let mut packets = Vec::new();
        while self.waiting.len() >= PACKET_SAMPLES {
            self.sequence = self.sequence.wrapping_add(1);
            let kind = if pause > 0 && packets.is_empty() { 0x80 } else { 0 };
            let payload = self.waiting.drain(..PACKET_SAMPLES);
            packets.push(packet(
                kind,
                self.sequence,
                self.place as u32,
                self.source,
                payload.as_slice(),
            ));
            self.place += PACKET_SAMPLES;
        }
        packets
    }

    /// Sound that cannot be sent is lost, as on any other part of its way.
    pub(super) async fn send(&mut self, frame: &Frame, socket: &UdpSocket, to: SocketAddr) {
        for packet in self.push(frame) {
            drop(socket.send_to(&packet, to).await);
        }
    }
}
