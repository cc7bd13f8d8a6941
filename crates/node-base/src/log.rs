//! Keeps the log small, and free of personal data.

pub mod budget;
pub mod limiter;
pub mod redaction;
