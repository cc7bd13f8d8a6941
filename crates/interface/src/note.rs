//! What an application adds to the story of a call. Each note becomes an event of the feed.

use serde::{Deserialize, Serialize};

/// A step on the way of a call, such as a menu or a queue.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Waypoint {
    /// What the call has passed, such as `menu`.
    pub kind: String,
    /// The name or number of that.
    pub name: String,
    /// What came of it, such as `key 2`.
    pub outcome: Option<String>,
    /// How long the caller has waited there.
    pub waited_ms: Option<u64>,
}

impl Waypoint {
    /// The call has reached something of this kind and name.
    pub fn new(kind: impl Into<String>, name: impl Into<String>) -> Self {
        Self { kind: kind.into(), name: name.into(), ..Self::default() }
    }

    /// Says what came of it.
    #[must_use]
    pub fn outcome(self, outcome: impl Into<String>) -> Self {
        Self { outcome: Some(outcome.into()), ..self }
    }

    /// Says how long the caller has waited there.
    #[must_use]
    pub fn waited_ms(self, waited_ms: u64) -> Self {
        Self { waited_ms: Some(waited_ms), ..self }
    }
}

/// A message that a caller has left.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MessageLeft {
    /// The URI of the user whom it is for.
    pub mailbox: String,
    /// The key of the recording in the storage.
    pub recording: String,
    /// The caller, as that user may see it.
    pub from: String,
    /// The length of the message.
    pub duration_ms: u64,
}
