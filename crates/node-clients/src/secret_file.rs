//! Reads a file with a password or credentials.
//!
//! It is read again before each log-in, so that a changed password needs no restart.

use std::io;
use std::path::Path;

use node_config::secrets::Secret;

/// What `file` holds; `at_start` where there is no file, or where it cannot be read now: it may
/// be about to be replaced, and whoever logs in tries again.
pub async fn read(file: Option<&Path>, at_start: &Secret) -> Secret {
    let Some(file) = file else { return at_start.clone() };
    let path = file.to_owned();
    // On a thread of its own, as a slow disk must hold nobody up.
    let read = tokio::task::spawn_blocking(move || connector::text_file::read(path)).await;
    match read.map_err(io::Error::other).flatten() {
        Ok(text) => Secret(text.trim_end_matches(['\r', '\n']).into()),
        Err(error) => {
            let file = file.display();
            tracing::warn!(%file, %error, "a secret cannot be read again: the last one is used");
            at_start.clone()
        }
    }
}
