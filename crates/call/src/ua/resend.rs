//! Sends a refused request again, with corrected headers, the same body and the next CSeq (RFC 3261
//! §8.1.3.5). The rest of the call sees only the response to the new request.
//!
//! Deliberately absent: a new offer. `retry` makes those.

use sip_message::{CSeq, HeaderName, Request, Response};

use crate::message::fields::CSEQ_MAX;
use crate::message::routing::Outgoing;
use crate::outgoing::Launch;
use crate::state::call::Call;
use crate::state::client_transaction::{ClientTransaction, Purpose};
use crate::state::next_hop::Fallback;
use crate::state::trunk::Login;
use crate::stepper::Stepper;

/// Begins the transaction that takes the place of the refused one at `index`. `login` describes the
/// trunk's credentials in `request`.
pub(crate) fn resend(
    step: &mut Stepper<'_>,
    index: usize,
    refusal: &Response,
    mut request: Request,
    login: Option<Box<Login>>,
) {
    let before = step.call.local.client_txs[index].clone();
    let ClientTransaction { leg, fork, purpose, is_in_dialog, .. } = before;
    if before.is_invite() && !is_in_dialog {
        step.settles_next_hop(index, refusal);
    }
    let refused = &mut step.call.local.client_txs[index];
    (refused.purpose, refused.sdp_before, refused.login) = (Purpose::Ending, None, None);
    let (cseq, branch) = (next_cseq(step.call, &before), step.call.fresh_branch());
    let via = [&step.known().via(branch)[..], b";rport"].concat();
    request.headers.set(HeaderName::Via, via);
    let method = request.method.clone();
    request.headers.set(HeaderName::CSeq, CSeq { number: cseq, method }.print());
    let outgoing = Outgoing { request, to: before.request().to.clone() };
    step.resends_request = true;
    step.launch(Launch { outgoing, branch, cseq, leg, fork, purpose, is_in_dialog });
    let at = step.env.now + step.env.setting.timers.t1 * 2;
    let fallback = before.fallback.clone().map(|fallback| Fallback { at, ..fallback });
    let client_txs = &mut step.call.local.client_txs;
    if let Some(ClientTransaction { machine, .. }) = client_txs.pop() {
        let reliable = Vec::new();
        client_txs.push(ClientTransaction { machine, cseq, fallback, login, reliable, ..before });
    }
}

fn next_cseq(call: &mut Call, before: &ClientTransaction) -> u32 {
    let dialog = call.crossing.dialog_mut(before.leg, before.fork);
    let last = dialog.as_ref().map_or(0, |dialog| dialog.local_cseq).max(before.cseq);
    let cseq = last.saturating_add(1).min(CSEQ_MAX);
    if let Some(dialog) = dialog {
        dialog.local_cseq = cseq;
        dialog.remote_tag.take_if(|_| !before.is_in_dialog);
    }
    let refers = call.crossing.leg_mut(before.leg).into_iter().flat_map(|leg| &mut leg.refers);
    refers.filter(|refer| refer.sent == before.cseq).for_each(|refer| refer.sent = cseq);
    if let Some(registration) = &mut call.crossing.registration {
        registration.cseq = cseq;
    }
    cseq
}
