//! Who is in which conference.

use serde::{Deserialize, Serialize};

/// `GET /v1/conferences`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConferencesReply {
    /// The rooms that have somebody in them, by name. One that is moving is listed twice.
    pub rooms: Vec<ConferenceRoom>,
    /// The mixers that were asked.
    pub mixers: Vec<MixerStatus>,
}

/// A room at a mixer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConferenceRoom {
    /// Its name, which for a `[[conference]]` is its number.
    pub room: String,
    /// The name of the mixer.
    pub mixer: String,
    /// The address of each phone in it.
    pub members: Vec<String>,
}

/// A mixer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MixerStatus {
    /// Its name.
    pub name: String,
    /// The site at which it stands.
    pub site: Option<u16>,
    /// Why it could not be asked.
    pub error: Option<String>,
}
