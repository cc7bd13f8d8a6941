//! The numbers that operators ask for, from real processes: who talks, a call by its number,
//! whether a takeover would fit, metrics as `promtool` reads them, and copies of messages as
//! Kamailio reads them.

use std::fs::{self, File};
use std::net::SocketAddr;
use std::process::Command;
use std::time::Duration;

use admin_api::{CallsReply, SitesReply};
use sip_message::{Method, Request};
use user_agent::Dialog;

use crate::harness::admin::Admin;
use crate::harness::config::{self, Intake};
use crate::harness::judged::Judged;
use crate::harness::kamailio::Kamailio;
use crate::harness::pair::{End, Pair, T1};
use crate::harness::program::{ask, assert_has, rehome_at};
use crate::harness::stage::Stage;
use crate::harness::two_sites::{TwoSites, whole_site};
use crate::harness::{program, wait_for};
use crate::registrar::{self, phone::Phone};

const SOON: Duration = Duration::from_secs(20);
const ALERTS: &str = include_str!("../../../../deploy/monitoring/alerts.yml");
const MANUAL: &str = concat!(
    include_str!("../../../../docs/operating/metrics.md"),
    include_str!("../../../../docs/operating/limits.md"),
    include_str!("../../../../docs/reference/counters.md"),
);

/// A call to `number` that rings.
fn ring(pair: &mut Pair, number: &str) -> (Dialog, Request) {
    let (from, to) = ("sip:+4930123@here.test", format!("sip:{number}@there.test"));
    let dialog = pair.caller.dial(from, &to);
    let there = pair.request(End::Callee, &Method::Invite).expect("it is called");
    pair.ring(&there).expect("it rings");
    (dialog, there)
}

/// What a command prints for people.
fn printed(admin: &Admin, arguments: &[&str]) -> String {
    rehome_at(admin, arguments).succeeded()
}

/// The metrics in the classic text, of which `promtool` must have nothing to say.
fn scraped(stage: &Stage, admin: &Admin) -> String {
    use std::io::{Read, Write};
    let mut stream = std::net::TcpStream::connect(admin.address).expect("it listens");
    let token = admin.authorization().expect("it answers");
    // The scrape configurations of release 0.5 may still have this parameter.
    let request =
        format!("GET /metrics?old_names=false HTTP/1.0\r\n{token}Accept: text/plain\r\n\r\n");
    let mut answer = String::new();
    let read =
        stream.write_all(request.as_bytes()).and_then(|()| stream.read_to_string(&mut answer));
    read.expect("it answers");
    let (head, page) = answer.split_once("\r\n\r\n").expect("it is HTTP");
    assert_has(head, &["text/plain; version=0.0.4"]);
    let file = File::open(stage.write("metrics.txt", page)).expect("it was written");
    program::run(Command::new("promtool").args(["check", "metrics"]).stdin(file)).succeeded();
    page.to_owned()
}

/// Each event of the pages is in the manual, and each one that a rule names is on a page.
fn assert_events_are_known(pages: &str) {
    let lines = pages.lines().filter_map(|line| line.strip_prefix("rehome_events_total{name=\""));
    let events: Vec<&str> = lines.filter_map(|rest| rest.split('"').next()).collect();
    // The tables of the manual leave out what their events begin with.
    let is_told = |event: &&str| {
        let ends = event.match_indices('_').map(|(at, _)| &event[at + 1..]).chain([*event]);
        ends.flat_map(|end| [format!("`{end}`"), format!("\"{end}\"")])
            .any(|it| MANUAL.contains(&it))
    };
    let untold: Vec<_> = events.iter().filter(|event| !is_told(event)).collect();
    assert!(untold.is_empty(), "the manual lacks {untold:?}");
    let named = ALERTS.split("rehome_events_total{name=").skip(1);
    for event in named.filter_map(|rest| rest.split('"').nth(1)).flat_map(|it| it.split('|')) {
        assert!(events.contains(&event), "a rule names the event {event}, which nobody counts");
    }
}

#[test]
fn people_are_counted_and_found_and_evacuated_beside_a_witness() {
    let mut stage = Stage::new("numbers_people");
    stage.configure("site", registrar::section(""));
    let callee_at = stage.address();
    let mut judged = Judged::start(&stage, callee_at, false);
    let (edge, one) = (judged.sites.edge, judged.sites.one.admin());
    let mut pair = Pair::new(&stage, callee_at, edge, T1);
    Phone::new(&stage, "al", edge).registers("<sip:desk@10.0.0.1>");
    let mut talks = [pair.call(), pair.call()].map(|talk| talk.expect("it is answered"));
    pair.hang_up(&mut talks[0], End::Caller).expect("it ends");
    let (_, busy) = ring(&mut pair, "4712");
    pair.callee.respond(&busy, 486);
    pair.response(End::Caller, &Method::Invite, &[486]).expect("it is refused");
    let (dialog, rings) = ring(&mut pair, "04711");

    let status = judged.sites.one.wait_until("counts them", SOON, |status| {
        let census = status.census.expect("it keeps calls");
        [census.talking, census.ringing, census.registered, census.lingering] == [1, 1, 1, 2]
            && census.probes > 0
    });
    assert_eq!(status.calls_active, 5, "probes are no calls");
    let process = status.process.expect("Linux tells it");
    let resident = judged.sites.one.resident_kib() * 1024;
    assert!((resident / 2..resident * 2).contains(&process.resident_bytes), "{process:?}");
    assert!((5..process.files_max.min(100)).contains(&process.open_files), "{process:?}");
    let people = "1 talking, 1 ringing, 1 registered\n";
    assert_has(&printed(&one, &["status"]), &[people, "200: 2, 486: 1\n", " of CPU, "]);
    let balancer = judged.sites.balancer.admin();
    let told = wait_for("both takeovers at the balancer", SOON, || {
        Some(printed(&balancer, &["sites"])).filter(|it| it.matches(" carry both").count() == 2)
    });
    assert_has(&told, &[&format!("now at site 1      {people}"), "now at site 2      0 talking"]);

    let found = |number: &str| ask::<CallsReply>(&one, &["calls", "--number", number]).calls;
    let call_id = String::from_utf8_lossy(&dialog.call_id).into_owned();
    for number in ["4711", "+49 30 123", &call_id] {
        assert_eq!(found(number).len(), 1, "{number}");
    }
    // The first has ended, and the second is in every address, but in no user.
    assert_eq!([found("4712").len(), found("127.0").len()], [0; 2]);
    let line = "ringing  sip:+4930123@here.test -> sip:04711@there.test\n";
    assert_has(&printed(&one, &["calls", "--number", "4711"]), &[line]);

    let page = scraped(&stage, &one);
    assert_has(&page, &["\nrehome_calls_talking 1\n", "_answers_total{status=\"486\"} 1\n"]);
    assert_has(&page, &["\nrehome_call_set_up_seconds_count 4\n", "\nprocess_cpu_seconds_total "]);
    assert_has(&one.metrics().expect("it answers"), &["_uptime_seconds "]);
    for admin in [&balancer, &judged.witness.admin()] {
        assert_has(&scraped(&stage, admin), &["\nprocess_open_fds "]);
    }

    let mut third = pair.answer(dialog, &rings).expect("it is answered");
    let after: SitesReply = ask(&one, &["evacuate", "--from", "1", "--to", "2", "--wait"]);
    let census = after.census[&1];
    assert!(census.probes > 0 && census.talking + census.registered == 0, "{census:?}");
    judged.sites.two.wait_until("has them", SOON, |status| {
        status.census.is_some_and(|census| [census.talking, census.registered] == [2, 1])
    });
    pair.hang_up(&mut third, End::Callee).expect("it lives at site 2");
    stage.say(&format!("evacuated beside {} records of probes", census.probes));
}

#[test]
fn a_backup_site_that_is_too_small_is_told_of() {
    let mut stage = Stage::new("numbers_takeover");
    stage.configure("site2", "[limits]\ncalls_max = 3\n".into());
    let callee_at = stage.address();
    let sites = TwoSites::start(&stage, callee_at);
    let mut pair = Pair::new(&stage, callee_at, sites.edge, T1);
    let wait_fits = |fits: u8| {
        let sample = format!("\nrehome_takeover_fits{{home=\"1\",by=\"2\"}} {fits}\n");
        wait_for(&sample, SOON, || sites.two.admin().metrics().ok()?.find(&sample));
    };
    let _talk = pair.call().expect("it is answered");
    wait_fits(1);
    // They do not cross, and so site 2 would have had no sign of them.
    let _ringing = ["1", "2", "3"].map(|number| ring(&mut pair, number));
    wait_fits(0);
    let short = "site 2 COULD NOT carry both: 4 calls, and `limits.calls_max` allows 3";
    wait_for("the same at site 1", SOON, || printed(&sites.one.admin(), &["sites"]).find(short));
    // The warning comes with the next measurement.
    stage.wait_logged("site2.log", "the backup site could not carry the load", SOON);
    stage.say("4 calls at site 1, room for 3 at site 2: both sites say so");
}

/// Kamailio with the module that Homer began with. It logs each message that it has unwrapped.
fn start_collector(stage: &Stage, at: SocketAddr) -> Kamailio {
    let folder = stage.folder().display();
    let text = format!(
        r#"
            log_stderror=yes
            children=1
            disable_tcp=yes
            auto_aliases=no
            listen=udp:{at}
            loadmodule "pv.so"
            loadmodule "xlog.so"
            loadmodule "db_text.so"
            loadmodule "sipcapture.so"
            modparam("sipcapture", "db_url", "text://{folder}")
            modparam("sipcapture", "capture_on", 1)
            modparam("sipcapture", "hep_capture_on", 1)
            request_route {{ xlog("L_ALERT", "captured $rm from $si:$sp\n"); drop; }}
            reply_route {{ xlog("L_ALERT", "captured $rs of $rm from $si:$sp\n"); drop; }}
            "#
    );
    let collector = Kamailio::start(stage, "collector", &text, &[]);
    let bound = format!(" 0100007F:{:04X} ", at.port());
    wait_for("its socket", SOON, || fs::read_to_string("/proc/self/net/udp").ok()?.find(&bound));
    collector
}

#[test]
fn kamailio_reads_what_is_captured_and_calls_go_on_without_it() {
    let stage = Stage::new("numbers_capture");
    let [edge, admin, callee_at, at] = stage.addresses();
    let collector = start_collector(&stage, at);
    let more = format!(
        "[capture]\nto = \"{at}\"\npassword = \"open\"\nskip_methods = [\"ACK\"]\n\
         [accounting]\nfile = {:?}\n{}",
        stage.path("calls.jsonl"),
        registrar::section("keep_file = \"kept\""),
    );
    let sip = config::sip(edge, &Intake::Listen(edge), callee_at, 500);
    let mut site = whole_site(&stage, 1, admin, &sip, &more).serving();
    let mut pair = Pair::new(&stage, callee_at, edge, T1);
    let mut talk = pair.call().expect("it is answered");
    pair.hang_up(&mut talk, End::Callee).expect("it ends");
    let caller = pair.caller.local;
    let wanted = [
        ("INVITE", [caller, edge]),
        ("200 of INVITE", [callee_at, edge]),
        ("BYE", [callee_at, edge]),
        ("200 of BYE", [caller, edge]),
    ];
    let log = wait_for("the whole call at the collector", SOON, || {
        let log = fs::read_to_string(stage.path("collector.log")).ok()?;
        let has = |what, from| log.contains(&format!("captured {what} from {from}\n"));
        wanted.iter().all(|(what, from)| from.iter().all(|at| has(what, at))).then_some(log)
    });
    assert!(!log.contains("captured ACK"), "{log}");

    drop(collector);
    let mut talk = pair.call().expect("nobody needs the collector");
    pair.hang_up(&mut talk, End::Caller).expect("it ends");
    let status = site.wait_until("misses it", SOON, |status| status.counters["capture_failed"] > 0);
    assert_eq!(status.counters["capture_dropped"], 0);
    assert_events_are_known(&scraped(&stage, &site.admin()));
    stage.say(&format!("{} messages read by Kamailio", log.matches("captured ").count()));
}

#[test]
fn both_legs_of_a_call_are_captured_with_the_id_of_their_conversation() {
    /// The head of a chunk of the type 17 with 16 bytes.
    const CORRELATION: &str = "\0\0\0\x11\0\x16";
    let stage = Stage::new("numbers_correlation");
    let [edge, admin, callee_at, at] = stage.addresses();
    let collector = std::net::UdpSocket::bind(at).expect("the port is free");
    collector.set_read_timeout(Some(SOON)).expect("it is no zero");
    let sip = config::sip(edge, &Intake::Listen(edge), callee_at, 500);
    let site = whole_site(&stage, 1, admin, &sip, &format!("[capture]\nto = '{at}'\n")).serving();
    let mut pair = Pair::new(&stage, callee_at, edge, T1);
    let mut talk = pair.call().expect("it is answered");
    pair.hang_up(&mut talk, End::Callee).expect("it ends");

    let mut by_call_id = std::collections::BTreeMap::new();
    while by_call_id.len() < 2 {
        let mut datagram = [0; 4_096];
        let length = collector.recv(&mut datagram).expect("each leg has a message with the id");
        let text = String::from_utf8_lossy(&datagram[..length]);
        if let Some((_, rest)) = text.split_once(CORRELATION) {
            let call_id = rest.lines().find(|line| line.starts_with("Call-ID")).map(String::from);
            by_call_id.insert(call_id, rest[..16].to_owned());
        }
    }
    for id in by_call_id.values() {
        let story = || printed(&site.admin(), &["calls", "--conversation", id, "--steps"]);
        wait_for("the story of that conversation", SOON, || story().find(" hung up"));
    }
}
