//! What servers of release 0.3 have left when all were killed: a relayed call of schema 5, lasting
//! records, the copy of a CDR, and the journal and the snapshot of users.

use std::fs;

use serde_json::Value;

use super::{
    CALLEE, CALLER, RELEASE_0_3, SERVER, SOON, facts, hear, phone, recorded, respond,
    rewritten_schemas, serve, sip_at,
};
use crate::harness::{program, wait_for, wait_until};
use crate::registrar::{self, phone::Phone};

#[test]
fn its_records_are_read_and_written_again_unchanged() {
    let stage = recorded(RELEASE_0_3, "released_schema_5");
    let schemas = rewritten_schemas(&stage, "site1/calls.sqlite", "record");
    assert!(schemas.contains(&5), "{schemas:?}");
}

#[test]
fn its_lasting_registration_and_relayed_call_return() {
    let stage = recorded(RELEASE_0_3, "released_lasting");
    let [caller, callee] = [CALLER, CALLEE].map(phone);
    let mut site = serve(&stage, "site1", 8081);
    let kept = wait_for("the registration", SOON, || registrar::listed(&site).pop());
    assert_eq!(kept.source, Some(sip_at(CALLER).to_string()));

    let call = &facts(&stage)["call"];
    let [bye, id] = ["bye", "callee"].map(|key| call[key].as_str().expect("it is recorded"));
    caller.send_to(bye.as_bytes(), sip_at(SERVER)).expect("the loopback takes it");
    respond(&callee, &hear(&callee, &["BYE sip:desk@", id, ";tag=2"]), "200 OK", "");
    hear(&caller, &["SIP/2.0 200", "Call-ID: schema5"]);
    let counters = site.wait_serving().counters;
    for name in ["engine_undecodable", "engine_needs_newer", "replica_disk_failed"] {
        assert_eq!(counters[name], 0, "{name}");
    }
}

#[test]
fn its_copy_of_a_cdr_is_listed_with_all_fields_while_the_home_site_is_away() {
    let stage = recorded(RELEASE_0_3, "released_cdr_copies");
    let backup = serve(&stage, "site2", 8082);
    let listed = program::rehome_at(&backup.admin(), &["cdrs", "--json"]);
    let copy: Value = serde_json::from_str(&listed.out)
        .unwrap_or_else(|error| panic!("{error}: {}", listed.printed()));
    let original: Value = serde_json::from_str(&stage.read("cdrs1.jsonl")).expect("one CDR");
    for (field, value) in original.as_object().expect("a CDR is an object") {
        assert_eq!(&copy[field], value, "{field}");
    }
}

#[test]
fn its_journal_gives_a_user_to_a_site_with_a_new_disk() {
    let stage = recorded(RELEASE_0_3, "released_journal");
    let before = stage.read("users2.toml");
    program::assert_has(&before, &["[[user]]"]);
    fs::remove_dir_all(stage.path("site2")).expect("it is recorded");
    stage.write("users2.toml", "");
    let _home = serve(&stage, "site1", 8081);
    let _backup = serve(&stage, "site2", 8082);
    wait_until("site 2 has al again", SOON, || stage.read("users2.toml") == before);
}

#[test]
fn a_user_of_its_snapshot_logs_in_while_the_database_is_away() {
    let stage = recorded(RELEASE_0_3, "released_snapshot");
    let _office = serve(&stage, "snapshot", 8080);
    let contacts = Phone::new(&stage, "al", sip_at(SERVER)).registers("<sip:new@10.0.0.1>");
    assert_eq!(contacts, ["new@10.0.0.1"]);
}
