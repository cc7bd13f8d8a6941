//! Switches: small objects that a feature code or the API sets, a lamp shows, and a destination
//! tests (decision 65).
//!
//! A switch of the office has a plain name, such as `night`. A switch of a user is named
//! `FEATURE.USER`, such as `pause.11`, and is off until somebody sets it.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use sip_message::Uri;

/// A switch that each user has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Personal {
    /// What the names of these switches begin with.
    pub word: &'static str,
    /// The feature code, unless the file names another one.
    pub code: &'static str,
}

/// All calls for the user go to the destination of the switch.
pub const FORWARD: Personal = Personal { word: "forward", code: "*72" };
/// The user is logged in as an agent.
pub const LOGIN: Personal = Personal { word: "login", code: "*45" };
/// Groups and queues leave the user out for now.
pub const PAUSE: Personal = Personal { word: "pause", code: "*46" };
/// Every switch that each user has.
pub const PERSONAL: &[Personal] = &[FORWARD, LOGIN, PAUSE];

/// How a switch stands.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Position {
    /// Whether it is on.
    pub on: bool,
    /// The destination of a forward. It is kept while the switch is off.
    pub to: Option<String>,
    /// The version of its object; empty if there is none yet.
    pub version: String,
}

/// The switches of one office, as they stood when the office was put in force.
#[derive(Clone, Debug, Default)]
pub struct Switches {
    /// The first domain of the office, which the names of switches leave out.
    pub domain: String,
    /// The switches by their names.
    pub positions: Arc<BTreeMap<String, Position>>,
}

impl Switches {
    /// Whether the switch of this name is there and on.
    #[must_use]
    pub fn is_on(&self, name: &str) -> bool {
        self.positions.get(name).is_some_and(|position| position.on)
    }

    /// The switch of the user with this URI, if it is on.
    #[must_use]
    pub fn of_user(&self, feature: Personal, uri: &str) -> Option<&Position> {
        // Most offices are spared the parsing.
        if self.positions.is_empty() {
            return None;
        }
        self.positions.get(&self.name_of(feature, uri)?).filter(|position| position.on)
    }

    /// Whether a group or a queue may ring the member with this URI now.
    #[must_use]
    pub fn is_available(&self, uri: &str, needs_login: bool) -> bool {
        let is_present = !needs_login || self.of_user(LOGIN, uri).is_some();
        is_present && self.of_user(PAUSE, uri).is_none()
    }

    /// The name of a switch of the user with this URI.
    #[must_use]
    pub fn name_of(&self, feature: Personal, uri: &str) -> Option<String> {
        let uri: Uri = uri.parse().ok()?;
        let user = String::from_utf8_lossy(&uri.decoded_user()?).into_owned();
        let domain = uri.host()?.to_string().to_ascii_lowercase();
        if domain == self.domain && !user.contains('~') {
            return Some(format!("{}.{user}", feature.word));
        }
        Some(format!("{}.{user}~{domain}", feature.word))
    }
}
