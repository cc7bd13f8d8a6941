//! The PRACK of a caller (RFC 3262 §3, §5, §7.2). Applications do not hear of it.

use bytes::Bytes;
use sip_message::{HeaderName, Method, Request, Response, StatusCode};
use vocab::Peer;

use crate::message::answer::Answer;
use crate::message::fields::to_tag;
use crate::message::routing::reply_peer;
use crate::message::{header_rules, sdp};
use crate::query::prack::numbers;
use crate::state::client_transaction::Purpose;
use crate::state::local::Local;
use crate::state::prack::{ReliableSender, Series};
use crate::stepper::Stepper;
use crate::transaction::ServerKey;
use crate::ua::prack::uac::rack;
use crate::ua::prack::uas::{NUMBERS_TRIED, is_about};

/// The series that a PRACK belongs to. The last response may be acknowledged again, as after a
/// challenge, and what a dead site may have sent is believed.
fn matching<'s>(sending: &'s mut ReliableSender, tag: &Bytes, rseq: u32) -> Option<&'s mut Series> {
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
        step.call.local.server_txs.iter_mut().rfind(|it| is_about(it, &prack.headers, cseq))?;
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
    let server_tx = step.serve(prack, key, source, Some((leg, fork)), application)?;
    if let Some(dialog) = step.call.crossing.dialog_mut(leg, fork) {
        dialog.remote_cseq = dialog.remote_cseq.max(prack.headers.cseq().ok().map(|it| it.number));
        step.call.crossing.hear(leg, fork, reply_peer(prack, source), None, step.env.setting);
    }
    let client_tx = step.call.local.client_txs.iter().find(|it| {
        it.purpose == Purpose::Relay { server_tx: id }
            && step.call.crossing.dialog(it.leg, fork).is_some()
    });
    let callee = client_tx.filter(|_| leg != 0).map(|it| (it.leg, tie.map(|tie| rack(it, tie))));
    if let Some((callee, Some(rack))) = callee {
        let purpose = Purpose::Relay { server_tx };
        step.ask_within(callee, fork, &Method::Prack, purpose, |step, made| {
            made.headers.push(HeaderName::RAck, rack);
            header_rules::pass_request(&prack.headers, &mut made.headers);
            made.body =
                step.call.crossing.pass_body(callee, &prack.headers, &prack.body, &step.env);
        });
        return Some(());
    }
    let mut answer = Answer::new(StatusCode::OK);
    let last = step.call.crossing.leg(leg).map(|it| it.sdp.clone()).filter(|it| !it.is_empty());
    let sending = step.call.local.server_tx_mut(id)?.reliable.as_mut()?;
    if is_described {
        // §5: a new offer is answered in the 2xx. The callee can take none before it has answered.
        let promised = Some(sending.series(&tag).promised.clone()).filter(|it| !it.is_empty());
        if let Some((callee, _)) = callee {
            sending.note_behind(callee);
            step.call.crossing.pass_body(callee, &prack.headers, &prack.body, &step.env);
        }
        let same = promised.or(last).unwrap_or_else(|| sdp::without_sound(&prack.body));
        answer.headers.push(HeaderName::ContentType, "application/sdp");
        answer.body = step.call.crossing.pass_body(leg, &answer.headers, &same, &step.env);
    }
    step.respond(server_tx, answer);
    Some(())
}

/// The callee responds to a PRACK that was passed on. If it has forgotten its response, the
/// caller's PRACK has matched ours all the same.
pub(crate) fn on_response(step: &mut Stepper<'_>, server_tx: u16, response: &Response) {
    if response.status.is_final() && !matches!(response.status.code(), 408 | 481) {
        let leg = step.call.local.server_tx(server_tx).and_then(|it| it.leg);
        let answer = step.call.crossing.relayed_answer(leg, response, &step.env);
        step.respond(server_tx, answer);
    }
}

/// Accepts each PRACK to which no callee is going to respond.
pub(crate) fn answer_orphans(step: &mut Stepper<'_>) {
    for index in 0..step.call.local.server_txs.len() {
        let Local { server_txs, client_txs, .. } = &step.call.local;
        let server_tx = server_txs[index].id;
        let is_awaited = client_txs.iter().filter(|it| it.is_pending()).any(|it| {
            it.purpose == Purpose::Relay { server_tx } || it.purpose == Purpose::Proxy { server_tx }
        });
        if server_txs[index].key().method == Method::Prack && !is_awaited {
            step.respond(server_tx, Answer::new(StatusCode::OK));
        }
    }
}
