//! A caller and a callee, with whatever stands between them.

use std::time::Duration;

use serde_json::Value;
use sip_message::{HeaderName, Headers, Method, Request, Response};
use user_agent::Dialog;

use crate::harness::agent::Agent;
use crate::harness::stage::Stage;
use crate::harness::{try_wait_for, wait_for};

pub(super) const PATIENCE: Duration = Duration::from_secs(60);

/// All lines of a header, as one.
pub(super) fn header(headers: &Headers, name: &str) -> String {
    let name = HeaderName::parse(name.as_bytes());
    let lines: Vec<_> = headers.get_all(&name).map(|it| String::from_utf8_lossy(it)).collect();
    lines.join(", ")
}

/// The next request of a dialog, with more headers.
pub(super) fn request(
    agent: &mut Agent,
    dialog: &mut Dialog,
    method: Method,
    more: &[(&str, &str)],
) -> Request {
    let mut request = dialog.request(agent, method);
    for (name, value) in more {
        request.headers.push(HeaderName::parse(name.as_bytes()), (*value).to_owned());
    }
    request
}

/// The final response to a request, if it has come.
fn answer_to(agent: &mut Agent, request: &Request) -> Option<Response> {
    agent.turn();
    let is_its = |it: &Response| {
        let same = |name| it.headers.get(&name) == request.headers.get(&name);
        it.status.is_final() && same(HeaderName::CallId) && same(HeaderName::CSeq)
    };
    let heard = agent.take(|it| it.response(&request.method).is_some_and(is_its))?;
    heard.response(&request.method).cloned()
}

/// Sends a request, which the callee accepts if it gets it. Returns the final response, and the
/// request as it has arrived.
pub(super) fn send(
    [caller, callee]: [&mut Agent; 2],
    request: &Request,
) -> (Response, Option<Request>) {
    caller.ask(request);
    let mut arrived = None;
    let response = wait_for(&format!("the answer to {}", request.method), PATIENCE, || {
        callee.turn();
        if let Some(heard) = callee.take(|it| it.request(&request.method).is_some()) {
            arrived = heard.request(&request.method).cloned();
            callee.respond(arrived.as_ref()?, 200);
        }
        answer_to(caller, request)
    });
    (response, arrived)
}

/// Makes a call and hangs up. Returns the INVITE as it has arrived, or else the refusal.
pub(super) fn call(
    [caller, callee]: [&mut Agent; 2],
    dialog: &mut Dialog,
    more: &[(&str, &str)],
) -> Result<Request, Box<Response>> {
    let invite = request(caller, dialog, Method::Invite, more);
    let (response, arrived) = send([caller, callee], &invite);
    if !response.status.is_success() {
        return Err(response.into());
    }
    caller.acknowledge(dialog, &response);
    wait_for("the ACK", PATIENCE, || {
        caller.turn();
        callee.turn();
        callee.take_request(&Method::Ack)
    });
    let bye = dialog.request(caller, Method::Bye);
    let (response, ended) = send([caller, callee], &bye);
    assert_eq!(response.status.code(), 200, "the answer to BYE");
    // Rehome answers a BYE before the callee has it.
    if ended.is_none() {
        let bye = wait_for("the BYE", PATIENCE, || {
            callee.turn();
            callee.take_request(&Method::Bye)
        });
        callee.respond(&bye, 200);
    }
    Ok(arrived.expect("only the callee accepts a call"))
}

/// Registers at a Kamailio, again and again until that is ready.
pub(super) fn register(agent: &mut Agent, user: &str) {
    wait_for("a registration", PATIENCE, || {
        let mut dialog = Dialog::outgoing(agent, user, user);
        let domain = user.split_once('@').expect("a user has a domain").1;
        dialog.target = format!("sip:{domain}").parse().expect("a URI");
        let register = request(agent, &mut dialog, Method::Register, &[("Expires", "600")]);
        agent.ask(&register);
        let response = try_wait_for(Duration::from_secs(3), || answer_to(agent, &register));
        agent.hush();
        response.filter(|it| it.status.is_success())
    });
}

/// The accounting records in `calls.jsonl`, once there are so many.
pub(super) fn records(stage: &Stage, count: usize) -> Vec<Value> {
    wait_for("the accounting records", PATIENCE, || {
        let text = std::fs::read_to_string(stage.path("calls.jsonl")).ok()?;
        let all: Vec<Value> = text.lines().filter_map(|it| serde_json::from_str(it).ok()).collect();
        (all.len() >= count).then_some(all)
    })
}
