//! What needs no server: packets out of order, bounds, and mistakes in the configuration.

use std::sync::Arc;

use futures_util::FutureExt;
use proptest::prelude::*;
use tokio::sync::Semaphore;

use super::*;
use crate::tap::dtmf::Keys;
use crate::tap::rtp::{self, Frame, KeyPacket, Stream};
use crate::tap::tape::{PIECE, Tape};

fn frame(timestamp: u32, sample: i16, count: usize) -> Frame {
    Frame { source: 1, timestamp, samples: vec![sample; count].into() }
}

fn samples(tape: &Tape, piece: usize) -> Vec<i16> {
    hound::WavReader::new(&tape.wav(piece)[..])
        .unwrap()
        .into_samples()
        .map(Result::unwrap)
        .collect()
}

#[test]
fn a_tape_sorts_packets_keeps_pauses_and_believes_no_leap() {
    let mut tape = Tape::new(1, usize::MAX, Arc::new(Semaphore::new(1)));
    for (timestamp, sample) in [(u32::MAX - 1, 1), (2, 3), (0, 2), (6, 4), (1 << 30, 5)] {
        assert!(tape.add(0, &frame(timestamp, sample, 2)));
    }
    assert!(samples(&tape, 0).starts_with(&[1, 1, 2, 2, 3, 3, 0, 0, 4, 4]));
    assert!(samples(&tape, 0).ends_with(&[5, 5]));
}

#[test]
fn a_tape_ends_at_its_length_or_with_the_memory_and_gives_that_back() {
    let room = Arc::new(Semaphore::new(1));
    let mut tape = Tape::new(1, 100, room.clone());
    assert!(!tape.add(0, &frame(0, 1, 160)));
    assert!(!Tape::new(1, 1_000, room.clone()).add(0, &frame(0, 1, 160)));
    assert_eq!(samples(&tape, 0).len(), 100);
    drop(tape);
    assert_eq!(room.available_permits(), 1);
}

#[test]
fn a_long_tape_needs_four_pieces_of_memory_and_a_late_pause_erases_stored_ones() {
    let mut tape = Tape::new(1, usize::MAX, Arc::new(Semaphore::new(4)));
    for second in 0..600 {
        assert!(tape.add(0, &frame(second * 8_000, 7, 160)));
        tape.unstored().into_iter().for_each(|(piece, state)| tape.note_stored(piece, state));
    }
    tape.erase(45_000);
    assert_eq!(Vec::from_iter(tape.unstored().into_keys()), [55, 56, 57, 58, 59]);
    assert_eq!(samples(&tape, 55), [0; PIECE]);
    assert!(!samples(&tape, 59).contains(&7));
}

#[test]
fn packets_of_30_ms_become_packets_of_20_ms() {
    let mut stream = Stream::new();
    let packets = [1000, 1240, 1240].map(|timestamp| stream.push(&frame(timestamp, 0, 240)));
    let frames = packets.iter().flatten().map(|packet| Frame::parse(packet).unwrap());
    let made: Vec<_> = frames.map(|frame| (frame.timestamp, frame.samples.len())).collect();
    assert_eq!(made, [(0, 160), (160, 160), (320, 160)]);
}

proptest! {
    #[test]
    fn any_packet_is_read_or_dropped(first in 0x80_u8..0xc0, rest: Vec<u8>) {
        if let Some(frame) = Frame::parse(&[&[first, 0], &rest[..]].concat()) {
            prop_assert!(frame.samples.len() + 10 <= rest.len());
        }
    }
}

#[test]
fn keys_are_few_grow_old_and_follow_any_cursor() {
    let keys = Keys::default();
    let (start, pause) =
        (tokio::time::Instant::now() - Duration::from_secs(11), Duration::from_millis(100));
    let press = |nth| {
        keys.note(start + pause * nth, br#"{"callid":"s","source_tag":"a","event":11}"#).unwrap()
    };
    let ask = |after, back| keys.wait("s", "a", after, back).now_or_never().map(|it| it.digits);
    (0..100).for_each(press);
    assert_eq!(ask(0, PATIENCE), Some("#".repeat(64)));
    assert_eq!(ask(1 << 60, PATIENCE), None);
    assert_eq!(ask(0, Duration::ZERO), None);
    press(110);
    assert_eq!(ask(1 << 60, PATIENCE), Some("#".into()));
}

#[test]
fn repeated_reports_of_a_key_count_once_and_a_second_press_counts_again() {
    let (keys, start) = (Keys::default(), tokio::time::Instant::now());
    for (ms, event) in [(0, 1), (40, 1), (80, 1), (160, 1), (170, 2), (170, 2)] {
        let line = format!(r#"{{"callid":"s","source_tag":"a","event":{event}}}"#);
        keys.note(start + Duration::from_millis(ms), line.as_bytes()).unwrap();
    }
    assert_eq!(keys.wait("s", "a", 0, PATIENCE).now_or_never().unwrap().digits, "112");
}

#[test]
fn an_end_packet_with_a_new_timestamp_is_no_new_press_for_a_bot() {
    let end = |key: u8, timestamp: u32| {
        let [high, low] = 960_u16.to_be_bytes();
        KeyPacket::parse(&rtp::packet(101, 1, timestamp, 7, &[key, 0x8a, high, low]), 101).unwrap()
    };
    let first = end(1, 8_000);
    assert!(end(1, 8_000).continues(first) && end(1, 8_160).continues(first));
    assert!(!end(1, 9_280).continues(first) && !end(2, 8_160).continues(first));
}

#[test]
fn mistakes_are_told_with_their_lines() {
    let mixer = "[[media.mixers]]\nname = 'm'\nurl = 'http://127.0.0.1'\n";
    let room = "[[conference]]\nnumber = '700'\npin = '12#'\n";
    for (role, text, line, what) in [
        ("tap", "", 1, "no [tap]"),
        ("tap", "[tap]\nlisten = '0.0.0.0:1'\nrelay = '127.0.0.1:2'", 5, "not one address"),
        ("tap", mixer, 6, "ws://"),
        ("tap", &mixer.repeat(2), 8, "cannot name"),
        ("all", room, 4, "needs a mixer"),
        ("all", room, 6, "cannot be entered"),
        ("all", &room.repeat(2), 8, "two conferences"),
    ] {
        let all = node_config::parse("tap.toml", &(head(role) + text), None).unwrap_err();
        assert!(all.iter().any(|it| it.line == line && it.what.contains(what)), "{what}: {all:?}");
    }
}
