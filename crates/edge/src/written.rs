//! Recognises what engines repeat, since nothing is to be written to a connection twice.
//!
//! What SIP repeats from end to end, whatever the transport, passes: a 2xx to an INVITE and its ACK
//! (RFC 3261 §13.3.1.4), and a reliable provisional response (RFC 3262 §3). A proxy beyond the
//! connection may lose those on a later hop.

use std::time::Duration;

use vocab::{Connection, Instant};

use crate::outline::{Outline, hash};
use crate::recent::Recent;
use crate::scan::lines_called;

#[derive(Hash)]
enum Fact<'a> {
    Request(u64),
    Trying(u64),
    Provisional(&'a [u8]),
    /// Two engines may word the refusal of one request differently, as with the nonce of a 401.
    Final(u64),
    /// The peer has refused the INVITE with this branch.
    Refused(u64),
}

#[derive(Debug)]
pub(crate) struct Written(Recent);

impl Written {
    pub(crate) fn new(repeated_for: Duration) -> Self {
        Self(Recent::new(repeated_for))
    }

    /// Notes a message of the peer. A peer that asks again by itself is answered again.
    pub(crate) fn note_read(&mut self, now: Instant, on: Connection, outline: &Outline<'_>) {
        match outline.status {
            None => self.0.remove(hash((on, Fact::Final(outline.transaction())))),
            Some(300..) if outline.is_invite() => {
                self.0.insert(now, hash((on, Fact::Refused(outline.branch))));
            }
            Some(_) => {}
        }
    }

    /// Notes a message of an engine, and says whether it is to be written.
    pub(crate) fn admits(
        &mut self,
        now: Instant,
        on: Connection,
        outline: &Outline<'_>,
        message: &[u8],
    ) -> bool {
        let transaction = outline.transaction();
        let fact = match outline.status {
            None if outline.gets_response()
                || self.0.contains(now, hash((on, Fact::Refused(outline.branch)))) =>
            {
                Fact::Request(transaction)
            }
            None => return true,
            Some(..=100) => Fact::Trying(transaction),
            Some(..200) if lines_called(message, b"rseq", b"rseq").next().is_some() => return true,
            Some(..200) => Fact::Provisional(message),
            Some(..300) if outline.is_invite() => return true,
            Some(_) => Fact::Final(transaction),
        };
        // A repetition does not prolong the memory: a callee says each minute that it still rings
        // (§13.3.1.1), in the same bytes.
        let fact = hash((on, fact));
        !self.0.contains(now, fact) && self.0.insert(now, fact)
    }
}
