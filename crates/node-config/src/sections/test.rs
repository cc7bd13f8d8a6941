//! `[test]`: faults that tests may ask for.

use serde::Deserialize;

/// `[test]`.
#[derive(Clone, Debug, Default, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields, default)]
pub struct Test {
    /// Lets `POST /v1/test/forget` lose one dormant call, to see what happens then.
    pub allow_forget: bool,
    /// Without it, `panic_on` and `block_on` are refused.
    pub allow_faults: bool,
    /// The application panics over every message with this header, such as `"X-Panic"`.
    pub panic_on: Option<String>,
    /// Puts the application `block` in front of all others. Its callback sleeps for as many
    /// milliseconds as this header of a request says.
    pub block_on: Option<String>,
}
