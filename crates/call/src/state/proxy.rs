//! What the proxy keeps of a request that it has forwarded, and of its dialogs.

use bytes::Bytes;
use vocab::Instant;

use crate::dialog::Dialog;
use crate::dialog::duration::deadline;
use crate::io::cdr::Cdr;
use crate::message::fields::{from_tag, to_tag};
use crate::message::header_rules::Edit;

/// A first request that was forwarded, and the dialogs that it has made.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Proxied {
    pub(crate) application: String,
    /// The ordinal of the token in our Record-Route; `None` if the proxy does not stay.
    pub(crate) route: Option<u16>,
    /// The first request, until it has its final response.
    pub(crate) server_tx: Option<u16>,
    /// The best failure so far, as it would be forwarded.
    pub(crate) best: Bytes,
    /// The way to the caller of an INVITE.
    pub(crate) caller: Option<Dialog>,
    /// The ways to the callees: those that ring, and after the first 2xx those that answered.
    pub(crate) callees: Vec<Dialog>,
    pub(crate) to_caller: Vec<Edit>,
    pub(crate) to_callees: Vec<Edit>,
    pub(crate) account: Option<Cdr>,
    pub(crate) until: Instant,
    /// How long the call may last after its answer; 0 for no limit.
    pub(crate) duration_max_s: u32,
    /// Its application has heard that it rings.
    pub(crate) has_rung: bool,
    pub(crate) newer: Bytes,
}

impl Proxied {
    /// The sender and the receiver of the request that has these tags, and whether the caller sent
    /// it.
    pub(crate) fn sides(
        &mut self,
        headers: &sip_message::Headers,
    ) -> Option<(&mut Dialog, &mut Dialog, bool)> {
        let (from, to) = (from_tag(headers), to_tag(headers));
        let caller = self.caller.as_mut()?;
        let by_caller = caller.remote_tag == from;
        let (callers, callees) = if by_caller { (from, to) } else { (to, from) };
        let callee = self.callees.iter_mut().find(|callee| callee.remote_tag == callees)?;
        match (caller.remote_tag == callers, by_caller) {
            (false, _) => None,
            (true, true) => Some((caller, callee, true)),
            (true, false) => Some((callee, caller, false)),
        }
    }

    pub(crate) fn cut_off_at(&self) -> Option<Instant> {
        deadline(self.account.as_ref()?.answered_at, self.duration_max_s)
    }
}
