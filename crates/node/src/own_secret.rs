//! The site's secret for an office that runs as one process. No other process has to know the
//! secret, so the first start generates it and keeps it in `data_dir`.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use ring::rand::{SecureRandom as _, SystemRandom};

use crate::config::file::Secret;
use crate::start_count;

/// Makes a secret, and writes it to a file that only this user can read.
pub(crate) fn make(path: &Path) -> io::Result<Secret> {
    let folder = path.parent().ok_or(io::ErrorKind::NotFound)?;
    let _alone = start_count::lock(folder)?;
    let mut bytes = [0; 32];
    SystemRandom::new().fill(&mut bytes).map_err(|_| io::Error::other("there is no randomness"))?;
    let digits = bytes.map(|byte| format!("{byte:02x}")).concat();
    // A crash must not leave half a secret under the real name.
    let draft = path.with_extension("new");
    let mut file =
        File::options().write(true).create(true).truncate(true).mode(0o600).open(&draft)?;
    writeln!(file, "{digits}")?;
    file.sync_all()?;
    fs::rename(draft, path)?;
    Ok(Secret(digits))
}
