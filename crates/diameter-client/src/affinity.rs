//! Tells which session a request belongs to, and which server has that session (RFC 8506 §5.7).
//!
//! Nothing is kept here: the call stores the server, and names it with each later request.

use bytes::Bytes;
use siphasher::sip::SipHasher24;

use crate::message::{Avp, Message, code};

/// The longest host name (RFC 1035 §2.3.4).
const HOST_BYTES_MAX: usize = 255;
const CC_SESSION_FAILOVER: u32 = 418;

/// The server that has a session.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SessionServer {
    /// Its Origin-Host.
    pub host: Bytes,
    /// It has forbidden to move the session to another server (RFC 8506 §8.4).
    pub is_pinned: bool,
}

impl Message {
    /// A hash of `service` and of the session of this request. `None` if no server has to be
    /// remembered: for an event, for Sh, and where the application names the host itself.
    #[must_use]
    pub fn session_at(&self, service: &str) -> Option<u64> {
        // These are CC-Request-Type and Accounting-Record-Type, without their values for events.
        let kind = |code| self.find(code).and_then(Avp::as_number);
        let lasts = matches!(kind(416), Some(1..=3)) || matches!(kind(480), Some(2..=4));
        if !lasts || self.find(code::DESTINATION_HOST).is_some() {
            return None;
        }
        let id = &self.find(code::SESSION_ID)?.data;
        Some(SipHasher24::new().hash(&[service.as_bytes(), b";", id].concat()))
    }

    /// The server that has the session after this answer; `None` after a refusal.
    ///
    /// Without CC-Session-Failover it stays as it `was_pinned`. The RFC would pin it, but servers
    /// with common sessions may leave the AVP out, and any other one calls the session unknown.
    #[must_use]
    pub fn session_server(&self, was_pinned: bool) -> Option<SessionServer> {
        let host = &self.find(code::ORIGIN_HOST)?.data;
        let fits = (1..=HOST_BYTES_MAX).contains(&host.len());
        let failover = self.find(CC_SESSION_FAILOVER).and_then(Avp::as_number);
        let is_pinned = failover.map_or(was_pinned, |value| value == 0);
        (fits && matches!(self.result(), Some(2000..3000)))
            .then(|| SessionServer { host: Bytes::copy_from_slice(host), is_pinned })
    }
}
