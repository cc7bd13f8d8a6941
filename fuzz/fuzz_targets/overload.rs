//! Runs `checks/overload.rs` under libFuzzer.

#![no_main]

#[path = "../checks/overload.rs"]
mod checks;

/// The reader is private to its crate, so its source is compiled here.
#[path = "../../crates/engine/src/overload/glance.rs"]
#[allow(unused)]
mod glance;
#[path = "../../crates/engine/src/overload/pressure.rs"]
#[allow(unused)]
mod pressure;
#[path = "../../crates/engine/src/overload/via.rs"]
mod via;

libfuzzer_sys::fuzz_target!(|data: &[u8]| checks::check(data));
