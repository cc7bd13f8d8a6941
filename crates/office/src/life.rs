//! The lives of a domain. A domain may pass from one customer to the next, so a tenant owns its
//! data by its domain together with the number of its life, and that pair is never used again.
//!
//! The number counts the lives that have ended. So two hosts that make the same tenant at once make
//! one tenant, and what was stored before there were lives belongs to the first.

use directory::Weight;
use serde::{Deserialize, Serialize};

use crate::Ledger;

/// The key of an ended life begins with this. Each life has a key, so no merge lowers the count.
pub(crate) const ENDED: &str = "ended/";

/// The present life of a domain.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Life {
    /// How many lives have ended before it.
    pub number: u32,
    /// When the last of them ended.
    pub since_ms: u64,
    /// From when the sounds of those lives are deleted from the storage.
    pub purge_ms: u64,
}

impl Life {
    /// The present life of a domain.
    pub fn read<L: Ledger>(ledger: &L, domain: &str) -> Result<Self, L::Error> {
        let ended = ledger.under(&format!("{ENDED}{domain}/"))?;
        let lives =
            ended.iter().filter_map(|it| serde_json::from_str::<Self>(it.value.as_ref()?).ok());
        Ok(lives.max_by_key(|life| life.number).unwrap_or_default())
    }

    /// Stores that the life before this one has ended.
    pub fn begin<L: Ledger>(
        self,
        ledger: &mut L,
        now_ms: u64,
        domain: &str,
    ) -> Result<(), L::Error> {
        let Some(ended) = self.number.checked_sub(1) else { return Ok(()) };
        let value = serde_json::json!(self).to_string();
        directory::write(
            ledger,
            now_ms,
            &format!("{ENDED}{domain}/{ended}"),
            Some(value),
            Weight::Plain,
        )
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
