//! What belongs to a user beside its entry: phones, a label and a mailbox.

use std::fs;

use serde_json::{Value, json};

use super::objects::with_sound_on;
use super::provider::Party::{B101, CarrierOfB};
use super::provider::{PATIENCE, Provider};
use crate::harness::program::{assert_has, rehome};
use crate::harness::stage::Stage;
use crate::harness::wait_for;

#[test]
fn an_office_sees_its_own_phones_and_labels() {
    let all = Provider::start("users_phones", true);
    let b = all.client("b");
    let phones: Value = b.get("/v1/tenants/b.test/phones").expect("they are its own");
    assert_eq!(phones["servers"][0]["transport"], "udp");
    assert_eq!(phones["complete"], true);
    assert_eq!(phones["registered"].as_array().map(Vec::len), Some(2));
    assert_eq!(phones["registered"][1]["user"], "101@b.test");
    assert_eq!(phones["registered"][1]["address"], all.at(B101).to_string());
    let own: Value = all.client("operator").get("/v1/tenants/-/phones").expect("it may");
    assert_eq!(own["domain"], "own.test");
    assert_eq!(own["registered"], json!([]));

    for (settings, label) in [
        (json!({ "display_name": "Bea" }), json!("Bea")),
        (json!({ "ring_s": 9 }), json!("Bea")),
        (json!({ "display_name": "" }), Value::Null),
    ] {
        let order = json!({ "settings": settings }).to_string();
        b.text("PUT", "/v1/users/101", &order).expect("the user is its own");
        let user: Value = b.get("/v1/users/101").expect("the user is its own");
        assert_eq!(user["settings"]["display_name"], label);
        assert!(!all.stage.read("users.toml").contains("Bea"));
    }
}

#[test]
fn a_removal_lists_what_leads_to_the_user_whose_callers_then_stay_inside() {
    let mut all = Provider::start("users_removed", true);
    let admin = all.admin().to_string();
    let users = |words: &str| {
        let words = ["users"].into_iter().chain(words.split(' '));
        rehome(&words.chain(["--admin", &admin, "--token", "b"]).collect::<Vec<_>>())
    };
    users("add 112@b.test --no-password").succeeded();
    users("set 100@b.test forward=112").succeeded();
    all.objects("b", "put b.test/numbers/+494022225 to=112").succeeded();
    let leading =
        ["b.test/numbers/+494022225, to: user:112", "b.test/users/100, forward: user:112"];
    assert_has(&users("remove 112@b.test --dry-run").err, &leading);
    assert!(all.client("a").get::<Value>("/v1/users/112@b.test/references").is_err());

    let removed = users("remove 112@b.test");
    assert_has(&removed.err, &leading);
    removed.succeeded();
    all.wait_for_users(4);
    assert_eq!(all.ask(CarrierOfB, "INVITE sip:494022225@b.test", ""), 404);
    assert_eq!(all.heard, []);
}

#[test]
fn a_successor_with_the_same_phone_gets_no_message_greeting_or_lamp() {
    let stage = Stage::new("users_successor");
    let mailbox = stage.path("sounds/voicemail/101@b.test");
    fs::create_dir_all(&mailbox).expect("the folder is writable");
    for name in ["1700000000000-1-x.wav", "greeting-1700000000000.wav"] {
        fs::write(mailbox.join(name), "sound").expect("the folder is writable");
    }
    let (mut all, _relay) = with_sound_on(stage, "");
    let b = all.client("b");
    let operator = all.client("operator");
    let listed = || b.text("GET", "/v1/voicemail/101", "").expect("the box is its own");
    let state = "/v1/resources/message-summary:101@b.test/state";
    let lamp = || {
        wait_for("the lamp", PATIENCE, || {
            operator.text("GET", state, "").ok().filter(|it| it.contains("Voice-Message"))
        })
    };

    b.text("DELETE", "/v1/users/101", "").expect("the user is its own");
    assert_has(&listed(), &["left_ms", r#""has_greeting":true"#]);
    let password = super::provider::password_of("101@b.test");
    let successor = serde_json::json!({ "settings": {}, "password": password }).to_string();
    b.text("PUT", "/v1/users/101", &successor).expect("the name is free");
    assert_has(&listed(), &[r#""messages":[]"#, r#""has_greeting":false"#]);
    assert_has(&lamp(), &["Voice-Message: 0/0"]);

    // A call to the box counts its messages anew.
    operator.text("DELETE", &format!("{state}?part=voicemail"), "").expect("it may");
    all.wait_for_users(4);
    all.ask(B101, "INVITE sip:*97@b.test", "");
    assert_has(&lamp(), &["Voice-Message: 0/0"]);
    b.text("DELETE", "/v1/voicemail/101", "").expect("the box is its own");
    assert_eq!(mailbox.read_dir().expect("it is kept").count(), 2);
}
