//! Calls and programs know an application by its name: when it is missing at a site, renamed or no
//! longer the first, and when it is told events over HTTP.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::process::Command;
use std::time::{Duration, Instant};

use admin_api::{Application, ApplicationState, ApplicationsReply, OrderReply, ToldReply};
use serde_json::{Value, json};
use sip_message::Method;

use crate::harness::admin::Admin;
use crate::harness::config::{self, Intake};
use crate::harness::direct_site::wait_linked;
use crate::harness::pair::{End, Pair, T1};
use crate::harness::process::{Node, has_nothing_at_risk};
use crate::harness::program::{ask, assert_has, rehome};
use crate::harness::stage::Stage;
use crate::harness::two_sites::{Addresses, TwoSites};
use crate::harness::{example, program, wait_for};

const PATIENCE: Duration = Duration::from_secs(30);
const HANG_UP: &str = r#"{"hang_up": true}"#;

#[test]
fn a_call_keeps_its_application_when_that_is_missing_renamed_or_no_longer_first() {
    let mut stage = Stage::new("application_names");
    stage.run_as("site1", &example::program());
    stage.run_as("mended", &example::program());
    stage.configure("site1", "[applications]\norder = [\"click\"]\n".into());
    let [callee, tier, admin, server] = stage.addresses();
    let at = Addresses::new(&stage, callee);
    let mut sites = TwoSites::start_with(&stage, &at, || {
        let text = config::head("state", 2, Some(&stage.path("data2")), at.admin(2))
            + &config::tier_listen(tier)
            + &at.sites(2, "on_message");
        Node::start(&stage, "state2", &text, at.admin(2))
    });
    let engine_2 =
        config::head("engine", 2, None, admin) + &at.sip(2) + &config::tier_connect(tier, "e2");
    a_renamed_section_starts_nothing(&stage, &engine_2);

    // Site 2 has a program without `click`, and another name in the first place.
    let renamed = format!("{engine_2}[application.dialler]\nurl = \"http://{server}/\"\n");
    let mut lacking = Node::start(&stage, "lacking", &renamed, admin);
    sites.wait_ready();
    let first = sites.one.admin().address;
    let report = rehome(&["applications", "--admin", &format!("{first},{admin}")]).succeeded();
    let difference = format!("DIFFERENT: `click` is absent at {admin}; active at {first}");
    assert!(report.contains(&difference), "{report}");

    let mut pair = Pair::new(&stage, callee, sites.edge, T1);
    let call = told(first, "click/order-1", "Idempotency-Key: 1\r\n", &click(&pair)).call;
    answer_both(&mut pair);
    wait_for("a copy of the call", PATIENCE, || {
        pair.turn();
        has_nothing_at_risk(&sites.one.try_status()?).then_some(())
    });
    sites.wait_crossed(1);
    sites.lose_site_1();
    sites.two.wait_until("misses site 1", PATIENCE, |status| !status.peers[&1].alive);
    let _: OrderReply = ask(&sites.two.admin(), &["backup", "activate", "--site", "1"]);
    it_is_missed_loudly(&stage, &mut lacking, &call);
    assert_eq!(tell(admin, "click/order-1", "", HANG_UP).0, 404);
    assert_eq!(tell(admin, &format!("dialler/{call}"), "", HANG_UP).0, 404);
    let dialler = application(&lacking, "dialler");
    assert_eq!((dialler.calls, dialler.errors.len()), (0, 0), "{dialler:?}");

    // The right program takes over, and `consent` has the place that `click` had.
    lacking.kill();
    let in_front = format!("{engine_2}[applications]\norder = [\"consent\", \"click\"]\n");
    let mut mended = Node::start(&stage, "mended", &in_front, admin);
    wait_linked(&mut mended);
    assert_eq!(tell(admin, &format!("consent/{call}"), "", r#"{"consent": false}"#).0, 404);
    let again = told(admin, "click/order-1", "Idempotency-Key: 1\r\n", &click(&pair));
    assert_eq!(again, ToldReply { call: call.clone(), repeated: true, unprotected: false });
    pair.turn();
    assert!(pair.callee.take_request(&Method::Bye).is_none());
    assert_eq!(told(admin, "click/order-1", "Idempotency-Key: 2\r\n", HANG_UP).call, call);
    both_hear_bye(&mut pair);
    assert_eq!(application(&mended, "consent").calls, 0);
    sites.wait_engines_of(&[2]);
    pair.call().expect("a new call is answered");
    let consent = application(&mended, "consent");
    assert_eq!((consent.calls, consent.versions), (1, vec![env!("CARGO_PKG_VERSION").into()]));
    assert!(consent.slowest_us > 0);
}

fn a_renamed_section_starts_nothing(stage: &Stage, engine: &str) {
    let file = stage.write("renamed.toml", &format!("{engine}[application.clicks]\nring_ms = 9\n"));
    let line = engine.lines().count() + 1;
    let expected = format!("renamed.toml:{line}: this program has no application `clicks`");
    let ran = program::run(Command::new(example::program()).args(["check", "--config"]).arg(file));
    assert!(!ran.status.success(), "it is a mistake");
    assert_has(&ran.err, &[&expected, "did you mean `click`?"]);
}

fn it_is_missed_loudly(stage: &Stage, engine: &mut Node, call: &str) {
    engine.wait_until("misses `click`", PATIENCE, |status| {
        let mut all = status.applications.iter();
        all.any(|one| one.name == "click" && one.state == ApplicationState::Missing)
    });
    let admin = engine.admin().address;
    let table = rehome(&["applications", "--admin", &admin.to_string()]).succeeded();
    assert!(table.contains("Calls have `click`, which this process lacks"), "{table}");
    let (_, metrics) = http(admin, "GET /metrics", "", "");
    let sample = r#"rehome_application_errors_total{application="click",kind="missing"}"#;
    assert!(metrics.contains(sample), "{metrics}");
    let line = format!("application=click call={call} kind=missing");
    stage.wait_logged("lacking.log", &line, PATIENCE);
}

#[test]
fn an_event_needs_a_token_and_is_taken_once_and_at_a_bounded_rate() {
    const OWN: &str = "Authorization: Bearer for-click\r\n";
    let mut stage = Stage::new("application_way_in");
    stage.run_as("", &example::program());
    let [callee, sip, admin] = stage.addresses();
    let text = config::head("all", 1, Some(&stage.path("data")), admin)
        + "token = \"operator\"\n"
        + &config::sip(sip, &Intake::Listen(sip), callee, 500)
        + "[applications]\norder = [\"consent\", \"click\"]\n"
        + "[application.consent]\ntoken = \"for-consent\"\ntold_per_s = 1\n"
        + &format!("[application.click]\ntoken_file = {:?}", stage.write("t", "for-click\r\n"));
    let _node = Node::start(&stage, "site", &text, admin);
    wait_for("the admin API", PATIENCE, || TcpStream::connect(admin).ok());
    let mut pair = Pair::new(&stage, callee, sip, T1);
    let order = click(&pair);

    let large = Value::from("x".repeat(32 * 1024)).to_string();
    for (path, headers, body, status) in [
        ("click/k", "Authorization: Bearer\r\n", &*order, 401),
        ("click/k", "Authorization: Bearer for-consent\r\n", &order, 401),
        ("nobody/k", OWN, &order, 401),
        ("nobody/k", "Authorization: Bearer operator\r\n", &order, 404),
        ("click/k", OWN, "{", 400),
        ("click/k", OWN, &large, 413),
        ("click/k", &format!("{OWN}Idempotency-Key:\r\n"), &order, 400),
        ("click/k", &format!("{OWN}Origin: http://example.com\r\n"), &order, 400),
        (&format!("click/{}", "k".repeat(256)), OWN, &order, 400),
    ] {
        assert_eq!(tell(admin, path, headers, body).0, status, "{path} {headers}");
    }
    assert_eq!(http(admin, "GET /v1/applications", OWN, "").0, 401);

    let once = format!("{OWN}Idempotency-Key: first\r\n");
    let call = told(admin, "click/Zo%C3%AB%201%2F2", &once, &order).call;
    answer_both(&mut pair);
    let command = |more: &[&str]| -> ToldReply {
        let to = ["tell", "--json", "--admin", &admin.to_string(), "click", "Zoë 1/2"];
        serde_json::from_str(&rehome(&[&to, more].concat()).succeeded()).unwrap()
    };
    let again = [&order, "--idempotency-key", "first", "--token", "for-click"];
    let repeated = ToldReply { call: call.clone(), repeated: true, unprotected: false };
    assert_eq!(command(&again), repeated);
    assert_eq!(
        command(&[HANG_UP, "--token", "operator"]),
        ToldReply { call, repeated: false, unprotected: false }
    );
    both_hear_bye(&mut pair);
    assert_eq!(command(&again), repeated, "the key outlives the call");

    let began = Instant::now();
    let flood = |_| tell(admin, "consent/k", "Authorization: Bearer for-consent\r\n", "{}");
    let refused: Vec<_> = (0..40).map(flood).filter(|(status, _)| *status == 429).collect();
    assert!((1..=2 + began.elapsed().as_secs()).contains(&(40 - refused.len() as u64)));
    assert!(refused[0].1.contains("retry-after: 1"), "{refused:?}");
    assert_eq!(command(&again), repeated, "each application has a rate of its own");
    let (_, metrics) = http(admin, "GET /metrics", "Authorization: Bearer operator\r\n", "");
    for (sample, value) in [
        (r#"told_total{application="consent",status="429"}"#, refused.len()),
        (r#"told_total{application="click",status="413"}"#, 1),
        (r#"calls_total{application="click"}"#, 1),
    ] {
        assert!(metrics.contains(&format!("rehome_application_{sample} {value}\n")), "{metrics}");
    }
    pair.turn();
    assert_eq!(pair.requests(End::Caller), [""; 0], "the phone rang only once");
}

/// The event by which `click` connects the two phones.
fn click(pair: &Pair) -> String {
    let [a, b] = [&pair.caller, &pair.callee].map(|phone| format!("sip:phone@{}", phone.local));
    json!({"a": a, "b": b}).to_string()
}

/// The first phone answers, then the second, and the first is given the session of the second.
fn answer_both(pair: &mut Pair) {
    let ends = [End::Caller, End::Callee, End::Caller];
    for end in ends {
        let invite = pair.request(end, &Method::Invite).expect("the phone is invited");
        pair.end(end).respond(&invite, 200);
    }
    for end in ends {
        pair.request(end, &Method::Ack).expect("its answer was heard");
    }
}

fn both_hear_bye(pair: &mut Pair) {
    for end in [End::Caller, End::Callee] {
        // The events of an application that was missing are tried again only every few seconds.
        let bye = wait_for("a BYE", PATIENCE, || pair.request(end, &Method::Bye).ok());
        pair.end(end).respond(&bye, 200);
    }
}

fn application(node: &Node, name: &str) -> Application {
    let reply: ApplicationsReply = node.admin().get("/v1/applications").expect("it answers");
    reply.applications.into_iter().find(|one| one.name == name).expect("it is configured")
}

fn told(admin: SocketAddr, path: &str, headers: &str, body: &str) -> ToldReply {
    let (status, answer) = tell(admin, path, headers, body);
    assert_eq!(status, 202, "{answer}");
    serde_json::from_str(answer.lines().last().unwrap_or_default()).expect("the body is JSON")
}

/// Posts an event, and again after each 503, as a client should.
fn tell(admin: SocketAddr, path: &str, headers: &str, body: &str) -> (u16, String) {
    wait_for("another answer than 503", PATIENCE, || {
        let answer = http(admin, &format!("POST /v1/applications/{path}"), headers, body);
        Some(answer).filter(|(status, _)| *status != 503)
    })
}

/// The status and the whole text of the answer. The admin token is sent unless `headers` has one.
fn http(admin: SocketAddr, line: &str, headers: &str, body: &str) -> (u16, String) {
    let mut stream = TcpStream::connect(admin).expect("the node listens");
    let mut headers = headers.to_owned();
    if !headers.contains("Authorization:") {
        headers += &Admin { address: admin, host: None }.authorization().expect("it answers");
    }
    let request =
        format!("{line} HTTP/1.0\r\n{headers}Content-Length: {}\r\n\r\n{body}", body.len());
    stream.set_read_timeout(Some(PATIENCE)).expect("the time is not zero");
    stream.write_all(request.as_bytes()).expect("the node reads");
    let mut answer = String::new();
    // A node that answers before it has read the whole request resets the connection afterwards.
    let ended = stream.read_to_string(&mut answer);
    let status = answer.split(' ').nth(1).and_then(|status| status.parse().ok());
    (status.unwrap_or_else(|| panic!("{line}: no answer: {ended:?}")), answer)
}
