//! One application cannot stop a site: a callback that is slow is named while it runs, and one that
//! hangs costs its own call alone.

use std::time::{Duration, Instant};

use sip_message::{HeaderName, Method};
use user_agent::Dialog;

use crate::harness::config::{self, Intake};
use crate::harness::direct_site::DirectSite;
use crate::harness::pair::{End, Pair, T1};
use crate::harness::process::Node;
use crate::harness::sized;
use crate::harness::stage::Stage;

const PATIENCE: Duration = Duration::from_secs(60);
const FOR_EVER_MS: u64 = 3_600_000;
/// Longer than the lease of a lock, and than the silence after which a site is missed.
const LONG_MS: u64 = 3_500;

fn blocking(limit_ms: u64) -> String {
    let test = "[test]\nallow_faults = true\nblock_on = \"X-Block\"\n";
    format!("{test}\n[limits]\ncallback_ms = {limit_ms}\n")
}

/// Sends a request over which the callback sleeps, and repeats it like a phone.
fn block(pair: &mut Pair, dialog: &mut Dialog, method: Method, ms: u64) {
    let mut request = dialog.request(&mut pair.caller, method);
    request.headers.push(HeaderName::parse(b"X-Block"), ms.to_string());
    pair.caller.ask(&request);
}

/// A metric of the application that sleeps.
fn metric(node: &Node, name: &str) -> f64 {
    let start = format!("rehome_application_{name}{{application=\"block\"}} ");
    let page = node.admin().metrics().unwrap_or_default();
    page.lines().find_map(|line| line.strip_prefix(&start)?.parse().ok()).unwrap_or(0.0)
}

/// Lets the phones work until `holds`.
fn work_until(pair: &mut Pair, what: &str, mut holds: impl FnMut() -> bool) {
    let began = Instant::now();
    while !holds() {
        assert!(began.elapsed() < PATIENCE, "waited in vain until {what}");
        pair.let_work(Duration::from_millis(100));
    }
}

/// Two sites of one process each, and a balancer in front of the first.
fn start(stage: &Stage, limit_ms: u64) -> ([Node; 3], Pair) {
    let [callee, outer, inner, edge, sip, admin] = stage.addresses();
    let links = [stage.address(), stage.address()];
    let site = |id: u16, intake: Intake| {
        let (admin, data) = (stage.address(), stage.subfolder(&format!("data{id}")));
        let text = config::head("all", id, Some(&data), admin)
            + &config::sip(outer, &intake, callee, 500)
            + &config::sites(links[usize::from(id - 1)], 3 - id, links[usize::from(2 - id)])
            + &blocking(limit_ms);
        // The harness writes a `[test]` of its own.
        let text = text.replace("[test]\nallow_forget = true\n", "");
        Node::start(stage, &format!("site{id}"), &text, admin)
    };
    let text = config::balancer(admin, outer, inner, &[(1, &[edge], 1)]);
    // On a busy machine an answer to a ping may be late.
    let text = config::with_balancer_keys(&text, "down_after_ms = 3000\n");
    let nodes = [
        site(1, Intake::Edge { listen: edge, balancer: inner }),
        site(2, Intake::Listen(sip)),
        Node::start(stage, "balancer", &text, admin),
    ];
    (nodes, Pair::new(stage, callee, outer, T1))
}

#[test]
fn a_site_of_one_process_outlives_an_invite_that_hangs_and_serves_a_slow_one() {
    let stage = Stage::new("slow_callback");
    let ([site, mut other, mut balancer], mut pair) = start(&stage, sized(6_000, 10_000));
    let mut is_heard = || {
        let edge = balancer.try_status().and_then(|status| status.balancer);
        edge.is_some_and(|edge| edge.engines[0].health == admin_api::Health::Up)
            && other.try_status().is_some_and(|it| it.peers.get(&1).is_some_and(|it| it.alive))
    };
    work_until(&mut pair, "the site serves", &mut is_heard);
    let mut bystander = pair.call().unwrap();

    let (began, mut hanging) = (Instant::now(), pair.caller.dialog());
    block(&mut pair, &mut hanging, Method::Invite, FOR_EVER_MS);
    work_until(&mut pair, "it is named", || metric(&site, "slow_callbacks_total") >= 1.0);
    let named = began.elapsed();
    assert!(named < Duration::from_secs(sized(5, 1)), "{named:?}");
    let mut heard_until = Duration::ZERO;
    work_until(&mut pair, "the engine is replaced", || {
        match is_heard() {
            true => heard_until = began.elapsed(),
            // A busy machine may miss the site for a moment, but not for as long as it hangs.
            false => {
                let missed = began.elapsed() - heard_until.max(named);
                assert!(missed < Duration::from_secs(sized(4, 0)), "it is missed for {missed:?}");
            }
        }
        metric(&site, "stuck_callbacks_total") >= 1.0
    });
    let replaced = began.elapsed();
    assert!(heard_until > Duration::from_millis(LONG_MS), "{heard_until:?}");
    assert!(sized(6..60, 10..11).contains(&replaced.as_secs()), "{replaced:?}");
    // Its repetition hangs a second engine, and no third.
    let refused = pair.try_wait(End::Caller, "500", PATIENCE, |heard| {
        heard.response(&Method::Invite).is_some_and(|it| it.status.code() == 500)
    });
    refused.unwrap();
    pair.hang_up(&mut bystander, End::Callee).unwrap();

    let mut slow = pair.caller.dialog();
    block(&mut pair, &mut slow, Method::Invite, LONG_MS);
    let invite = pair.request(End::Callee, &Method::Invite).unwrap();
    let mut talk = pair.answer(slow, &invite).unwrap();
    pair.hang_up(&mut talk, End::Caller).unwrap();
    work_until(&mut pair, "two threads hang", || metric(&site, "abandoned_threads") == 2.0);

    let log = stage.read("site1.log");
    let calls_of = |words: &str| -> Vec<&str> {
        let lines = log.lines().filter(|it| it.contains(words) && it.contains("application=block"));
        lines.filter_map(|line| line.split_once("call=")?.1.split([' ', '}']).next()).collect()
    };
    let slept = calls_of("sleeps on purpose");
    assert_eq!(slept.len(), 3, "the slow callback kept its lock, and ran once:\n{log}");
    assert_eq!(calls_of("a callback hangs"), slept[..2]);
    assert!(slept.iter().all(|call| calls_of("a callback is slow").contains(call)), "{log}");
    stage.say(&format!("named after {named:.2?}, another engine after {replaced:.2?}"));
}

#[test]
fn a_call_that_hangs_two_engines_is_ended_and_no_other() {
    let stage = Stage::new("hanging_call");
    let callee = stage.address();
    let mut site = DirectSite::start_with(&stage, callee, T1, &blocking(sized(2_000, 10_000)));
    let mut pair = Pair::new(&stage, callee, site.front.address(), T1);
    let mut others = pair.calls(10);
    let mut poison = pair.call().unwrap();
    // A successful turn between two strikes would begin their count anew.
    site.state.wait_until("has no turn under way", PATIENCE, |status| status.locks == 0);
    block(&mut pair, &mut poison.caller, Method::Info, FOR_EVER_MS);
    for end in [End::Caller, End::Callee] {
        let bye = pair.try_wait(end, "BYE", PATIENCE, |it| it.request(&Method::Bye).is_some());
        pair.end(end).respond(bye.unwrap().request(&Method::Bye).unwrap(), 200);
    }
    let list: admin_api::QuarantineReply = site.state.admin().get("/v1/quarantine").unwrap();
    let [line] = &list.calls[..] else { panic!("{list:?}") };
    assert_eq!((line.cause.as_str(), line.strikes), ("broken", 2));
    assert!(line.what.contains("a callback of `block` did not return"), "{line:?}");
    for (number, other) in others.iter_mut().enumerate() {
        site.front.only(number % 2);
        pair.hang_up(other, End::Caller).unwrap();
    }
}
