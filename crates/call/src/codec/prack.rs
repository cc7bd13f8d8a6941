//! Schema 4 of what transactions keep of reliable provisional responses.

use bytes::Bytes;
use vocab::Instant;
use wire::{Numbers, message};

use crate::state::prack::{ReliableReceiver, ReliableSender, Repeating, Series};

message! {
    impl struct ReliableSender {
        is_required: bool = 1,
        lacks_offer: bool = 2,
        is_unsure: bool = 3,
        is_acknowledging: bool = 4,
        series: Vec<Series> = 5,
        behind: Vec<u16> = 6 as Numbers,
    }
}

message! {
    impl struct Series {
        tag: Bytes = 1,
        rseq: u32 = 2,
        tie: Option<u32> = 3,
        is_described: bool = 4,
        promised: Bytes = 5,
        waiting: Vec<Bytes> = 6,
        repeating: Option<Repeating> = 7,
        answer: Option<Bytes> = 8,
    }
}

message! {
    impl struct Repeating { count: u32 = 1, at: Instant = 2, give_up_at: Instant = 3 }
}

message! {
    impl struct ReliableReceiver {
        tag: Bytes = 1,
        rseq: u32 = 2,
        is_unsure: bool = 3,
        sdp: Bytes = 4,
        offered_in: Option<u32> = 5,
        is_tied: bool = 6,
        is_behind: bool = 7,
    }
}
