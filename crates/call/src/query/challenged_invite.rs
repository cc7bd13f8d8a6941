//! An INVITE that a caller repeats with credentials is the same call for the next hop that has
//! challenged it: it has the same Call-ID and From tag, and a higher CSeq (RFC 3261 §8.1.3.5).

use sip_message::{Request, Uri};

use super::Known;
use crate::message::fields::{from_tag, has_credentials, kept_request};
use crate::state::client_transaction::ClientMachine;
use crate::transaction::invite_client::State;

/// What the Call-ID and From tag of a callee's leg are minted from, and its first CSeq.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Origin {
    pub(crate) leg: u16,
    pub(crate) tag: u16,
    pub(crate) cseq: u32,
}

/// That of the INVITE to `target` which `request` takes up again, while its transaction lingers.
pub(crate) fn origin(known: Known<'_>, request: &Request, target: &Uri) -> Option<Origin> {
    let (call, setting) = (known.call, known.setting);
    if call.local.client_txs.is_empty() || !has_credentials(&request.headers) {
        return None;
    }
    let caller = &request.headers.parsed_from()?.uri;
    let refused = call.local.client_txs.iter().rev().filter(|client_tx| !client_tx.is_in_dialog);
    refused.filter(|client_tx| call.crossing.leg(client_tx.leg).is_none()).find_map(|client_tx| {
        let ClientMachine::Invite(machine) = &client_tx.machine else { return None };
        let State::Completed { ack: Some(ack), .. } = &machine.state else { return None };
        let ack = kept_request(ack).filter(|ack| ack.uri == *target)?;
        let tag = setting.secret.read(&from_tag(&ack.headers)?)?;
        // A leg that has had a later request, such as a BYE, is not taken up again.
        let mut all = call.local.client_txs.iter().filter(|it| it.leg == client_tx.leg);
        let is_last = all.all(|it| it.cseq <= client_tx.cseq && !it.is_pending());
        let is_same = tag.site == setting.here && ack.headers.parsed_from()?.uri == *caller;
        let origin = Origin { leg: client_tx.leg, tag: tag.ordinal, cseq: client_tx.cseq + 1 };
        (is_last && is_same && client_tx.leg != 0).then_some(origin)
    })
}
