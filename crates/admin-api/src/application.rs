//! The applications of a process, and the answer to an event that a program tells one of them.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// `GET /v1/applications`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ApplicationsReply {
    /// The site of the process.
    pub site: u16,
    /// Those that take calls are in the order in which a request passes them.
    pub applications: Vec<Application>,
}

/// One application, with what it did in this process since the start.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Application {
    /// Its name.
    pub name: String,
    /// `rust`, `http`, `servlet` or `built_in`; empty if it is missing.
    pub kind: String,
    /// Whether it takes calls.
    pub state: ApplicationState,
    /// Its version; over HTTP, those that its servers last answered with.
    pub versions: Vec<String>,
    /// Calls in which it began to take part.
    pub calls: u64,
    /// What went wrong, by kind.
    pub errors: BTreeMap<String, u64>,
    /// The latest of these, with the id of its call.
    pub last_error: Option<String>,
    /// Its slowest callback, or the slowest answer of its servers.
    pub slowest_us: u64,
    /// Its callbacks in this process.
    pub callbacks: Callbacks,
    /// Events that programs told it here, by the HTTP status of the answer.
    pub told: BTreeMap<u16, u64>,
}

/// The callbacks of an application that runs in the engine.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Callbacks {
    /// Callbacks that have returned.
    pub count: u64,
    /// The time that they took together.
    pub total_us: u64,
    /// Those that ran for more than half a second.
    pub slow: u64,
    /// Those over which an engine was given up.
    pub stuck: u64,
    /// Of these, the ones that have not returned yet.
    pub abandoned: u64,
}

/// Whether an application takes calls.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ApplicationState {
    /// It takes new calls.
    #[default]
    Active,
    /// It only finishes the calls that it has.
    Retired,
    /// Calls have named it, and this process lacks it.
    Missing,
}

impl ApplicationState {
    /// The word in JSON.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Active => "active",
            Self::Retired => "retired",
            Self::Missing => "missing",
        }
    }
}

/// `POST /v1/applications/NAME/KEY`: the event is stored.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ToldReply {
    /// The id of the call that has it.
    pub call: String,
    /// Its `Idempotency-Key` was known, so that nothing was done again.
    pub repeated: bool,
    /// The backup site was to have it before this answer, but is away or slow.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unprotected: bool,
}
