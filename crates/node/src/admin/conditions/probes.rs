//! The conditions that no call shows in time, and that are therefore probed: disks and mixers.

use std::path::{Path, PathBuf};

use admin_api::MixerStatus;
use node_config::Config;

use super::{Condition as C, Found, alarm_if};

/// A disk is short below a tenth of its size, unless that is still this much.
const ENOUGH_BYTES: u64 = 2 << 30;
const ALARM_BYTES: u64 = 64 << 20;

pub(super) struct Disk {
    pub(super) folder: PathBuf,
    pub(super) free_bytes: u64,
    pub(super) bytes: u64,
}

/// The folders that the process writes to.
pub(super) fn folders(config: &Config) -> Vec<PathBuf> {
    let cdrs = config.accounting.as_ref().and_then(|it| std::path::absolute(&it.file).ok());
    let recordings = config.storage.as_ref().and_then(|it| it.folder.as_deref());
    let all = [config.site.data_dir.as_deref(), cdrs.as_deref().and_then(Path::parent), recordings];
    all.into_iter().flatten().map(Into::into).chain(config.folder_of_events()).collect()
}

/// Blocks for as long as a disk hangs. A file system is told once, by its first folder.
pub(super) fn measure(folders: Vec<PathBuf>) -> Vec<Disk> {
    let mut seen = std::collections::BTreeSet::new();
    let one = |folder: PathBuf| {
        let disk = nix::sys::statvfs::statvfs(&folder).ok()?;
        let block = disk.fragment_size();
        let (free_bytes, bytes) = (disk.blocks_available() * block, disk.blocks() * block);
        seen.insert((disk.filesystem_id(), bytes)).then_some(Disk { folder, free_bytes, bytes })
    };
    folders.into_iter().filter_map(one).collect()
}

pub(super) fn look(found: &mut Found, disks: &[Disk], mixers: &[MixerStatus], address: &str) {
    for disk in disks.iter().filter(|it| it.free_bytes < ENOUGH_BYTES.min(it.bytes / 10)) {
        let what = format!("is short of disk space for {}", disk.folder.display());
        let (free, size) = (disk.free_bytes >> 20, disk.bytes >> 20);
        let detail = format!("{free} of {size} MiB are free, at the process {address}.");
        found.say(C::DiskShort, alarm_if(disk.free_bytes < ALARM_BYTES), &what, detail);
    }
    let level = alarm_if(mixers.iter().all(|mixer| mixer.error.is_some()));
    for mixer in mixers {
        if let Some(why) = &mixer.error {
            found.say(C::MixerDown, level, &format!("cannot use the mixer {}", mixer.name), why);
        }
    }
}
