//! The file of `rehome save`: a tar archive whose last entry is the SHA-256 of all before it.
//!
//! | entry | what it has |
//! |---|---|
//! | `backup.json` | the [`Head`] |
//! | `directory.sqlite` | users, objects, history; of a deployment also settings and applications |
//! | `offices.jsonl` | the users and objects again, for the console: a line for each office |
//! | `files/PATH` | of a single server: its configuration file, and the files that this names |
//! | `hosting.key` | the key that has sealed the hosted applications |
//! | `storage/KEY` | voicemail, recordings and prompts |
//! | `events/NUMBER` | a page of events |
//! | `cdrs/NAME` | a file of CDRs |
//! | `SHA256` | the sum |
//!
//! There is no list of the entries, so neither writing nor reading takes memory that grows.

mod reading;
mod writing;

use std::path::PathBuf;

use node_stores::events;
use serde::{Deserialize, Serialize};

pub(crate) use reading::{Archive, Entry};
pub(crate) use writing::Writer;

const FORMAT: u32 = 1;
const HEAD: &str = "backup.json";
pub(crate) const DIRECTORY: &str = "directory.sqlite";
pub(crate) const OFFICES: &str = "offices.jsonl";
pub(crate) const FILES: &str = "files/";
pub(crate) const HOSTING_KEY: &str = "hosting.key";
pub(crate) const STORAGE: &str = "storage/";
pub(crate) const EVENTS: &str = "events/";
pub(crate) const CDRS: &str = "cdrs/";
const SUM: &str = "SHA256";

/// What a backup says of itself.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Head {
    rehome_backup: u32,
    pub(crate) release: String,
    pub(crate) made_at_s: u64,
    /// Since when the disk had taken no events, if it was full or failing.
    pub(crate) failing_since_ms: Option<u64>,
    /// Whether another host may have had more.
    pub(crate) lacks_host: bool,
    /// Where the saving machine had the parts. A single server gets them back there.
    pub(crate) places: Places,
    /// `None` for a deployment.
    pub(crate) server: Option<Server>,
}

/// The files of a single server that a restore puts in the place of others.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Server {
    pub(crate) config: PathBuf,
    /// The file or the database of its users.
    pub(crate) users: Vec<PathBuf>,
}

impl Head {
    pub(crate) fn now(places: Places, server: Option<Server>) -> Self {
        let release = env!("CARGO_PKG_VERSION").into();
        Self {
            rehome_backup: FORMAT,
            release,
            made_at_s: crate::now_s(),
            failing_since_ms: places.directory.as_deref().and_then(events::failing_since_ms),
            lacks_host: false,
            places,
            server,
        }
    }

    /// Until when it has the calls of the machine that has made it.
    pub(crate) fn complete_until_ms(&self) -> u64 {
        self.failing_since_ms.unwrap_or(self.made_at_s * 1_000)
    }
}

/// The absolute paths of what a machine stores. Each is `None` if it has no such store.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Places {
    pub(crate) site: u16,
    pub(crate) data_dir: Option<PathBuf>,
    /// The folders of the directory, the storage and the events.
    pub(crate) directory: Option<PathBuf>,
    pub(crate) storage: Option<PathBuf>,
    pub(crate) events: Option<PathBuf>,
    /// The file to which CDRs are appended. The names of the others begin with its name.
    pub(crate) cdrs: Option<PathBuf>,
}

impl Places {
    /// The places of the data of a process that runs in `folder`.
    pub(crate) fn of(config: &node_config::Config, folder: &std::path::Path) -> Self {
        let whole = |path: Option<PathBuf>| path.map(|path| folder.join(path));
        let events = if config.has_events() { config.folder_of_events() } else { None };
        Self {
            site: config.site.id,
            data_dir: whole(config.site.data_dir.clone()),
            directory: whole(node_stores::directory::folder(config)),
            storage: whole(config.storage.as_ref().and_then(|storage| storage.folder.clone())),
            events: whole(events),
            cdrs: whole(config.accounting.as_ref().map(|accounting| accounting.file.clone())),
        }
    }

    /// The places of the data of a host with an edge, whose engine has this configuration.
    pub(crate) fn of_host(home: &crate::Home, engine: &node_config::Config) -> Self {
        let has_bucket = engine.storage.as_ref().is_some_and(|storage| storage.s3.is_some());
        let storage = (!has_bucket).then(|| home.path(crate::home::RECORDINGS));
        Self { storage, ..Self::of(engine, &home.path(crate::home::FILES)) }
    }
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

#[cfg(test)]
mod tests;
