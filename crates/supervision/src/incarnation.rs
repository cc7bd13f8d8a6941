//! Keeps the start count of a site above all earlier ones, though its disk may have gone back.
//!
//! Views and epochs begin at that count, and the other site refuses those that fall. So each host
//! publishes the count in the directory, and compares its disk with that before the site starts.
//! The clock counts only where the other hosts cannot be asked, and can only raise the count.

/// A raised count leaps so far, because the last starts may not have been published.
const MARGIN: u64 = 1_000;
/// A greater age comes from a wrong clock, and would use up the 32 bits of the count.
const AGE_MAX_S: u64 = 1 << 30;

/// What a host knows about the starts of its site.
#[derive(Clone, Copy, Debug)]
pub struct Evidence {
    /// The count of the last start, as the disk has it; 0 before the first.
    pub on_disk: u64,
    /// The highest count in the directory.
    pub published: u64,
    /// The age of the deployment by this host's clock. A site starts at most once a second.
    pub age_s: u64,
}

/// Why the count on the disk has to be raised, and to what.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Raise {
    /// The site has started since the disk was as it is now.
    Behind(u64),
    /// Nobody can say whether it has.
    Provisional(u64),
}

impl Evidence {
    /// A count above every earlier one, if either the directory or the clock is right.
    #[must_use]
    pub fn safe_count(self) -> u64 {
        self.published.max(self.age_s.min(AGE_MAX_S)).saturating_add(MARGIN)
    }

    /// What the disk needs before the site starts. `has_asked` says that the directory has all
    /// that the other site knows.
    #[must_use]
    pub fn before_start(self, has_asked: bool) -> Option<Raise> {
        if let Some(count) = self.while_running() {
            return Some(Raise::Behind(count));
        }
        // A first start must count as one, or the site would wait for calls that it never had.
        if has_asked || self.on_disk == 0 {
            return None;
        }
        Some(Raise::Provisional(self.safe_count().max(self.on_disk)))
    }

    /// The count from which a running site has to start again, because an earlier life of it has
    /// had a higher one.
    #[must_use]
    pub fn while_running(self) -> Option<u64> {
        (self.published > self.on_disk).then(|| self.safe_count())
    }
}

#[cfg(test)]
mod tests;
