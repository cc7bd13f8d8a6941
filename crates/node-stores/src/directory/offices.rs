//! What the writers of users, objects and settings share.

use std::path::PathBuf;

use node_config::{Config, Role};

use super::FILE;

/// The folder of a lone node's directory, within its `data_dir`.
pub(crate) const LONE: &str = "office";

/// The folder of the directory, if this process has one.
#[must_use]
pub fn folder(config: &Config) -> Option<PathBuf> {
    if let Some(member) = &config.member {
        return Some(member.home.clone());
    }
    let own = config.site.data_dir.as_ref()?.join(LONE);
    let has_one = own.join(FILE).exists() || super::has_served(&own);
    (config.role == Role::All && has_one).then_some(own)
}

/// What the history calls the author of a change that a command writes itself.
pub(crate) fn by_command() -> String {
    match std::env::var("SUDO_USER").or_else(|_| std::env::var("USER")) {
        Ok(account) => format!("a command of {account}"),
        Err(_) => "a command".into(),
    }
}
