//! `rehome undo` and its route at a single server.

use std::fs;

use serde_json::{Value, json};

use super::nouns::{answer, prints, refuses, run};
use super::objects::{wav, with_sound};
use super::provider::Provider;
use crate::harness::program::assert_has;

#[test]
fn an_undo_is_shown_first_and_is_an_ordinary_change() {
    let all = Provider::start("undo_shown", true);
    prints(&all, "tenants add c.test numbers=+49711333 number=+497113330", &["was added"]);
    all.make("put c.test/users/11 numbers=[+497113331]");
    all.make("put c.test/groups/desk members=user:11 number=600");
    all.make("delete c.test/groups/desk");
    all.make("patch c.test suspended=true");
    let removal = answer(&all, "objects changes c.test/groups/desk")["changes"][0]["etag"].clone();
    let removal = removal.as_str().expect("a change has a version");
    prints(&all, "objects changes c.test", &["removed by the operator", removal]);

    let undo = format!("undo c.test --change {removal}");
    let shown = run(&all, &undo);
    assert_eq!(shown.status.code(), Some(1));
    assert_has(&shown.printed(), &["group desk of c.test would be added", "Add --yes"]);
    refuses(&all, "objects get c.test/groups/desk", "there is no object");
    prints(&all, &format!("{undo} --yes"), &["group desk of c.test was added", "is in force"]);
    prints(&all, "objects changes c.test/groups/desk", &["as an undo"]);

    let everything = "undo c.test --since 1h --dry-run";
    prints(&all, everything, &["user 11 of c.test would be removed", "erases no tenant"]);
    all.make("patch c.test suspended=false");
    all.make("patch c.test suspended=true");
    prints(&all, "undo c.test --yes", &["it stays suspended", "Nothing was changed."]);
    prints(&all, "undo c.test --yes --also locks", &["suspended: yes -> no"]);
    refuses(&all, "undo c.test --token a", "its own objects");
    refuses(&all, "undo c.tset", "there is no tenant");
    refuses(&all, "undo c.test/menu", "DOMAIN/KIND");
}

#[test]
fn an_undo_that_is_no_longer_what_was_shown_is_refused() {
    let all = Provider::start("undo_outdated", true);
    let client = cli::Client::new(&all.admin().to_string(), Some("operator".into()));
    let client = client.expect("it is an address");
    all.make("put a.test/numbers/601 to=user:100");
    let mut order = json!({ "path": "a.test/numbers" });
    let shown: Value = client.post("/v1/undo?dry_run=true", &order).expect("it is planned");
    all.make("put a.test/numbers/602 to=user:100");
    order["plan"] = shown["plan"].clone();
    let refusal = client.post::<Value>("/v1/undo", &order);
    assert!(matches!(refusal, Err(cli::ClientError::Refused { status: 412, .. })), "{refusal:?}");
    prints(&all, "objects list a.test/numbers", &["601", "602"]);
}

#[test]
fn a_prompt_gets_its_earlier_sound_back_unless_that_is_gone() {
    let (all, _relay) = with_sound("undo_prompt");
    let upload = |last_byte: u8| {
        let mut sound = wav();
        *sound.last_mut().expect("it has samples") = last_byte;
        fs::write(all.stage.path("hello.wav"), sound).expect("the folder is writable");
        answer(&all, "objects upload a.test/prompts/hello hello.wav")["objects"][0]["fields"]
            .clone()
    };
    let present = || answer(&all, "objects get a.test/prompts/hello")["fields"].clone();
    let first = upload(1);
    assert_ne!(upload(2), first);
    prints(&all, "undo a.test/prompts --yes", &["prompt hello of a.test was changed"]);
    assert_eq!(present(), first);

    all.make(&format!("patch a.test/prompts/hello sha256={}", "a".repeat(64)));
    let third = upload(3);
    prints(&all, "undo a.test/prompts --yes", &["its earlier sound is gone"]);
    assert_eq!(present(), third);
}
