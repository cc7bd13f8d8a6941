//! A REGISTER that admission has let in is answered without a transaction (RFC 3261 §8.2.7).
//!
//! A transaction would linger for 32 s, and need a second turn to end. Instead the phone's entry
//! remembers which request made it, and a repetition of that request gets the present contacts, at
//! any site. A REGISTER that leaves no entry, such as a removal, has a transaction as usual.

use std::net::IpAddr;

use servlet::{Decision, Reply};
use sip_message::{HeaderName, Method, Request, Response, StatusCode};
use vocab::Peer;

use crate::io::input_output::Effect;
use crate::message::answer::Answer;
use crate::message::destination::Destination;
use crate::message::fields::tagged;
use crate::message::routing::reply_peer;
use crate::records::bindings::{self, rest};
use crate::setting::{REGISTRAR, Setting};
use crate::stepper::Stepper;
use crate::transaction::ServerKey;

pub(crate) fn is_for_it(servlet: u16, request: &Request) -> bool {
    servlet == REGISTRAR
        && request.method == Method::Register
        && request.headers.contains(&interface::identity::HEADER)
        && !interface::Ims::is_in(&request.headers)
}

/// Equal for the repetitions of a request.
fn hash(request: &Request, source: Peer, setting: &Setting) -> u64 {
    let names = [HeaderName::Via, HeaderName::CallId, HeaderName::CSeq];
    let [via, id, cseq] =
        names.map(|name| request.headers.get(&name).map_or(&[][..], |value| value));
    // The Via has the source port by now, and a NAT may use another port for each edge.
    if setting.edges.are_fixed()
        && !source.transport.is_stream()
        && let Ok(Some(branch)) = request.headers.top_branch()
    {
        let host = match source.addr.ip() {
            IpAddr::V4(ip) => ip.to_ipv6_mapped(),
            IpAddr::V6(ip) => ip,
        };
        return setting.secret.authenticate(&[b"register", &host.octets(), &branch, id, cseq]);
    }
    setting.secret.authenticate(&[b"register", via, id, cseq])
}

pub(crate) fn on_register(step: &mut Stepper<'_>, request: &Request, key: ServerKey, source: Peer) {
    // A repetition that comes after its contact was removed must not bring that back.
    let is_overtaken = step.call.local.server_txs.iter().any(|later| {
        request.headers.call_id().is_ok_and(|id| *id == later.call_id)
            && request.headers.cseq().is_ok_and(|cseq| cseq.number < later.cseq)
    });
    if is_overtaken {
        return step.refuse(request, source, Answer::new(StatusCode::SERVER_INTERNAL_ERROR));
    }
    let made_by = hash(request, source, step.env.setting);
    let mut phones = step.call.crossing.applications.iter().flat_map(|state| &state.phones);
    // Without a Contact, a REGISTER only asks what is registered (§10.2.3).
    let query = phones.any(|kept| kept.made_by == made_by).then(|| {
        let mut query = request.clone();
        query.headers.remove(&HeaderName::Contact);
        query
    });
    let earlier = rest::before_register(step.call.crossing.application_mut(REGISTRAR));
    let (decision, asked) = step.consult(REGISTRAR, None, |registrar, cx| {
        registrar.on_initial_request(cx, query.as_ref().unwrap_or(request))
    });
    let is_remembered = query.is_some() || !asked.phones.kept.is_empty();
    let sender = reply_peer(request, source);
    bindings::change(
        &mut step.call.crossing,
        REGISTRAR,
        (sender, made_by),
        request,
        asked.phones,
        &step.env,
        &mut step.effects,
    );
    let reply = match decision {
        Some(Decision::Respond(reply)) => reply,
        Some(Decision::BackToBack(_) | Decision::Defer) | None => Reply::new(StatusCode::NOT_FOUND),
    };
    let state = step.call.crossing.application_mut(REGISTRAR);
    rest::after_register(state, &earlier, request, &reply, &step.env);
    match (!is_remembered).then(|| step.serve(request, key, source, None, REGISTRAR)).flatten() {
        Some(server_tx) => step.respond_to(server_tx, request, reply.into()),
        None => {
            let bytes = response(request, reply, made_by).print();
            step.effects.push(Effect::printed(Destination::Peer(sender), bytes));
        }
    }
}

/// A REGISTER begins no dialog, so its To tag need not be a token that leads to the record.
fn response(request: &Request, reply: Reply, tag: u64) -> Response {
    let mut response = Response::to_request(request, reply.status);
    if let Some(to) = request.headers.get(&HeaderName::To) {
        response.headers.set(HeaderName::To, tagged(to, format!("{tag:x}").as_bytes()));
    }
    for (name, value) in reply.headers.iter() {
        response.headers.push(name.clone(), value.clone());
    }
    response
}
