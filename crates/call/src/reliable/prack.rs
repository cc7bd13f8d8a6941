//! The PRACK of a caller (RFC 3262 §3, §5, §7.2). Applications do not hear of it.

use bytes::Bytes;
use sip_message::{HeaderName, Method, Request, Response, StatusCode};

use super::hearing::rack;
use super::sending::{NUMBERS_TRIED, is_about};
use super::state::{Sending, Series};
use crate::call::to_tag;
use crate::compose::{Answer, reply_peer};
use crate::local::{Local, Purpose};
use crate::step::{Stepper, kept_request};
use crate::transaction::ServerKey;
use crate::{Peer, headers, session_description as sdp};

/// The RSeq and the CSeq that a PRACK names.
fn numbers(prack: &Request) -> Option<(u32, u32)> {
    let rack = str::from_utf8(prack.headers.get(&HeaderName::RAck)?).ok()?;
    let words: Vec<&str> = rack.split_ascii_whitespace().take(4).collect();
    let [rseq, cseq, "INVITE"] = words[..] else { return None };
    Some((rseq.parse().ok().filter(|rseq| *rseq > 0)?, cseq.parse().ok()?))
}

/// The series that a PRACK belongs to. The last response may be acknowledged again, as after a
/// challenge, and what a dead site may have sent is believed.
fn matching<'s>(sending: &'s mut Sending, tag: &Bytes, rseq: u32) -> Option<&'s mut Series> {
    let highest = sending.series.iter().map(|it| it.rseq).max().unwrap_or(0);
    let is_known = sending.series.iter().any(|it| it.tag == *tag && it.rseq == rseq)
        || sending.is_unsure && rseq <= highest.saturating_add(NUMBERS_TRIED);
    sending.is_acknowledging |= is_known;
    is_known.then(|| sending.series(tag))
}

/// Serves a PRACK. `None`: it matches no response, and gets 481.
///
/// It is matched with its INVITE and not with a leg: the callee of its dialog may be gone, and
/// many phones end the whole call at a 481.
pub(crate) fn on_request(
    step: &mut Stepper<'_>,
    prack: &Request,
    key: ServerKey,
    source: Peer,
) -> Option<()> {
    let ((rseq, cseq), tag) = (numbers(prack)?, to_tag(&prack.headers)?);
    let is_described = sdp::find(&prack.headers, &prack.body).is_some();
    let invite =
        step.call.local.servings.iter_mut().rfind(|it| is_about(it, &prack.headers, cseq))?;
    let (id, application) = (invite.id, invite.application);
    let series = matching(invite.reliable.as_mut()?, &tag, rseq)?;
    if rseq >= series.rseq && series.repeating.take().is_some() {
        series.waiting.remove(0);
    } else if rseq > series.rseq {
        if is_described && !series.is_described {
            // It follows a description that only a dead site has seen. Both phones repeat
            // themselves, and the PRACK is passed on once the callee's response has come again.
            return Some(());
        }
        series.tie = None;
    }
    let tie = series.tie.filter(|_| rseq >= series.rseq);
    series.rseq = series.rseq.max(rseq);

    let (leg, fork) = step.known().find_dialog(prack).unwrap_or_default();
    let serving = step.serve(prack, key, source, Some((leg, fork)), application)?;
    if let Some(dialog) = step.call.crossing.dialog_mut(leg, fork) {
        dialog.remote_cseq = dialog.remote_cseq.max(prack.headers.cseq().ok().map(|it| it.number));
        step.hear(leg, fork, reply_peer(prack, source), None);
    }
    let asking = step.call.local.askings.iter().find(|it| {
        it.purpose == Purpose::Relay { serving: id }
            && step.call.crossing.dialog(it.leg, fork).is_some()
    });
    let callee = asking.filter(|_| leg != 0).map(|it| (it.leg, tie.map(|tie| rack(it, tie))));
    if let Some((callee, Some(rack))) = callee {
        step.ask_within(callee, fork, &Method::Prack, Purpose::Relay { serving }, |step, made| {
            made.headers.push(HeaderName::RAck, rack);
            headers::pass_request(&prack.headers, &mut made.headers);
            made.body = step.pass_body(callee, &prack.headers, &prack.body);
        });
        return Some(());
    }
    let mut answer = Answer::new(StatusCode::OK);
    let last = step.call.crossing.leg(leg).map(|it| it.sdp.clone()).filter(|it| !it.is_empty());
    let sending = step.call.local.serving_mut(id)?.reliable.as_mut()?;
    if is_described {
        // §5: a new offer is answered in the 2xx. The callee can take none before it has answered.
        let promised = Some(sending.series(&tag).promised.clone()).filter(|it| !it.is_empty());
        if let Some((callee, _)) = callee {
            sending.note_behind(callee);
            step.pass_body(callee, &prack.headers, &prack.body);
        }
        let same = promised.or(last).unwrap_or_else(|| sdp::without_sound(&prack.body));
        answer.headers.push(HeaderName::ContentType, "application/sdp");
        answer.body = step.pass_body(leg, &answer.headers, &same);
    }
    step.respond(serving, answer);
    Some(())
}

/// The callee responds to a PRACK that was passed on. If it has forgotten its response, the
/// caller's PRACK has matched ours all the same.
pub(crate) fn on_response(step: &mut Stepper<'_>, serving: u16, response: &Response) {
    if response.status.is_final() && !matches!(response.status.code(), 408 | 481) {
        let leg = step.call.local.serving(serving).and_then(|it| it.leg);
        let answer = step.relayed_answer(leg, response);
        step.respond(serving, answer);
    }
}

/// Accepts each PRACK to which no callee is going to respond.
pub(super) fn answer_orphans(step: &mut Stepper<'_>) {
    for index in 0..step.call.local.servings.len() {
        let Local { servings, askings, .. } = &step.call.local;
        let serving = servings[index].id;
        let is_awaited = askings.iter().filter(|it| it.is_pending()).any(|it| {
            it.purpose == Purpose::Relay { serving } || it.purpose == Purpose::Proxy { serving }
        });
        if servings[index].key().method == Method::Prack && !is_awaited {
            step.respond(serving, Answer::new(StatusCode::OK));
        }
    }
}

/// Whether the PRACK that this step sends or passes on answers an offer. In any other one, a
/// session description is an offer itself.
pub(crate) fn is_answering(local: &Local) -> bool {
    local.askings.iter().rfind(|it| *it.method() == Method::Prack).is_some_and(|asking| {
        let Some(prack) = kept_request(&asking.request().bytes) else { return false };
        let (rseq, tag) = (numbers(&prack).map(|(rseq, _)| rseq), to_tag(&prack.headers));
        let mut heard =
            local.askings.iter().filter(|it| it.leg == asking.leg).flat_map(|it| &it.reliable);
        heard.any(|it| it.offered_in == rseq && tag.as_ref() == Some(&it.tag))
    })
}
