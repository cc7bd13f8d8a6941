//! Waits until a change of users counts, so that a script may log a phone in at once.

use cli::users_in_force::await_engine;
use cli::{Client, UsersAtServer};
use node_config::Config;

/// Returns a warning for each server that may still serve without the change.
pub(super) fn wait(config: &Config) -> Vec<String> {
    let Some(member) = &config.member else {
        return Vec::from_iter(await_server(config).err().map(|why| warning("the server", &why)));
    };
    match deployment::await_users(&member.home) {
        Ok(behind) => {
            behind.iter().map(|(host, why)| warning(&format!("host {host}"), why)).collect()
        }
        Err(why) => vec![warning("the hosts", &why)],
    }
}

/// Waits until a server has read a change of users that it has written into its own file or
/// database. Returns a warning if the server may still serve without the change.
pub(super) fn wait_at(server: &UsersAtServer) -> Vec<String> {
    Vec::from_iter(server.await_reading().err().map(|why| warning("the server", &why)))
}

fn warning(who: &str, why: &str) -> String {
    format!("{who} may not have the change yet: {why}")
}

/// A server without `[admin]` cannot be asked.
fn await_server(config: &Config) -> Result<(), String> {
    let source = &config.source;
    let name = source.process().unwrap_or_default();
    let process = source.outline().processes.into_iter().find(|process| process.name == name);
    let Some((url, token)) = process.and_then(|it| source.admin_of(&it)) else { return Ok(()) };
    let ca_file = config.tls.as_ref().map(|tls| tls.ca_file.as_path());
    await_engine(Client::trusting(&url, token, ca_file).map_err(|error| error.to_string())?)
}
