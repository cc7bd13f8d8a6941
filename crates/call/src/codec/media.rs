//! What schema 3 adds to the section that crosses: sound. Field numbers are never used again for
//! something else.

use std::time::Duration;

use bytes::Bytes;
use interface::{Connection, CopyOptions, RecordingEnd, Relay, Seat, Voice};
use serde::Serialize;
use serde::de::DeserializeOwned;
use vocab::{CallKey, Instant};
use wire::{DecodeError, Form, Reader, Rest, Value, Writer, choice, message};

use crate::message::destination::Destination;
use crate::setting::media::Profile;
use crate::state::media::{
    Aim, Carries, Doing, Flow, Held, Kind, MediaState, Ordered, Packets, Phone, Session, Watch,
    Watched,
};
use crate::state::meter::Meter;

message! {
    impl struct MediaState {
        when: Option<Relay> = 1 as Word,
        phones: Vec<Phone> = 2,
        sessions: Vec<Session> = 3,
        held: Vec<Held> = 4,
        orders: Vec<Ordered> = 5,
        doings: Vec<Doing> = 6,
        counter: u32 = 7,
        without_until: Option<Instant> = 8,
        misses: u8 = 9,
        watch: Option<Watch> = 10,
        meters: Vec<Meter> = 11,
        plain_names: u32 = 12,
        silent_relay: String = 13,
        unheard_trunk: String = 14,
        newer: Bytes = 15 as Rest,
    }
}

message! {
    impl struct Watch {
        at: Instant = 1,
        phones: Vec<Watched> = 2,
    }
}

message! {
    impl struct Watched {
        leg: u16 = 1,
        session: u32 = 2,
        is_asked: bool = 3,
        packets: Packets = 4,
        probed_at: Option<Instant> = 6,
        heard_at: Option<Instant> = 7,
    }
}

message! {
    impl struct Packets {
        accepted: u64 = 1,
        rejected: u64 = 2,
        reports: u64 = 3,
    }
}

message! {
    impl struct Phone {
        leg: u16 = 1,
        profile: Option<Profile> = 2 as Word,
        when: Option<Relay> = 3 as Word,
        from: String = 4,
        is_behind_nat: bool = 5,
        streams: u8 = 6,
        offer: Bytes = 7,
        is_offer_late: bool = 8,
        sent: Bytes = 9,
        offered: u32 = 10,
        agreed: u32 = 11,
        again_at: Option<Instant> = 12,
        tries: u8 = 13,
        keys: String = 14,
        keys_at: Option<Instant> = 15,
        cursor: u64 = 16,
        is_routed: bool = 17,
        is_untrusted: bool = 18,
        is_holding: bool = 19,
        has_listened: bool = 20,
        has_offered_hold: bool = 21,
        music_failures: u8 = 22,
        announcer: u32 = 23,
        codecs: u8 = 24,
        is_converted: bool = 25,
        is_offer_fitted: bool = 26,
        lacks_info: bool = 27,
        sends_info: bool = 28,
        keys_to_press: String = 29,
        is_owed_offer: bool = 30,
        sought_in: u32 = 31,
        is_sought: bool = 32,
        newer: Bytes = 33 as Rest,
    }
}

message! {
    impl struct Session {
        id: u32 = 1,
        relay: String = 2,
        a: u16 = 3,
        b: Option<u16> = 4,
        answer: Bytes = 5,
        silence_at: Option<Instant> = 6,
        may_play_silence: bool = 7,
        is_moved: bool = 8,
        key_seed: String = 9,
        checked_since: Option<Instant> = 10,
        check_at: Option<Instant> = 11,
        is_silent: bool = 12,
        refreshes: u8 = 13,
        presses_keys: bool = 14,
        is_answered: bool = 15,
        widened: Option<u16> = 16,
        is_callee_blocked: bool = 17,
        newer: Bytes = 18 as Rest,
    }
}

message! {
    impl struct Held {
        to: Option<Destination> = 1,
        bytes: Bytes = 2,
        carries: Carries = 3,
        leg: u16 = 4,
        of: Option<u16> = 5,
    }
}

message! {
    impl struct Ordered {
        id: CallKey = 1,
        aim: Aim = 2,
        session: u32 = 3,
        doing: u32 = 4,
        body: Bytes = 5,
        since: Option<Instant> = 6,
        again_at: Option<Instant> = 7,
    }
}

message! {
    impl struct Doing {
        id: u32 = 1,
        member: u64 = 2,
        name: String = 3,
        leg: Option<u16> = 4,
        kind: Kind = 5,
        what: String = 6,
        digits: u8 = 7,
        got: String = 8,
        time: Duration = 9,
        until: Option<Instant> = 10,
        place: Option<Session> = 11,
        mixer: String = 12,
        has_begun: bool = 13,
        is_stopped: bool = 14,
        repeats: bool = 15,
        hides: bool = 16,
        is_stereo: bool = 17,
        options: Option<CopyOptions> = 18 as Word,
        is_paused: bool = 19,
        erase_from: Option<Instant> = 20,
        ordered: Option<Flow> = 21 as Word,
        instance: u64 = 22,
        end: Option<RecordingEnd> = 23 as Word,
        takes: u16 = 24,
        voice: Option<Voice> = 40 as Word,
        connection: Option<Connection> = 41 as Word,
        seat: Option<Seat> = 42 as Word,
        is_reseated: bool = 43,
        is_ringback: bool = 44,
        is_prefetched: bool = 45,
        newer: Bytes = 46 as Rest,
    }
}

choice! { impl Carries { Nothing = 0, Offer = 1, Answer = 2 } }
choice! {
    impl Aim { Held = 0, Check = 1, Delete = 2, Verb = 3, Listen = 4, Keep = 5, Silence = 6 }
}
choice! { impl Kind { Play = 0, Collect = 1, Record = 2, Copy = 3, Join = 4 } }

/// A word of the configuration, as JSON. One that this version does not know counts as none.
struct Word;

impl<T: Serialize + DeserializeOwned> Form<Option<T>> for Word {
    fn write(value: &Option<T>, number: u32, out: &mut Writer<'_>) {
        if let Some(word) = value {
            out.bytes(number, &serde_json::to_vec(word).expect("a word is text"));
        }
    }

    fn read(value: Value<'_>, _from: &Reader<'_>) -> Result<Option<T>, DecodeError> {
        Ok(serde_json::from_slice(value.bytes()?).ok())
    }

    fn absent() -> Result<Option<T>, DecodeError> {
        Ok(None)
    }
}
