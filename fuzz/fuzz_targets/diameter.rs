//! Runs `checks/diameter.rs` under libFuzzer.

#![no_main]

#[path = "../checks/diameter.rs"]
mod checks;

/// The checks name the crate through their parent, so that its own tests can include them, too.
mod diameter_client {
    pub(crate) use ::diameter_client::*;
}

libfuzzer_sys::fuzz_target!(|data: &[u8]| checks::check(data));
