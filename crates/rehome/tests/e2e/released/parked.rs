//! A call that release 0.4 has transferred to a parking slot, and the events of that call.

use serde_json::Value;

use super::{RELEASE_0_4, facts, recorded, rewritten_schemas, serve};
use crate::harness::program;

#[test]
fn its_records_are_read_and_written_again_unchanged() {
    let stage = recorded(RELEASE_0_4, "released_parked");
    assert_eq!(rewritten_schemas(&stage, "site1/lasting.sqlite", "saved"), [3]);
}

#[test]
fn its_packed_steps_give_the_same_events() {
    let stage = recorded(RELEASE_0_4, "released_events");
    let site = serve(&stage, "site1", 8081);
    let listed = program::rehome_at(&site.admin(), &["events", "--json"]).succeeded();
    let parse = |line| serde_json::from_str(line).expect("each line is an event");
    let events: Vec<Value> = listed.lines().map(parse).collect();
    let facts = facts(&stage);
    let expected = facts["events"].as_array().expect("they are recorded");
    assert!(expected.iter().any(|event| event["type"] == "transferred"));
    assert_eq!(events.get(..expected.len()), Some(&expected[..]));
}
