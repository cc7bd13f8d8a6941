//! Requests that overtook what their peer had sent before them.
//!
//! UDP keeps no order, and neither do several engines that work messages of one call at once. RFC
//! 3261 has a UAS refuse what comes out of order (§12.2.2, §14.2), which then hits a peer that did
//! nothing wrong. This file recognises such a request, so that the engine can let it wait a moment
//! for the missing ones.

use sip_message::{Method, Request};

use crate::dialog::Dialog;
use crate::message::fields::{from_tag, to_tag};
use crate::state::call::Call;

impl Call {
    /// Whether something is missing that the peer probably sent before `request`: one with a CSeq
    /// number between the newest and this one, or the ACK of the INVITE that this one follows.
    ///
    /// Probably, as a peer may leave numbers out (§12.2.2). A BYE waits for nothing: it ends what
    /// is missing, too.
    #[must_use]
    pub fn misses_before(&self, request: &Request) -> bool {
        let headers = &request.headers;
        if matches!(request.method, Method::Ack | Method::Cancel | Method::Bye) {
            return false;
        }
        let (Some(_), Some(tag), Ok(cseq)) = (to_tag(headers), from_tag(headers), headers.cseq())
        else {
            return false;
        };
        // Within one call the peer's tag tells its leg. All forks of a leg count through.
        let is_its = |dialog: &&Dialog| dialog.remote_tag.as_ref() == Some(&tag);
        let mut legs = self.crossing.legs.iter();
        let Some(leg) = legs.find(|leg| leg.dialogs.iter().any(|dialog| is_its(&dialog))) else {
            return false;
        };
        let mut server_txs = self.local.server_txs.iter();
        let lacks_ack = request.method == Method::Invite
            && server_txs.any(|server_tx| {
                let is_before = server_tx.leg == Some(leg.id) && server_tx.cseq < cseq.number;
                is_before && server_tx.unacknowledged.is_some()
            });
        let newest = leg.dialogs.iter().filter(is_its).filter_map(|dialog| dialog.remote_cseq);
        let skips = newest.max().is_some_and(|newest| cseq.number > newest.saturating_add(1));
        lacks_ack || skips
    }
}
