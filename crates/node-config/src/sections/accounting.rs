//! `[accounting]`: where CDRs are written.

use std::path::PathBuf;

use serde::Deserialize;

/// `[accounting]`.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Accounting {
    /// A file for this process alone; created if it does not exist.
    pub file: PathBuf,
    /// A file of this size is renamed, with the time in its name; none is ever removed. At least
    /// 4096.
    #[serde(default = "rotate_bytes")]
    pub rotate_bytes: u64,
}

fn rotate_bytes() -> u64 {
    64 << 20
}
