//! Ends a proxied call by force: each phone gets a BYE in the name of the other.
//!
//! **Deviation**: a proxy of RFC 3261 sends no BYE. But one that only forgot the call would close
//! its CDR while the phones talk on.

use bytes::Bytes;
use servlet::{EndReason, Side};
use sip_message::{HeaderName, Method, StatusCode};

use super::{cancel, end, way_to};
use crate::dialog::Dialog;
use crate::dialog::leg::Leg;
use crate::message::answer::Answer;
use crate::message::fields::{CSEQ_MAX, tagged};
use crate::message::routing::Outgoing;
use crate::outgoing::Launch;
use crate::setting::PROXY;
use crate::state::client_transaction::Purpose;
use crate::state::proxy::Proxied;
use crate::stepper::Stepper;

/// Ends the calls that `is_meant` names, and says how many they were.
pub(crate) fn all(
    step: &mut Stepper<'_>,
    why: EndReason,
    is_meant: impl Fn(&Proxied) -> bool,
) -> usize {
    let mut ended = 0;
    while let Some(at) = step.call.crossing.proxied.iter().position(&is_meant) {
        let proxied = step.call.crossing.proxied[at].clone();
        if let Some(server_tx) = proxied.server_tx {
            cancel(step, server_tx, None);
            step.respond(server_tx, Answer::new(StatusCode::TEMPORARILY_UNAVAILABLE));
            // A 2xx that crosses the CANCEL then gets an ACK and a BYE, and is not forwarded.
            let client_txs = step.call.local.client_txs.iter_mut();
            for client_tx in client_txs.filter(|it| it.purpose == Purpose::Proxy { server_tx }) {
                client_tx.purpose = Purpose::Ending;
            }
        } else if let Some((caller, account)) = proxied.caller.zip(proxied.account) {
            for callee in &proxied.callees {
                let (caller, callee) = ((&caller, &account.from), (callee, &account.to));
                bye(step, &account.call_id, caller, callee);
                bye(step, &account.call_id, callee, caller);
            }
        }
        end(&mut step.call.crossing, &mut step.accounts, at, why, "rehome", &step.env);
        ended += 1;
    }
    ended
}

/// The proxy keeps no CSeq of the phones, so the BYE has the highest one (RFC 3261 §12.2.2).
fn bye(
    step: &mut Stepper<'_>,
    call_id: &Bytes,
    (sender, from): (&Dialog, &Bytes),
    (receiver, to): (&Dialog, &Bytes),
) -> Option<()> {
    let leg = Leg {
        call_id: Some(call_id.clone()),
        ..Leg::open(0, step.env.setting.here, Side::Uac, PROXY, (from.clone(), to.clone()))
    };
    let (branch, cseq, purpose) = (step.call.fresh_branch(), CSEQ_MAX, Purpose::Ending);
    let (mut request, _) = step.known().along_dialog(&leg, receiver, Method::Bye, cseq, branch)?;
    let tag = sender.remote_tag.as_deref().unwrap_or_default();
    request.headers.set(HeaderName::From, tagged(from, tag));
    let outgoing = Outgoing { request, to: way_to(receiver)? };
    step.launch(Launch { outgoing, branch, cseq, leg: 0, fork: 0, purpose, is_in_dialog: true });
    Some(())
}
