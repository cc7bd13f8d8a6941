//! Releases 0.1 to 0.5 write the checksum of the file `start` as spaces and tabs behind the count.

use std::io;

use super::Folder;
use crate::start_count::{FILE, check_of, text_of};

/// Rewrites the file with a readable checksum. A damaged file is left for the count to report.
pub(super) fn convert(folder: &mut Folder) -> io::Result<()> {
    let Ok(Some(old)) = folder.read(FILE) else { return Ok(()) };
    match folder.number(FILE)? {
        Some(count) if old == old_text_of(count).as_bytes() => {
            folder.replace(FILE, text_of(count).as_bytes())
        }
        Some(_) | None => Ok(()),
    }
}

pub(super) fn old_text_of(count: u64) -> String {
    let check = check_of(count);
    let bits = check.bytes().flat_map(|byte| (0..8).map(move |bit| byte >> bit & 1));
    let blanks: String = bits.map(|bit| if bit == 0 { ' ' } else { '\t' }).collect();
    format!("{count}{blanks}\n")
}
