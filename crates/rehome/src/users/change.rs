//! Changes one user, and reports the fields before and after.

use std::io::{self, IsTerminal as _};

use admin_api::UserReference;
use cli::entries::{Fields, differences};
use node_stores::users::{ForwardOfAll, Manager, Password, Written, random_password};
use serde_json::{Value, json};

use super::arguments::Edit;
use super::store::Store;
use super::{Report, ask, from_stdin};

/// The change of one user.
pub(super) struct Change<'a> {
    store: Store<'a>,
    user: String,
    exists: bool,
    before: Option<Fields>,
}

impl<'a> Change<'a> {
    /// Fails if the user should exist and does not, or the other way round.
    pub(super) fn of(mut store: Store<'a>, user: String, exists: bool) -> Result<Self, String> {
        let before = match store.find(&user) {
            Ok(Some(_)) if !exists => {
                return Err(format!("{user} exists already: `rehome users set` changes the user"));
            }
            Ok(found) => found.map(settings),
            // The first user makes the table, and a source with a mistake takes its mend.
            Err(_) if matches!(store, Store::Direct(..)) => None,
            Err(why) => return Err(why),
        };
        let change = Self { store, user, exists, before };
        // A manager judges this itself, because it can also remove a row that does not count.
        if matches!(change.store, Store::Server(_)) {
            change.refuse_missing()?;
        }
        Ok(change)
    }

    fn refuse_missing(&self) -> Result<(), String> {
        if self.exists && self.before.is_none() {
            return Err(format!("there is no user {}: see `rehome users list`", self.user));
        }
        Ok(())
    }

    pub(super) fn edit(mut self, edit: &Edit) -> Result<Report, String> {
        let fields = edit.fields()?;
        let exists = self.exists;
        if edit.dry_run {
            self.store.check(&self.user, exists, fields.clone())?;
            let mut after = self.before.clone().unwrap_or_default();
            after.extend(fields);
            let after = settings(after.into());
            return self.preview(if exists { "changed" } else { "added" }, Some(&after));
        }
        let generated = edit.generate.then(random_password).transpose()?;
        let password = || match &generated {
            Some(password) => Ok(Password::Set(password.clone())),
            None if edit.password_stdin => from_stdin().map(Password::Set),
            None if edit.no_password => Ok(Password::Remove),
            None if exists && !edit.ask_password => Ok(Password::Keep),
            None => match (ask("Password: ")?, ask("The same again: ")?) {
                (first, second) if first == second => Ok(Password::Set(first)),
                _ => Err("the two passwords differ; nothing was changed".into()),
            },
        };
        let done = self.store.put(&self.user, exists, fields, password)?;
        let mut report = self.report(&done, if exists { "changed in" } else { "added to" });
        if edit.password_stdin || edit.ask_password {
            report.text += "\n  password: (not shown)";
        } else if edit.no_password {
            report.text += "\n  password: (none)";
        }
        Ok(self.finish(report, &done.user, generated))
    }

    pub(super) fn remove(mut self, is_dry_run: bool, is_confirmed: bool) -> Result<Report, String> {
        // A source with a mistake must still take the removal that mends it.
        let references = self.store.references(&self.user).unwrap_or_else(|why| {
            eprintln!("warning: what leads to {} cannot be listed: {why}", self.user);
            Vec::new()
        });
        if !references.is_empty() {
            eprintln!("These destinations lead to {}:", self.user);
            for UserReference { path, field, destination } in &references {
                eprintln!("  {path}, {field}: {destination}");
            }
            if !is_dry_run && !is_confirmed && io::stdin().is_terminal() {
                cli::undo::ask()?;
            }
        }
        let mut report = if is_dry_run {
            self.preview("removed", None)?
        } else {
            let done = self.store.remove(&self.user)?;
            self.report(&done, "removed from")
        };
        report.json["references"] = json!(references);
        Ok(report)
    }

    pub(super) fn lock(mut self) -> Result<Report, String> {
        let fields = Fields::from_iter([("locked".into(), true.into())]);
        let done = self.store.put(&self.user, true, fields, || Ok(Password::Keep))?;
        let mut report = self.report(&done, "locked in");
        report.text += "\nIts registrations and the calls that it pays for end within seconds.";
        Ok(self.finish(report, &done.user, None))
    }

    pub(super) fn unlock(mut self, generates: bool) -> Result<Report, String> {
        let fields = Fields::from_iter([("locked".into(), Value::Null)]);
        let generated = generates.then(random_password).transpose()?;
        let password = || Ok(generated.clone().map_or(Password::Keep, Password::Set));
        let done = self.store.put(&self.user, true, fields, password)?;
        let report = self.report(&done, "unlocked in");
        Ok(self.finish(report, &done.user, generated))
    }

    fn preview(&self, verb: &str, after: Option<&Fields>) -> Result<Report, String> {
        self.refuse_missing()?;
        let Self { user, before, .. } = self;
        let lines = differences(before.as_ref(), after);
        Ok(Report {
            text: format!("{user} would be {verb}\n{lines}Nothing was changed."),
            json: json!({ "user": user, "before": before, "after": after, "dry_run": true }),
            is_good: true,
        })
    }

    fn report(&mut self, done: &Written, how: &str) -> Report {
        let mut report = written(done, how);
        match self.store.find(&self.user) {
            Ok(found) => {
                let after = found.map(settings);
                for line in differences(self.before.as_ref(), after.as_ref()).lines() {
                    report.text += &format!("\n{line}");
                }
                report.json["before"] = json!(self.before);
                report.json["after"] = json!(after);
            }
            // The change is made, and a generated password must still be shown.
            Err(why) => eprintln!("warning: {} cannot be read again: {why}", done.user),
        }
        report
    }

    /// Adds a forward of all calls, which a thief may have set, and a generated password.
    fn finish(&self, mut report: Report, user: &str, generated: Option<String>) -> Report {
        if let Store::Direct(users, _) = &self.store {
            name_forward(&mut report, user, users);
        } else if let Some(to) = report.json["after"]["forward_all"].as_str() {
            report.text += &format!("\nA forward of all its calls to {to} is on. A lock ends it.");
        }
        if let Some(password) = generated {
            report.text += &format!("\npassword, shown only now: {password}");
            report.json["password"] = password.into();
        }
        report
    }
}

/// The fields of a listed user that differ from their defaults.
fn settings(user: Value) -> Fields {
    let Value::Object(mut fields) = user else { return Fields::new() };
    fields.retain(|key, value| match key.as_str() {
        "user" | "source" | "algorithms" | "has_password" => false,
        "ring" if *value == "all" => false,
        _ => !value.is_null() && *value != json!([]),
    });
    fields
}

fn name_forward(report: &mut Report, user: &str, users: &Manager) {
    match users.forward_of_all(user) {
        Ok(Some(ForwardOfAll { to, switch })) => {
            report.text += &format!("\nA forward of all its calls to {to} is on. To end it:");
            report.text += &format!("\n  rehome objects patch {switch} on:=false");
            report.json["forward_all"] = to.into();
        }
        Ok(None) => {}
        // The change is made, and a generated password must still be shown.
        Err(why) => eprintln!("warning: the forward of {user} cannot be read: {why}"),
    }
}

fn written(Written { user, source, was_public, warning }: &Written, how: &str) -> Report {
    if let Some(warning) = warning {
        eprintln!("warning: {warning}");
    }
    if *was_public {
        eprintln!(
            "note: only its owner can read {source} now; if the server runs as another user, give \
             the file to that user"
        );
    }
    let json = json!({ "user": user, "source": source });
    Report { text: format!("{user} was {how} {source}"), json, is_good: true }
}
