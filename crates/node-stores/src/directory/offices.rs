//! What the writers of users, objects and settings share.

use std::path::PathBuf;

use node_base::clock::wall_time;
use node_config::{Config, Role};
use office::{Ledger as _, Office};

use super::{FILE, Tables};

/// The folder of a lone node's directory, within its `data_dir`.
pub(crate) const LONE: &str = "office";
/// A tenant may have left the file by an oversight, so its sounds are only hidden for 30 days.
const KEPT_AFTER_REMOVAL_MS: u64 = 30 * 86_400_000;

/// The folder of the directory, if this process has one.
pub(crate) fn folder(config: &Config) -> Option<PathBuf> {
    if let Some(member) = &config.member {
        return Some(member.home.clone());
    }
    let own = config.site.data_dir.as_ref()?.join(LONE);
    (config.role == Role::All && own.join(FILE).exists()).then_some(own)
}

/// What the history calls the author of a change that a command writes itself.
pub(crate) fn by_command() -> String {
    match std::env::var("SUDO_USER").or_else(|_| std::env::var("USER")) {
        Ok(account) => format!("a command of {account}"),
        Err(_) => "a command".into(),
    }
}

/// Ends the life of a tenant that has left the file, unless the directory has anything of it.
pub(crate) fn end_unless_stored(log: &mut Tables<'_>, tenant: &str) -> rusqlite::Result<()> {
    if !Office::read(log, tenant)?.objects.is_empty() || !log.users_of(tenant)?.is_empty() {
        return Ok(());
    }
    let now_ms = wall_time().0;
    office::erase(log, now_ms, tenant, now_ms + KEPT_AFTER_REMOVAL_MS)
}
