//! How far a reader has read each log. Clients treat its text as opaque.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use super::Span;

/// The first part of the text, which names its form.
const FORM: &str = "v1";
/// The last part. Without it, a text that was cut short could pass for an earlier cursor.
const END: &str = ".z";

/// A position for each log. A log that it does not name has not been read at all.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct Cursor(BTreeMap<String, u64>);

/// A text is not a cursor.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NoCursor;

impl Cursor {
    /// The cursor of a reader who has read all of these parts.
    #[must_use]
    pub fn through(spans: &[Span]) -> Self {
        let mut cursor = Self::default();
        for span in spans {
            cursor.advance(&span.log, span.through);
        }
        cursor
    }

    /// The last position of the log that has been read.
    #[must_use]
    pub fn position(&self, log: &str) -> u64 {
        self.0.get(log).copied().unwrap_or(0)
    }

    /// Moves the position of a log, but never back.
    pub fn advance(&mut self, log: &str, position: u64) {
        if position > self.position(log) {
            self.0.insert(log.to_owned(), position);
        }
    }

    pub(super) fn forget(&mut self, log: &str) {
        self.0.remove(log);
    }

    /// Whether it has read all that the other cursor has.
    #[must_use]
    pub fn covers(&self, other: &Self) -> bool {
        self.is_within(other, 0)
    }

    /// Whether it lacks no more of each of the other cursor's logs than its last `ms`.
    #[must_use]
    pub fn is_within(&self, other: &Self, ms: u64) -> bool {
        other.0.iter().all(|(log, end)| self.position(log) >= end.saturating_sub(ms * 1_000))
    }

    /// The logs that it names.
    pub fn logs(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }
}

impl fmt::Display for Cursor {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(FORM)?;
        for (log, position) in &self.0 {
            write!(out, ".{log}_{position:x}")?;
        }
        out.write_str(END)
    }
}

impl FromStr for Cursor {
    type Err = NoCursor;

    fn from_str(text: &str) -> Result<Self, NoCursor> {
        let mut parts = text.strip_suffix(END).ok_or(NoCursor)?.split('.');
        if parts.next() != Some(FORM) {
            return Err(NoCursor);
        }
        let mut cursor = Self::default();
        for part in parts {
            let (log, position) = part.split_once('_').ok_or(NoCursor)?;
            if !log.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-') {
                return Err(NoCursor);
            }
            cursor.advance(log, u64::from_str_radix(position, 16).map_err(|_| NoCursor)?);
        }
        Ok(cursor)
    }
}

impl From<Cursor> for String {
    fn from(cursor: Cursor) -> Self {
        cursor.to_string()
    }
}

impl TryFrom<String> for Cursor {
    type Error = NoCursor;

    fn try_from(text: String) -> Result<Self, NoCursor> {
        text.parse()
    }
}

impl fmt::Display for NoCursor {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("this is no cursor: give the whole `cursor` of an earlier page")
    }
}

impl std::error::Error for NoCursor {}
