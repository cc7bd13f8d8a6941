//! Finds the hosts that still run release 0.5. While one remains, the gate of the upgrade is
//! closed, and nothing may be stored that such a host would misread.

use office::Ledger as _;
use serde::Deserialize;

use super::{Store, Tables};

/// The minor number of this release, as its hosts report it.
pub const RELEASE: u16 = 6;
/// The key of a host that has joined is this and its name.
pub const MEMBER: &str = "member/";
/// The key of a host's report is this and its name.
pub const STATE: &str = "state/";

/// The part of a host's report that names its release. Release 0.5 names none.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Report {
    release: u16,
}

impl Tables<'_> {
    pub(crate) fn hosts_of_0_5(&self) -> rusqlite::Result<Vec<String>> {
        let mut older = Vec::new();
        for member in self.under(MEMBER)? {
            let name = &member.key[MEMBER.len()..];
            let state = directory::Log::get(self, &format!("{STATE}{name}"))?;
            let report = state.and_then(|entry| serde_json::from_str(&entry.value?).ok());
            if report.is_none_or(|report: Report| report.release < RELEASE) {
                older.push(name.to_owned());
            }
        }
        Ok(older)
    }
}

impl Store {
    /// The hosts that keep the gate closed. A host that is away counts as it last reported, and one
    /// that has not joined does not count.
    pub fn hosts_of_0_5(&self) -> Result<Vec<String>, String> {
        self.read(|log| log.hosts_of_0_5())
    }
}
