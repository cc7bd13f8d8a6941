//! Runs `websocket` of `checks/connection.rs` under libFuzzer.

#![no_main]

#[path = "../checks/connection.rs"]
#[allow(dead_code)]
mod checks;

libfuzzer_sys::fuzz_target!(|data: &[u8]| checks::websocket(data));
