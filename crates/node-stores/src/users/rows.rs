//! Turns the rows of a database into users.
//!
//! A row that cannot be used is left out, so that one customer's mistake does not hold back the
//! changes of all others. An unknown column fails the query, because it may be the misspelt name of
//! a limit such as `calls_max`.

use std::collections::BTreeSet;
use std::time::Duration;

use node_config::sections::users::User;
use node_config::sections::users::account::{Account, Accounts, digits};
use node_config::sections::users::domains::Domains;
use node_config::sections::users::entries::MISTAKES_MAX;
use serde_json::{Map, Value, json};

/// Rows of one query.
pub(super) const ROWS_MAX: u64 = 2_000_000;
/// A database gets so long for one reading or one change.
pub(super) const WAIT_MAX: Duration = Duration::from_secs(30);
/// The columns of the built-in table. A query may also give `password`.
pub(super) const COLUMNS: &str = "name, domain, md5, sha256, dial, calls_max, calls_per_minute, \
                                  forward, ring, ring_s, relay, numbers, login, locked, \
                                  outside_minutes_per_day, email, record";

/// The checksum of all rows, and the rows if it differs from the one before.
pub(super) type Reading = (u64, Option<Rows>);

#[derive(Default)]
pub(super) struct Rows {
    pub(super) accounts: Accounts,
    pub(super) left_out: u64,
    /// The names in those rows.
    pub(super) unusable: BTreeSet<String>,
    /// Why the first of them were left out.
    pub(super) mistakes: Vec<String>,
    /// Users whose rows differ. Rows have no order, so none of them counts.
    ambiguous: BTreeSet<String>,
}

impl Rows {
    pub(super) fn push(&mut self, mut row: Map<String, Value>, domains: &Domains) {
        // Kamailio's table has a hash, a password or both. The hash counts, as it does in LDAP.
        let has =
            |key| row.get(key).and_then(Value::as_str).is_some_and(|it| !it.trim().is_empty());
        if has("md5") || has("sha256") {
            row.remove("password");
        }
        let name = row.get("name").cloned().unwrap_or_default();
        let why = match account(row, domains) {
            Ok((address, account)) => {
                let agrees = self.accounts.get(&address).is_none_or(|other| *other == account);
                if agrees && !self.ambiguous.contains(&address) {
                    self.accounts.insert(address, account);
                    return;
                }
                self.left_out += u64::from(self.accounts.remove(&address).is_some());
                self.ambiguous.insert(address);
                "another row says something else of this user: keep one of them".into()
            }
            Err(why) => why,
        };
        self.unusable.extend(as_in_a_file("name", name.clone()).as_str().map(Into::into));
        self.leave_out(&name, &why);
    }

    pub(super) fn leave_out(&mut self, name: &Value, why: &str) {
        self.left_out += 1;
        if self.mistakes.len() < MISTAKES_MAX {
            self.mistakes.push(format!("the row of {:.80}: {why:.400}", name.to_string()));
        }
    }
}

pub(super) fn check_columns(columns: &[&str]) -> Result<(), String> {
    let is_known = |name: &str| name == "password" || COLUMNS.split(", ").any(|ours| ours == name);
    match columns.iter().find(|name| !is_known(name)) {
        Some(name) => Err(format!(
            "the query gives the column `{name}`: leave it out, or rename it with AS to one of \
             {COLUMNS}, password"
        )),
        None if columns.contains(&"name") => Ok(()),
        None => Err("the query gives no column `name`: write `SELECT ... AS name`".into()),
    }
}

pub(super) fn check_count(rows: u64) -> Result<(), String> {
    match rows > ROWS_MAX {
        true => Err(format!("there are more than {ROWS_MAX} users: select fewer of them")),
        false => Ok(()),
    }
}

/// The user of one row, or what is wrong with it and the remedy.
pub(super) fn account(
    mut row: Map<String, Value>,
    domains: &Domains,
) -> Result<(String, Account), String> {
    row.retain(|column, value| {
        *value = as_in_a_file(column, value.take());
        !value.is_null() && *value != ""
    });
    let user: User = serde_json::from_value(row.into()).map_err(|error| error.to_string())?;
    user.account(domains).map_err(|unfit| format!("{}: {}", unfit.what, unfit.remedy))
}

/// The row that [`account`] reads as this user.
pub(super) fn row(address: &str, account: &Account) -> Value {
    let (mut row, (name, domain)) = (json!(account), address.rsplit_once('@').unzip());
    (row["name"], row["domain"]) = (json!(name), json!(domain));
    (row["md5"], row["sha256"]) =
        (json!(account.md5.map(digits)), json!(account.sha256.map(digits)));
    if let Some(fields) = row.as_object_mut() {
        fields.retain(|_, value| !value.is_null() && *value != json!([]));
    }
    row
}

/// A user as the object that it would be in the directory.
pub(super) fn object(account: &Account) -> office::Object {
    // A row without an address has neither `name` nor `domain`.
    office::Object::with(row("", account).as_object().cloned().unwrap_or_default())
}

/// A truth value as databases, LDAP and spreadsheets write it.
pub(super) fn truth(text: &str) -> Option<bool> {
    match text.to_lowercase().as_str() {
        "true" | "yes" | "1" => Some(true),
        "false" | "no" | "0" => Some(false),
        _ => None,
    }
}

/// Tables hold extensions as numbers, numbers as text, lists with commas, and padded text.
fn as_in_a_file(column: &str, value: Value) -> Value {
    let text = match value {
        Value::String(text) => text,
        Value::Number(number) => number.to_string(),
        other => return other,
    };
    let trimmed = text.trim();
    match column {
        "password" => text.into(),
        "locked" | "record" => truth(trimmed).map_or_else(|| trimmed.into(), Value::from),
        "calls_max" | "calls_per_minute" | "outside_minutes_per_day" | "ring_s" => {
            trimmed.parse::<u32>().map_or_else(|_| trimmed.into(), Value::from)
        }
        "dial" | "forward" | "numbers" if trimmed.starts_with('[') => {
            serde_json::from_str(trimmed).unwrap_or_else(|_| trimmed.into())
        }
        "dial" | "forward" | "numbers" => {
            trimmed.split(',').map(str::trim).filter(|part| !part.is_empty()).collect()
        }
        _ => trimmed.into(),
    }
}
