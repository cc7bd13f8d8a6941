//! `[test]`: faults that tests may ask for.

use serde::Deserialize;

/// `[test]`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Test {
    /// `POST /v1/test/forget` removes a dormant record.
    pub allow_forget: bool,
    /// The other faults of this table are wanted.
    pub allow_faults: bool,
    /// The application panics over messages that carry this header.
    pub panic_on: Option<String>,
    /// A callback sleeps for as many milliseconds as this header of a request says.
    pub block_on: Option<String>,
}
