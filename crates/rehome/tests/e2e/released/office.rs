//! What a lone server of release 0.2 has left: a user, a registration, a voicemail, a CDR and a
//! trunk.

use serde_json::Value;

use super::{
    CALLEE, CALLER, RELEASE_0_2, SERVER, SOON, facts, hear, phone, recorded, respond, serve, sip_at,
};
use crate::harness::stage::Stage;
use crate::harness::{wait_for, wait_until};
use crate::registrar::{self, phone::Phone};

/// The digest of the trunk's password for the challenge below (RFC 2617 §3.2.2.1, without `qop`).
const PROOF: &str = "ce4dff028ad26f4501879dbc04d455f3";

/// Al registers one more phone with his password. Returns all his contacts.
fn log_in(stage: &Stage) -> Vec<String> {
    Phone::new(stage, "al", sip_at(SERVER)).registers("<sip:new@10.0.0.1>")
}

#[test]
fn a_user_of_its_file_logs_in_and_is_still_registered() {
    let stage = recorded(RELEASE_0_2, "released_users");
    let office = serve(&stage, "office", 8080);
    let kept = wait_for("the registration", SOON, || registrar::listed(&office).pop());
    assert_eq!(kept.source, Some(sip_at(CALLER).to_string()));
    assert_eq!(log_in(&stage), ["new@10.0.0.1", &format!("desk@{CALLER}")]);
}

#[test]
fn a_user_of_its_table_logs_in() {
    let stage = recorded(RELEASE_0_2, "released_table");
    let mut office = serve(&stage, "table", 8080);
    office.wait_until("knows al", SOON, |it| it.directory.iter().any(|source| source.users == 1));
    assert_eq!(log_in(&stage), ["new@10.0.0.1"]);
}

#[test]
fn its_voicemail_is_listed_and_served() {
    let stage = recorded(RELEASE_0_2, "released_voicemail");
    let office = serve(&stage, "office", 8080);
    let listed: Value = wait_for("the box", SOON, || office.admin().get("/v1/voicemail/al").ok());
    let left = &facts(&stage)["voicemail"][0];
    for (key, value) in left.as_object().expect("a message was left") {
        assert_eq!(&listed["messages"][0][key], value, "{key}");
    }
    let path = format!("/v1/voicemail/al/{}", left["id"].as_str().expect("it has an id"));
    let answer = wait_for("the message", SOON, || office.admin().exchange("GET", &path, "").ok());
    let begins = answer.windows(4).position(|four| four == b"RIFF").expect("it is a WAV file");
    assert_eq!(answer.len() - begins, left["bytes"]);
}

#[test]
fn its_trunk_logs_in_and_its_cdrs_are_continued_with_all_their_fields() {
    let stage = recorded(RELEASE_0_2, "released_trunk");
    let (before, carrier) = (stage.read("accounting.jsonl"), phone(CALLEE));
    let _office = serve(&stage, "office", 8080);
    let challenge = r#"Digest realm="carrier", nonce="1""#;
    let asks = format!("WWW-Authenticate: {challenge}\r\n");
    respond(&carrier, &hear(&carrier, &["REGISTER sip:"]), "401 Unauthorized", &asks);
    let register = hear(&carrier, &["REGISTER sip:", "Authorization:", PROOF]);
    respond(&carrier, &register, "200 OK", "Expires: 600\r\n");

    let invite = facts(&stage)["invite"].as_str().expect("it is recorded").to_owned();
    let al = phone(CALLER);
    carrier.send_to(invite.as_bytes(), sip_at(SERVER)).expect("the loopback takes it");
    let ringing = hear(&al, &["INVITE sip:desk@"]);
    respond(&al, &ringing, "603 Decline", "");
    wait_until("a second CDR", SOON, || stage.read("accounting.jsonl").matches('\n').count() > 1);
    let after = stage.read("accounting.jsonl");
    let added = after.strip_prefix(&before).expect("the file keeps its lines");
    let [old, new] = [&before, added].map(|it| serde_json::from_str::<Value>(it).expect("a line"));
    for field in old.as_object().expect("a CDR is an object").keys() {
        assert!(new.get(field).is_some(), "{new} lacks {field}");
    }
}
