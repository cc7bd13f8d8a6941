//! The CDR (call detail record) as it leaves a call. `ua::cdr` decides when one is written.

use bytes::Bytes;
use servlet::EndReason;
use vocab::{CallKey, Instant};

/// An accounting record. `key`, `salt` and `leg` name it for ever.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cdr {
    /// The call.
    pub key: CallKey,
    /// Tells calls apart that reuse a key; 24 bits.
    pub salt: u32,
    /// The caller's leg within the call. Where a program began it, the leg that was dialled first.
    pub leg: u16,
    /// The caller's address, without its tag.
    pub from: Bytes,
    /// The address that was called.
    pub to: Bytes,
    /// The caller's Call-ID.
    pub call_id: Bytes,
    /// The call began.
    pub begun_at: Instant,
    /// The INVITE was answered with a 2xx; `None` when it was not.
    pub answered_at: Option<Instant>,
    /// The leg ended.
    pub ended_at: Instant,
    /// The same moment by the wall clock of the machine that decided the end, in ms since 1970, so
    /// that every site writes the same times. It is 0 in a CDR that was stored without it.
    pub ended_ms: u64,
    /// Why.
    pub why: EndReason,
    /// The id of the call, as applications know it. It and the following are empty if not known.
    pub call: String,
    /// Whom an application named, or else the caller's URI.
    pub payer: Bytes,
    /// The URI that was asked for.
    pub dialled: Bytes,
    /// The last URI that an application connected, or else the Contact of who answered.
    pub reached: Bytes,
    /// `caller`, `callee`, `rehome`, `application:NAME`, or `unseen` if a proxy left the path.
    pub ended_by: Bytes,
    /// Who transferred the caller here, as its Referred-By claims.
    pub referred_by: Bytes,
    /// Who the caller was found to be, for [`interface::identity::Identity::read`].
    pub identity: Bytes,
    /// The transport on which the caller was last heard.
    pub transport: vocab::Transport,
    /// The domain of its tenant, if it has one.
    pub tenant: String,
    /// The last trunk that it was sent through, or else the one that it came from.
    pub trunk: String,
}

impl Cdr {
    /// Moves the end back to `at`, but not before the answer or the beginning.
    pub fn backdate(&mut self, at: Instant) {
        let at = at.max(self.answered_at.unwrap_or(self.begun_at)).min(self.ended_at);
        (self.ended_ms, self.ended_at) = (self.wall_ms(at), at);
    }

    /// A moment of the call in ms since 1970.
    #[must_use]
    pub fn wall_ms(&self, at: Instant) -> u64 {
        let before = u64::try_from(self.ended_at.since(at).as_millis()).unwrap_or(u64::MAX);
        self.ended_ms.saturating_sub(before)
    }
}
