//! Switches: small objects that a feature code or the API sets, a lamp shows, and a destination
//! tests (decision 65).
//!
//! A switch of the office has a plain name, such as `night`. A switch of a user is named
//! `FEATURE.USER`, such as `pause.11`, and is off until somebody sets it.

mod wish;

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value;
use sip_message::Uri;

pub use crate::call_back::EMERGENCY;
use crate::{Kind, Object, Office};
pub use wish::Wish;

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
/// No call rings the phones of the user.
pub const DND: Personal = Personal { word: "dnd", code: "*76" };
/// Every switch that each user has.
pub const PERSONAL: &[Personal] = &[FORWARD, LOGIN, PAUSE, DND];

/// The feature and the user in the name of a user's switch.
#[must_use]
pub fn personal(name: &str) -> Option<(Personal, &str)> {
    let (word, user) = name.split_once('.')?;
    Some((*PERSONAL.iter().find(|feature| feature.word == word)?, user))
}

/// Whether a switch of this name can be set before anybody has made its object.
#[must_use]
pub fn needs_no_making(name: &str) -> bool {
    name == EMERGENCY || personal(name).is_some()
}

/// How a switch stands.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Position {
    /// Whether it is on.
    pub on: bool,
    /// The destination of a forward. It is kept while the switch is off.
    pub to: Option<String>,
    /// When the switch is to be turned off.
    pub until_ms: Option<u64>,
    /// See [`Object::changed_ms`].
    pub changed_ms: u64,
}

impl Position {
    /// Reads the object of a switch.
    #[must_use]
    pub fn of(object: &Object) -> Self {
        let fields = &object.fields;
        Self {
            on: object.is_on(),
            to: fields.get("to").and_then(Value::as_str).map(Into::into),
            until_ms: fields.get("until_ms").and_then(Value::as_u64),
            changed_ms: object.changed_ms,
        }
    }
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
    /// The switches of an office with this first domain.
    #[must_use]
    pub fn of(office: &Office, domain: &str) -> Self {
        let objects = office.of_kind(Kind::Switch);
        let positions = objects.map(|(name, object)| (name.clone(), Position::of(object)));
        Self { domain: domain.into(), positions: Arc::new(positions.collect()) }
    }

    /// Whether the switch of this name counts as on for a call.
    #[must_use]
    pub fn is_on(&self, name: &str) -> bool {
        self.in_effect(name).is_some()
    }

    /// The switch of the user with this URI, if it counts as on for a call.
    #[must_use]
    pub fn of_user(&self, feature: Personal, uri: &str) -> Option<&Position> {
        // Most offices are spared the parsing.
        if self.positions.is_empty() {
            return None;
        }
        self.in_effect(&self.name_of(feature, uri)?)
    }

    /// Whether a group or a queue may ring the member with this URI now.
    #[must_use]
    pub fn is_available(&self, uri: &str, needs_login: bool) -> bool {
        let is_on = |feature| self.of_user(feature, uri).is_some();
        let is_present = !needs_login || is_on(LOGIN);
        is_present && !is_on(PAUSE) && !is_on(DND)
    }

    fn in_effect(&self, name: &str) -> Option<&Position> {
        // An emergency call must close no schedule.
        if name == EMERGENCY {
            return None;
        }
        self.positions.get(name).filter(|position| position.on)
    }

    /// The name and the domain of the user whose switch this is.
    #[must_use]
    pub fn owner_of<'a>(&'a self, name: &'a str) -> Option<(&'a str, &'a str)> {
        let (_, user) = personal(name)?;
        Some(user.rsplit_once('~').unwrap_or((user, &self.domain)))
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
