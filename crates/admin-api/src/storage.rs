//! The folder of recordings, and the boxes of voicemail.

use serde::{Deserialize, Serialize};

/// The folder of `[storage]`, as the process that keeps it sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct StorageStatus {
    /// Objects in it.
    pub objects: u64,
    /// Their bytes.
    pub bytes: u64,
    /// The bound `storage.objects_max`.
    pub objects_max: u64,
    /// The bound `storage.bytes_max`.
    pub bytes_max: u64,
    /// Deletions that are remembered.
    pub deletions: u64,
    /// Objects and deletions that the mirror is not known to have.
    pub at_risk: u64,
    /// The address of the mirror, if there is one.
    pub mirror: Option<String>,
    /// Why the last request to the mirror failed; absent if it did not.
    pub mirror_trouble: Option<String>,
    /// Objects that were refused for lack of room.
    pub full: u64,
    /// Other errors of the disk.
    pub failed: u64,
    /// Connections that did not prove the secret, or were too many.
    pub turned_away: u64,
}

/// The store of events on the disk of an engine.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct EventsStatus {
    /// The size of the event store.
    pub bytes: u64,
    /// The bound `events.bytes_max`.
    pub bytes_max: u64,
    /// The time from its oldest event to its newest.
    pub held_ms: u64,
    /// The setting `events.keep_days`.
    pub keep_days: u64,
}

/// Answer to `GET /v1/voicemail/{user}`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct VoicemailReply {
    /// Whether the user has recorded a greeting.
    pub has_greeting: bool,
    /// The messages, the oldest one first.
    pub messages: Vec<VoicemailMessage>,
}

/// A message in a box.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct VoicemailMessage {
    /// Its name in the routes below the box.
    pub id: String,
    /// The user or number that the caller gave; a long one is cut.
    pub from: String,
    /// When it was left, in milliseconds of the Unix clock.
    pub left_ms: u64,
    /// Bytes of its WAV file.
    pub bytes: u64,
    /// Whether the user has heard it.
    pub heard: bool,
    /// Whether the folder of the other site is not known to have it.
    pub at_risk: bool,
}
