//! What release 0.5 has added to the stored formats: the archives of `rehome save`, named tokens,
//! gaps in the bills, the log of persistent records, and the clock file of a store.

use std::fs;
use std::process::Command;
use std::time::Duration;

use node_stores::expiry::ExpiryClock;
use serde_json::Value;

use super::host::{Host, Service};
use super::offices::assert_answers_as_the_release;
use super::{CALLER, RELEASE_0_5, SOON, facts, recorded, serve, sip_at};
use crate::harness::process::{Node, PROGRAM};
use crate::harness::program::{self, assert_has};
use crate::harness::stage::Stage;
use crate::harness::{wait_for, wait_until};
use crate::registrar::{self, phone::Phone};

const OBJECTS_AND_HISTORY: [&str; 2] = ["objects list", "objects changes"];

/// Starts the host, and checks the two recorded tokens and the recorded gaps.
fn assert_keeps_tokens_and_gaps(host: &Host) {
    let _service = Service::start(host.command(&["serve"]), &host.stage.path("a.log"));
    let facts = facts(&host.stage);
    let run_as = |holder: &str, words: &str| {
        let token = facts["tokens"][holder].as_str().expect("it is recorded");
        program::run(host.command(&[]).args(words.split(' ')).args(["--token", token]))
    };
    wait_until("the token of the role `look` lists all tenants", SOON, || {
        run_as("look", "objects list").out.contains("adopted.test")
    });
    assert_has(&run_as("look", "objects put acme.test/rooms/801").err, &["403"]);
    assert_has(&run_as("tenant", "objects list acme.test").succeeded(), &["sales"]);
    assert!(!run_as("tenant", "objects list adopted.test").status.success());

    let gaps = facts["gaps"].as_array().expect("they are recorded");
    let gaps: Vec<_> = gaps.iter().filter_map(Value::as_str).collect();
    assert!(gaps.iter().any(|gap| gap.contains("may be missing")), "{gaps:?}");
    wait_until("the list of events warns of the recorded gaps", SOON, || {
        let warnings = program::run(&mut host.command(&["events"])).err;
        gaps.iter().all(|gap| warnings.contains(gap))
    });
}

#[test]
fn its_host_keeps_objects_history_named_tokens_and_gaps() {
    let host = Host::new(RELEASE_0_5, "released_tokens");
    assert_answers_as_the_release(&host, &OBJECTS_AND_HISTORY, &[]);
    assert_keeps_tokens_and_gaps(&host);
}

#[test]
fn the_archive_of_its_deployment_is_restored_on_a_new_machine() {
    let host = Host::new(RELEASE_0_5, "released_archive");
    let prompts = "a/recordings/tenants/acme.test/prompts";
    let sounds = || -> Vec<_> {
        let files = fs::read_dir(host.stage.path(prompts)).expect("the tenant has a prompt");
        files.map(|file| fs::read(file.expect("it is listed").path()).expect("a file")).collect()
    };
    let saved_sounds = sounds();
    fs::remove_dir_all(host.stage.path("a")).expect("it is recorded");
    let restore = ["restore", "rehome.tar", "--host", "a", "--no-start", "--also", "tokens"];
    program::run(&mut host.command(&restore)).succeeded();
    assert_eq!(sounds(), saved_sounds);
    assert_answers_as_the_release(&host, &OBJECTS_AND_HISTORY, &[]);
    assert_keeps_tokens_and_gaps(&host);
}

fn assert_lists_the_recorded_events(stage: &Stage, server: &Node) {
    let facts = facts(stage);
    let expected = facts["events"].as_array().expect("they are recorded");
    assert!(expected.iter().any(|event| event["type"] == "ended"));
    let listed: Value = server.admin().get("/v1/events").expect("the server has events");
    let events = listed["events"].as_array().expect("a list");
    assert_eq!(events.get(..expected.len()), Some(&expected[..]));
}

#[test]
fn the_archive_of_its_single_server_brings_back_users_events_and_cdrs() {
    let stage = recorded(RELEASE_0_5, "released_server_archive");
    let cdrs = stage.read("cdrs.jsonl");
    fs::remove_dir_all(stage.path("site1")).expect("it is recorded");
    for file in ["site1.toml", "users.toml", "cdrs.jsonl"] {
        fs::remove_file(stage.path(file)).expect("it is recorded");
    }
    // A single server gets its files back at their old paths, which were in /srv.
    let lines = r#"mount --bind "$0" /srv && exec "$1" restore /srv/server.tar"#;
    let mut restore = Command::new("unshare");
    restore.args(["--map-root-user", "--mount", "sh", "-c", lines]);
    program::run(restore.arg(stage.folder()).arg(PROGRAM)).succeeded();

    // The CDRs come back as a rotated file.
    let files = node_stores::cdr::files_of(&stage.path("cdrs.jsonl")).expect("it is a folder");
    let restored = files.iter().map(|file| fs::read_to_string(file).expect("it is text"));
    assert_eq!(restored.collect::<Vec<_>>(), [cdrs]);
    stage.write("site1.toml", &stage.read("site1.toml").replace("/srv/", "./"));
    let server = serve(&stage, "site1", 8081);
    assert_lists_the_recorded_events(&stage, &server);
    let contacts = Phone::new(&stage, "al", sip_at(super::SERVER)).registers("<sip:new@10.0.0.1>");
    assert_eq!(contacts, ["new@10.0.0.1"]);
}

#[test]
fn legs_that_it_kept_only_in_memory_are_warned_of_and_then_reported_as_a_gap() {
    let stage = recorded(RELEASE_0_5, "released_legs_in_memory");
    // Without `edition` and a token, it had neither of these folders.
    for entry in fs::read_dir(stage.path("site1")).expect("it is recorded") {
        let path = entry.expect("it is listed").path();
        if path.is_dir() {
            fs::remove_dir_all(path).expect("the folder is ours");
        }
    }
    fs::remove_file(stage.path("cdrs.jsonl")).expect("it is recorded");
    let rehome = |words: &[&str]| {
        program::run(Command::new(PROGRAM).args(words).current_dir(stage.folder()))
    };
    let check = ["check", "--config", "site1.toml"];
    assert_has(&rehome(&check).printed(), &["only in memory"]);

    let server = serve(&stage, "site1", 8081);
    // The server's clock stands at the time of the recording, so the period is not a relative one.
    let admin = server.admin().address.to_string();
    let legs = rehome(&["legs", "--from", "2026-01-01", "--admin", &admin]);
    assert_eq!(legs.status.code(), Some(3), "{}", legs.printed());
    assert_has(&legs.err, &["kept no events yet"]);
    assert!(!rehome(&check).printed().contains("only in memory"));
}

#[test]
fn a_registration_that_only_its_log_has_returns_after_a_kill() {
    let stage = recorded(RELEASE_0_5, "released_lasting_log");
    let site = serve(&stage, "site2", 8082);
    let kept = wait_for("the registration", SOON, || registrar::listed(&site).pop());
    assert_eq!(kept.source, Some(sip_at(CALLER).to_string()));
}

#[test]
fn its_clock_file_says_which_time_has_surely_come() {
    let stage = recorded(RELEASE_0_5, "released_clock");
    let saved_ms: u64 = stage.read("site1/events/events.clock").trim().parse().expect("a number");
    let mut clock = ExpiryClock::open(Some(&stage.path("site1/events")), "events");
    let a_year_later_ms = saved_ms + 365 * 86_400_000;
    assert_eq!(clock.read(a_year_later_ms, Duration::ZERO), saved_ms);
}
