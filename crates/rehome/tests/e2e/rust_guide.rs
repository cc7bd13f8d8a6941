//! `docs/applications-rust.md`: its code is code that is tested, and its steps work as written.

#[allow(dead_code, reason = "its test runs here, and its `main` in the example's own program")]
#[path = "../../examples/time_limit.rs"]
mod time_limit;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use sip_message::Method;

use crate::harness::agent::{Agent, Heard};
use crate::harness::process::Node;
use crate::harness::stage::Stage;
use crate::harness::two_sites::TwoSites;
use crate::harness::{example, wait_for};

const PAGE: &str = "docs/applications-rust.md";

fn read(path: &str) -> String {
    let path = format!("{}/../../{path}", env!("CARGO_MANIFEST_DIR"));
    std::fs::read_to_string(path).expect("the file is in the repository")
}

fn blocks(language: &str) -> Vec<String> {
    let (page, head) = (read(PAGE), format!("{language}\n"));
    page.split("```").filter_map(|block| block.strip_prefix(&head)).map(Into::into).collect()
}

#[test]
fn the_code_of_the_page_is_tested_code() {
    let blocks = blocks("rust");
    assert_eq!(blocks[0], read("crates/rehome/examples/time_limit.rs"));
    assert!(blocks[0].lines().count() < 60);
    let tested = read("crates/testkit/tests/suite/examples.rs");
    for block in &blocks[1..] {
        assert!(tested.contains(block), "{PAGE} has code that no test has:\n{block}");
    }
}

/// The three configurations that the page names, with free addresses; and that of the callee.
fn start(stage: &Stage) -> (TwoSites, SocketAddr) {
    stage.write("secret.hex", &"5a".repeat(32));
    let mut moved = BTreeMap::new();
    let mut free = |at: &str| *moved.entry(at.to_owned()).or_insert_with(|| stage.address());
    let section = blocks("toml").remove(0);
    let nodes = [("balancer", 9, ""), ("site1", 1, &section), ("site2", 2, &section)];
    let [balancer, one, two] = nodes.map(|(name, host, more)| {
        let text = read(&format!("docs/operating/examples/{name}.toml")) + more;
        let part = |it: &str| match it {
            _ if it == "secret.hex" || it.starts_with("data/") => {
                stage.path(it).display().to_string()
            }
            // The peer that may call.
            "127.0.7.1" => "127.0.0.1".into(),
            _ if it.starts_with("127.") => free(it).to_string(),
            _ => it.into(),
        };
        let text = text.split('"').map(part).collect::<Vec<_>>().join("\"");
        Node::start(stage, name, &text, free(&format!("127.0.{host}.1:8080")))
    });
    (TwoSites { edge: free("127.0.9.1:5060"), balancer, one, two }, free("127.0.8.1:5060"))
}

/// Keeps both phones going until the first one has heard what is wanted.
fn hear<T>(one: &mut Agent, other: &mut Agent, wanted: impl Fn(&Heard) -> Option<T>) -> T {
    wait_for("a message", Duration::from_secs(60), || {
        one.turn();
        other.turn();
        one.heard().iter().find_map(&wanted)
    })
}

#[test]
fn the_time_limit_holds_after_the_site_has_died() {
    let mut stage = Stage::new("rust_guide");
    stage.run_as("", &example::named("time_limit"));
    let (mut sites, callee) = start(&stage);
    sites.wait_ready();
    let mut alice = Agent::new("alice", stage.address(), sites.edge);
    let mut bob = Agent::new("bob", callee, sites.edge);
    let (mut dialog, invite) = alice.invite();
    alice.ask(&invite);
    let invite = hear(&mut bob, &mut alice, |it| it.request(&Method::Invite).cloned());
    bob.respond(&invite, 200);
    let (answered_at, answer) = hear(&mut alice, &mut bob, |it| {
        Some((it.at, it.response(&Method::Invite).filter(|it| it.status.is_success())?.clone()))
    });
    alice.acknowledge(&mut dialog, &answer);
    sites.wait_crossed(1);
    sites.one.kill();

    let bye = |it: &Heard| it.request(&Method::Bye).map(|_| it.at - answered_at);
    let talked = hear(&mut alice, &mut bob, bye).max(hear(&mut bob, &mut alice, bye));
    stage.say(&format!("site 2 ended the call after {talked:.2?} of its 20 s"));
    stage.wait_logged("site2.log", r#"the time is over caller="caller""#, Duration::from_secs(20));
}
