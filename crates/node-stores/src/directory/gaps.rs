//! The periods of which a site has lost events or CDRs, so that a short bill can say so.
//!
//! They are kept in the directory, because that outlives the stores that have the gaps. Each site
//! has a copy of the other's events and CDRs, so a bill lacks only what all sites have lost.

use std::collections::BTreeSet;

use admin_api::Gap;

use super::Store;

const PREFIX: &str = "gap/";
/// The key of the time since which a site has events that no other one has.
const UNSHARED: &str = "unshared/";

/// Who has lost something.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Loser {
    /// No site has it.
    AllSites,
    /// Other sites may have it.
    Site(u16),
}

impl Loser {
    fn prefix(self) -> String {
        match self {
            Self::AllSites => format!("{PREFIX}all/"),
            Self::Site(site) => format!("{PREFIX}{site}/"),
        }
    }
}

impl Store {
    /// Notes a loss.
    pub fn note_gap(&self, loser: Loser, gap: &Gap) -> Result<(), String> {
        let key = format!("{}{}-{}", loser.prefix(), gap.to_ms, gap.from_ms);
        self.write(vec![(key, Some(serde_json::json!(gap).to_string()))])
    }

    /// What none of these sites has, by rising end.
    pub fn gaps(&self, sites: &BTreeSet<u16>) -> Result<Vec<Gap>, String> {
        let mut shared: Option<Vec<Gap>> = None;
        for site in sites {
            let own = self.gaps_of(Loser::Site(*site))?;
            shared = Some(match shared {
                Some(others) => shared_by(&others, &own),
                None => own,
            });
        }
        let mut gaps = self.gaps_of(Loser::AllSites)?;
        gaps.extend(shared.unwrap_or_default());
        gaps.sort_by_key(|gap| (gap.to_ms, gap.from_ms));
        gaps.dedup();
        Ok(gaps)
    }

    /// Turns what all these sites have lost into gaps of their own, and forgets the other losses.
    /// Call this once the event store holds all that any of the sites had: nothing can come back.
    pub fn settle_gaps(&self, sites: &BTreeSet<u16>) -> Result<(), String> {
        for gap in self.gaps(sites)? {
            self.note_gap(Loser::AllSites, &gap)?;
        }
        let mut removals = Vec::new();
        for site in sites {
            let prefix = Loser::Site(*site).prefix();
            removals.extend(
                self.list(&prefix)?.into_iter().map(|(key, _)| (prefix.clone() + &key, None)),
            );
        }
        self.write(removals)
    }

    /// Since when a site has been making events and CDRs that no other site has.
    pub fn unshared_since_ms(&self, site: u16) -> Result<Option<u64>, String> {
        Ok(self.get(&format!("{UNSHARED}{site}"))?.and_then(|text| text.parse().ok()))
    }

    /// Sets that time unless it is set, or removes it.
    pub fn note_unshared(&self, site: u16, since_ms: Option<u64>) -> Result<(), String> {
        if self.unshared_since_ms(site)?.is_some() == since_ms.is_some() {
            return Ok(());
        }
        self.write(vec![(format!("{UNSHARED}{site}"), since_ms.map(|ms| ms.to_string()))])
    }

    fn gaps_of(&self, loser: Loser) -> Result<Vec<Gap>, String> {
        let entries = self.list(&loser.prefix())?;
        Ok(entries.iter().filter_map(|(_, text)| serde_json::from_str(text).ok()).collect())
    }
}

fn shared_by(some: &[Gap], others: &[Gap]) -> Vec<Gap> {
    let mut shared = Vec::new();
    for gap in some {
        shared.extend(others.iter().filter_map(|other| gap.shared_with(other)));
    }
    shared
}

#[cfg(test)]
mod tests {
    use test_support::scratch::Scratch;

    use super::*;

    #[test]
    fn a_bill_lacks_only_what_all_sites_have_lost() {
        let scratch = Scratch::in_memory("gaps");
        let store = Store::open(scratch.path()).unwrap();
        let note = |loser, from_ms, to_ms, lacks_events| {
            let gap = Gap { from_ms, to_ms, lacks_events, lacks_cdrs: true, why: String::new() };
            store.note_gap(loser, &gap).unwrap();
        };
        let told = |sites: &[u16]| -> Vec<_> {
            let gaps = store.gaps(&sites.iter().copied().collect()).unwrap();
            gaps.iter().map(|gap| (gap.from_ms, gap.to_ms, gap.lacks_events)).collect()
        };
        note(Loser::Site(1), 0, 20, false);
        assert_eq!(told(&[1, 2]), []);
        assert_eq!(told(&[1]), [(0, 20, false)]);
        note(Loser::Site(2), 10, 30, true);
        note(Loser::Site(2), 40, 50, true);
        note(Loser::AllSites, 2, 5, true);
        assert_eq!(told(&[1, 2]), [(2, 5, true), (10, 20, false)]);

        store.settle_gaps(&[1, 2].into()).unwrap();
        note(Loser::Site(2), 0, 60, false);
        assert_eq!(told(&[1, 2]), [(2, 5, true), (10, 20, false)]);
    }

    #[test]
    fn an_empty_or_deleted_file_is_no_new_directory() {
        let scratch = Scratch::in_memory("directory-empty");
        scratch.write(super::super::FILE, "");
        for _ in 0..2 {
            assert!(Store::open(scratch.path()).is_err_and(|why| why.contains("is empty")));
        }
        scratch.write(super::super::EVENTS_MARK, "");
        std::fs::remove_file(scratch.path().join(super::super::FILE)).unwrap();
        assert!(Store::open(scratch.path()).is_err_and(|why| why.contains("is gone")));
    }
}
