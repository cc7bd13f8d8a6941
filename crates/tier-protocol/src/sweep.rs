//! The messages of a sweep: a site compares its calls with their copies at the backup site, slot by
//! slot, and sends again what is missing there.
//!
//! ```text
//!   home                                              the site that keeps copies
//!    │  Digest: so many calls, and a digest of them ──────►  │
//!    │  ◄────────────────────────────────── Same, or Differs │
//!    │  Calls: the calls of the slot, run by run ─────────►  │
//!    │  ◄──────────── Lacks: those that it has older, or not │
//! ```
//! Slots are the same at all sites, whichever partitions they are mapped to. Calls that only the
//! backup site has are not reported, because absence never deletes anything.

use std::hash::Hasher;

use siphasher::sip::SipHasher24;
use vocab::{CallKey, Slot, Stamp};
use wire::{EightBytes, List, message};

message! {
    /// One message of a sweep. Those of the home have a number, which comes back with the answer.
    #[derive(Clone, Debug, PartialEq, Eq)]
    pub enum SweepMessage {
        /// From the home: what it has in a slot.
        Digest = 1 {
            /// The slot.
            slot: Slot = 2,
            /// How many calls.
            calls: u64 = 3,
            /// The sum of their digests, see [`digest_of`].
            digest: u64 = 4 as EightBytes,
        },
        /// The copies of the slot are the same.
        Same = 2 {
            /// The slot.
            slot: Slot = 2,
        },
        /// They are not.
        Differs = 3 {
            /// The slot.
            slot: Slot = 2,
        },
        /// From the home: some of the slot's calls, by rising key.
        Calls = 4 {
            /// The slot.
            slot: Slot = 2,
            /// The calls, and the stamps that they should have.
            calls: Vec<(CallKey, Stamp)> = 5 as List,
        },
        /// Those that the other site has older, or not at all.
        Lacks = 5 {
            /// The slot.
            slot: Slot = 2,
            /// The calls.
            keys: Vec<CallKey> = 5 as List,
        },
        /// The site may have lost copies: it asks for a sweep at once.
        Wanted = 6,
    }
}

impl SweepMessage {
    /// The slot that it is about; `None` when it is about all.
    #[must_use]
    pub fn slot(&self) -> Option<Slot> {
        match self {
            Self::Digest { slot, .. }
            | Self::Same { slot }
            | Self::Differs { slot }
            | Self::Calls { slot, .. }
            | Self::Lacks { slot, .. } => Some(*slot),
            Self::Wanted => None,
        }
    }
}

/// What one call adds to the digest of its slot.
#[must_use]
pub fn digest_of(key: CallKey, stamp: Stamp) -> u64 {
    let mut hasher = SipHasher24::new();
    hasher.write(&key.0);
    hasher.write(&stamp.epoch.n.to_be_bytes());
    hasher.write(&stamp.epoch.site.0.to_be_bytes());
    hasher.write(&stamp.token.view.0.to_be_bytes());
    hasher.write(&stamp.token.counter.to_be_bytes());
    hasher.write(&stamp.version.0.to_be_bytes());
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use super::*;
    use vocab::{Epoch, LockToken, SiteId, Version, ViewNumber};

    #[test]
    fn the_digest_of_a_call_is_the_same_at_every_site_and_in_every_release() {
        let token = LockToken { view: ViewNumber(3), counter: 4 };
        let stamp = Stamp { epoch: Epoch { n: 2, site: SiteId(1) }, token, version: Version(5) };
        assert_eq!(digest_of(CallKey([7; 16]), stamp), DIGEST);
        let later = Stamp { version: Version(6), ..stamp };
        assert_ne!(digest_of(CallKey([7; 16]), later), DIGEST);
    }

    /// Never changed: sites of two releases compare.
    const DIGEST: u64 = 0x9b33_c537_b846_1a53;
}
