//! The two steps by which `rehome apply` changes the configuration of a running process.

use serde::{Deserialize, Serialize};

/// Body of `POST /v1/config/prepare`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConfigOrder {
    /// The whole file.
    pub text: String,
    /// The name of the process in a site file; absent for the file of one process.
    #[serde(default)]
    pub process: Option<String>,
    /// The file is only checked and compared.
    #[serde(default)]
    pub dry_run: bool,
}

/// Body of `POST /v1/config/commit` and `POST /v1/config/abort`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConfigTicket {
    /// What the process gave when it prepared the file.
    pub ticket: String,
}

/// What a process says of a file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ConfigReply {
    /// The file is prepared, and this commits or aborts it.
    pub ticket: Option<String>,
    /// With any of these, nothing is prepared.
    pub mistakes: Vec<ConfigNote>,
    /// What an operator should know of the keys that differ. They have no remedy.
    pub warnings: Vec<ConfigNote>,
    /// How the file differs from what the process runs with.
    pub differences: Vec<ConfigDifference>,
    /// Where it keeps the file for its next start; absent if its own file is the same.
    pub kept_in: Option<String>,
}

/// A mistake in a file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ConfigNote {
    /// From 1; 0 when it is the whole file.
    pub line: u64,
    /// What is wrong.
    pub what: String,
    /// What to do about it.
    pub remedy: String,
}

/// One key that differs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ConfigDifference {
    /// With dots. An entry of a list stands in it by its name, or else by `#` and its number.
    pub key: String,
    /// Its line in the new file, or that of its section; 0 if both are gone.
    pub line: u64,
    /// The running value as TOML; absent for a new key. Secrets are not shown.
    pub before: Option<String>,
    /// The new value; absent for a key that is gone.
    pub after: Option<String>,
    /// The new value counts only after the process has started again.
    pub needs_restart: bool,
}

/// Answer to `GET /v1/settings`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SettingsReply {
    /// By bucket, or by user and key of the configuration where buckets were named.
    pub digests: std::collections::BTreeMap<String, String>,
}
