//! Runs `checks/sdp.rs` under libFuzzer.

#![no_main]

#[path = "../checks/sdp.rs"]
mod checks;

/// The parser is private to its crate, so its source is compiled here.
#[path = "../../crates/call/src/message"]
#[allow(unused)]
mod message {
    pub(crate) mod sdp;
}

libfuzzer_sys::fuzz_target!(|data: &[u8]| checks::check(data));
