//! The one check of a changed file against the objects, whichever way that file comes.

use std::fmt;

use node_config::Config;
use node_config::offices::Catalog;
use node_config::sections::users::domains::Domains;
use office::Mistake;

use super::Offices;
use crate::directory::{Store, USER};
use crate::users::account_of;

/// Why the objects do not go with a file.
#[derive(Debug)]
pub struct Objection {
    /// The line of the file; 0 if no single line is at fault.
    pub line: usize,
    /// What is wrong.
    pub what: String,
    /// What to do about it.
    pub remedy: String,
}

impl fmt::Display for Objection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.line > 0 {
            write!(f, "line {}: ", self.line)?;
        }
        write!(f, "{}\n  remedy: {}", self.what, self.remedy)
    }
}

/// Judges the step from `present` to `next`, and returns its warnings. A directory that cannot be
/// read does not keep the file from changing.
pub fn judge_file(
    present: &Catalog,
    next: &Catalog,
    store: &Store,
) -> Result<Vec<String>, Objection> {
    if let Some(mistake) = present.newly_unresolved(next).into_iter().next() {
        return Err(Objection { line: mistake.line, what: mistake.what, remedy: mistake.remedy });
    }
    if let Some(Mistake { object, what, .. }) = present.harm_of(next).first() {
        let what = format!("this would break {object}: {what}");
        return Err(Objection { line: 0, what, remedy: "change that object first".into() });
    }
    keep_users(present.file(), next.file(), store)?;
    Ok(present.warnings_of(next).iter().map(ToString::to_string).collect())
}

/// Refuses a file that would lock out a user of the directory who can log in now.
fn keep_users(present: &Config, next: &Config, store: &Store) -> Result<(), Objection> {
    let before = domains_of(present);
    let after = domains_of(next);
    if before == after {
        return Ok(());
    }
    for (user, row) in store.list(USER).unwrap_or_default() {
        if let Err(why) = account_of(&row, &after)
            && account_of(&row, &before).is_ok()
        {
            let what = format!("{user} could no longer log in: {why}");
            let remedy = "keep [users], that domain and its numbers, or remove its users first";
            return Err(Objection { line: 0, what, remedy: remedy.into() });
        }
    }
    Ok(())
}

fn domains_of(file: &Config) -> Domains {
    if file.users.is_some() { Domains::of(file) } else { Domains::default() }
}

impl Offices {
    /// Judges another file by the objects as they are stored now, and returns its warnings.
    pub fn judge_file(&mut self, file: &Config) -> Result<Vec<String>, Objection> {
        // A directory that fails must not keep the file from changing.
        drop(self.catch_up());
        let Some(store) = &self.store else { return Ok(Vec::new()) };
        let warnings = judge_file(&self.catalog, &self.catalog.with_file(file), store)?;
        // Tenants enter the file of a deployment only by `rehome apply`, which asks the store.
        if file.member.is_none()
            && let Ok(Some(early)) = store.objection_to_own_file(self.catalog.file(), file)
        {
            let what = format!("{}: {}", early.object, early.what);
            return Err(Objection { line: 0, what, remedy: early.remedy });
        }
        Ok(warnings)
    }
}
