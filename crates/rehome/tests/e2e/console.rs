//! An operator handles the loss of a site in the console, in a real browser, with real calls.
//! `sdk/typescript/test/console.mjs` plays the operator; this file plays the phones and the faults.

use std::net::SocketAddr;
use std::process::Command;

use admin_api::{Overview, StatusReply};
use cli::{Client, ClientError};
use serde_json::{Value, json};
use sip_message::{Bytes, Method, NameAddr, Request};
use user_agent::Dialog;

use crate::harness::judged::{DEAD_AFTER, HEALTHY_AFTER};
use crate::harness::pair::{End, Pair, T1, Talk};
use crate::harness::process::{Node, PROGRAM};
use crate::harness::stage::Stage;
use crate::harness::two_sites::Addresses;
use crate::harness::{config, wait_until};
use crate::harness::{program, wait_for};
use crate::sdk::script::{PATIENCE, Script, node};

const TOKEN: &str = "of-the-balancer";
const SITE_TOKEN: &str = "of-the-sites";

fn guarded(text: &str, token: &str) -> String {
    text.replace("[admin]\n", &format!("[admin]\ntoken = {token:?}\n"))
}

/// The balancer and two sites, each with a token. Only an order wakes calls.
fn start(stage: &Stage, edge: SocketAddr, pair: &Pair) -> [Node; 3] {
    let at = Addresses { edge, ..Addresses::new(stage, pair.callee.local) };
    let text = config::with_balancer_keys(&at.balancer(0), "down_after_ms = 1500\n");
    let text = at
        .judging(&text, false, [2 * DEAD_AFTER, HEALTHY_AFTER])
        .replace("\nadmin = ", &format!("\nadmin_token = {SITE_TOKEN:?}\nadmin = "))
        + "[[region]]\nname = 'east'\nhome = 1\nnumbers = ['+4930', '1000-1999']\n";
    let site = |id: u16| {
        let text = config::head("all", id, Some(&stage.path(&format!("data{id}"))), at.admin(id))
            + &at.sip(id)
            + &config::patient_with_peers(&at.sites(id, "operator"))
            + "[registrar]\ndomains = ['office.example']\n"
            + &format!("[users]\nfile = {:?}\n", stage.path(&format!("users{id}.toml")))
            + "home_prefixes = ['+49']\n"
            + &format!("[[peer]]\nname = 'pbx'\naddress = '{}'\n", pair.caller.local.ip())
            + "dial = ['*']  # the PBX checks them\n";
        let look = stage.write(&format!("look{id}"), &format!("{SITE_TOKEN}-look"));
        let text = text.replace("[admin]\n", &format!("[admin]\nlook_token_file = {look:?}\n"));
        Node::start(stage, &format!("site{id}"), &guarded(&text, SITE_TOKEN), at.admin(id))
    };
    [Node::start(stage, "balancer", &guarded(&text, TOKEN), at.balancer_admin), site(1), site(2)]
}

/// A ringing call from somebody whose name is markup.
fn ring(pair: &mut Pair) -> (Dialog, Request) {
    let from = format!("sip:caller@{}", pair.caller.local);
    let to = format!("sip:+4930555@{}", pair.caller.edges[0]);
    let mut dialog = Dialog::outgoing(&mut pair.caller, &from, &to);
    let from = Bytes::from(format!("\"<img src=x>\" <{from}>"));
    dialog.local = NameAddr::parse(&from).expect("it is an address").with_tag(&pair.caller.tag());
    pair.caller.ask_in(&mut dialog, Method::Invite);
    let there = pair.request(End::Callee, &Method::Invite).expect("the callee is called");
    pair.callee.respond(&there, 180);
    (dialog, there)
}

fn call(pair: &mut Pair) -> Talk {
    let (dialog, there) = ring(pair);
    pair.answer(dialog, &there).expect("the call is answered")
}

/// What `rehome` prints, which must succeed.
fn rehome(words: &str) -> String {
    program::run(Command::new(PROGRAM).args(words.split(' '))).succeeded()
}

fn only_what_the_console_needs_is_passed_on(front: &str, balancer: &Client) {
    let stranger = Client::new(front, Some("a-guess".into())).expect("it is an address");
    for (client, method, path, expected) in [
        (&stranger, "GET", "/v1/overview", 401),
        (&stranger, "GET", "/v1/sites/1/0/v1/calls", 401),
        (balancer, "GET", "/v1/sites/1/1/v1/calls", 404),
        (balancer, "GET", "/v1/sites/3/0/v1/calls", 404),
        (balancer, "POST", "/v1/sites/1/0/v1/partitions/refound", 403),
        (balancer, "GET", "/v1/sites/1/0/v1/calls/../quarantine", 403),
        (balancer, "GET", "/v1/sites/1/0/v1/tenants/a.test/files/recordings/x", 403),
        (balancer, "GET", "/v1/sites/1/0/v1/overview", 403),
        (balancer, "GET", "/v1/sites/1/0/v1/calls/xyz", 400),
    ] {
        let refusal = client.text(method, path, "").expect_err(path);
        let is_so = matches!(refusal, ClientError::Refused { status, .. } if status == expected);
        assert!(is_so, "{path}: {refusal}");
    }
}

fn both_sites_have_the_changed_users(stage: &Stage) {
    for site in ["site1.toml", "site2.toml"] {
        let file = stage.path(site).display().to_string();
        let listed = rehome(&format!("users list --json --config {file}"));
        let users = serde_json::from_str::<Value>(&listed).expect("it is JSON")["users"].take();
        assert_eq!(
            json!([users[0]["user"], users[0]["forward"], users[0]["ring_s"], users[1]]),
            json!(["ann@office.example", ["+4930123", "user:carol"], 9, null])
        );
        let password = std::fs::File::open(stage.write("password", "the second one"));
        let mut check = Command::new(PROGRAM);
        check.args(["users", "check", "ann", "--password-stdin", "--config", &file]);
        program::run(check.stdin(password.expect("it was written"))).succeeded();
    }
}

/// Both sites have what the browser saved, and site 1 has it after a restart.
fn the_changed_trunk_is_kept(stage: &Stage, one: &mut Node) {
    for site in ["site1.toml", "site2.toml"] {
        let text = stage.read(site);
        assert!(text.contains("# the PBX checks them\n") && !text.contains("spare"), "{text}");
        let password = std::fs::read_to_string(stage.path(&format!("{site}.carrier.password")));
        assert_eq!(password.expect("it was written"), "for the carrier\n");
    }
    one.kill();
    one.start_again();
    let admin = format!("http://{}", one.admin().address);
    let client = Client::new(&admin, Some(SITE_TOKEN.into())).expect("it is an address");
    let status: StatusReply = wait_for("site 1", PATIENCE, || client.get("/v1/status").ok());
    assert!(status.trunks.iter().map(|trunk| &trunk.name).eq(["carrier"]), "{:?}", status.trunks);
    let listed: Value = client.get("/v1/trunks").expect("it answers");
    assert_eq!(listed["trunks"][0]["settings"]["numbers"], json!({ "ann": "+4930124" }));
    let mistyped = client.text("DELETE", "/v1/trunks/carrier?previw=true", "");
    assert!(matches!(mistyped, Err(ClientError::Refused { status: 400, .. })), "{mistyped:?}");
}

#[test]
fn the_whole_disaster_is_handled_in_the_console() {
    let stage = Stage::new("console");
    let edge = stage.address();
    let mut pair = Pair::new(&stage, stage.address(), edge, T1);
    let [mut balancer, mut one, two] = start(&stage, edge, &pair);
    let front = format!("http://{}", balancer.admin().address);
    let client = Client::new(&front, Some(TOKEN.into())).expect("it is an address");
    let look = || client.get::<Overview>("/v1/overview").ok();
    let is_sound = |it: &Overview| it.findings.iter().all(|it| it.condition == "FailoverOff");
    wait_for("two healthy sites", PATIENCE, || look().filter(is_sound));
    only_what_the_console_needs_is_passed_on(&front, &client);
    let mut talks: Vec<Talk> = (0..3).map(|_| call(&mut pair)).collect();
    let kept = |calls: u64| {
        // Site 1 learns of a copy a moment after site 2 has it.
        let is_kept = |it: &Overview| {
            let [one, two] = [0, 1].map(|site| it.sites[site].numbers);
            one.zip(two).is_some_and(|(one, two)| one.at_risk == 0 && two.dormant == calls)
        };
        wait_for("the copies", PATIENCE, || look().filter(is_kept));
    };
    kept(3);

    let own = format!("http://{}", two.admin().address);
    let mut command = node("test/console.mjs");
    let mut browser =
        Script::start(&stage, "browser", command.args([&front, TOKEN, &own, SITE_TOKEN]));
    let mut when_asked = |what: &str, act: &mut dyn FnMut()| {
        wait_until(what, PATIENCE, || browser.has_said(&format!("please {what}")));
        act();
        browser.press_enter();
    };
    when_asked("place a call", &mut || talks.push(call(&mut pair)));
    when_asked("kill site 1", &mut || {
        kept(4);
        one.kill();
    });
    when_asked("see that nothing has changed", &mut || {
        let overview = look().expect("the balancer answers");
        assert_eq!(overview.route.expect("it is a balancer").version, 1);
        let screen = rehome(&format!("watch --once --admin {front} --token {TOKEN}"));
        assert!(screen.contains("ALARM    Site 1 is dead\n"), "{screen}");
        let has = |step: &admin_api::Step| screen.contains(&step.command);
        assert!(overview.steps.len() == 2 && overview.steps.iter().all(has), "{screen}");
    });
    when_asked("start site 1", &mut || {
        pair.re_invite(&mut talks[3], End::Caller).expect("the call lives at site 2");
        one.start_again();
    });
    let mut ringing = None;
    when_asked("let a phone ring", &mut || ringing = Some(ring(&mut pair)));
    when_asked("answer it", &mut || {
        let (dialog, there) = ringing.take().expect("it rings");
        talks.push(pair.answer(dialog, &there).expect("the call is answered"));
    });
    when_asked("hang up, and kill the balancer", &mut || {
        pair.hang_up_all(&mut talks);
        balancer.kill();
    });
    wait_until("the end", PATIENCE, || browser.has_said("the night is over"));
    both_sites_have_the_changed_users(&stage);
    the_changed_trunk_is_kept(&stage, &mut one);
    let seen = rehome(&format!("watch --once --json --admin {own} --token {SITE_TOKEN}"));
    let seen: Overview = serde_json::from_str(&seen).expect("it is an overview");
    assert_eq!((seen.sites.len(), seen.sites[0].site), (1, 2));
}
