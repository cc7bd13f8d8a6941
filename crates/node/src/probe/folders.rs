//! Tries whether this user can write where a configuration keeps files.

use std::path::Path;
use std::{fs, io};

use node_config::{Config, Role};

use super::Notes;

pub(super) fn try_all(config: &Config, notes: &mut Notes<'_>) {
    let mut note = |key: &str, path: &Path, tried: io::Result<()>| {
        if let Err(error) = tried {
            let what = format!("{} cannot be written: {error}", path.display());
            notes.obstacle(key, what, "make its folder, and give it to the server's user".into());
        }
    };
    let keeps_files = config.role.has_tier() || config.role == Role::Balancer;
    let data_dir = config.site.data_dir.as_deref().filter(|_| keeps_files);
    if let Some(folder) = data_dir {
        note("site.data_dir", folder, try_to_make(folder));
    }
    if let Some(folder) = config.storage.as_ref().and_then(|storage| storage.folder.as_deref()) {
        note("storage.folder", folder, try_to_make(folder));
    }
    if let Some(folder) = config.events.as_ref().and_then(|events| events.folder.as_deref()) {
        note("events.folder", folder, try_to_make(folder));
    }
    if let Some(file) = config.accounting.as_ref().map(|accounting| &accounting.file) {
        // A start makes `data_dir`, but no folder for this file.
        let folder = file.parent().unwrap_or(file);
        if file.is_file() {
            note(
                "accounting.file",
                file,
                node_base::files::private::options().append(true).open(file).map(drop),
            );
        } else if data_dir.is_none_or(|data_dir| !data_dir.starts_with(folder) || folder.exists()) {
            note("accounting.file", file, try_to_write(folder));
        }
    }
}

/// A folder that does not exist yet is made in the nearest one that does.
fn try_to_make(folder: &Path) -> io::Result<()> {
    let folder = std::path::absolute(folder)?;
    try_to_write(folder.ancestors().find(|above| above.exists()).unwrap_or(&folder))
}

fn try_to_write(folder: &Path) -> io::Result<()> {
    let probe = folder.join(format!(".check-{}", std::process::id()));
    node_base::files::private::options().write(true).create_new(true).open(&probe)?;
    fs::remove_file(probe)
}
