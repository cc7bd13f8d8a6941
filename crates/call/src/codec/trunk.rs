//! The stored form of what records keep for trunks.

use bytes::Bytes;
use vocab::Instant;
use wire::{Rest, message};

use crate::dialog::walk::Walk;
use crate::message::destination::Destination;
use crate::state::trunk::{Answered, Login, Pings, Registration};

message! {
    impl struct Login { trunk: String = 1, rounds: u8 = 2, answers: Vec<Answered> = 3 }
}

message! {
    impl struct Answered {
        is_of_proxy: bool = 1,
        realm: String = 2,
        challenge: Bytes = 3,
        count: u32 = 4,
        credentials: Bytes = 5,
    }
}

message! {
    impl struct Registration {
        trunk: String = 1,
        id: u64 = 2,
        cseq: u32 = 3,
        due_at: Instant = 4,
        attempt: Option<u8> = 5,
        until: Option<Instant> = 6,
        way: Option<Destination> = 7,
        expires_min_s: u32 = 8,
        retry_after_s: u32 = 9,
        failures: u32 = 10,
        problem: String = 11,
        pings: Pings = 12,
        account: Bytes = 13,
        newer: Bytes = 14 as Rest,
    }
}

message! {
    impl struct Pings { next_at: Option<Instant> = 1, unanswered: Option<u8> = 2 }
}

message! {
    impl struct Walk {
        invite: Bytes = 1,
        untried: Vec<Bytes> = 2,
        spare: Vec<Bytes> = 3,
        is_emergency: bool = 4,
        has_requeued: bool = 5,
        route: Option<u32> = 6,
        silent_at: Option<Instant> = 7,
        awaits_service: bool = 8,
        newer: Bytes = 9 as Rest,
    }
}
