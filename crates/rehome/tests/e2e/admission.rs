//! Admission at two sites with users and trunks: asserted identities reach only trusted peers,
//! wrong passwords come in a flood, and each site knows the phones that registered at the other
//! site.

mod fail2ban;
mod failed_calls;
mod flood;
mod line;
mod reach;

use std::time::Duration;

use sip_message::{HeaderName, Request, Response, StatusCode};

use crate::harness::judged::Judged;
use crate::harness::stage::Stage;
use crate::harness::wait_for;
use line::{Line, PASSWORD, PATIENCE, text};

const BOSS: &str = "P-Asserted-Identity: <sip:boss@d.test>\r\n";

/// Two users, and whatever else is to be said in `[admission]`.
fn users(admission: &str) -> String {
    let user = |name| format!("[[user]]\nname = \"{name}\"\npassword = \"{PASSWORD}\"\n");
    format!(
        "\n[registrar]\ndomains = [\"d.test\"]\nkeep_alive = \"never\"\n\
         [users]\nhome_prefixes = [\"0\"]\ncalls_max = 10000\ncalls_per_minute = 10000\n\
         {}{}[admission]\nwait_s = 600\n{admission}\n",
        user("alice"),
        user("bob")
    )
}

#[test]
fn identities_are_told_to_peers_alone_and_outlive_their_site() {
    let mut stage = Stage::new("admission");
    let [trunk_at, alice_at, other_at] = stage.addresses();
    let accounts = stage.path("calls.jsonl");
    let peer = format!("[[peer]]\nname = \"trunk\"\naddress = \"{trunk_at}\"\n");
    // A next hop by name, whose address a call does not know.
    let named = format!(
        "[[b2bua.routes]]\nuser_prefix = \"030\"\nnext_hop = \"carrier\"\n\
         [[next_hops]]\nname = \"carrier\"\nto = [\"{trunk_at}\"]\nwatch_s = 0\n"
    );
    let numbers = "[ring]\nnumbers = { \"+49301\" = \"alice\" }\n";
    let both = users("emergency_strangers_per_minute = 0") + &peer + &named + numbers;
    stage.configure("site1", both.clone());
    stage.configure("site2", format!("{both}[accounting]\nfile = {accounts:?}\n"));
    // It returns when the probes of the witness have passed both sites.
    let mut judged = Judged::start(&stage, trunk_at, false);
    let sites = &mut judged.sites;
    let [mut trunk, mut alice, mut other] =
        [trunk_at, alice_at, other_at].map(|at| Line::new(at, sites.edge));
    assert_eq!(other.ask("INVITE sip:112@d.test", "bob", ""), 407);
    assert_eq!(alice.log_in("REGISTER sip:registrar.d.test", "alice", PASSWORD), 200);
    for (method, status) in [("SUBSCRIBE", 405), ("PUBLISH", 405), ("OPTIONS", 200)] {
        let line = format!("{method} sip:alice@d.test");
        assert_eq!(alice.log_in(&line, "alice", PASSWORD), status, "no phone is redirected");
    }
    assert_eq!(alice.log_in("INVITE sip:0088213@d.test", "alice", PASSWORD), 403);
    assert_eq!(trunk.ask("INVITE sip:030123@d.test", "x", ""), 404, "a peer is no open relay");
    call_out_and_in(&mut alice, &mut trunk);
    replace_own_call(&mut alice, &mut trunk);

    let early = alice.credentials("REGISTER sip:d.test", "alice", PASSWORD);
    sites.one.wait_until("has nothing at risk", PATIENCE, |status| {
        status.at_risk.values().all(|risk| risk.calls == 0)
    });
    wait_for("the registration at site 2", PATIENCE, || {
        let all: serde_json::Value = sites.two.admin().get("/v1/registrations").ok()?;
        all.to_string().contains("alice").then_some(())
    });
    sites.lose_site_1();

    // A busy machine may read the registration too late for the first try.
    let invite = wait_for("an emergency call without a login", PATIENCE, || {
        alice.begin("INVITE sip:112@d.test", "alice", "");
        (alice.response(100).status == StatusCode::TRYING).then(|| trunk.request("INVITE"))
    });
    assert!(text(&invite.print()).contains("P-Asserted-Identity: <sip:alice@d.test>"));
    trunk.send(&Response::to_request(&invite, StatusCode::BUSY_HERE).print());
    let record = wait_for("its record", Duration::from_secs(20), || {
        let lines = std::fs::read_to_string(&accounts).ok()?;
        lines.lines().find(|line| line.contains("sip:112@"))?.parse::<serde_json::Value>().ok()
    });
    assert_eq!(record["identity"]["user"], "sip:alice@d.test");
    assert_eq!(record["identity"]["emergency"], true);
    assert_eq!(alice.ask("REGISTER sip:d.test", "alice", &early), 200, "a nonce of site 1");
}

/// Each side claims an identity in its INVITE, its answer and a request within the dialog.
fn call_out_and_in(alice: &mut Line, trunk: &mut Line) {
    let out = "INVITE sip:030123@d.test";
    let more = alice.credentials(out, "alice", PASSWORD) + BOSS + "Privacy: id\r\n";
    alice.begin(out, "alice", &more);
    let [invite, answer, bye] = talk(alice, trunk);
    assert!(invite.contains("P-Asserted-Identity: <sip:alice@d.test>"), "{invite}");
    assert!(invite.contains("Privacy: id") && !invite.contains("Authorization"), "{invite}");
    trunk.begin("INVITE sip:0049301@carrier.test", "anonymous", &format!("{BOSS}Privacy: id\r\n"));
    for message in talk(trunk, alice).into_iter().chain([invite, answer, bye]) {
        assert!(!message.contains("boss") && !message.contains("Rehome-Identity"), "{message}");
    }
}

/// A phone names the trunk as the way to itself, and replaces its own end of the call. The new
/// INVITE has passed no list of destinations, so it must come back to the phone.
fn replace_own_call(alice: &mut Line, trunk: &mut Line) {
    let out = "INVITE sip:030123@d.test";
    let route = format!("Record-Route: <sip:{};lr>\r\n", trunk.at);
    let more = alice.credentials(out, "alice", PASSWORD) + &route;
    alice.begin(out, "alice", &more);
    let (_, answer) = pick_up(alice, trunk);
    let call_id = text(answer.headers.call_id().expect("it was parsed"));
    let tag = text(&answer.headers.to_tag().ok().flatten().expect("it is a 200"));
    let replaces = format!("Replaces: {call_id};to-tag=1;from-tag={tag}\r\n");
    let more = alice.credentials(out, "alice", PASSWORD) + &replaces;
    alice.begin(out, "alice", &more);
    let back = alice.request("INVITE");
    alice.send(&Response::to_request(&back, StatusCode::BUSY_HERE).print());
    assert_eq!(alice.response(200).status, StatusCode::BUSY_HERE);
    hang_up(alice, trunk, &answer);
}

/// Answers and ends the call that has begun. Returns the INVITE, the 200 and the BYE as they came.
fn talk(caller: &mut Line, callee: &mut Line) -> [String; 3] {
    let (invite, answer) = pick_up(caller, callee);
    let bye = hang_up(caller, callee, &answer);
    [invite.print(), answer.print(), bye.print()].map(|bytes| text(&bytes))
}

fn pick_up(caller: &mut Line, callee: &mut Line) -> (Request, Response) {
    let invite = callee.request("INVITE");
    let mut answer = Response::to_request(&invite, StatusCode::OK);
    let to = invite.headers.to().expect("it was parsed").with_tag("callee");
    answer.headers.set(HeaderName::To, to.print());
    answer.headers.push(HeaderName::Contact, format!("<sip:{}>", callee.at));
    answer.headers.push(HeaderName::PAssertedIdentity, "<sip:boss@d.test>");
    callee.send(&answer.print());
    let answer = caller.response(200);
    assert_eq!(answer.status, StatusCode::OK);
    callee.request("ACK");
    (invite, answer)
}

fn hang_up(caller: &mut Line, callee: &mut Line, answer: &Response) -> Request {
    caller.hang_up(answer, BOSS);
    let bye = callee.request("BYE");
    callee.send(&Response::to_request(&bye, StatusCode::OK).print());
    assert_eq!(caller.response(200).status, StatusCode::OK);
    bye
}
