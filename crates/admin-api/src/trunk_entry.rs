//! The trunks as they are configured, and changes of them: `/v1/trunks`.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// Answer to `GET /v1/trunks`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TrunksReply {
    /// The trunks in the configuration file, in its order.
    pub trunks: Vec<TrunkEntry>,
    /// Why they cannot be changed here.
    pub read_only: Option<String>,
    /// The trunks of all offices, from the file and from objects, in the order of their paths.
    pub in_force: Vec<crate::OfficeObject>,
}

/// One `[[trunk]]`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TrunkEntry {
    /// Its name.
    pub name: String,
    /// Whether it has a `password_file`.
    pub has_password: bool,
    /// Its other keys, as they are written, without those that name files.
    pub settings: Map<String, Value>,
}

/// Body of `PUT /v1/trunks/{name}`, which adds the trunk or changes it. It is deliberately not
/// `Debug`, because of the password.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct TrunkOrder {
    /// Keys of `[[trunk]]`. A null removes its key, and a key that is absent stays as it is.
    pub settings: Map<String, Value>,
    /// A new password. When absent, the present one stays.
    pub password: Option<String>,
}

/// Answer to `PUT` and `DELETE /v1/trunks/{name}`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TrunkChange {
    /// The configuration file.
    pub file: String,
    /// The keys that change.
    pub changes: Vec<KeyChange>,
    /// What works, and should be known.
    pub warnings: Vec<String>,
    /// Whether the change was made, and is no preview.
    pub written: bool,
}

/// One key of a trunk, with its values as TOML. A password is described, and never shown.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct KeyChange {
    /// The key.
    pub key: String,
    /// Its value now.
    pub before: Option<String>,
    /// Its value afterwards.
    pub after: Option<String>,
}
