//! The lives of a domain. A domain may pass from one customer to the next, so a tenant owns its
//! data by its domain together with the number of its life, and that pair is never used again.
//!
//! The number counts the lives that have ended. So two hosts that make the same tenant at once make
//! one tenant, and what was stored before there were lives belongs to the first.

use directory::{Entry, Weight};
use serde::{Deserialize, Serialize};

use crate::Ledger;
use crate::ledger::{domain_of_user, owner};

/// The key of an ended life begins with this. Each life has a key, so no merge lowers the count.
pub(crate) const ENDED: &str = "ended/";

/// The present life of a domain.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Life {
    /// How many lives have ended before it.
    pub number: u32,
    /// CDRs and recordings name only their domain. Those before this time are of earlier lives.
    pub since_ms: u64,
    /// The lives with a lower number are erased. Later ones that have ended are only set aside.
    #[serde(default)]
    pub erased: u32,
    /// CDRs and recordings from before this time are of erased lives.
    #[serde(default)]
    pub erased_ms: u64,
}

impl Life {
    /// The present life of a domain. Each of its figures only rises, whichever host wrote it.
    pub fn read<L: Ledger>(ledger: &L, domain: &str) -> Result<Self, L::Error> {
        let mut life = Self::default();
        for entry in ledger.under(&format!("{ENDED}{domain}/"))? {
            let value = entry.value.unwrap_or_default();
            let stored: Self = serde_json::from_str(&value).unwrap_or_default();
            life.number = life.number.max(stored.number);
            life.since_ms = life.since_ms.max(stored.since_ms);
            life.erased = life.erased.max(stored.erased);
            life.erased_ms = life.erased_ms.max(stored.erased_ms);
        }
        Ok(life)
    }

    /// Stores this as the present life of a domain.
    pub(crate) fn write<L: Ledger>(
        self,
        ledger: &mut L,
        now_ms: u64,
        domain: &str,
    ) -> Result<(), L::Error> {
        let Some(ended) = self.number.checked_sub(1) else { return Ok(()) };
        let key = format!("{ENDED}{domain}/{ended}/{}", self.erased);
        let value = serde_json::json!(self).to_string();
        directory::write(ledger, now_ms, &key, Some(value), Weight::Plain)
    }

    /// What follows the domain in the tenant's id, and so in the keys of its sounds.
    #[must_use]
    pub fn suffix(self) -> String {
        if self.number == 0 { String::new() } else { format!("~{}", self.number) }
    }
}

/// Splits a tenant's id into its domain and the number of its life.
#[must_use]
pub fn of_id(id: &str) -> Option<(&str, u32)> {
    match id.split_once('~') {
        Some((domain, number)) => Some((domain, number.parse().ok()?)),
        None => Some((id, 0)),
    }
}

/// The domain whose life a key of the directory tells of.
#[must_use]
pub fn domain_of_key(key: &str) -> Option<&str> {
    owner(key, &[ENDED]).map(|(domain, _)| domain)
}

/// The key of a user has no place for its life, so that is the upper half of the
/// entry's generation. A user of a later life thus also beats any namesake of an earlier one.
pub(crate) fn first_generation(life: u32) -> u64 {
    u64::from(life) << 32
}

/// The life that the entry of a user was written into.
pub(crate) fn of_user(user: &Entry) -> u32 {
    u32::try_from(user.generation >> 32).expect("half of 64 bits fits")
}

/// Sets or removes any key of the directory. A user is written into the present life of its domain.
pub fn write_entry<L: Ledger>(
    ledger: &mut L,
    now_ms: u64,
    key: &str,
    value: Option<String>,
    weight: Weight,
) -> Result<(), L::Error> {
    let life = match domain_of_user(key) {
        Some(domain) => Life::read(ledger, domain)?.number,
        None => 0,
    };
    directory::write_from_generation(ledger, now_ms, key, value, weight, first_generation(life))
}
