//! Why the store of events has not done something.

use std::{fmt, io};

use rusqlite::ErrorCode;

/// Why the store of events has not done something.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StoreError {
    /// Too much waits for it.
    Busy,
    /// What it was given makes no sense.
    Refused(String),
    /// Its disk is full, or fails.
    Failed(String),
    /// What it has stored cannot be read.
    Damaged(String),
}

impl fmt::Display for StoreError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Busy => out.write_str("the store of events is busy: ask again"),
            Self::Refused(why) => write!(out, "the store of events refuses this: {why}"),
            Self::Failed(why) => write!(out, "the store of events fails: {why}"),
            Self::Damaged(why) => write!(out, "the store of events is damaged: {why}"),
        }
    }
}

impl std::error::Error for StoreError {}

impl From<rusqlite::Error> for StoreError {
    fn from(error: rusqlite::Error) -> Self {
        match error.sqlite_error_code() {
            Some(ErrorCode::NotADatabase | ErrorCode::DatabaseCorrupt) => {
                Self::Damaged(error.to_string())
            }
            Some(_) | None => Self::Failed(error.to_string()),
        }
    }
}

impl From<io::Error> for StoreError {
    fn from(error: io::Error) -> Self {
        Self::Failed(error.to_string())
    }
}

impl From<serde_json::Error> for StoreError {
    fn from(error: serde_json::Error) -> Self {
        Self::Failed(error.to_string())
    }
}
