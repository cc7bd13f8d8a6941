//! The reason for a failed call is found from its caller alone: `docs/guide/failed-calls.md`.

use std::process::Command;

use sip_message::{Response, StatusCode};

use super::line::{Line, PASSWORD};
use super::{talk, users};
use crate::harness::judged::Judged;
use crate::harness::process::PROGRAM;
use crate::harness::program;
use crate::harness::stage::Stage;
use crate::sdk::script::node;

const OUT: &str = "INVITE sip:030123@d.test";
/// What was dialled, and what the operator reads.
const FAILURES: [(&str, &str); 6] = [
    ("030123", "carrier: 402 No Credit <img src=x>"),
    ("0088213", "Rehome: 403 Destination Not Allowed"),
    ("bob", "Rehome: 480 No Phone Registered"),
    ("nobody", "Rehome: 404 No Such User"),
    ("030124", "Rehome: 403 Wrong User Or Password"),
    ("030125", "Rehome: 400 Malformed"),
];

fn fail(alice: &mut Line, trunk: &mut Line) {
    let proof = alice.credentials(OUT, "alice", PASSWORD);
    alice.begin(OUT, "alice", &proof);
    let mut refusal =
        Response::to_request(&trunk.request("INVITE"), StatusCode::new(402).expect("a status"));
    refusal.reason = "No Credit <img src=x>".into();
    trunk.send(&refusal.print());
    alice.response(200);
    for (number, _) in &FAILURES[1..4] {
        alice.log_in(&format!("INVITE sip:{number}@d.test"), "alice", PASSWORD);
    }
    alice.log_in("INVITE sip:030124@d.test", "alice", "wrong");
    alice.ask("INVITE sip:030125@d.test", "alice", "Contact: <sip:a@b:port>\r\n");
}

#[test]
fn six_reasons_are_found_by_the_command_in_a_trace_and_in_chromium() {
    let mut stage = Stage::new("failed_calls");
    let [trunk_at, alice_at] = stage.addresses();
    for site in ["site1", "site2"] {
        stage.configure(
            site,
            users("") + &format!("[[peer]]\nname = 'carrier'\naddress = '{trunk_at}'\n"),
        );
    }
    let judged = Judged::start(&stage, trunk_at, false);
    let [mut trunk, mut alice] = [trunk_at, alice_at].map(|at| Line::new(at, judged.sites.edge));
    let admin = format!("http://{}", judged.sites.balancer.admin().address);
    let rehome = |words: &[&str]| {
        program::run(Command::new(PROGRAM).args(words).args(["--admin", &admin])).succeeded()
    };
    let proof = alice.credentials(OUT, "alice", PASSWORD);
    alice.begin(OUT, "alice", &proof);
    talk(&mut alice, &mut trunk);
    fail(&mut alice, &mut trunk);
    alice.log_in("REGISTER sip:d.test", "bob", "wrong");

    let listed = rehome(&["calls", "--number", "alice"]);
    assert!(FAILURES.iter().all(|(_, reason)| listed.contains(reason)), "{listed}");
    let counts = [" failed ", "alice@d.test hung up", "login"].map(|it| listed.matches(it).count());
    assert_eq!(counts, [6, 1, 0], "{listed}");
    assert!(rehome(&["calls"]).contains("login refused bob@d.test"));

    let pcap = stage.path("alice.pcap").display().to_string();
    let ladder = rehome(&["trace", "alice", "--once", "--pcap", &pcap]);
    assert!(
        ladder.lines().any(|it| it.contains("402 No") && it.ends_with("- carrier")),
        "{ladder}"
    );
    let saved = super::text(&std::fs::read(pcap).expect("it was written"));
    assert_eq!(saved.matches("\r\nCSeq: ").count(), ladder.lines().count());
    assert!(saved.contains("response=\"xxxx") && !saved.contains(&proof));

    let mut browser = node("test/failed-calls.mjs");
    let token = judged.sites.balancer.admin().token();
    browser.args([&admin, &token, "alice", &serde_json::json!(FAILURES).to_string()]);
    program::run(&mut browser).succeeded();
}
