//! Keeps the log small, free of personal data, and out of the way of calls.

pub mod budget;
pub mod limiter;
pub mod output;
pub mod redaction;
