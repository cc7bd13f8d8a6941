//! Decides whether a provisional response leaves reliably, and keeps an answer that a PRACK has
//! carried out of the ACK (RFC 3262 §3, §5).

use bytes::Bytes;
use sip_message::{HeaderName, Headers, Request, Response};

use crate::message::destination::Destination;
use crate::message::fields::to_tag;
use crate::message::kind::MessageKind;
use crate::message::sdp;
use crate::setting::rel100::{name_in, supports};
use crate::state::client_transaction::ClientTransaction;
use crate::stepper::Stepper;

/// Sees each response to an INVITE. `Some`: it has to be reliable, and is not left to its
/// transaction. A callee's reliable response comes here with the callee's RSeq.
pub(crate) fn take(
    step: &mut Stepper<'_>,
    id: u16,
    invite: &Request,
    response: &mut Response,
) -> Option<()> {
    let server_tx = step.call.local.server_tx_mut(id).filter(|it| it.is_invite())?;
    if !matches!(response.status.code(), 101..=199) {
        let sending = server_tx.reliable.as_mut().filter(|_| response.status.is_success())?;
        let (tag, last) = (to_tag(&response.headers)?, sdp::of(&response.headers, &response.body));
        let promised = &sending.series.iter().find(|it| it.tag == tag)?.promised;
        // The caller ignores all descriptions but the first (RFC 3261 §13.2.1).
        if !promised.is_empty() && !last.is_empty() && !sdp::is_same_session(promised, &last) {
            sending.note_behind(server_tx.leg?);
        }
        return None;
    }
    let is_tied = response.headers.contains(&HeaderName::RSeq);
    let is_required = server_tx.reliable.as_ref().is_some_and(|it| it.is_required);
    if !(is_required || is_tied && supports(&invite.headers)) {
        response.headers.remove(&HeaderName::RSeq);
        return None;
    }
    let to = Destination::Peer(server_tx.peer()?);
    let sending = server_tx.reliable.get_or_insert_default();
    let lacks_offer = sending.lacks_offer;
    let series = sending.series(&to_tag(&response.headers)?);
    // §5: the first reliable response would have to carry an offer, which this callee makes only
    // in its 2xx. So the caller gets none.
    if lacks_offer && !is_tied && !series.is_described {
        return Some(());
    }
    let described = sdp::of(&response.headers, &response.body);
    if !described.is_empty() && !std::mem::replace(&mut series.is_described, true) && !is_tied {
        series.promised = described;
    }
    name_in(&mut response.headers, HeaderName::Require);
    let negotiation = super::negotiation_of(step, id, response);
    step.effects.transmit(to, response.print(), MessageKind::of_response(response), negotiation);
    Some(())
}

/// An offer that was answered in a PRACK takes no second answer in the ACK.
pub(crate) fn finish_ack(invite: &mut ClientTransaction, ack: &mut Request) {
    let mut offers = invite.reliable.iter_mut().filter(|it| it.offered_in.is_some());
    if let Some(heard) = offers.find(|it| to_tag(&ack.headers).is_some_and(|tag| tag == it.tag)) {
        let answer = sdp::of(&ack.headers, &ack.body);
        heard.is_behind = !heard.is_tied
            && !answer.is_empty()
            && !sdp::is_same_session(&answer, &sdp::without_sound(&heard.sdp));
        set_description(&mut ack.headers, &mut ack.body, Bytes::new());
    }
}

pub(crate) fn set_description(headers: &mut Headers, body: &mut Bytes, described: Bytes) {
    headers.retain(|name, _| !name.as_bytes().starts_with(b"Content-"));
    if !described.is_empty() {
        headers.push(HeaderName::ContentType, "application/sdp");
    }
    *body = described;
}
