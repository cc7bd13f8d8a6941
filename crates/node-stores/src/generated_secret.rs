//! The site's secret for an office that runs as one process. No other process has to know the
//! secret, so the first start generates it and keeps it in `data_dir`.

use std::io;
use std::path::Path;

use node_base::files::atomic;
use node_config::secrets::Secret;
use ring::rand::{SecureRandom as _, SystemRandom};

/// Makes a secret, and writes it to a file that only this user can read.
pub fn make(path: &Path) -> io::Result<Secret> {
    let folder = path.parent().ok_or(io::ErrorKind::NotFound)?;
    let _alone = crate::start_count::lock(folder)?;
    let mut bytes = [0; 32];
    SystemRandom::new().fill(&mut bytes).map_err(|_| io::Error::other("there is no randomness"))?;
    let digits = bytes.map(|byte| format!("{byte:02x}")).concat();
    atomic::write(path, format!("{digits}\n"))?;
    Ok(Secret(digits))
}
