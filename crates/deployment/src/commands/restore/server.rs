//! Restores the archive of a single server, whose files all go back to where they were.
//!
//! It deletes nothing. Another configuration, other users and another directory are moved aside,
//! and any other file that exists stays, since it may be the system's.

use std::fs;
use std::path::Path;

use cli::progress::Progress;
use node_stores::directory::Store;
use serde_json::json;

use super::saved::{lacks, refuse_to_mix, sync_disk_of, unpack_stores};
use super::{Arguments, revoked_tokens_warning};
use crate::archive::{self, Archive, Entry, Server};
use crate::commands::Report;
use crate::{About as _, Outcome, gaps};

struct Restoring {
    is_dry_run: bool,
    /// What has become of each file.
    lines: Vec<String>,
}

pub(super) fn restore(
    archive: &Archive,
    server: &Server,
    arguments: &Arguments,
) -> Outcome<Report> {
    let is_dry_run = arguments.dry_run;
    let places = &archive.head.places;
    if let Some(data_dir) = &places.data_dir
        && node_stores::start_count::last(data_dir) > 0
    {
        return Err(format!(
            "a server has run here, and a restore deletes nothing\n  remedy: stop it, and move {} \
             away. To take single changes back, use `rehome undo`",
            data_dir.display()
        ));
    }
    refuse_to_mix(archive, places)?;
    let mut progress = Progress::new();
    let mut job = Restoring { is_dry_run, lines: Vec::new() };
    // The server's own stores come first, so that their folders get its account as their owner.
    if let Some(folder) = &places.directory {
        let file = folder.join(node_stores::directory::FILE);
        archive.for_each(archive::DIRECTORY, &progress, |_, entry| job.replace(&file, entry))?;
    }
    let unpacked =
        (!is_dry_run).then(|| unpack_stores(archive, places, &mut progress)).transpose()?;
    archive.for_each(archive::FILES, &progress, |name, entry| {
        let target = Path::new("/").join(name);
        let is_own = target == server.config || server.users.contains(&target);
        if is_own || target.symlink_metadata().is_err() {
            return job.replace(&target, entry);
        }
        job.lines.push(format!("{} exists, and stays as it is", target.display()));
        Ok(())
    })?;
    let mut lines = job.lines;
    let Some(unpacked) = unpacked else {
        let stores = [&places.storage, &places.events, &places.cdrs].into_iter().flatten();
        lines.extend(stores.map(|path| format!("{} would be restored", path.display())));
        let json = json!({ "outcome": "dry_run", "files": lines });
        return Ok(Report { text: lines.join("\n") + "\nNothing was changed.", json, status: 0 });
    };
    let mut warnings = Vec::new();
    if let Some(folder) = &places.directory {
        let store = Store::open(folder)?;
        gaps::note_restore(&store, Some(&archive.head), &[places.site].into())?;
        if !arguments.permits().tokens {
            warnings.extend(revoked_tokens_warning(&store.revoke_named_tokens()?));
        }
    }
    let json = json!({
        "config": server.config, "files": lines, "restored": unpacked, "warnings": warnings,
    });
    lines.extend(warnings.iter().map(|warning| format!("warning: {warning}")));
    if unpacked.kept_files > 0 {
        lines.push(format!("{} stored files and CDRs exist, and stay", unpacked.kept_files));
    }
    lines.push(format!(
        "Restored: {} stored files, {} events. {}\nSee that {} has this machine's addresses, and \
         start the server.",
        unpacked.stored_files,
        unpacked.events,
        lacks(archive),
        server.config.display()
    ));
    Ok(Report { text: lines.join("\n"), json, status: 0 })
}

impl Restoring {
    fn replace(&mut self, target: &Path, entry: &mut Entry<'_>) -> Outcome {
        let shown = target.display();
        if self.is_dry_run {
            self.lines.push(format!("{shown} would be restored"));
            return Ok(());
        }
        let now_ms = node_base::clock::wall_time().0;
        // SQLite would apply the journals of another database to the restored one.
        for journal in ["", "-wal", "-shm"] {
            let earlier = format!("{shown}{journal}");
            if Path::new(&earlier).symlink_metadata().is_ok() {
                let aside = format!("{shown}.before-{now_ms}{journal}");
                fs::rename(&earlier, &aside).about(&earlier)?;
                self.lines.push(format!("{earlier} was moved to {aside}"));
            }
        }
        entry.unpack(target).about(&shown)?;
        self.lines.push(format!("{shown} is restored"));
        sync_disk_of(target)
    }
}
