//! The bytes of schema 2 as they were when it was released: they are read for ever. The ids of
//! calls and questions are in them, and must not change either.

use super::*;

/// Two applications with all that they can keep: one waits for its server, with legs that ring.
fn chained() -> Stage {
    let mut stage = Stage::called(&["a", "b"]);
    let (id, step) = stage.step("a").expect("it is asked");
    let actions = json!([
        { "type": "header", "leg": "next", "name": "X-A", "value": "1" },
        { "type": "retarget", "uri": "sip:other@example.com" },
        { "type": "charge_to", "payer": "acme" },
        { "type": "steady", "steady": false },
        { "type": "ask", "name": "q", "service": "billing", "body": 1, "within_ms": 2000 },
        { "type": "tell", "name": "t", "service": "billing", "body": 2 },
        timer(60),
        just("next"),
    ]);
    stage.replies(id, &json!({ "version": "1", "state": { "n": 1 }, "actions": actions }));
    stage.hears("b", "begin", &[dial("desk"), link("caller", "desk"), dial("mobile")]);
    stage.responds("desk", Method::Invite, 486);
    stage.tell("b", step["call"].as_str().expect("an id"), "1");
    stage
}

fn proxied() -> Stage {
    let mut stage = Stage::called(&["a"]);
    stage.hears("a", "begin", &[proxying::proxy(true)]);
    stage.responds("desk", Method::Invite, 200);
    stage
}

#[test]
fn golden_bytes_of_schema_2_are_read() {
    for (name, Stage { world, .. }) in [("chained", chained()), ("proxied", proxied())] {
        let path = |section| format!("{}/golden/v2/{name}.{section}", env!("CARGO_MANIFEST_DIR"));
        let read = |section| Bytes::from(std::fs::read(path(section)).expect("a golden file"));
        let decoded = Call::decode(key(), 2, &read("crossing"), &read("local"), secs(0), world.now);
        assert_eq!(decoded, Ok((world.call, Vec::new())), "{name}");
    }
}
