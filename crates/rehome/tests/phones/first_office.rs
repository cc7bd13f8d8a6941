//! The guide's office, with its default settings, and the SIP stacks that people build their own
//! clients on. Deliberately absent: sound, and a second site.

use std::net::IpAddr;
use std::process::Command;
use std::time::Duration;

use serde_json::json;

use crate::harness::process::{Node, PROGRAM};
use crate::harness::program::{self, Ran, assert_has};
use crate::harness::stage::Stage;
use crate::harness::{page, wait_until};
use crate::network::{EDGE, Line, sip_at};
use crate::office;
use crate::phone::{self, Event, Kind, Outcome, Phone};
use crate::scenarios::{self, DAILY_LIFE, People};

const OFFICE: &str = include_str!("../../../../docs/operating/examples/office.toml");
const PAGE: &str = include_str!("../../../../docs/guide/office.md");
/// The host of the trunk.
const TRUNK: u8 = 20;
const OUTSIDE: &str = "030987654";
/// Nearly as long as a transaction lasts, as these tests share the machine with many others.
const PATIENCE: Duration = Duration::from_secs(30);

#[test]
fn sip_js_calls_holds_and_transfers() {
    office::test("sip_js", |stage| {
        play(stage, Kind::SipJs, Kind::Sofia).expect("the office works");
        // SIP.js does not count a REFER that it repeats with credentials. The last scenario proves
        // that such a BYE ends the call only as long as that is so.
        let log = stage.read("alice-SIP.js-21.log");
        let cseqs = |method| {
            log.lines().filter_map(move |line| line.strip_prefix("CSeq: ")?.strip_suffix(method))
        };
        let refer = cseqs(" REFER").next_back().expect("it has transferred");
        assert_eq!(cseqs(" BYE").next_back(), Some(refer));
    });
}

#[test]
fn sofia_sip_calls_holds_and_transfers() {
    office::test("sofia_sip", |stage| {
        play(stage, Kind::Sofia, Kind::SipJs).expect("the office works");
    });
}

#[test]
fn sipsak_and_npm_sip_log_in() {
    office::test("logins", |stage| {
        let _site = start(stage, sip_at(TRUNK).ip(), "");
        let server = EDGE.ip().to_string();

        let mut sipsak = Command::new("sipsak");
        sipsak.args(["-U", "-vvv", "-x", "600", "-u", "alice", "-a", "change-me-alice"]);
        sipsak.args(["-H", &server, "-S", "-l", "5071", "-s", &format!("sip:alice@{server}")]);
        program::run(&mut sipsak).succeeded();

        let mut sip = phone::node("sip_login.mjs");
        sip.args(["bob", "change-me-bob", &server]);
        assert_eq!(program::run(&mut sip).succeeded(), "401 200\n");

        let users = run("rehome users").succeeded();
        assert_has(&users, &[&format!("{server}:5071"), &format!("{server}:5070")]);
    });
}

/// Starts the office with the addresses of the test's network, and with further sections. Then it
/// runs the page's commands.
pub(crate) fn start(stage: &Stage, trunk: IpAddr, more: &str) -> Node {
    assert!(PAGE.contains(OFFICE), "the page shows the example");
    let text = OFFICE
        .replace("127.0.0.1:5060", &EDGE.to_string())
        .replace("\"127.0.0.1\"", &format!("\"{}\"", EDGE.ip()))
        .replace("\"data/office\"", &format!("{:?}", stage.path("office")));
    let admin = "127.0.0.1:8080".parse().expect("it is an address");
    let site = Node::start(stage, "office", &(text + more), admin);
    wait_serving();
    for step in page::steps(PAGE, "Users and a trunk") {
        run(&step.command.replace("127.0.8.1", &trunk.to_string())).succeeded();
    }
    site
}

pub(crate) fn wait_serving() {
    wait_until("the office", PATIENCE, || run("rehome status").out.contains("serving"));
}

/// Runs a command of the page. In place of a generated password, a user gets `change-me-NAME`.
pub(crate) fn run(line: &str) -> Ran {
    let mut line = line.replacen("rehome", PROGRAM, 1);
    if let Some(adding) = line.strip_suffix("--generate") {
        let user = adding.split(' ').nth(3).expect("the command names a user");
        line = format!("echo change-me-{user} | {adding} --password-stdin");
    }
    program::run(Command::new("sh").args(["-c", &line]))
}

/// Alice calls Bob, who has the `other` kind of phone, and transfers him to Carol and to the trunk.
fn play(stage: &Stage, kind: Kind, other: Kind) -> Outcome {
    let websocket = format!("{}:8088", EDGE.ip());
    let more = format!(
        "[[user]]\nname = \"carol\"\npassword = \"change-me-carol\"\n\
         [[listener]]\ntransport = \"ws\"\nlisten = \"{websocket}\"\n"
    );
    let _site = start(stage, sip_at(TRUNK).ip(), &more);
    let all = [
        (kind, "alice", 21),
        (other, "bob", 22),
        (kind, "carol", 23),
        (Kind::Sofia, OUTSIDE, TRUNK),
    ];
    let mut phones = all.map(|(kind, user, host)| {
        let settings = json!({
            "domain": EDGE.ip(),
            "edges": [format!("ws://{websocket}")],
            "register": host != TRUNK,
            "password": format!("change-me-{user}"),
        });
        Phone::start(stage, (kind, user), (host, Line::Open), &settings)
    });
    for phone in &mut phones {
        phone.patience = PATIENCE;
        phone.wait_ready()?;
        if phone.user != OUTSIDE {
            phone.shows(Event::Registered)?;
        }
    }
    let [a, b, c, trunk] = &mut phones;
    // By default a phone rings for longer than a test should take.
    for (name, act) in DAILY_LIFE.iter().filter(|(name, _)| *name != "no answer") {
        act(&mut People { a, b, c }).map_err(|why| format!("{name}: {why}"))?;
    }
    scenarios::blind_transfer(&mut People { a, b, c: trunk })
        .map_err(|why| format!("transfer to an outside number: {why}"))
}
