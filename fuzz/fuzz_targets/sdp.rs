//! Runs `checks/sdp.rs` under libFuzzer.

#![no_main]

#[path = "../checks/sdp.rs"]
mod checks;

/// The parser is private to its crate, so its source is compiled here.
#[path = "../../crates/call/src"]
#[allow(unused)]
mod call {
    pub(crate) mod session_description;
}
use call::session_description;

libfuzzer_sys::fuzz_target!(|data: &[u8]| checks::check(data));
