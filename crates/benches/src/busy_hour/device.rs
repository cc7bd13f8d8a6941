//! The write operations and flushes of the block device that holds the hosts' files.
//!
//! Linux counts them for a whole device, so they include all hosts and every other process of the
//! machine. The fields are those of the kernel's `Documentation/block/stat.rst`.

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use nix::sys::stat::{major, minor};

const WRITES_FIELD: usize = 4;
/// Linux has this field since version 5.5.
const FLUSHES_FIELD: usize = 15;

/// A block device, by the file with its counters.
pub(super) struct Device(PathBuf);

/// The operations that a device has completed.
#[derive(Clone, Copy)]
pub(super) struct Operations {
    pub(super) writes: u64,
    pub(super) flushes: u64,
}

impl Device {
    /// Fails for a file system that names no block device, such as tmpfs, overlayfs or Btrfs.
    pub(super) fn holding(files: &Path) -> Result<Self, String> {
        let metadata = files.metadata().map_err(|error| format!("{}: {error}", files.display()))?;
        let number = metadata.dev();
        let mut folder =
            PathBuf::from(format!("/sys/dev/block/{}:{}", major(number), minor(number)));
        // A partition counts no flushes, so its disk is read.
        if folder.join("partition").exists() {
            folder.push("..");
        }
        let device = Self(folder.join("stat"));
        device.operations()?;
        Ok(device)
    }

    pub(super) fn operations(&self) -> Result<Operations, String> {
        let file = self.0.display();
        let text = std::fs::read_to_string(&self.0).map_err(|error| format!("{file}: {error}"))?;
        Operations::parse(&text).ok_or_else(|| format!("{file} does not count flushes"))
    }
}

impl Operations {
    fn parse(text: &str) -> Option<Self> {
        let fields = Vec::from_iter(text.split_whitespace());
        let writes = fields.get(WRITES_FIELD)?.parse().ok()?;
        let flushes = fields.get(FLUSHES_FIELD)?.parse().ok()?;
        Some(Self { writes, flushes })
    }

    pub(super) fn since(self, earlier: Self) -> Self {
        Self {
            writes: self.writes.saturating_sub(earlier.writes),
            flushes: self.flushes.saturating_sub(earlier.flushes),
        }
    }
}
