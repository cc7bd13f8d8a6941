//! Finds what cannot work in `[users]` and `[[user]]`. It connects to no database.

use super::domains::Domains;
use super::{Users, entries};
use crate::Resolved;
use crate::check::Findings;
use crate::file::Role;
use crate::mistake::Mistake;
use crate::sections::services::Location;

pub(crate) fn check(config: &Resolved, findings: &mut Findings<'_>) {
    let Some(users) = &config.users else { return };
    if config.registrar.is_none() {
        return findings.mistake(
            &[if config.user.is_empty() { "users" } else { "user" }],
            "the users have no domain".into(),
            "add [registrar] with `domains = [\"example.com\"]`",
        );
    }
    let unfit = entries::accounts(config.user.clone(), &Domains::of(config)).err();
    for (index, unfit) in unfit.into_iter().flatten() {
        findings.mistake(&["user", &index.to_string(), unfit.key], unfit.what, &unfit.remedy);
    }
    super::password::check(config, findings);
    if let Some(ldap) = &users.ldap {
        ldap.check(findings);
    }
    let (key, file) = match database(users, findings) {
        Some(Location::Sqlite(file)) => ("url", Some(file)),
        Some(_) | None => ("file", users.file.clone()),
    };
    let what = match file {
        Some(file) if !file.exists() => {
            format!("{} does not exist yet: `rehome users add` makes it", file.display())
        }
        Some(file) if config.role != Role::All || config.sites.is_some() => format!(
            "every engine of every site needs the same {}: copy it after each change, or use \
             PostgreSQL",
            file.display()
        ),
        None if config.member.is_some() => return,
        None if users.url.is_none() && users.ldap.is_none() && config.user.is_empty() => {
            "this file has no user: `rehome users add` makes one".into()
        }
        Some(_) | None => return,
    };
    findings.warning(&["users", key], &what);
}

fn database(users: &Users, findings: &mut Findings<'_>) -> Option<Location> {
    let mut mistake = |key: &str, what: &str, remedy: &str| {
        findings.mistake(&["users", key], what.into(), remedy);
    };
    if users.file.is_some() && users.url.is_some() {
        mistake("url", "both `file` and `url` are given", "keep one of the two");
    }
    if users.ldap.is_some() && (users.file.is_some() || users.url.is_some()) {
        mistake("ldap", "[users.ldap] stands beside `file` or `url`", "keep one of them");
    }
    if users.url.as_ref().is_some_and(|url| url.starts_with("ldap")) {
        mistake("url", "`url` is only for a database", "write it into [users.ldap]");
        return None;
    }
    if users.query.is_some() && users.url.is_none() {
        mistake("query", "`query` is only for a database", "add `url`, or remove `query`");
    }
    if let Err(why) = users.statement() {
        mistake(
            "query",
            &format!("the query cannot be used: {why}"),
            "write one SELECT without parameters that gives all users, such as \"SELECT username \
             AS name, domain, ha1 AS md5 FROM subscriber\"",
        );
    }
    let place = users.url.as_deref().map(crate::sections::services::database).transpose();
    let place = place.inspect_err(|why| {
        mistake(
            "url",
            &format!("the URL of the users cannot be used: {why}"),
            "write \"sqlite:FILE\", or \"postgres://user@host:port/database\" with a \
             `password_file`",
        );
    });
    let place = place.ok()?;
    if let Some(file) = &users.password_file {
        if !matches!(place, Some(Location::Postgres(_))) {
            let remedy = "remove it; the password of a phone belongs to its [[user]]";
            mistake("password_file", "`password_file` is only for PostgreSQL", remedy);
        } else if let Err(error) = connector::text_file::read(file) {
            let what = format!("cannot read {}: {error}", file.display());
            mistake("password_file", &what, "make the file readable for this user");
        }
    }
    place
}

/// Reads `users.file` as a start would.
pub(crate) fn examine(config: &Resolved) -> Result<(), Vec<Mistake>> {
    match (config.users.as_ref().and_then(Users::own_file), &config.registrar) {
        (Some(file), Some(_)) if config.role.has_engine() && !file.is_absent() => {
            file.read(&Domains::of(config)).map(drop)
        }
        _ => Ok(()),
    }
}
