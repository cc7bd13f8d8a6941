//! Sends a BYE again with nothing but its dialog, when it was refused or met silence.
//! `outgoing::plain_bye` says why.

use sip_message::{CSeq, HeaderName, Method, Response, StatusCode};

use crate::io::outbox::Outbox;
use crate::message::fields::{CSEQ_MAX, MAX_FORWARDS, kept_request};
use crate::message::routing::Outgoing;
use crate::outgoing::Launch;
use crate::outgoing::plain_bye::make_plain;
use crate::setting::Env;
use crate::state::call::Call;
use crate::state::client_transaction::{ClientMachine, Purpose};
use crate::state::crossing::MOVES_ASSUMED;
use crate::stepper::Stepper;
use crate::transaction::client::State;

/// Lets a plain BYE take the place of one that has gone without an answer for 7 T1. Its transaction
/// ends when the first one would have ended.
pub(crate) fn on_silence(
    call: &mut Call,
    env: &Env<'_>,
    effects: &mut Outbox,
    index: usize,
) -> Option<()> {
    let (now, timers) = (env.now, &env.setting.timers);
    let ClientMachine::Other(machine) = &call.local.client_txs.get(index)?.machine else {
        return None;
    };
    let State::Trying { give_up_at, .. } = machine.state else { return None };
    let is_late = give_up_at + timers.t1 * 7 <= now + timers.patience() && now < give_up_at;
    if machine.key.method != Method::Bye || !is_late {
        return None;
    }
    let mut bye = kept_request(&machine.request.bytes)?;
    let branch = make_plain(&mut bye, true).then(|| call.fresh_branch())?;
    bye.headers.pop_via();
    bye.headers.push_front(HeaderName::Via, call.known(env).via(branch));
    let client_tx = &mut call.local.client_txs[index];
    // The first BYE may have arrived, and a new transaction needs a higher number (RFC 3261
    // §12.2.1.1). The numbers of a proxied dialog are the phone's.
    if !matches!(client_tx.purpose, Purpose::Proxy { .. }) {
        client_tx.cseq = client_tx.cseq.saturating_add(1).min(CSEQ_MAX);
        let cseq = CSeq { number: client_tx.cseq, method: Method::Bye };
        bye.headers.set(HeaderName::CSeq, cseq.print());
    }
    if let ClientMachine::Other(machine) = &mut client_tx.machine {
        machine.begin_anew(branch, bye.print(), now, timers);
    }
    effects.send(call.local.client_txs[index].request().clone());
    Some(())
}

/// Sends a plain BYE after the refusal of one that was not, or of one whose CSeq may be too low.
/// A proxy leaves that to the phone.
pub(crate) fn on_refusal(step: &mut Stepper<'_>, index: usize, refusal: &Response) -> Option<()> {
    let client_tx = step.call.local.client_txs.get(index)?;
    if *client_tx.method() != Method::Bye
        || matches!(client_tx.purpose, Purpose::Proxy { .. })
        || matches!(refusal.status.code(), 401 | 407 | 481)
    {
        return None;
    }
    let mut request = kept_request(&client_tx.request().bytes)?;
    // Our own credentials come back with each challenge, so they are no reason to try again.
    let has_ours = client_tx.login.as_ref().is_some_and(|login| login.rounds > 0);
    let has_fewer_hops = request.headers.max_forwards().ok().flatten() != Some(MAX_FORWARDS);
    // A site without a lease still completes a BYE, but the site that has taken the call over has
    // skipped CSeqs. The peer then refuses ours with 500 (RFC 3261 §12.2.2). The second BYE belongs
    // to no leg, so there is no third one.
    let may_be_out_of_order =
        refusal.status == StatusCode::SERVER_INTERNAL_ERROR && client_tx.leg != 0;
    if !make_plain(&mut request, has_ours) && !has_fewer_hops && !may_be_out_of_order {
        return None;
    }
    make_plain(&mut request, false);
    let moves = if may_be_out_of_order { MOVES_ASSUMED } else { 0 };
    let skipped = step.env.setting.cseq_gap.saturating_mul(moves);
    let cseq = client_tx.cseq.saturating_add(skipped).saturating_add(1).min(CSEQ_MAX);
    let to = client_tx.request().to.clone();
    let branch = step.call.fresh_branch();
    request.headers.set(HeaderName::Via, step.known().via(branch));
    request.headers.set(HeaderName::MaxForwards, MAX_FORWARDS.to_string());
    request.headers.set(HeaderName::CSeq, CSeq { number: cseq, method: Method::Bye }.print());
    let (outgoing, purpose) = (Outgoing { request, to }, Purpose::Ending);
    step.launch(Launch { outgoing, branch, cseq, leg: 0, fork: 0, purpose, is_in_dialog: true });
    Some(())
}
