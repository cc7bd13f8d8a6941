//! Runs `checks/number.rs` under libFuzzer.

#![no_main]

#[path = "../checks/number.rs"]
mod checks;

use telephone::{Number, Plan};

libfuzzer_sys::fuzz_target!(|data: &[u8]| checks::check(data));
