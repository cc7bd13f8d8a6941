//! A tenant leaves the file, and later a tenant with its domain comes.
//!
//! A tenant may leave by a slip, so leaving hides and deletes nothing. If the same customer comes
//! back, all is as it was. Another customer begins a new life, and the last one is set aside.

use directory::{Entry, Weight};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::ledger::OBJECT;
use crate::life::{self, Life};
use crate::{Address, Fields, Kind, Ledger, Mistake, Office, history};

/// What a customer is recognised by.
#[derive(Default, Serialize, Deserialize)]
struct Customer {
    token_sha256: Option<String>,
    /// The digits of its numbers without leading zeros, because a file has them in any spelling.
    numbers: Vec<String>,
}

impl Customer {
    fn of(tenant: &Fields) -> Self {
        let token = tenant.get("token_sha256").and_then(Value::as_str);
        let numbers = tenant.get("numbers").and_then(Value::as_array).into_iter().flatten();
        let digits = |number: &str| {
            number.chars().filter(char::is_ascii_digit).skip_while(|it| *it == '0').collect()
        };
        Self {
            token_sha256: token.map(str::to_ascii_lowercase),
            numbers: numbers.filter_map(Value::as_str).map(digits).collect(),
        }
    }

    fn is_same_as(&self, other: &Self) -> bool {
        if self.token_sha256.is_some() && other.token_sha256.is_some() {
            return self.token_sha256 == other.token_sha256;
        }
        if self.numbers.is_empty() && other.numbers.is_empty() {
            return self.token_sha256 == other.token_sha256;
        }
        // One of the two may lack the country code.
        let has =
            |own: &String| other.numbers.iter().any(|it| it.ends_with(own) || own.ends_with(it));
        self.numbers.iter().any(has)
    }
}

/// Whether the tenants with these fields count as one customer.
pub(crate) fn are_one_customer(one: &Fields, other: &Fields) -> bool {
    Customer::of(one).is_same_as(&Customer::of(other))
}

fn key(domain: &str, life: Life) -> String {
    format!("{OBJECT}{domain}/{}/left", life.number)
}

/// The customer who has left the present life of a domain.
fn absentee<L: Ledger>(ledger: &L, domain: &str) -> Result<Option<Customer>, L::Error> {
    let entry = ledger.get(&key(domain, Life::read(ledger, domain)?))?;
    Ok(entry.and_then(|it| serde_json::from_str(&it.value?).ok()))
}

/// Whether the directory has objects or users of a domain, whose life then goes on.
pub(crate) fn is_inhabited<L: Ledger>(ledger: &L, domain: &str) -> Result<bool, L::Error> {
    Ok(!Office::read(ledger, domain)?.objects.is_empty() || !ledger.users_of(domain)?.is_empty())
}

/// Notes that the tenant with these fields has left the file.
pub fn leave<L: Ledger>(
    ledger: &mut L,
    now_ms: u64,
    domain: &str,
    tenant: &Fields,
) -> Result<(), L::Error> {
    // An adopted tenant goes on as an object.
    if Office::read(ledger, domain)?.get(Kind::Tenant, "").is_some() {
        return Ok(());
    }
    let key = key(domain, Life::read(ledger, domain)?);
    let customer = json!(Customer::of(tenant)).to_string();
    directory::write(ledger, now_ms, &key, Some(customer), Weight::Plain)
}

/// Whether a new tenant with these fields would set the data of another customer aside.
pub fn is_successor<L: Ledger>(
    ledger: &L,
    domain: &str,
    tenant: &Fields,
) -> Result<bool, L::Error> {
    let Some(last) = absentee(ledger, domain)? else { return Ok(false) };
    // A tenant that was adopted behind a cut has not left, and counts in place of the file's entry.
    let is_object = Office::read(ledger, domain)?.get(Kind::Tenant, "").is_some();
    Ok(!is_object && !last.is_same_as(&Customer::of(tenant)))
}

/// Why a new tenant with these fields should not come yet. It may be the last customer with a new
/// token, who would lose its users and objects.
pub fn objection<L: Ledger>(
    ledger: &L,
    domain: &str,
    tenant: &Fields,
) -> Result<Option<Mistake>, L::Error> {
    if !is_successor(ledger, domain, tenant)? || !is_inhabited(ledger, domain)? {
        return Ok(None);
    }
    let what = "the last customer with this domain has left users or objects";
    let remedy = format!(
        "run `rehome objects purge {domain}` first, or give that customer's token and numbers"
    );
    Ok(Some(Mistake::new(&Address::new(domain, Kind::Tenant, ""), "", what, &remedy)))
}

/// The key of a user has no life, so a user cannot be set aside. The tombstone stays in the user's
/// own life, where it cannot beat a namesake of the new customer.
fn remove_user<L: Ledger>(ledger: &mut L, now_ms: u64, user: &Entry) -> Result<(), L::Error> {
    directory::write(ledger, now_ms, &user.key, None, Weight::Plain)
}

/// Removes the users that another host has made for a customer whose life has been set aside.
pub(crate) fn remove_latecomers<L: Ledger>(
    ledger: &mut L,
    now_ms: u64,
    domain: &str,
) -> Result<(), L::Error> {
    let present = Life::read(ledger, domain)?;
    if present.number == present.erased {
        return Ok(());
    }
    for user in ledger.users_of(domain)? {
        if life::of_user(&user) >= present.number {
            continue;
        }
        // Release 0.3 writes even the present customer's users into an earlier life, but it notes
        // no change.
        if user.time_ms < present.since_ms || history::has_noted_user(ledger, &user)? {
            remove_user(ledger, now_ms, &user)?;
        }
    }
    Ok(())
}

/// Gives a new tenant its life. This comes before anything else is written for the tenant.
pub fn arrive<L: Ledger>(
    ledger: &mut L,
    now_ms: u64,
    domain: &str,
    tenant: &Fields,
) -> Result<(), L::Error> {
    let life = Life::read(ledger, domain)?;
    if is_successor(ledger, domain, tenant)? {
        for user in ledger.users_of(domain)? {
            remove_user(ledger, now_ms, &user)?;
        }
        Life { number: life.number + 1, since_ms: now_ms, ..life }.write(ledger, now_ms, domain)
    } else if absentee(ledger, domain)?.is_some() {
        directory::write(ledger, now_ms, &key(domain, life), None, Weight::Plain)
    } else if life.number > 0 && !is_inhabited(ledger, domain)? {
        // The last customer's calls may have left CDRs and recordings after its erasure.
        Life { since_ms: now_ms, ..life }.write(ledger, now_ms, domain)
    } else {
        Ok(())
    }
}
