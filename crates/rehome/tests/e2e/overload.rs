//! A process that is behind refuses new calls, and serves those that it has and emergency calls.

use std::net::{SocketAddr, UdpSocket};
use std::time::Duration;

use sip_message::{Method, Request, Response};
use user_agent::Dialog;

use crate::harness::config::{self, Intake};
use crate::harness::pair::{End, Pair, T1, Talk};
use crate::harness::process::Node;
use crate::harness::stage::Stage;
use crate::harness::wait_for;

const PATIENCE: Duration = Duration::from_secs(60);
/// Requests that are sent at once. It takes far longer to answer them than to send them.
const FLOOD: usize = 2_000;

/// Sends an INVITE to a number that no other call of the test has.
fn dial(pair: &mut Pair, number: &str) -> (Dialog, Request) {
    let to = format!("sip:{number}@example.com");
    let mut dialog = Dialog::outgoing(&mut pair.caller, "sip:alice@example.com", &to);
    let mut invite = dialog.request(&mut pair.caller, Method::Invite);
    invite.uri = to.parse().expect("it is a URI");
    pair.caller.ask(&invite);
    (dialog, invite)
}

/// The INVITE as the callee gets it, or the refusal.
fn outcome(pair: &mut Pair, invite: &Request) -> Result<Request, Box<Response>> {
    let is_it = |there: &Request| there.uri.user() == invite.uri.user();
    let refuses = |it: &Response| {
        it.status.code() >= 300 && it.headers.call_id().ok() == invite.headers.call_id().ok()
    };
    wait_for("a call or a refusal", PATIENCE, || {
        pair.turn();
        if let Some(it) = pair.callee.take(|it| it.request(&Method::Invite).is_some_and(is_it)) {
            return it.request(&Method::Invite).cloned().map(Ok);
        }
        let heard = pair.caller.take(|it| it.response(&Method::Invite).is_some_and(refuses))?;
        Some(Err(heard.response(&Method::Invite)?.clone().into()))
    })
}

/// Dials until a call is taken.
fn talk(pair: &mut Pair, number: &str) -> Talk {
    wait_for("a call that is taken", PATIENCE, || {
        let (dialog, invite) = dial(pair, number);
        let there = outcome(pair, &invite).ok()?;
        Some(pair.answer(dialog, &there).expect("it is set up"))
    })
}

/// Requests of calls that never were: each takes a turn, and leaves no record.
fn flood(socket: &UdpSocket, to: SocketAddr) {
    let local = socket.local_addr().expect("it is bound");
    let bye = |number| {
        format!(
            "BYE sip:a@b SIP/2.0\r\nVia: SIP/2.0/UDP {local};branch=z9hG4bK{number}\r\n\
             From: <sip:a@b>;tag=a\r\nTo: <sip:a@b>;tag=b\r\nCall-ID: {number}\r\n\
             CSeq: 2 BYE\r\nMax-Forwards: 70\r\n\r\n"
        )
    };
    let all: Vec<String> = (0..FLOOD).map(bye).collect();
    for bye in all {
        socket.send_to(bye.as_bytes(), to).expect("the loopback takes it");
    }
}

/// A site of one process that counts a millisecond as too long a wait.
fn start(stage: &Stage, sip: &str, more: &str) -> Node {
    let (admin, data) = (stage.address(), stage.subfolder("data"));
    let text = config::head("all", 1, Some(&data), admin) + sip + "[limits]\nbacklog_ms = 1\n";
    Node::start(stage, "site", &(text + more), admin)
}

#[test]
fn a_standing_backlog_refuses_new_calls_alone() {
    let stage = Stage::new("overload");
    let [callee, sip] = stage.addresses();
    let mut node = start(&stage, &config::sip(sip, &Intake::Listen(sip), callee, 500), "");
    overload(&stage, &mut node, sip, callee);
}

#[test]
fn so_does_one_of_an_engine_on_its_own_thread_behind_a_balancer() {
    let stage = Stage::new("overload_apart");
    let [callee, outer, inner, edge, admin] = stage.addresses();
    let sip = config::sip(outer, &Intake::Edge { listen: edge, balancer: inner }, callee, 500);
    // This application is never asked to block. With it, the engine gets a thread.
    let mut node = start(&stage, &sip, "[test]\nallow_faults = true\nblock_on = \"X-Block\"\n");
    let text = config::balancer(admin, outer, inner, &[(1, &[edge], 1)]);
    // On a busy machine an answer to a ping may be late.
    let text = config::with_balancer_keys(&text, "down_after_ms = 10000\ndead_after_ms = 30000\n");
    let mut balancer = Node::start(&stage, "balancer", &text, admin);
    overload(&stage, &mut node, outer, callee);

    let flooder = UdpSocket::bind(stage.address()).expect("the port is free");
    let mut calls = 0..3_000 * FLOOD;
    wait_for("the balancer has the kernel drop INVITEs", PATIENCE, || {
        calls.by_ref().take(FLOOD).for_each(|call| invite_nobody(&flooder, outer, call));
        (balancer.wait_serving().counters["udp_floods"] > 0).then_some(())
    });
}

/// Sends an INVITE that goes no further if it is taken.
fn invite_nobody(socket: &UdpSocket, to: SocketAddr, call: usize) {
    let local = socket.local_addr().expect("it is bound");
    let invite = format!(
        "INVITE sip:nobody@b SIP/2.0\r\nVia: SIP/2.0/UDP {local};branch=z9hG4bK{call}\r\n\
         To: <sip:nobody@b>\r\nFrom: <sip:a@b>;tag=a\r\nCall-ID: flood-{call}\r\n\
         CSeq: 1 INVITE\r\nContact: <sip:a@{local}>\r\nMax-Forwards: 0\r\n\r\n"
    );
    socket.send_to(invite.as_bytes(), to).expect("the loopback takes it");
}

fn overload(stage: &Stage, node: &mut Node, sip: SocketAddr, callee: SocketAddr) {
    node.wait_serving();
    let pair = &mut Pair::new(stage, callee, sip, T1);
    let flooder = UdpSocket::bind(stage.address()).expect("the port is free");

    // If the test has to wait for the processor, the server keeps up, and it is tried again.
    let refusals = (0..20).find_map(|round| {
        let mut held = talk(pair, &format!("held{round}"));
        flood(&flooder, sip);
        let (_, before) = dial(pair, &format!("before{round}"));
        pair.caller.ask_in(&mut held.caller, Method::Bye);
        let (emergency, to_112) = dial(pair, "112");
        let (_, after) = dial(pair, &format!("after{round}"));

        let outcomes = [&before, &after].map(|invite| outcome(pair, invite));
        let there = outcome(pair, &to_112).expect("an emergency call is taken");
        pair.answer(emergency, &there).expect("it is set up");
        pair.finish_hang_up(End::Caller).expect("the BYE is passed on and answered");
        let [Err(before), Err(after)] = outcomes else { return None };
        Some([before, after])
    });
    for refusal in refusals.expect("the calls around the BYE and the emergency call are refused") {
        assert_eq!(refusal.status.code(), 503);
        let seconds = refusal.headers.retry_after().expect("well formed").expect("it has one");
        assert!((5..=10).contains(&seconds), "{seconds}");
    }

    let mut afterwards = talk(pair, "afterwards");
    pair.hang_up(&mut afterwards, End::Callee).expect("the call lives");
    let counters = node.wait_serving().counters;
    assert!(counters["engine_backlogs"] >= 1 && counters["engine_refused_backlog"] >= 2);
}
