//! `[accounting]`: where CDRs are written.

use std::path::PathBuf;

use serde::Deserialize;

/// `[accounting]`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Accounting {
    /// Of this process alone.
    pub file: PathBuf,
    /// A file that has grown to this is set aside under a name with the moment.
    #[serde(default = "rotate_bytes")]
    pub rotate_bytes: u64,
}

fn rotate_bytes() -> u64 {
    64 << 20
}
