//! What records keep for trunks. None of it is a password, or a hash that could stand in for one.

use bytes::Bytes;
use vocab::Instant;

use crate::message::destination::Destination;

/// What the records of registrations are named and counted by. No application can have this name.
pub const APPLICATION: &str = "rehome.trunk";

/// Belongs to a request of ours whose challenges may be answered.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Login {
    /// The name of the trunk. If it is empty, the address that answers tells which one it is.
    pub(crate) trunk: String,
    /// How often the request was sent again with credentials.
    pub(crate) rounds: u8,
    /// One for each realm and kind of header.
    pub(crate) answers: Vec<Answered>,
}

/// A challenge, and what it was last answered with.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Answered {
    pub(crate) is_of_proxy: bool,
    pub(crate) realm: String,
    pub(crate) challenge: Bytes,
    /// How often its nonce was used.
    pub(crate) count: u32,
    pub(crate) credentials: Bytes,
}

/// Our registration with one carrier.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Registration {
    pub(crate) trunk: String,
    /// The address of record that the carrier has accepted. A stored record may lack it.
    pub(crate) account: Bytes,
    /// What its Call-ID and From tag are made of.
    pub(crate) id: u64,
    pub(crate) cseq: u32,
    /// When the next REGISTER is sent, or the one that is under way is given up.
    pub(crate) due_at: Instant,
    /// Which address of the carrier a REGISTER is under way to.
    pub(crate) attempt: Option<u8>,
    /// When the binding at the carrier ends.
    pub(crate) until: Option<Instant>,
    /// Where the last 2xx came from, with its edge and connection.
    pub(crate) way: Option<Destination>,
    /// The Min-Expires of the last 423.
    pub(crate) expires_min_s: u32,
    /// The longest Retry-After that an address has given since the last pause.
    pub(crate) retry_after_s: u32,
    /// Failures since the last 2xx.
    pub(crate) failures: u32,
    /// What went wrong last; empty after a 2xx.
    pub(crate) problem: String,
    pub(crate) pings: Pings,
    pub(crate) newer: Bytes,
}

/// The OPTIONS on the registered way. Another site misses nothing without this.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Pings {
    pub(crate) next_at: Option<Instant>,
    /// `None` until one was answered: some carriers never do.
    pub(crate) unanswered: Option<u8>,
}

impl Login {
    pub(crate) fn to(trunk: &str) -> Box<Self> {
        Box::new(Self { trunk: trunk.into(), ..Self::default() })
    }
}
