//! Who pays for an outside leg.

use bytes::Bytes;
use vocab::{Instant, Label};
use wire::{List, Rest, message};

use crate::dialog::paid::{Allowance, Paid};

message! {
    impl struct Paid {
        labels: Vec<Label> = 1 as List,
        trunk: Option<String> = 2,
        is_emergency: bool = 3,
        refusal: Bytes = 4,
        allowances: Vec<Allowance> = 5,
        answered_at: Option<Instant> = 6,
        buy_at: Option<Instant> = 7,
        is_spent: bool = 8,
        user: Option<String> = 9,
        barred_for: Option<String> = 10,
        is_judged: bool = 11,
        newer: Bytes = 12 as Rest,
    }
}

message! {
    impl struct Allowance {
        payer: String = 1,
        minutes_per_day: u32 = 2,
        bought: u32 = 3,
    }
}
