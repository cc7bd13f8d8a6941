//! The admin address that a command uses by default, and the `--admin` option that is added to the
//! commands that an answer recommends.

use std::path::Path;
use std::sync::LazyLock;

use admin_api::shell_word;

/// Commands that answers recommend for the node that was asked.
const HINTS: [&str; 6] = [
    "rehome applications",
    "rehome partitions",
    "rehome quarantine list",
    "rehome return start",
    "rehome sites",
    "rehome status",
];

/// The default of `--admin` for a command that asks several nodes.
pub(crate) fn all_by_default() -> &'static str {
    static NAMED: LazyLock<Option<String>> = LazyLock::new(|| {
        std::env::var("REHOME_ADMIN")
            .ok()
            .filter(|named| !named.is_empty())
            .or_else(crate::local::Local::url)
    });
    NAMED.as_deref().unwrap_or(crate::local::LOOPBACK)
}

/// The default of `--admin` for a command that asks one node.
pub(crate) fn first_by_default() -> &'static str {
    all_by_default().split(',').next().unwrap_or_default()
}

/// Adds `--admin` to the commands that `text` recommends, unless they are meant for another node.
pub(crate) fn completed(text: &str, url: &str, ca_file: Option<&Path>) -> String {
    let ca = ca_file.map(|file| format!(" --ca {}", shell_word(&file.display().to_string())));
    let (url, ca) = (shell_word(url), ca.unwrap_or_default());
    let mut pieces = text.split('`').peekable();
    let mut whole = Vec::new();
    while let Some(piece) = pieces.next() {
        let is_meant_here = pieces.peek().is_some_and(|next| !next.starts_with(" at "));
        whole.push(match HINTS.contains(&piece) && is_meant_here && !whole.is_empty() {
            true => format!("{piece} --admin {url}{ca}"),
            false => piece.to_owned(),
        });
    }
    whole.join("`")
}

#[cfg(test)]
mod tests;
