//! Restores the archive of a single server, whose files all go back to where they were.

use std::fs;
use std::path::Path;

use cli::progress::Progress;
use serde_json::json;

use super::saved::{lacks, sync_disk_of, unpack_stores};
use crate::archive::{self, Archive};
use crate::commands::Report;
use crate::{About as _, Outcome};

pub(super) fn restore(archive: &Archive, config: &Path, is_dry_run: bool) -> Outcome<Report> {
    let places = &archive.head.places;
    if let Some(data_dir) = &places.data_dir
        && node_stores::start_count::last(data_dir) > 0
    {
        return Err(format!(
            "a server has run here, and a restore deletes nothing\n  remedy: stop it, and move {} \
             away, with its users and its storage. `rehome undo` takes single changes back",
            data_dir.display()
        ));
    }
    let mut progress = Progress::new();
    let mut lines = unpack_files(archive, config, is_dry_run, &progress)?;
    if is_dry_run {
        let folders = [&places.directory, &places.storage, &places.events, &places.cdrs];
        let folders = folders.into_iter().flatten();
        lines.extend(folders.map(|path| format!("{} would be restored", path.display())));
        let json = json!({ "outcome": "dry_run", "files": lines });
        return Ok(Report { text: lines.join("\n") + "\nNothing was changed.", json, status: 0 });
    }
    if let Some(folder) = &places.directory {
        let file = folder.join(node_stores::directory::FILE);
        archive.for_each(archive::DIRECTORY, &progress, |_, entry| {
            if !entry.unpack(&file).about(file.display())? {
                lines.push(format!("{} exists, and stays as it is", file.display()));
            }
            Ok(())
        })?;
        sync_disk_of(folder)?;
    }
    let unpacked = unpack_stores(archive, places, &mut progress)?;
    let json = json!({ "config": config, "files": lines, "restored": unpacked });
    if unpacked.kept_files > 0 {
        lines.push(format!("{} stored files and CDRs exist, and stay", unpacked.kept_files));
    }
    lines.push(format!(
        "Restored: {} stored files, {} events. {}\nSee that {} has this machine's addresses, and \
         start the server.",
        unpacked.stored_files,
        unpacked.events,
        lacks(archive),
        config.display()
    ));
    Ok(Report { text: lines.join("\n"), json, status: 0 })
}

/// Unpacks the configuration and the files that it names. Returns a line for each.
fn unpack_files(
    archive: &Archive,
    config: &Path,
    is_dry_run: bool,
    progress: &Progress,
) -> Outcome<Vec<String>> {
    let mut lines = Vec::new();
    archive.for_each(archive::FILES, progress, |name, entry| {
        let target = Path::new("/").join(name);
        let shown = target.display();
        let exists = target.symlink_metadata().is_ok();
        if exists && target != config {
            lines.push(format!("{shown} exists, and stays as it is"));
            return Ok(());
        }
        if is_dry_run {
            lines.push(format!("{shown} would be restored"));
            return Ok(());
        }
        // The package has installed a configuration of its own.
        if exists {
            let earlier =
                target.with_added_extension(format!("before-{}", node_base::clock::wall_time().0));
            fs::rename(&target, &earlier).about(&shown)?;
            lines.push(format!("{shown} was moved to {}", earlier.display()));
        }
        entry.unpack(&target).about(&shown)?;
        lines.push(format!("{shown} is restored"));
        sync_disk_of(&target)
    })?;
    Ok(lines)
}
