//! The stored form of the meters of sound, and of their events.

use vocab::Instant;
use wire::message;

use crate::io::quality::Quality;
use crate::state::meter::{Arrivals, Meter, Reading, Report, Stretch};

message! {
    impl struct Meter {
        leg: u16 = 1,
        session: u32 = 2,
        is_party_a: bool = 3,
        trunk: String = 4,
        relay: String = 5,
        packet_ms: u16 = 6,
        last: Option<Reading> = 7,
        read_at: Instant = 8,
        ended_at: Option<Instant> = 9,
        was_held: bool = 10,
        at_edges: Arrivals = 11,
        within: Arrivals = 12,
        as_heard: Option<Report> = 13,
        loss_out: Option<u16> = 14,
        stretch: Stretch = 15,
        late_ms: u64 = 16,
    }
}

message! {
    impl struct Stretch {
        number: u32 = 1,
        ms: u64 = 2,
        silent_ms: u64 = 3,
        packets_in: u64 = 4,
        packets_out: u64 = 5,
        within: Arrivals = 6,
    }
}

message! {
    impl struct Arrivals {
        expected: u64 = 1,
        received: u64 = 2,
    }
}

message! {
    impl struct Reading {
        packets: u64 = 1,
        packet_bytes: u32 = 2,
        reports: u64 = 3,
        packets_out: u64 = 4,
        codec: String = 5,
        stream: u32 = 6,
        sequence: Option<u32> = 7,
        report: Option<Report> = 8,
    }
}

message! {
    impl struct Report {
        loss_percent: u16 = 1,
        worst_loss_percent: u16 = 2,
        jitter_ms: u16 = 3,
        round_trip_ms: u16 = 4,
    }
}

message! {
    impl struct Quality {
        leg: u16 = 1,
        session: u32 = 2,
        stretch: u32 = 3,
        trunk: String = 4,
        relay: String = 5,
        codec: String = 6,
        ms: u64 = 7,
        silent_ms: u64 = 8,
        packets_in: u64 = 9,
        packets_out: u64 = 10,
        loss: Option<u16> = 11,
        is_estimated: bool = 12,
        loss_out: Option<u16> = 13,
        jitter_ms: Option<u16> = 14,
        mos: Option<u16> = 15,
    }
}
