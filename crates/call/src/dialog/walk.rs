//! What a leg keeps while further trunks can take its place (decision 59).

use bytes::Bytes;
use vocab::Instant;

/// The walk of one INVITE through a list of trunks. It ends when a trunk answers the call.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Walk {
    /// The INVITE as it was before any trunk or relay had changed it.
    pub(crate) invite: Bytes,
    /// The names of the route's trunks that have not been tried, in their order.
    pub(crate) untried: Vec<Bytes>,
    /// The names of the trunks that an emergency call tries after those.
    pub(crate) spare: Vec<Bytes>,
    pub(crate) is_emergency: bool,
    /// A silent trunk has been put behind the spare ones, which happens once in a call.
    pub(crate) has_requeued: bool,
    /// The place of the route whose media options hold for all its trunks.
    pub(crate) route: Option<u32>,
    /// When the present trunk is given up, unless the callee rings by then.
    pub(crate) silent_at: Option<Instant>,
    /// The INVITE of the leg is withheld, because a service has been asked for the trunks.
    pub(crate) awaits_service: bool,
    pub(crate) newer: Bytes,
}

impl Walk {
    pub(crate) fn has_more(&self) -> bool {
        !self.untried.is_empty() || !self.spare.is_empty()
    }
}
