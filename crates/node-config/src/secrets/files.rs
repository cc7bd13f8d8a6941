//! Reads secrets: that of the site, from the configuration or from a file of its own, and the
//! passwords for etcd, the database and the queue, each from a file of its own.

use std::path::{Path, PathBuf};

use super::Secret;
use crate::Resolved;
use crate::check::Findings;
use crate::file::Role;

/// Leaves the secret's digits in `config.site.secret`, unless the start has yet to make them.
pub(crate) fn secret(config: &mut Resolved, findings: &mut Findings<'_>) {
    if let Some(own) = own_secret_file(config) {
        let is_made = own.exists();
        config.site.secret_file = Some(own);
        if !is_made {
            return;
        }
    }
    let from = match (&config.site.secret, &config.site.secret_file) {
        (Some(_), Some(_)) => {
            return findings.mistake(
                &["site", "secret_file"],
                "both `secret` and `secret_file` are given".into(),
                "keep one of the two",
            );
        }
        (None, None) => {
            return findings.mistake(
                &["site"],
                "the site has no secret".into(),
                "add `secret_file = \"...\"` with 64 hexadecimal digits (`openssl rand -hex 32`), \
                 the same at every site",
            );
        }
        (Some(_), None) => "secret",
        (None, Some(path)) => match connector::text_file::read(path) {
            Ok(text) => {
                config.site.secret = Some(Secret(text.trim().into()));
                "secret_file"
            }
            Err(error) => {
                return findings.mistake(
                    &["site", "secret_file"],
                    format!("cannot read {}: {error}", path.display()),
                    "make the file readable for this user",
                );
            }
        },
    };
    let digits = config.site.secret.as_ref().map_or("", |secret| secret.0.as_str());
    if let Err((what, remedy)) = crate::sections::site::secret::parse(digits) {
        findings.mistake(&["site", from], what, remedy);
    }
}

/// Where an office keeps its secret that names none, and shares it with no other process.
fn own_secret_file(config: &Resolved) -> Option<PathBuf> {
    let crate::file::File { site, sip, sites, tier, coordination, .. } = &config.file;
    let is_alone = config.role == Role::All
        && matches!((sites, tier, coordination), (None, None, None))
        && sip.as_ref().is_some_and(|sip| sip.edge.is_none());
    let is_office = config.users.is_some() || !config.user.is_empty();
    let names_none = site.secret.is_none() && site.secret_file.is_none();
    Some(site.data_dir.as_ref()?.join("secret.hex")).filter(|_| is_alone && is_office && names_none)
}

/// Leaves etcd's password in `config.coordination.password`.
pub(crate) fn password(config: &mut Resolved, findings: &mut Findings<'_>) {
    let has_tier = config.role.has_tier();
    let Some(coordination) = config.coordination.as_mut().filter(|_| has_tier) else { return };
    let Some(path) = &coordination.password_file else { return };
    coordination.password = read_password(path, &["coordination", "password_file"], findings);
}

/// Leaves what `database.password_file` holds in `config.database.password`.
pub(crate) fn database_password(config: &mut Resolved, findings: &mut Findings<'_>) {
    let has_tier = config.role.has_tier();
    let Some(database) = config.database.as_mut().filter(|_| has_tier) else { return };
    let Some(path) = &database.password_file else { return };
    database.password = read_password(path, &["database", "password_file"], findings);
}

/// Leaves what the files of `[queue]` hold in the section.
pub(crate) fn queue_secrets(config: &mut Resolved, findings: &mut Findings<'_>) {
    let has_tier = config.role.has_tier();
    let Some(queue) = config.queue.as_mut().filter(|_| has_tier) else { return };
    if let Some(path) = &queue.password_file {
        queue.password = read_password(path, &["queue", "password_file"], findings);
    }
    if let Some(path) = &queue.credentials_file {
        queue.credentials = read_password(path, &["queue", "credentials_file"], findings);
    }
    // It is read anew whenever the server is connected to; a missing one is told at once.
    if let Some(Err(error)) = queue.ca_file.as_ref().map(std::fs::metadata) {
        let path = queue.ca_file.as_deref().unwrap_or(Path::new("")).display();
        let what = format!("cannot read {path}: {error}");
        findings.mistake(&["queue", "ca_file"], what, "make the file readable for this user");
    }
}

fn read_password(path: &Path, word: &[&str], findings: &mut Findings<'_>) -> Option<Secret> {
    match connector::text_file::read(path) {
        Ok(text) => Some(Secret(text.trim_end_matches(['\r', '\n']).into())),
        Err(error) => {
            let what = format!("cannot read {}: {error}", path.display());
            findings.mistake(word, what, "make the file readable for this user");
            None
        }
    }
}
