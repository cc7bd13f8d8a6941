//! Why the container does not carry out an action.

use std::fmt;

use serde::{Deserialize, Serialize};

/// An action that was not carried out.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Refused {
    /// What a program can tell it by.
    pub kind: RefusedKind,
    /// A sentence that says what is wrong.
    pub reason: String,
}

/// The kinds of refusal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum RefusedKind {
    /// The leg has ended or was answered, and the application has yet to hear of it. This is no
    /// mistake, so it does not end the call.
    TooLate,
    /// No leg or service has this name.
    Unknown,
    /// The action does not fit the state of the call.
    NotNow,
    /// A name, URI, header or status is not valid.
    Invalid,
    /// A limit of the call is reached.
    Full,
}

impl Refused {
    /// A refusal; an application returns one of its own to end a call with a line in the log.
    pub fn new(kind: RefusedKind, reason: impl Into<String>) -> Self {
        Self { kind, reason: reason.into() }
    }
}

impl fmt::Display for Refused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.reason)
    }
}

impl std::error::Error for Refused {}
