//! Waits until an engine has read a change that a command has written into its source of users.

use std::io::ErrorKind;
use std::time::{Duration, Instant};

use admin_api::{DirectoryStatus, StatusReply};

use crate::{Client, ClientError};

/// A command waits so long for all engines. A database is read once a second.
pub const WAIT_MAX: Duration = Duration::from_secs(2);
const ASK_EVERY: Duration = Duration::from_millis(25);

/// Returns when the engine has read what its sources hold now. An engine that does not run is not
/// awaited, because it reads them at its start.
///
/// # Errors
/// Says why the engine may still serve without the change.
pub fn await_engine(client: Client) -> Result<(), String> {
    let changed_at = Instant::now();
    let client = client.waiting(WAIT_MAX);
    // An engine catches up with its directory before it lists objects. An older one refuses.
    match client.text("GET", "/v1/tenants?limit=1", "") {
        Err(ClientError::Unreachable { error, .. })
            if error.kind() == ErrorKind::ConnectionRefused =>
        {
            return Ok(());
        }
        Err(error @ ClientError::Unreachable { .. }) => return Err(told(error)),
        Ok(_) | Err(_) => {}
    }
    loop {
        let waited = changed_at.elapsed();
        let status = match client.get::<StatusReply>("/v1/status") {
            Ok(status) => status,
            // A tenant's token may not ask, and its users are objects, which are in force by now.
            Err(ClientError::Refused { status: 403, .. }) => return Ok(()),
            Err(error) => return Err(told(error)),
        };
        let is_behind = |it: &&DirectoryStatus| u128::from(it.age_ms) >= waited.as_millis();
        let Some(behind) = status.directory.iter().find(is_behind) else { return Ok(()) };
        if waited >= WAIT_MAX {
            return Err(match &behind.trouble {
                Some(why) => format!("it cannot read {}: {why}", behind.source),
                None => format!("it has not read {} again yet", behind.source),
            });
        }
        std::thread::sleep(ASK_EVERY);
    }
}

/// The usual texts of these errors name options that the commands for users lack.
fn told(error: ClientError) -> String {
    match error {
        ClientError::Unreachable { host, error } => format!("no answer from {host}: {error}"),
        ClientError::Refused { status: 401, .. } => "it runs with another admin token".into(),
        other => other.to_string(),
    }
}
