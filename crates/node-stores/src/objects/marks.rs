//! How far two mirrored folders have come with each other, by which one that has gone back is found.
//!
//! A deletion is forgotten after an hour, so a folder from an older snapshot would bring deleted
//! objects back. Each folder therefore stores up to which time its mirror has confirmed all its
//! versions, and the mirror stores that too. A folder that then names an earlier time has gone back.
//! What it has from before that time and its mirror lacks has been deleted since.

use std::io;
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::folder::Version;

const FILE: &str = ".marks";

/// The mirror has had each version of a folder from before a time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Mark {
    /// Tells the folder from one that has replaced it.
    pub(super) folder: [u8; 16],
    pub(super) before_ms: u64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Marks {
    /// It is on the disk before the mirror hears it.
    pub(super) own: Mark,
    /// The last one that this folder is known to have deserved.
    pub(super) of_mirror: Mark,
}

impl Marks {
    /// A folder without a readable file counts as a new one, so nothing is deleted for it.
    pub(super) fn read(root: &Path) -> io::Result<Self> {
        let bytes = std::fs::read(root.join(FILE)).unwrap_or_default();
        if let Ok(marks) = serde_json::from_slice(&bytes) {
            return Ok(marks);
        }
        let own = Mark { folder: super::legacy::random()?, before_ms: 0 };
        Ok(Self { own, of_mirror: Mark::default() })
    }

    pub(super) fn write(&self, root: &Path) -> io::Result<()> {
        node_base::files::atomic::write(&root.join(FILE), serde_json::to_vec(self)?)
    }

    /// Whether this folder has once had a version that a mirror with the mark `told` offers, and
    /// that mirror has gone back since.
    pub(super) fn is_from_the_past(&self, told: Mark, version: Version) -> bool {
        let known = self.of_mirror;
        let has_gone_back = told.folder == known.folder && told.before_ms < known.before_ms;
        has_gone_back && version.ms < told.before_ms
    }
}
