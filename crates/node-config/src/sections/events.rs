//! `[events]`: where the events of calls are stored, and for how long.

use std::num::NonZeroU16;
use std::path::PathBuf;

use serde::Deserialize;

use crate::file::File;

/// Below this size, the store would keep hardly any call.
pub(crate) const BYTES_MIN: u64 = 1 << 20;

/// `[events]`.
#[derive(Clone, Debug, Default, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Events {
    /// With `false`, calls leave no events: there is no feed, and nothing shows past calls.
    /// Default: `true`.
    pub enabled: Option<bool>,
    /// A folder for this process alone. Default: `events` in the host's folder or in `data_dir`.
    pub folder: Option<PathBuf>,
    /// Events are deleted after so many days. Default: `90`.
    pub keep_days: Option<NonZeroU16>,
    /// The oldest events are deleted when the store has this size, which is at least 1 MiB.
    /// Default: 4 GiB on a disk, and 8 MiB in memory.
    pub bytes_max: Option<u64>,
}

impl File {
    /// Whether calls leave events.
    #[must_use]
    pub fn has_events(&self) -> bool {
        self.events.as_ref().and_then(|events| events.enabled).unwrap_or(true)
    }

    /// The folder of an engine's events; `None` if they stay in memory.
    #[must_use]
    pub fn folder_of_events(&self) -> Option<PathBuf> {
        if let Some(folder) = self.events.as_ref().and_then(|events| events.folder.clone()) {
            return Some(folder);
        }
        if let Some(member) = &self.member {
            return Some(member.home.join("events"));
        }
        if self.role.has_tier() {
            return Some(self.site.data_dir.as_ref()?.join("events"));
        }
        // Several engines may name one `data_dir`, but each has its own file of CDRs.
        let file = &self.accounting.as_ref()?.file;
        Some(file.with_file_name(format!(".{}.events", file.file_name()?.display())))
    }
}
