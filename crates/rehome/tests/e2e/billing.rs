//! Screening, prepaid and follow me in Rust, in one chain, with SIPp at the ends: whatever happens
//! to the billing service, the engine or the site, credit is reserved and charged once.

pub(crate) mod faults;
mod service;
mod steady;

use std::net::{SocketAddr, UdpSocket};
use std::time::Duration;

use serde_json::Value;

use crate::harness::config::{self, Intake};
use crate::harness::sipp::{Load, Sipp};
use crate::harness::stage::Stage;
use crate::harness::two_sites::whole_site;
use crate::harness::{example, messages, sized, wait_for, wait_until};

/// With these keys a balancer gives up no engine that stands still on a busy machine.
const VERY_PATIENT: &str = "down_after_ms = 10000\ndead_after_ms = 20000\n";
/// Patience with what takes a few seconds at most.
const SOON: Duration = Duration::from_secs(40);

/// The three applications. SIPp dials the user `service`, who has these phones.
fn chain(phones: &[SocketAddr], ring_ms: u32, early: bool) -> String {
    let phones: Vec<String> = phones.iter().map(|at| format!("sip:phone@{at}")).collect();
    format!(
        "[applications]\norder = ['screening', 'prepaid', 'follow-me']\n\
         [application.prepaid]\nwithin_ms = 120000\nearly = {early}\n\
         [application.follow-me]\nring_ms = {ring_ms}\nusers.service = {phones:?}\n"
    )
}

/// Callers that wait for a second at the pause of their scenario.
fn callers(stage: &Stage, name: &str, scenario: &str, edge: SocketAddr, calls: u32) -> Sipp {
    let load = Load { calls, per_second: 50, hold: Duration::from_secs(1) };
    Sipp::caller_named(stage, name, scenario, [stage.address(), edge], &load)
}

/// Waits until the callee has got a BYE for each call, and checks that it was called no more often.
/// It counts messages, because a late repetition makes SIPp lose its place in the scenario.
fn wait_hung_up(callee: &Sipp, calls: u32) {
    let received = |method| messages::received(&callee.messages(), method);
    wait_until("a BYE for each call", SOON, || received("BYE") >= calls as usize);
    assert_eq!(received("INVITE"), calls as usize);
}

/// The last block of this language on the page about services.
fn documented(language: &str) -> &'static str {
    let page = include_str!("../../../../docs/operating/services.md");
    page.rsplit("```").find_map(|block| block.strip_prefix(language)).expect("the page has it")
}

fn sorted(moments: impl Iterator<Item = f64>) -> Vec<f64> {
    let mut moments: Vec<f64> = moments.collect();
    moments.sort_by(f64::total_cmp);
    moments
}

#[test]
fn three_applications_work_one_call_and_accounting_has_the_second_of_the_answer() {
    let mut stage = Stage::new("billing_chain");
    stage.keep_messages();
    stage.run_as("", &example::program());
    let calls = sized(5, 50);
    let [edge, admin, desk_at, mobile_at] = stage.addresses();
    let (file, accounts) = (stage.path("billing.db"), stage.path("calls.jsonl"));
    let books = rusqlite::Connection::open(&file).expect("the test's folder is writable");
    books.execute_batch(&documented("sql").replace("alice", "caller")).expect("the page's tables");
    let more = chain(&[desk_at, mobile_at], 8_000, false)
        + &documented("toml").replace("billing.db", &file.to_string_lossy())
        + &format!("[accounting]\nfile = {accounts:?}\n");
    let sip = config::sip(edge, &Intake::Listen(edge), stage.address(), 500);
    let mut site = whole_site(&stage, 1, admin, &sip, &more).serving();
    // Nobody answers at the desk, and the mobile rings for two seconds.
    let desk = UdpSocket::bind(desk_at).expect("a free port");
    let mobile = Sipp::callee_after(&stage, "uas_slow", mobile_at, calls, Duration::from_secs(2));
    let mut caller = callers(&stage, "caller", "uac_hold_logged", edge, calls);
    assert_eq!(callers(&stage, "mallory", "uac_declined", edge, 1).finish(SOON).successful, 1);
    assert_eq!(caller.finish(SOON).successful, u64::from(calls));
    wait_hung_up(&mobile, calls);
    desk.set_nonblocking(true).expect("a socket");
    desk.recv(&mut [0; 1]).expect("the desk was called first");
    site.wait_until("has charged and written down all calls", SOON, |status| {
        status.counters["accounting_written"] > calls.into() && status.ports[0].in_flight == 0
    });
    let number = |sql| books.query_row(sql, [], |row| row.get::<_, u32>(0)).ok();
    wait_for("a reservation and a charge for each call", SOON, || {
        number("SELECT count(*) FROM rehome_replies").filter(|replies| *replies == 2 * calls)
    });

    let text = std::fs::read_to_string(&accounts).expect("it was written");
    let records = text.lines().map(|line| line.parse::<Value>().expect("a line is JSON"));
    let (declined, answered): (Vec<Value>, _) = records.partition(|it| it["answered_ms"].is_null());
    assert_eq!([declined.len(), answered.len()], [1, calls as usize], "{text}");
    assert_eq!(declined[0]["ended_by"], "application:screening");
    let second = |record: &Value, name: &str| record[name].as_f64().expect("a moment") / 1e3;
    let written = sorted(answered.iter().map(|record| second(record, "answered_ms")));
    let [sent, heard] =
        [&mobile, &caller].map(|end| sorted(end.steps().values().filter_map(|it| it.answered)));
    let mut off: f64 = 0.0;
    for (index, record) in answered.iter().enumerate() {
        assert!(
            (sent[index] - 1.0..heard[index] + 1.0).contains(&written[index]),
            "{sent:?} {text}"
        );
        off = off.max((written[index] - sent[index]).abs());
        assert_eq!(record["reached"], format!("sip:phone@{mobile_at}"));
        assert_eq!(record["ended_by"], "caller");
    }
    let talked: f64 =
        answered.iter().map(|it| second(it, "ended_ms") - second(it, "answered_ms")).sum();
    let charged = 36_000 - wait_for("the credit", SOON, || number("SELECT seconds FROM accounts"));
    stage.say(&format!(
        "{calls} calls; answers written down within {off:.3} s of the callee's; {talked:.1} s \
         talked, {charged} s charged"
    ));
    assert!(off < sized(4.0, 1.0), "an answer was written down {off} s off");
    let rounding = f64::from(charged) - talked;
    assert!(
        (-1.0..f64::from(calls + 1)).contains(&rounding),
        "each call is rounded up to a second"
    );
}
