//! Accounting over the loss of a site: one record for each call, wherever it ends.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde_json::Value;

use crate::harness::process::Node;
use crate::harness::sipp::{Load, Sipp};
use crate::harness::stage::Stage;
use crate::harness::two_sites::{Addresses, TwoSites};
use crate::harness::{config, program, sized, wait_until};

/// Small enough that files are rotated.
const ROTATE_BYTES: u32 = 16_384;

/// The records that a site has made itself, over all its files.
fn records(stage: &Stage, site: u16) -> Vec<Value> {
    let folder = std::fs::read_dir(stage.path(&format!("accounts{site}"))).expect("a folder");
    let paths = folder.map(|file| file.expect("an entry").path());
    let files = paths
        .filter(|path| !path.to_string_lossy().contains("jsonl-copies"))
        .map(std::fs::read_to_string);
    let text: String = files.map(|text| text.expect("text")).collect();
    text.lines().map(|line| serde_json::from_str(line).expect("a line is JSON")).collect()
}

fn wait_written(site: &mut Node, records: u64) {
    site.wait_until("has written its records", Duration::from_secs(10), |status| {
        status.counters.get("accounting_written") == Some(&records)
    });
}

/// Two sites behind a balancer that knows their admin addresses.
fn start(stage: &Stage, at: &Addresses) -> TwoSites {
    // The first calls must all begin at site 1, even if it waits for a processor.
    let text = config::with_balancer_keys(&at.balancer(0), "down_after_ms = 2500\n");
    let text = at.judging(&text, false, [Duration::from_secs(3); 2]);
    let balancer = Node::start(stage, "balancer", &text, at.balancer_admin);
    let [one, two] = [1, 2].map(|id| at.start_site(stage, id, &at.sites(id, "on_message")));
    let mut sites = TwoSites { edge: at.edge, balancer, one, two };
    sites.wait_ready();
    sites
}

/// `rehome cdrs` gives these very lines although site 1 is dead, and says that it is.
fn check_listed(at: &Addresses, mut lines: Vec<Value>) {
    lines.sort_by_key(|line| (line["ended_ms"].as_u64(), line["id"].to_string()));
    for (admin, silent) in [
        (at.balancer_admin.to_string(), "site 1".into()),
        (format!("{},{}", at.admin(1), at.admin(2)), at.admin(1).to_string()),
    ] {
        let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_rehome"));
        command.args(["cdrs", "--json", "--from", "1h", "--admin", &admin]);
        // On a busy machine the first answers may say that the files are being indexed.
        let mut tries = (0..10).map(|_| command.output().expect("it runs"));
        let output = tries.find(|it| it.status.code() == Some(3)).expect("one site answers");
        let said = String::from_utf8_lossy(&output.stderr);
        let said = said.trim_start_matches("waiting for the index of the new CDRs\n");
        assert!(said.starts_with(&format!("no CDRs from {silent}: ")), "{said}");
        let listed = serde_json::Deserializer::from_slice(&output.stdout).into_iter();
        assert_eq!(listed.collect::<Result<Vec<Value>, _>>().expect("lines of JSON"), lines);
    }
}

/// `rehome calls` has the calls whose messages site 1 took with it, each once and with its end.
fn check_recent(at: &Addresses, calls: u32) {
    let admin = at.balancer_admin.to_string();
    let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_rehome"));
    command.args(["calls", "--json", "--limit", "400", "--admin", &admin]);
    let output = command.output().expect("it runs");
    let said = String::from_utf8_lossy(&output.stderr);
    let found: Value = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{said}"));
    let recent = found["recent"]["attempts"].as_array().expect("a list");
    assert!(recent.iter().all(|call| call["state"] == "ended"), "{recent:?}");
    assert_eq!(recent.len(), calls.min(400) as usize);
}

/// The ids of the events `ended` that the feed has gained since the last time.
fn read_ends(stage: &Stage, at: &Addresses) -> BTreeSet<String> {
    let line = format!(
        "events --types ended --json --admin {} --cursor-file {}",
        at.balancer_admin,
        stage.path("cursor").display()
    );
    let printed = program::rehome(&Vec::from_iter(line.split(' '))).out;
    printed.lines().map(|it| it.parse::<Value>().expect("JSON")["id"].to_string()).collect()
}

fn check_answered_and_hung_up(record: &Value) {
    assert_eq!(record["why"], "bye", "{record}");
    let answered = record["answered_ms"].as_u64().expect("it was answered");
    let [began, over] = ["begun_ms", "ended_ms"].map(|name| record[name].as_u64());
    assert!(began <= Some(answered) && Some(answered) < over, "{record}");
}

#[test]
fn d33_a_call_has_one_record_wherever_it_ends() {
    let mut stage = Stage::new("accounting");
    for (names, site) in [("site1", 1), ("site2", 2)] {
        let folder = stage.subfolder(&format!("accounts{site}"));
        let file = folder.join("calls.jsonl");
        let more = format!("[accounting]\nfile = {file:?}\nrotate_bytes = {ROTATE_BYTES}\n\n");
        stage.configure(names, more);
    }
    let (short, long) = sized((100, 200), (1_000, 1_000));
    let [callee_at, first_at, second_at] = stage.addresses();
    let at = Addresses::new(&stage, callee_at);
    let mut sites = start(&stage, &at);
    let mut callee = Sipp::callee(&stage, "uas_patient", callee_at, short + long);
    let load = Load { calls: short, per_second: 100, hold: Duration::from_secs(1) };
    let way = [first_at, sites.edge];
    let mut first = Sipp::caller_named(&stage, "first", "uac_hold_logged", way, &load);
    let ended = first.finish(Duration::from_secs(60)).successful;
    wait_written(&mut sites.one, u64::from(short));

    let hold = Duration::from_secs(u64::from(long / 100) + 12);
    let load = Load { calls: long, per_second: 100, hold };
    let way = [second_at, sites.edge];
    let mut second = Sipp::caller_named(&stage, "second", "uac_hold_logged", way, &load);
    // A balancer on a busy machine may have sent a few of them to site 2 in the first place.
    sites.two.wait_until("has every call", hold, |status| {
        let copies = status.calls_dormant.get(&1).copied().unwrap_or_default();
        copies + status.calls_active == u64::from(long)
    });
    sites.two.wait_until("has the CDRs of site 1", hold, |status| {
        status.counters.get("accounting_copies_written") >= Some(&u64::from(short))
    });
    sites.two.wait_until("has the log of site 1 from the balancer", hold, |status| {
        status.counters["feed_written"] > status.counters["feed_adopted"]
    });
    let mut ends = read_ends(&stage, &at);
    sites.lose_site_1();
    let taken_over = second.finish(hold + Duration::from_secs(45)).successful;
    callee.finish(Duration::from_secs(10));
    wait_written(&mut sites.two, u64::from(long));

    let [one, two] = [1, 2].map(|site| records(&stage, site));
    let mut ids: BTreeMap<&str, u32> = BTreeMap::new();
    for record in one.iter().chain(&two) {
        *ids.entry(record["id"].as_str().expect("an id")).or_default() += 1;
        check_answered_and_hung_up(record);
    }
    let twice = ids.values().filter(|lines| **lines > 1).count();
    let call_ids: BTreeSet<&str> =
        one.iter().chain(&two).filter_map(|record| record["call_id"].as_str()).collect();
    stage.say(&format!(
        "{ended} calls ended at site 1 and {taken_over} at site 2, which had taken them over; {} \
         and {} records, {} ids, {twice} of them twice",
        one.len(),
        two.len(),
        ids.len(),
    ));
    assert_eq!([ended, taken_over], [u64::from(short), u64::from(long)]);
    assert_eq!([one.len(), two.len(), ids.len()], [short, long, short + long].map(|n| n as usize));
    assert_eq!(call_ids.len(), ids.len());
    let home = |record: &Value| record["epoch"]["site"].as_u64();
    assert!(one.iter().all(|record| home(record) == Some(1)));
    assert!(two.iter().all(|record| home(record) == Some(2)), "under the epoch of the take-over");
    check_listed(&at, [one, two].concat());
    wait_until("the ends of both legs of each call in the feed", hold, || {
        ends.extend(read_ends(&stage, &at));
        ends.len() == 2 * (short + long) as usize
    });
    check_recent(&at, short + long);
}
