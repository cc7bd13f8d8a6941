//! The copy of a file that `rehome apply` has sent, which a process keeps for its next start.
//!
//! `rehome apply` never overwrites a process's own configuration file, which is often read-only. A
//! comment in the copy holds the digest of that file. The copy is used instead of the file for as
//! long as the digest matches, that is, until somebody changes the file.

use std::fs;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use node_base::files::atomic::{self, Draft};
use sha2::{Digest as _, Sha256};

use super::Source;
use crate::mistake::Mistake;
use crate::secrets::Secret;

/// Begins the last line of a copy, where it moves no other line.
const MARK: &str = "# `rehome apply` sent this in place of the file with the SHA-256 ";

/// The SHA-256 of a text, in hexadecimal digits.
pub fn digest(text: &str) -> String {
    Sha256::digest(text).iter().map(|byte| format!("{byte:02x}")).collect()
}

/// The copy of one process, which need not exist.
pub struct Applied {
    /// Where the copy is, or would be.
    pub path: PathBuf,
    /// The line by which the copy names the own file of the process as that is now.
    mark: String,
}

impl Applied {
    /// It lies in the `data_dir` that the own file names, or else in the working directory.
    pub fn of(own: &Source) -> Self {
        let values = own.values().unwrap_or_default();
        let folder = values.get("site").and_then(|site| site.get("data_dir")?.as_str());
        let stem = own.path.file_stem().unwrap_or_default().to_string_lossy();
        let name = own.process.as_deref().or(own.role.map(|role| role.as_str()));
        let name = name.map(|name| format!("-{name}")).unwrap_or_default();
        let path = Path::new(folder.unwrap_or(".")).join(format!("applied-{stem}{name}.toml"));
        Self { path, mark: format!("{MARK}{}", digest(&own.text.0)) }
    }

    /// The copy if it counts, or else `own`.
    pub fn or_own(own: Source) -> Result<Source, Mistake> {
        let Self { path, mark } = Self::of(&own);
        if !path.is_file() {
            return Ok(own);
        }
        let Secret(text) = Source::read(&path)?.text;
        let counts = text.lines().rfind(|line| line.starts_with(MARK)) == Some(mark.as_str());
        Ok(if counts { Source { path, text: Secret(text), ..own } } else { own })
    }

    fn folder(&self) -> &Path {
        self.path.parent().unwrap_or(Path::new("."))
    }

    /// Writes `text` beside the copy, so that a full disk is met before anything has changed.
    pub fn stage(&self, text: &str) -> io::Result<()> {
        let whole = format!("{text}\n{}\n", self.mark);
        if whole.len() as u64 > super::FILE_BYTES_MAX {
            return Err(io::Error::other("it would have more than 1 MiB"));
        }
        node_base::files::private::create_folder(self.folder())?;
        Draft::beside(&self.path).stage(|file| file.write_all(whole.as_bytes())).map(drop)
    }

    /// Replaces the copy with the staged text.
    pub fn keep(&self) -> io::Result<()> {
        Draft::beside(&self.path).commit()
    }

    /// Removes the staged text.
    pub fn unstage(&self) {
        Draft::beside(&self.path).discard();
    }

    /// Removes the copy, which would count again if the own file were changed back. Says whether
    /// there was one.
    pub fn forget(&self) -> io::Result<bool> {
        if !self.path.is_file() {
            return Ok(false);
        }
        fs::remove_file(&self.path)?;
        atomic::sync_folder_of(&self.path).map(|()| true)
    }
}
