//! `rehome export`, and its file: all that an operator would have to type again.

use std::io::{self, Read as _};
use std::path::Path;

use node_stores::directory::{Contents, Settings, Store, USER};
use node_stores::offices::Backup;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::Report;
use crate::home::Home;
use crate::proposal::Proposal;
use crate::{About as _, Outcome, drill};

const FORMAT: u32 = 1;
const EXPORT_BYTES_MAX: u64 = 4 << 30;

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Export {
    rehome_export: u32,
    pub(super) settings: Settings,
    pub(super) contents: Contents,
    pub(super) users: Vec<Value>,
    /// An export may have no objects.
    #[serde(default, skip_serializing_if = "Backup::is_empty")]
    pub(super) objects: Backup,
}

impl Export {
    pub(super) fn of(store: &Store) -> Outcome<Self> {
        let Proposal { settings, contents, .. } = Proposal::in_force(store)?;
        let mut users = Vec::new();
        for (user, row) in store.list(USER)? {
            if !user.starts_with(drill::NAME) {
                users.push(serde_json::from_str(&row).about(user)?);
            }
        }
        let objects = Backup::of(store.offices()?).with_notes(store)?;
        Ok(Self { rehome_export: FORMAT, settings, contents, users, objects })
    }

    pub(super) fn read(file: &Path) -> Outcome<Self> {
        let name = file.display();
        let text = read_export(file).about(&name)?;
        let read = serde_json::from_str(&text)
            .about(format!("{name} is no export of Rehome, and no backup"))?;
        match read {
            Self { rehome_export: FORMAT, .. } => Ok(read),
            Self { .. } => Err(format!("{name} is of a newer release of Rehome")),
        }
    }
}

pub(super) fn export(home: &Home, file: &Path) -> Outcome<Report> {
    let export = Export::of(&home.store()?)?;
    let count = export.users.len();
    let files = export.settings.files.len();
    let name = file.display();
    if file.symlink_metadata().is_ok_and(|it| !it.is_file()) {
        return Err(format!("{name} is no plain file: name one"));
    }
    let all = serde_json::to_vec_pretty(&export);
    node_base::files::atomic::write(file, all.about(&name)?).about(&name)?;
    let text = format!("{name} has the deployment's file, {files} other files and {count} users.");
    Ok(Report { text, json: json!({ "file": file, "files": files, "users": count }), status: 0 })
}

/// The bound keeps a disk image or a device that was named by mistake out of the host's memory.
fn read_export(path: &Path) -> io::Result<String> {
    let too_large = || io::Error::other("it has more than 4 GiB: name a file of `rehome export`");
    let file = std::fs::File::open(path)?;
    if file.metadata()?.len() > EXPORT_BYTES_MAX {
        return Err(too_large());
    }
    let mut bytes = Vec::new();
    if file.take(EXPORT_BYTES_MAX + 1).read_to_end(&mut bytes)? as u64 > EXPORT_BYTES_MAX {
        return Err(too_large());
    }
    connector::text_file::text(&bytes).map_err(|_| {
        io::Error::other("it is no backup as Rehome has written it: if it is compressed, expand it")
    })
}
