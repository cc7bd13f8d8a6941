//! `[accounting]`: where CDRs are written.

use std::num::{NonZeroU16, NonZeroU64};
use std::path::PathBuf;

use serde::Deserialize;

/// `[accounting]`.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Accounting {
    /// A file for this process alone; created if it does not exist.
    pub file: PathBuf,
    /// A file of this size is renamed, with the time in its name. At least 4096.
    #[serde(default = "rotate_bytes")]
    pub rotate_bytes: u64,
    /// Files are renamed daily, and deleted so many days after that. Default: they stay.
    pub keep_days: Option<NonZeroU16>,
    /// The oldest renamed files are deleted while all files, with the copies of other sites, have
    /// more bytes. Default: they stay.
    pub bytes_max: Option<NonZeroU64>,
}

fn rotate_bytes() -> u64 {
    64 << 20
}
