//! `rehome users import`: adds and changes the users of a spreadsheet, all of them or none.

mod cells;
mod exports;
mod sheet;

use std::collections::BTreeMap;

use connector::sheet::SUM_ROWS;
use node_config::offices::Catalog;
use node_config::sections::users::account::Account;
use serde::Serialize;
use serde_json::{Map, Value};
use telephone::Plan;

use super::change::{Change, Verb};
use super::destinations::Forwards;
use super::judging::objection;
use super::lookup::Lookup;
use super::{Listing, Manager, Password, rows};
pub use sheet::Sheet;

/// How a sheet is imported.
#[derive(Clone, Copy, Debug, Default)]
pub struct ImportOptions {
    /// Nothing is stored.
    pub is_dry_run: bool,
    /// A row may unlock a user.
    pub lifts_locks: bool,
}

/// What an import does. With any mistake it does nothing.
#[derive(Debug, Default, Serialize)]
pub struct Imported {
    /// The addresses of the new users.
    pub added: Vec<String>,
    /// Those of the users who were different.
    pub changed: Vec<String>,
    /// Those of the new and the changed users who are locked.
    pub locked: Vec<String>,
    /// Those of the users who stay locked, although their rows would unlock them.
    pub kept_locked: Vec<String>,
    /// How many were as the sheet says.
    pub unchanged: usize,
    /// How many of the new ones cannot log in.
    pub without_password: usize,
    /// How many of the passwords are easy to guess.
    pub weak_passwords: usize,
    /// A sentence for each new or changed user who is dialled by an emergency number, and then
    /// what else the writer should know.
    pub emergency_names: Vec<String>,
    /// Each with its line.
    pub mistakes: Vec<(u64, String)>,
}

impl Manager {
    /// An empty cell takes its key away, but for a password. Users whom the sheet lacks stay.
    pub fn import(
        &mut self,
        sheet: &Sheet,
        plan: Plan,
        options: ImportOptions,
    ) -> Result<Imported, String> {
        // PostgreSQL has no table before its first user.
        let known = match self.list() {
            Err(why) if why.contains("\"rehome_users\" does not exist") => Listing::default(),
            known => known?,
        };
        let plan = self.only.as_ref().map_or(plan, |tenant| self.domains.plan(tenant));
        let mut done = Imported { mistakes: sheet.mistakes.clone(), ..Imported::default() };
        let (mut changes, mut users, mut lines) = (Vec::new(), Vec::new(), BTreeMap::new());
        let mut rows = Vec::new();
        for (line, cells) in &sheet.rows {
            let read = cells::fields(cells, plan, sheet.charset)
                .and_then(|it| self.change_by(it, &known, options, &mut done));
            match read {
                Ok((change, account)) => rows.push((*line, change, account)),
                Err(why) => done.mistakes.push((*line, why)),
            }
        }
        let offices = self.offices.clone();
        if let Some(offices) = &offices {
            done.mistakes.extend(self.settle_forwards(offices, &mut rows, &known));
        }
        for (line, change, account) in rows {
            let address = change.address();
            if let Some(other) = lines.insert(address.clone(), line) {
                let remedy = "keep one, with all its numbers in one cell";
                done.mistakes.push((line, format!("{address} is also in line {other}: {remedy}")));
            } else if let Some(tenant) = self.only.as_ref().filter(|it| **it != change.domain) {
                done.mistakes.push((line, format!("{address} is no user of {tenant}")));
            } else if known.has(&address, Some(&account)) {
                done.unchanged += 1;
            } else if let Some(refusal) = self.emergency.refusal(&address, &account) {
                done.mistakes.push((line, refusal));
            } else if let Some(offices) = &offices
                && let Some(why) = objection(offices, &address, known.account(&address), &account)
            {
                done.mistakes.push((line, why));
            } else {
                let is_new = change.verb == Verb::Add;
                let has_hash = account.md5.is_some() || account.sha256.is_some();
                if account.locked {
                    done.locked.push(address.clone());
                } else if is_new && !has_hash {
                    done.without_password += 1;
                }
                (if is_new { &mut done.added } else { &mut done.changed }).push(address.clone());
                done.emergency_names.extend(self.emergency_names.warning(&address, &account));
                changes.push(change);
                users.push((address, account));
            }
        }
        let conflicts = known.conflicts_with(&users).into_iter();
        done.mistakes.extend(conflicts.map(|(at, why)| (lines[&users[at].0], why)));
        done.mistakes.sort();
        self.are_inline(&changes)?;
        if done.mistakes.is_empty() && !options.is_dry_run && !changes.is_empty() {
            done.emergency_names.extend(self.write_all(&changes)?.warning);
            self.tell_other_sites(&changes)?;
        }
        Ok(done)
    }

    /// Types the forwards of all rows, and returns those that cannot work with their lines.
    fn settle_forwards(
        &mut self,
        offices: &Catalog,
        rows: &mut [(u64, Change, Account)],
        known: &Listing,
    ) -> Vec<(u64, String)> {
        // A row may forward to the user of a later row.
        let mut users = Lookup::new(self);
        for (_, change, account) in rows.iter() {
            users.add(&change.address(), account);
        }
        let mut forwards = Forwards::new(offices, users);
        let mut mistakes = Vec::new();
        for (line, change, account) in rows {
            if let Err(why) = forwards.settle(change, known.account(&change.address()), account) {
                mistakes.push((*line, why));
            }
        }
        mistakes
    }

    /// The change that a row asks for, and the user after it.
    fn change_by(
        &self,
        mut fields: Map<String, Value>,
        known: &Listing,
        options: ImportOptions,
        done: &mut Imported,
    ) -> Result<(Change, Account), String> {
        let mut take = |key| fields.remove(key).and_then(|it| it.as_str().map(String::from));
        let name = take("name").ok_or("the name is empty: fill it in, or delete the line")?;
        let domain = take("domain").filter(|_| !name.contains('@'));
        let user = domain.map_or(name.clone(), |domain| format!("{name}@{domain}"));
        let (mut password, mut hashes) =
            (take("password"), ["md5", "sha256"].map(|key| (key, take(key))));
        let mut change = Change { fields, ..self.change_of(Verb::Add, &user) };
        let old = known.account(&change.address());
        change.verb = if old.is_some() { Verb::Update } else { Verb::Add };
        if old.is_none() && password.is_none() && SUM_ROWS.contains(&name.to_lowercase().as_str()) {
            return Err(format!("{name:?} looks like a row of sums: delete the line"));
        }
        if old.is_none() {
            super::judging::check_new_name(&change.object()).map_err(|it| it.to_string())?;
        }
        let unlocks = old.is_some_and(|account| account.locked)
            && change.fields.get("locked").is_some_and(Value::is_null);
        if unlocks && !options.lifts_locks {
            // The sheet may be older than the lock, and its password may be the stolen one.
            change.fields.remove("locked");
            change.fields.remove("login");
            password = None;
            hashes = hashes.map(|(key, _)| (key, None));
            done.kept_locked.push(change.address());
        }
        if let Some(password) = &password {
            done.weak_passwords += usize::from(self.judge_password(password, &change)?);
        }
        if password.is_none() && hashes.iter().any(|(_, hash)| hash.is_some()) {
            change.fields.extend(hashes.map(|(key, hash)| (key.into(), hash.into())));
        } else {
            change.set_password(password.map_or(Password::Keep, Password::Set), old)?;
        }
        let row = old.and_then(|it| rows::row(&change.address(), it).as_object().cloned());
        let (_, account) =
            rows::account(change.applied_to(row.unwrap_or_default()), &self.domains)?;
        Ok((change, account))
    }
}
