//! The conditions of RFC 9110 §13.1 for a change of a user. A PUT has all settings, so without a
//! condition it undoes what was changed since they were read, and brings a removed user back.

use admin_api::{UserLine, UserSettings};
use axum::http::HeaderMap;
use node_config::source::applied::digest;
use serde_json::json;

use crate::admin::Refusal;
use crate::admin::objects::{if_absent, if_match};

/// The version of a user is a digest of its settings, because a file of users has no versions.
pub(super) fn etag(settings: &UserSettings) -> String {
    digest(&json!(settings).to_string())
}

/// What a change expects of its user.
pub(super) enum Condition {
    Absent,
    Present,
    Version(String),
}

impl Condition {
    pub(super) fn of(headers: &HeaderMap) -> Result<Option<Self>, Refusal> {
        match (if_match(headers), if_absent(headers)?) {
            (None, false) => Ok(None),
            (None, true) => Ok(Some(Self::Absent)),
            (Some(any), false) if any == "*" => Ok(Some(Self::Present)),
            (Some(version), false) => Ok(Some(Self::Version(version))),
            (Some(_), true) => Err(Refusal::bad("it cannot both match and be absent".into())),
        }
    }

    /// Refuses the change with 412 unless the user is as expected.
    pub(super) fn check(&self, user: &str, found: Option<&UserLine>) -> Result<(), Refusal> {
        let error = match (self, found) {
            (Self::Absent, Some(_)) => format!("`{user}` exists already"),
            (Self::Present | Self::Version(_), None) => format!("there is no user `{user}`"),
            (Self::Version(read), Some(found)) if *read != etag(&found.settings) => {
                format!("`{user}` has changed since it was read")
            }
            (Self::Absent, None) | (Self::Present | Self::Version(_), Some(_)) => return Ok(()),
        };
        Err(Refusal { status: 412, error })
    }
}
