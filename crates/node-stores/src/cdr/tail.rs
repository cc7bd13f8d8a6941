//! Reads the newest CDRs without the index, which may take long to build.

use std::fs::File;
use std::io::{self, Read as _, Seek as _, SeekFrom};
use std::path::{Path, PathBuf};

use admin_api::CdrLine;

use super::COPIES;

/// The CDRs within the last `bytes` that were written to `own`, and within as many of the copies
/// beside it, in no order. It waits for the disk.
pub fn newest(own: &Path, bytes: u64) -> io::Result<Vec<CdrLine>> {
    let mut copies = own.as_os_str().to_owned();
    copies.push(COPIES);
    let mut all = Vec::new();
    for current in [own, copies.as_ref()] {
        let mut left = bytes;
        for path in newest_first(current)? {
            let tail = match tail(&path, left) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                read => read?,
            };
            // A line that is cut off at either end is no CDR.
            let lines = tail.split(|byte| *byte == b'\n');
            all.extend(lines.filter_map(|line| serde_json::from_slice(line).ok()));
            left -= tail.len() as u64;
            if left == 0 {
                break;
            }
        }
    }
    Ok(all)
}

/// A file and those that were rotated out of it.
fn newest_first(current: &Path) -> io::Result<Vec<PathBuf>> {
    let folder = current.parent().filter(|it| !it.as_os_str().is_empty());
    let mut all = vec![(u64::MAX, current.to_owned())];
    for entry in std::fs::read_dir(folder.unwrap_or(Path::new(".")))? {
        let path = entry?.path();
        let moment = path.extension().and_then(|it| it.to_str()?.parse().ok());
        let is_ours = path.file_stem() == current.file_name();
        all.extend(moment.filter(|_| is_ours).map(|moment| (moment, path)));
    }
    all.sort();
    Ok(all.into_iter().rev().map(|(_, path)| path).collect())
}

fn tail(path: &Path, bytes: u64) -> io::Result<Vec<u8>> {
    let (mut file, mut tail) = (File::open(path)?, Vec::new());
    file.seek(SeekFrom::Start(file.metadata()?.len().saturating_sub(bytes)))?;
    file.take(bytes).read_to_end(&mut tail)?;
    Ok(tail)
}
