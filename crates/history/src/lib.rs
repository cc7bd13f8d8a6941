//! Says what has become of recent calls and logins, from the SIP messages that engines have kept.
//!
//! A call pays only for the copy into the [`Log`]; all reading is done when somebody asks. What was
//! refused before it had a record, or could not be parsed, is told like everything else. An
//! engine that ends forgets its messages, and CDRs then fill the gaps.

mod attempts;
mod cdrs;
mod log;
mod mask;
mod read;

pub use attempts::{calls, concerning, is_of_call, refused_logins};
pub use cdrs::as_line;
pub use log::{Log, Logged};
pub use mask::masked;
pub use read::read;

#[cfg(test)]
mod tests;
