//! Runs `checks/digest.rs` under libFuzzer.

#![no_main]

#[path = "../checks/digest.rs"]
mod checks;

/// The parser is private to its crate, so its source is compiled here.
#[path = "../../crates/admission/src"]
#[allow(unused)]
mod admission {
    pub(crate) mod challenge;
    pub(crate) mod digest;
}
use admission::{challenge, digest};

libfuzzer_sys::fuzz_target!(|data: &[u8]| checks::check(data));
