//! Sends DTMF to a party: as events of RFC 4733, or as tones if it has agreed to none.

use std::f64::consts::TAU;
use std::time::Duration;

use audio_codec_algorithms::encode_ulaw;

use super::dtmf::NAMES;
use super::rtp::{self, PACKET_SAMPLES};
use super::rtp_receiver::Mouth;

/// In packets of 20 ms: a key, the pause before it, and a `w`.
const KEY: usize = 6;
const GAP: usize = 5;
const WAIT: usize = 25;
/// RFC 4733 §2.5.1.4.
const END_COPIES: usize = 3;
/// In -dBm0.
const VOLUME: u8 = 10;
/// ITU-T Q.23.
const KEYPAD: &str = "123A456B789C*0#D";
const ROWS: [f64; 4] = [697.0, 770.0, 852.0, 941.0];
const COLUMNS: [f64; 4] = [1209.0, 1336.0, 1477.0, 1633.0];

/// For each 20 ms: the key, and how many packets of it came before.
fn slots(keys: &str) -> impl Iterator<Item = Option<(char, usize)>> {
    let each = keys.chars().flat_map(|key| {
        let (pause, length) = if key == 'w' { (WAIT, 0) } else { (GAP, KEY) };
        std::iter::repeat_n(None, pause).chain((0..length).map(move |index| Some((key, index))))
    });
    each.chain([None; GAP])
}

pub(super) fn length_ms(keys: &str) -> u64 {
    20 * slots(keys).count() as u64
}

pub(super) async fn send(keys: &str, mouth: &Mouth) {
    let (source, dtmf, mut sequence) = (rtp::random() as u32, *mouth.dtmf.borrow(), 0);
    let mut tick = tokio::time::interval(Duration::from_millis(20));
    for (at, slot) in slots(keys).enumerate() {
        let (kind, began, payload, copies) = match slot.zip(dtmf) {
            Some(((key, index), kind)) => {
                let code = NAMES.iter().position(|it| char::from(*it) == key).unwrap_or_default();
                let (is_first, is_last) = (index == 0, index + 1 == KEY);
                let [high, low] = (((index + 1) * PACKET_SAMPLES) as u16).to_be_bytes();
                let event = vec![code as u8, u8::from(is_last) << 7 | VOLUME, high, low];
                (
                    u8::from(is_first) << 7 | kind,
                    at - index,
                    event,
                    if is_last { END_COPIES } else { 1 },
                )
            }
            None => (0, at, tones(slot), 1),
        };
        tick.tick().await;
        for _ in 0..copies {
            sequence += 1;
            let timestamp = ((began + 1) * PACKET_SAMPLES) as u32;
            mouth.send(&rtp::packet(kind, sequence, timestamp, source, &payload)).await;
        }
    }
}

fn tones(slot: Option<(char, usize)>) -> Vec<u8> {
    let sample = |at: usize| {
        let (key, index) = slot?;
        let (place, time) = (KEYPAD.find(key)?, (index * PACKET_SAMPLES + at) as f64 / 8_000.0);
        let wave = |hertz: f64| (TAU * hertz * time).sin() * 7_000.0;
        Some((wave(ROWS[place / 4]) + wave(COLUMNS[place % 4])) as i16)
    };
    (0..PACKET_SAMPLES).map(|at| encode_ulaw(sample(at).unwrap_or(0))).collect()
}
