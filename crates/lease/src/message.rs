//! The request that a site sends to the other two voters, and their reply.

use std::ops::{Index, IndexMut};

use vocab::Instant;

/// One of the two sites that back each other up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Site {
    /// The site with the lower number.
    First,
    /// The site with the higher number.
    Second,
}

impl Site {
    /// Both sites, in the order of the arrays that have an element for each.
    pub const BOTH: [Self; 2] = [Self::First, Self::Second];

    /// The site that is not this one.
    #[must_use]
    pub fn other(self) -> Self {
        match self {
            Self::First => Self::Second,
            Self::Second => Self::First,
        }
    }
}

impl<T> Index<Site> for [T; 2] {
    type Output = T;

    fn index(&self, site: Site) -> &T {
        &self[site as usize]
    }
}

impl<T> IndexMut<Site> for [T; 2] {
    fn index_mut(&mut self, site: Site) -> &mut T {
        &mut self[site as usize]
    }
}

/// One of the two voters that a site asks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Voter {
    /// The other site.
    Peer,
    /// The witness.
    Witness,
}

/// How often the calls of a home site have changed their owner.
///
/// The home owns them in even epochs, and the other site in odd ones. Two sites can therefore never
/// claim the same epoch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Epoch(pub u64);

impl Epoch {
    /// The site that owns the calls of `home` in this epoch.
    #[must_use]
    pub fn owner(self, home: Site) -> Site {
        if self.0.is_multiple_of(2) { home } else { home.other() }
    }

    pub(crate) fn next(self) -> Self {
        Self(self.0 + 1)
    }
}

/// A time on the clock of one process. Only that process compares it with the present time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stamp {
    /// Tells the process from the earlier ones of the same voter.
    pub incarnation: u64,
    /// The reading of the process's monotonic clock.
    pub at: Instant,
}

/// What a site tells the witness about the other site.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum PeerState {
    /// Nothing is to be recorded.
    Present,
    /// The other site is silent, and the witness is asked to record that.
    Silent,
    /// The absence is recorded, and the sender acts without a lease.
    Absent,
    /// The other site has caught up, and the witness is asked to clear the record.
    Returned,
}

/// A site asks a voter for its votes. The arrays have an element for each home site.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Request {
    /// The site that asks.
    pub from: Site,
    /// When the request was sent. A lease counts from this time.
    pub sent: Stamp,
    /// The stamp of the voter's newest reply. It proves that the site still hears that voter.
    pub echo: Option<Stamp>,
    /// The newest epochs that the site knows.
    pub epochs: [Epoch; 2],
    /// The epochs for which the site wants a lease.
    pub claims: [Option<Epoch>; 2],
    /// What the witness is to record about the other site.
    pub peer: PeerState,
    /// The site has not heard the witness for the time of a takeover.
    pub misses_witness: bool,
}

/// A voter's answer to one request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reply {
    /// The stamp of the request.
    pub request: Stamp,
    /// When the reply was sent.
    pub sent: Stamp,
    /// The newest epochs that the voter knows.
    pub epochs: [Epoch; 2],
    /// The claims that the voter has granted.
    pub grants: [Option<Epoch>; 2],
    /// The witness has the other site on record as absent.
    pub is_peer_absent: bool,
}
