//! The sources of users, as an engine sees them.

use serde::{Deserialize, Serialize};

/// A file or a database that users are read from.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DirectoryStatus {
    /// The path, or the URL without its options.
    pub source: String,
    /// Users that the engine knows from there.
    pub users: u64,
    /// Rows that cannot be used.
    pub left_out: u64,
    /// Time since the users were last seen to be up to date.
    pub age_ms: u64,
    /// Why the last reading failed; absent if it worked.
    pub trouble: Option<String>,
}
