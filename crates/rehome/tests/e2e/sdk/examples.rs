//! The examples, each with the configuration that is written in it or beside it.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::process::Command;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use sip_message::{HeaderName, Method};
use user_agent::Dialog;

use super::script::{PATIENCE, Script, example, node, sdk};
use super::site::{
    self, PATIENT, T1, accept, dial, hear, lose_site_1, status, subject, wait_until,
};
use crate::harness::admin::Admin;
use crate::harness::config::SECRET;
use crate::harness::pair::{End, Pair};
use crate::harness::process::Node;
use crate::harness::sipp::{Load, Sipp};
use crate::harness::stage::Stage;
use crate::harness::two_sites::TwoSites;
use crate::harness::{sized, wait_for};

fn source(name: &str) -> String {
    std::fs::read_to_string(sdk("python/examples").join(name)).expect("the example exists")
}

/// The configuration files of `docs/applications.md`, with a free address for each of their ports.
struct Guide {
    at: BTreeMap<u16, SocketAddr>,
}

impl Guide {
    fn new(stage: &Stage) -> Self {
        stage.write("secret.hex", SECRET);
        let ports = [5060, 5070, 6060, 6061, 6062, 8000, 8001, 8002, 8080, 8081, 8082, 9101, 9102];
        Self { at: ports.map(|port| (port, stage.address())).into() }
    }

    fn start(&self, stage: &Stage, name: &str, more: &str, admin: u16) -> Node {
        let mut text = source(&format!("{name}.toml")) + more;
        for (port, address) in &self.at {
            text = text.replace(&format!("127.0.0.1:{port}"), &address.to_string());
        }
        for file in ["secret.hex", "data"] {
            text = text.replace(&format!("\"{file}"), &format!("\"{}", stage.path(file).display()));
        }
        Node::start(stage, name, &text, self.at[&admin])
    }
}

#[test]
fn hello_remembers_a_call_over_a_restart_in_both_languages() {
    let stage = Stage::new("sdk_hello");
    let typescript = node("build/examples/hello.js");
    let mut build = Command::new("npm");
    build.args(["run", "--silent", "--no-update-notifier", "build"]).current_dir(sdk("typescript"));
    assert!(build.status().expect("npm is installed").success());
    let guide = Guide::new(&stage);
    let [edge, callee, server] = [5060, 5070, 8000].map(|port| guide.at[&port]);
    let mut site = guide.start(&stage, "hello", &format!("{PATIENT}secret = \"geheim\"\n"), 8080);
    site.wait_serving();
    let mut pair = Pair::new(&stage, callee, edge, T1);

    for (name, mut command) in [("python", example("hello.py")), ("typescript", typescript)] {
        command.env("REHOME_APPLICATION_SECRET", "geheim");
        let mut first = Script::serve(&stage, name, &mut command, server);
        let dialog = dial(&mut pair, name, "bob");
        let invite = hear(&mut pair, End::Callee, &Method::Invite);
        assert_eq!(subject(&invite), "Hello from my application");
        let mut talk = pair.answer(dialog, &invite).expect("the call is connected");
        first.kill();
        pair.hang_up(&mut talk, End::Callee).expect("a BYE waits for no server");
        let mut second = Script::serve(&stage, name, &mut command, server);
        wait_until(&mut pair, "the last line", || second.has_said(&format!("{name} called for ")));
    }
}

#[test]
fn hello_remembers_a_call_over_the_loss_of_a_site() {
    let stage = Stage::new("sdk_hello_two_sites");
    let guide = Guide::new(&stage);
    let balancer = guide.start(&stage, "balancer", "", 8080);
    let one = guide.start(&stage, "site1", PATIENT, 8081);
    let two = guide.start(&stage, "site2", PATIENT, 8082);
    let [mut first, mut second] = [8001, 8002].map(|port| {
        Script::serve(&stage, &format!("hello{port}"), &mut example("hello.py"), guide.at[&port])
    });
    let mut sites = TwoSites { edge: guide.at[&5060], balancer, one, two };
    sites.wait_ready();
    let mut pair = Pair::new(&stage, guide.at[&5070], sites.edge, T1);
    let mut talk = pair.call().expect("the call is connected");
    lose_site_1(&mut sites, &mut pair, 1);
    first.kill();
    pair.hang_up(&mut talk, End::Caller).expect("site 2 has the call");
    wait_until(&mut pair, "the last line", || second.has_said("caller called for "));
}

/// The sections that the example's docstring gives, for a server at `at` that signs.
pub(super) fn sections(name: &str, at: SocketAddr) -> String {
    let source = source(name);
    let docstring = source.split("\"\"\"").nth(1).expect("it has a docstring");
    let sections = &docstring[docstring.find("[application.").expect("it shows its section")..];
    sections.replace("127.0.0.1:8000/\"\n", &format!("{at}/\"\nsecret = \"{name}\"\n{PATIENT}"))
}

#[test]
fn boxes_tells_a_box_what_is_posted_for_it() {
    let stage = Stage::new("sdk_boxes");
    let (at, mut command) = (stage.address(), example("boxes.py"));
    command.env("REHOME_APPLICATION_SECRET", "boxes.py");
    let _server = Script::serve(&stage, "boxes", &mut command, at);
    let (node, mut pair) = site::start(&stage, 1, stage.address(), &sections("boxes.py", at));
    for (from, answer) in [("sip:box-8@example.com", 403), ("sip:box-7@example.com", 200)] {
        let mut dialog = Dialog::outgoing(&mut pair.caller, from, "sip:box-7@example.com");
        let mut subscribe = dialog.request(&mut pair.caller, Method::Subscribe);
        subscribe.headers.push(HeaderName::Event, "update");
        pair.caller.ask(&subscribe);
        assert_eq!(status(&mut pair, &Method::Subscribe), answer);
    }
    assert_eq!(accept(&mut pair, End::Caller, &Method::Notify).body, "");
    wait_until(&mut pair, "the update to be taken", || {
        node.admin()
            .post::<Value>("/v1/applications/boxes/box-7", &json!({ "firmware": 2 }))
            .is_ok()
    });
    assert_eq!(accept(&mut pair, End::Caller, &Method::Notify).body, r#"{"firmware": 2}"#);
}

#[test]
fn screening_prepaid_and_follow_me_work_in_one_chain() {
    let stage = Stage::new("sdk_chain");
    let [callee, billing_at] = stage.addresses();
    let phones = ["desk", "mobile"].map(|name| format!("sip:{name}@{callee}"));
    let mut billing = example("billing.py");
    billing.args(["alice=600", "poor=2", "caller=1000000"]);
    let _billing = Script::serve(&stage, "billing", &mut billing, billing_at);
    let mut text = String::new();
    let _servers = ["screening.py", "prepaid.py", "follow_me.py"].map(|name| {
        let (at, mut command) = (stage.address(), example(name));
        text += &sections(name, at).replace("127.0.0.1:9000", &billing_at.to_string());
        command.env("FOLLOW_ME", json!({ "bob": phones }).to_string());
        Script::serve(&stage, name, command.env("REHOME_APPLICATION_SECRET", name), at)
    });
    let (_node, mut pair) = site::start(&stage, 1, callee, &text);
    let billing = Admin { address: billing_at, host: None };
    let credit = |account: &str| billing.get::<Value>("/").ok()?[account].as_u64();

    for (caller, refusal) in [("mallory", 603), ("stranger", 402)] {
        dial(&mut pair, caller, "bob");
        assert_eq!(status(&mut pair, &Method::Invite), refusal);
    }

    // Both phones are busy, and what was reserved is free again.
    dial(&mut pair, "alice", "bob");
    for phone in &phones {
        let invite = hear(&mut pair, End::Callee, &Method::Invite);
        assert_eq!(invite.uri.as_bytes(), phone.as_bytes());
        wait_until(&mut pair, "a reservation", || credit("alice") == Some(0));
        pair.callee.respond(&invite, 486);
    }
    assert_eq!(status(&mut pair, &Method::Invite), 486);
    wait_until(&mut pair, "the whole credit", || credit("alice") == Some(600));

    // The mobile answers, and the credit runs out.
    let dialog = dial(&mut pair, "poor", "bob");
    let desk = hear(&mut pair, End::Callee, &Method::Invite);
    pair.callee.respond(&desk, 480);
    let mobile = hear(&mut pair, End::Callee, &Method::Invite);
    let answered = Instant::now();
    pair.answer(dialog, &mobile).expect("the caller talks with the mobile");
    accept(&mut pair, End::Caller, &Method::Bye);
    accept(&mut pair, End::Callee, &Method::Bye);
    let lasted = answered.elapsed().as_secs_f64();
    assert!((1.0..sized(20.0, 2.2)).contains(&lasted), "2 s of credit lasted {lasted} s");
    dial(&mut pair, "poor", "bob");
    assert_eq!(status(&mut pair, &Method::Invite), 402);

    let edge = pair.caller.edges[0];
    drop(pair);
    let load = Load { calls: sized(10, 200), per_second: 20, hold: Duration::from_millis(1_500) };
    let mut there = Sipp::callee(&stage, "uas_patient", callee, load.calls);
    let mut here = Sipp::caller(&stage, "uac_hold_logged", stage.address(), edge, &load);
    let calls = u64::from(load.calls);
    assert_eq!([&mut here, &mut there].map(|end| end.finish(PATIENCE).successful), [calls; 2]);
    // Each call reserves an hour until it is charged.
    let charged = wait_for("all charges", PATIENCE, || {
        Some(1_000_000 - credit("caller")?).filter(|seconds| *seconds < 3_600)
    });
    stage.say(&format!(
        "2 s of credit lasted {lasted:.2} s; {calls} calls of 1.5 s cost {charged} s"
    ));
    assert!((calls..=sized(30, 2) * calls).contains(&charged));
}
