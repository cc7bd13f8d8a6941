//! The application's server is killed, upgraded and lost with its site in the middle of calls.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::process::Command;
use std::time::Instant;

use rusqlite::Connection;
use sip_message::{HeaderName, Method};

use super::script::{PATIENCE, Script, python, sdk};
use super::site::{self, PATIENT, T1, accept, lose_site_1, status, subject, wait_until};
use crate::harness::pair::{End, Pair, Talk};
use crate::harness::stage::Stage;
use crate::harness::two_sites::TwoSites;
use crate::harness::wait_for;

const CALLS: usize = 100;

/// Version 1 of `keypad.py`, or version 2 with its new field and the code for it.
fn keypad(stage: &Stage, version: u8) -> Command {
    let mut code = std::fs::read_to_string(sdk("python/tests/keypad.py")).expect("it exists");
    if version == 2 {
        code = code.replace("# Version 2: ", "").replace("version=\"1\"", "version=\"2\"");
    }
    python(&stage.write(&format!("keypad{version}.py"), &code))
}

/// The configuration, and the database in which each call that has ended gets a row.
fn sections(stage: &Stage, [first, second]: [SocketAddr; 2]) -> (String, Connection) {
    let file = stage.path("ledger.db").display().to_string();
    let ledger = Connection::open(&file).expect("the folder is writable");
    let table = "PRAGMA journal_mode = WAL; CREATE TABLE ended (call TEXT, summary TEXT)";
    ledger.execute_batch(table).expect("it is new");
    let text = format!(
        "[application.keypad]\nurl = [\"http://{first}/\", \"http://{second}/\"]\n{PATIENT}\
         events = [\"begin\", \"request\", \"timer\", \"ended\"]\n\n\
         [service.ledger]\nurl = \"sqlite:{file}\"\n\
         statements.ended = \"INSERT INTO ended VALUES (:call, :summary)\"\n"
    );
    (text, ledger)
}

fn press(pair: &mut Pair, talks: &mut [Talk], key: &'static str) {
    for talk in talks {
        let mut info = talk.caller.request(&mut pair.caller, Method::Info);
        info.headers.push(HeaderName::parse(b"Subject"), key);
        pair.caller.ask(&info);
        pair.turn();
    }
}

/// The state that the callee of each call is sent next, once the caller's key is answered.
fn states(pair: &mut Pair, talks: &[Talk]) -> Vec<String> {
    let mut heard = BTreeMap::new();
    for _ in talks {
        let info = accept(pair, End::Callee, &Method::Info);
        let call = info.headers.call_id().expect("checked by the parser").clone();
        assert_eq!(heard.insert(call, subject(&info)), None, "a step was carried out twice");
        assert_eq!(status(pair, &Method::Info), 200);
    }
    talks.iter().map(|talk| heard[&talk.callee.call_id].clone()).collect()
}

#[test]
fn a_hundred_calls_outlive_their_server_its_code_and_its_site() {
    let mut stage = Stage::new("sdk_mid_call");
    let [callee, at_1, at_2] = stage.addresses();
    let (text, ledger) = sections(&stage, [at_1, at_2]);
    stage.configure("site", text);
    let mut server = Script::serve(&stage, "old", keypad(&stage, 1).env("HANG_AT", "2"), at_1);
    let mut sites = TwoSites::start(&stage, callee);
    let mut pair = Pair::new(&stage, callee, sites.edge, T1);
    let mut talks = pair.calls(CALLS);
    press(&mut pair, &mut talks, "1");
    assert_eq!(states(&mut pair, &talks), ["1"; CALLS]);

    // Half of the steps have run but are not answered when the server dies; the rest find nobody.
    let (early, late) = talks.split_at_mut(CALLS / 2);
    press(&mut pair, early, "2");
    wait_until(&mut pair, "steps that hang", || server.count("hangs in") >= early.len());
    server.kill();
    let killed = Instant::now();
    press(&mut pair, late, "2");
    server = Script::serve(&stage, "new", &mut keypad(&stage, 2), at_1);
    assert_eq!(states(&mut pair, &talks), ["12 1"; CALLS]);
    let caught_up = killed.elapsed().as_secs_f64();

    let _other = Script::serve(&stage, "other", &mut keypad(&stage, 2), at_2);
    lose_site_1(&mut sites, &mut pair, CALLS as u64);
    server.kill();
    press(&mut pair, &mut talks, "3");
    assert_eq!(states(&mut pair, &talks), ["123 2"; CALLS]);

    let (by_timer, by_phones) = talks.split_at_mut(CALLS / 2);
    press(&mut pair, by_timer, "#");
    assert_eq!(states(&mut pair, by_timer), ["123# 3"; CALLS / 2]);
    for _ in by_timer {
        accept(&mut pair, End::Caller, &Method::Bye);
        accept(&mut pair, End::Callee, &Method::Bye);
    }
    pair.hang_up_all(by_phones);

    let count = |what: &str| {
        let counted = ledger.query_row(&format!("SELECT {what} FROM ended"), [], |row| row.get(0));
        counted.map(|number: u32| number as usize).expect("the ledger can be read")
    };
    wait_until(&mut pair, "a row for each call", || count("count(DISTINCT call)") == CALLS);
    let ends = ["123# 3 application", "123 2 hung_up", "123 2 other_hung_up"];
    let ends = ends.map(|summary| count(&format!("sum(summary = '{summary}')")));
    stage.say(&format!(
        "{CALLS} calls had taken their step in the new code {caught_up:.1} s after the kill; after \
         the loss of the site, {ends:?} were ended by the application, caller and callee"
    ));
    assert_eq!((ends, count("count(*)")), ([CALLS / 2, CALLS / 4, CALLS / 4], CALLS));
}

#[test]
fn a_call_keeps_its_version_while_that_answers() {
    let stage = Stage::new("sdk_versions");
    let [new_at, old_at] = stage.addresses();
    let (text, _ledger) = sections(&stage, [new_at, old_at]);
    let mut old = Script::serve(&stage, "old", &mut keypad(&stage, 1), old_at);
    let (_node, mut pair) = site::start(&stage, 1, stage.address(), &text);
    let before = pair.call().expect("the second address answers");

    let mut new = Script::serve(&stage, "new", &mut keypad(&stage, 2), new_at);
    // An address that has failed is passed over for a moment.
    let [after] = wait_for("a new call at the new version", PATIENCE, || {
        let mut talk = [pair.call().expect("one of the two answers")];
        press(&mut pair, &mut talk, "0");
        (states(&mut pair, &talk) == ["0 1"]).then_some(talk)
    });
    let mut talks = [before, after];
    let mut expect = |key, wanted: [&str; 2]| {
        press(&mut pair, &mut talks, key);
        assert_eq!(states(&mut pair, &talks), wanted);
    };
    expect("1", ["1", "01 2"]);
    old.kill();
    expect("2", ["12 1", "012 3"]);

    // The new field outlives a rollback to the version that does not know it.
    new.kill();
    old = Script::serve(&stage, "old", &mut keypad(&stage, 1), old_at);
    expect("3", ["123", "0123"]);
    old.kill();
    let _new = Script::serve(&stage, "new", &mut keypad(&stage, 2), new_at);
    expect("4", ["1234 2", "01234 4"]);
}
