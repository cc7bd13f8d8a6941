//! Finds a program that a deployment's file names, among those that this host's root has allowed.
//!
//! The file reaches a host through the API, so it must not be able to name just any program.

use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

const MOVE_FOLDER: &str = "/etc/rehome/move";

/// Whether a text can only name a file in the folder itself.
pub fn is_name(name: &str) -> bool {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    !name.is_empty() && !name.starts_with('.') && name.bytes().all(is_plain)
}

/// The program of `deployment.move`, in `REHOME_MOVE_DIR` or else in `/etc/rehome/move`.
pub fn move_program(name: &str) -> io::Result<PathBuf> {
    let folder = std::env::var_os("REHOME_MOVE_DIR").unwrap_or_else(|| MOVE_FOLDER.into());
    let path = Path::new(&folder).join(name);
    let refusal = |why: &str| io::Error::other(format!("{} {why}", path.display()));
    if !is_name(name) {
        return Err(refusal("is not in the folder of allowed programs"));
    }
    for part in [&path, Path::new(&folder)] {
        let Ok(found) = part.metadata() else {
            return Err(refusal("is missing: install it as root"));
        };
        if found.uid() != 0 || found.mode() & 0o022 != 0 {
            return Err(refusal("and its folder must belong to root, and be writable by no other"));
        }
        if found.mode() & 0o111 == 0 {
            return Err(refusal("is not executable"));
        }
    }
    Ok(path)
}
