//! Reliable responses to an INVITE of ours (RFC 3262 §4, §5).

use std::borrow::Cow;

use bytes::Bytes;
use sip_message::{HeaderName, Method, Response};

use crate::io::input_output::Effect;
use crate::message::fields::{kept_message, kept_request, to_tag};
use crate::message::sdp;
use crate::outgoing::prack::set_description;
use crate::setting::rel100::{requires, rseq_of};
use crate::state::client_transaction::{ClientTransaction, Purpose};
use crate::state::crossing::Crossing;
use crate::state::local::Local;
use crate::state::prack::ReliableReceiver;
use crate::stepper::Stepper;

/// The request of a leg that a response answers. A proxied one has no leg.
fn client_tx_of(step: &Stepper<'_>, response: &Response) -> Option<usize> {
    let (branch, salt) = step.known().branch_of(response)?;
    let (method, crossing) = (response.headers.cseq().ok()?.method, &step.call.crossing);
    step.call.local.client_txs.iter().position(|it| {
        (it.branch(), it.method(), crossing.salt) == (branch, &method, salt)
            && it.purpose != Purpose::Ending
            && crossing.leg(it.leg).is_some()
    })
}

/// A response as the rest of the call is to see it: with an RSeq only if it is to be acknowledged.
/// `None` if it is discarded.
pub(crate) fn sift<'r>(
    step: &mut Stepper<'_>,
    response: &'r Response,
) -> Option<Cow<'r, Response>> {
    let is_numbered = response.headers.contains(&HeaderName::RSeq);
    if !(is_numbered || step.call.is_reliable()) || client_tx_of(step, response).is_none() {
        return Some(Cow::Borrowed(response));
    }
    // Without room for its PRACK it counts as lost, and is repeated.
    let max = step.env.setting.limits.transactions_max;
    if is_numbered && response.status.is_provisional() && !step.call.local.make_room(max) {
        return None;
    }
    let (index, tag) = (client_tx_of(step, response)?, to_tag(&response.headers)?);
    let mut response = response.clone();
    match rseq_of(&response.headers).filter(|_| is_reliable(step, index, &tag, &response)) {
        Some(rseq) => count(&mut step.call.local.client_txs[index], &tag, rseq)?,
        None => response.headers.retain(|name, _| *name != HeaderName::RSeq),
    }
    describe(step, index, &tag, &mut response);
    Some(Cow::Owned(response))
}

/// A PRACK needs a dialog, which forks beyond the limit do not get.
fn is_reliable(step: &Stepper<'_>, index: usize, tag: &Bytes, response: &Response) -> bool {
    let (client_tx, max) = (&step.call.local.client_txs[index], step.env.setting.limits.forks_max);
    let Some(leg) = step.call.crossing.leg(client_tx.leg) else { return false };
    let has_dialog = leg.dialogs.iter().any(|it| it.remote_tag.as_ref().is_none_or(|it| it == tag))
        || !client_tx.is_in_dialog && leg.dialogs.len() < max;
    matches!(response.status.code(), 101..=199)
        && requires(&response.headers)
        && response.headers.values(&HeaderName::Via).count() == 1
        && client_tx.is_invite()
        && client_tx.is_pending()
        && has_dialog
        && !tag.is_empty()
}

/// §4: a repetition is discarded, and so is a response whose number is not the next one.
fn count(client_tx: &mut ClientTransaction, tag: &Bytes, rseq: u32) -> Option<()> {
    match client_tx.reliable.iter_mut().find(|it| it.tag == *tag) {
        None => client_tx.reliable.push(ReliableReceiver {
            tag: tag.clone(),
            rseq,
            ..ReliableReceiver::default()
        }),
        Some(heard) if rseq > heard.rseq && (heard.is_unsure || rseq - 1 == heard.rseq) => {
            (heard.rseq, heard.is_unsure) = (rseq, false);
        }
        Some(_) => return None,
    }
    Some(())
}

/// A description that came reliably counts. It is put into a 2xx whose receiver still needs it,
/// and an offer that has its answer is taken out of responses that repeat it.
fn describe(step: &Stepper<'_>, index: usize, tag: &Bytes, response: &mut Response) -> Option<()> {
    let (client_tx, crossing) = (&step.call.local.client_txs[index], &step.call.crossing);
    let heard = client_tx.reliable.iter().find(|it| it.tag == *tag && !it.sdp.is_empty())?;
    let Response { status, headers, body, .. } = response;
    if heard.offered_in.is_some() && (heard.is_tied || status.is_provisional()) {
        if sdp::of(headers, body) == *body {
            set_description(headers, body, Bytes::new());
        }
    } else if status.is_success() && body.is_empty() {
        // Another fork may have spoken since, and a relay would keep sending to that one.
        let caller = crossing.leg(client_tx.leg)?.peer.and_then(|peer| crossing.leg(peer));
        if !(heard.is_tied && caller.is_some_and(|it| sdp::is_same_session(&it.sdp, &heard.sdp))) {
            set_description(headers, body, heard.sdp.clone());
        }
    }
    Some(())
}

/// After the call has worked a response: acknowledges it, unless the caller is going to.
pub(crate) fn follow(step: &mut Stepper<'_>, response: &Response) -> Option<()> {
    let index = client_tx_of(step, response)?;
    let described = sdp::of(&response.headers, &response.body);
    let client_tx = &mut step.call.local.client_txs[index];
    if matches!(client_tx.method(), Method::Update | Method::Prack) {
        let (leg, fork) = (client_tx.leg, client_tx.fork);
        let is_agreed = response.status.is_success() && !described.is_empty();
        return is_agreed.then(|| step.call.local.note_exchange(leg, fork, &step.call.crossing));
    }
    let (rseq, tag) = (rseq_of(&response.headers)?, to_tag(&response.headers)?);
    let is_tied = step.effects.iter().any(|effect| {
        matches!(effect, Effect::Transmit { bytes, .. }
            if kept_message(bytes).is_some_and(|sent| rseq_of(sent.headers()) == Some(rseq)))
    });
    let invite = kept_request(&client_tx.request().bytes)?;
    let heard = client_tx.reliable.iter_mut().find(|it| it.tag == tag)?;
    if heard.sdp.is_empty() && !described.is_empty() {
        heard.offered_in = sdp::find(&invite.headers, &invite.body).is_none().then_some(rseq);
        heard.is_tied = is_tied;
    }
    if !described.is_empty() {
        heard.sdp = described;
    }
    if is_tied {
        return None;
    }
    // §5: an offer is answered in the PRACK. The real answer comes only with the caller's ACK.
    let answer = (heard.offered_in == Some(rseq)).then(|| sdp::without_sound(&heard.sdp));
    let (leg, rack) = (step.call.crossing.leg_mut(client_tx.leg)?, rack(client_tx, rseq));
    leg.keeps_origin |= answer.is_some();
    let fork = leg.dialogs.iter().find(|it| it.remote_tag.as_ref() == Some(&tag))?.fork;
    let leg = leg.id;
    step.ask_within(leg, fork, &Method::Prack, Purpose::Ending, |step, made| {
        made.headers.push(HeaderName::RAck, rack);
        set_description(&mut made.headers, &mut made.body, answer.unwrap_or_default());
        step.call.crossing.note_streams(leg, &made.body);
        made.body = step.call.crossing.pass_body(leg, &made.headers, &made.body, &step.env);
    });
    Some(())
}

/// The RAck for a response to this INVITE.
pub(crate) fn rack(invite: &ClientTransaction, rseq: u32) -> String {
    format!("{rseq} {} INVITE", invite.cseq)
}

impl Local {
    /// An offer of either phone was accepted in an early dialog. What the caller was sent in that
    /// exchange is the callee's description from here on.
    fn note_exchange(&mut self, leg: u16, fork: u16, crossing: &Crossing) {
        for client_tx in self.client_txs.iter_mut().filter(|it| it.is_pending()) {
            if let Some(callee) = crossing.leg(client_tx.leg)
                && let Some(caller) = callee.peer.and_then(|peer| crossing.leg(peer))
                && (leg == callee.id || leg == caller.id)
                && let Some(tag) = callee.dialog(fork).and_then(|it| it.remote_tag.as_ref())
                && let Some(heard) = client_tx.reliable.iter_mut().find(|it| it.tag == *tag)
            {
                heard.sdp = caller.sdp.clone();
            }
        }
    }
}
