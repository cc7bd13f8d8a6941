//! What a client transaction keeps of the addresses of its next hop (RFC 3263 §4.3).

use bytes::Bytes;
use vocab::Instant;

use crate::message::destination::{Choice, Destination, TransportAddress};

/// Addresses of one next hop that are tried for a call.
pub(crate) const ATTEMPTS_MAX: u8 = 4;
/// The next address gets an INVITE after this many T1 without an answer.
pub(crate) const FALLBACK_T1: u32 = 2;
/// The same for the REGISTER of a trunk.
pub(crate) const REGISTER_FALLBACK_T1: u32 = 8;

/// Whom an INVITE of ours is sent to when nobody is heard.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Fallback {
    /// When it is tried without having been refused.
    pub(crate) at: Instant,
    pub(crate) name: Bytes,
    pub(crate) port: u16,
    pub(crate) attempt: u8,
    pub(crate) choice: Choice,
}

/// Where a request for a name has been sent, by this transaction and by those that it follows.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Tried {
    /// One address for each attempt. One for the present attempt, before that has left, is a wish.
    pub(crate) addresses: Vec<TransportAddress>,
    /// When the request was first sent to the last of them.
    pub(crate) since: Instant,
    /// The name had a further address then.
    pub(crate) has_more: bool,
    /// The last of them has answered or refused.
    pub(crate) has_answered: bool,
}

impl Fallback {
    /// Behind a request that is sent to `to` and begins a leg.
    pub(crate) fn behind(to: &Destination, at: Instant) -> Option<Self> {
        match to {
            Destination::Peer(_) => None,
            Destination::Host { name, port, attempt, choice, at: _ } => {
                let attempt = attempt + 1;
                (attempt < ATTEMPTS_MAX).then(|| Self {
                    at,
                    name: name.clone(),
                    port: *port,
                    attempt,
                    choice: *choice,
                })
            }
        }
    }

    pub(crate) fn to(&self) -> Destination {
        let Self { at: _, name, port, attempt, choice } = self;
        let (name, port, attempt, choice) = (name.clone(), *port, *attempt, *choice);
        Destination::Host { name, port, attempt, choice, at: None }
    }
}
