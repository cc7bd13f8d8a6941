//! The bytes of schemas 2 and 3 as they were released: they are read for ever. The ids of
//! calls and questions are in them, and must not change either.

use super::*;
use crate::media::order::{Ends, Order};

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
    // That release did not note which event a program waits for.
    stage.world.call.crossing.chain.members[1].waiting.iter_mut().for_each(|it| it.told = 0);
    // Nor had it a timer for ringback.
    stage.world.call.local.server_txs[0].ringback_at = None;
    stage
}

fn proxied() -> Stage {
    let mut stage = Stage::called(&["a"]);
    stage.world.setting.chain[0].events = [EventKind::Begin].into();
    stage.hears("a", "begin", &[proxying::proxy(true)]);
    stage.responds("desk", Method::Invite, 200);
    stage
}

/// A caller at a relay with verbs that run and wait, and a message that is held.
fn with_sound() -> Stage {
    let always = json!({ "type": "relay", "when": "always" });
    let mut stage =
        Stage::alone(&["a"], &[always, sound::play(), sound::collect(), sound::record()]);
    stage.relay("Play A", &json!({ "ms": 2_000 }));
    stage.sends("alice", Method::Invite);
    stage.hears("a", "request caller", &[]);
    stage.world.call.crossing.chain.members[0].has_used_sound = true;
    // That release knew nothing of codecs or of untapped calls, and did not watch for missing RTP.
    let sound = stage.world.call.crossing.sound.as_mut().expect("sound");
    sound.watch = None;
    sound.plain_names = 0;
    sound.phones[0].codecs = 0;
    sound.phones[0].lacks_info = false;
    let places = sound.doings.iter_mut().flat_map(|doing| &mut doing.place);
    places.chain(&mut sound.sessions).for_each(|session| session.is_answered = false);
    // The orders of that release say nothing of their ends.
    for ordered in &mut stage.world.call.crossing.sound.as_mut().expect("sound").orders {
        let order = serde_json::from_slice(&ordered.body).expect("an order");
        let order = Order { ends: Ends::default(), ..order };
        ordered.body = serde_json::to_vec(&order).expect("JSON").into();
    }
    stage
}

#[test]
fn golden_bytes_of_schemas_2_and_3_are_read() {
    let all = [(2, "chained", chained()), (2, "proxied", proxied()), (3, "sound", with_sound())];
    for (schema, name, Stage { world, .. }) in all {
        let path =
            |section| format!("{}/golden/v{schema}/{name}.{section}", env!("CARGO_MANIFEST_DIR"));
        let read = |section| Bytes::from(std::fs::read(path(section)).expect("a golden file"));
        let decoded =
            Call::decode(key(), schema, &read("crossing"), &read("local"), secs(0), world.now);
        assert_eq!(decoded, Ok((world.call, Vec::new())), "{name}");
    }
}

#[test]
fn golden_bytes_of_subscriptions_and_resources_are_read() {
    let mut resource = Stage::for_events();
    resource.tag_for(&[], "desk");
    resource.tag_for(&[], "mobile");
    let all = [
        ("watcher", Stage::watched()),
        ("subscriber", Stage::subscribed()),
        ("resource", resource),
    ];
    for (name, Stage { world, .. }) in all {
        let path = format!("{}/golden/v4/{name}.crossing", env!("CARGO_MANIFEST_DIR"));
        let bytes = Bytes::from(std::fs::read(path).expect("a golden file"));
        let decoded = Call::decode(key(), 4, &bytes, &Bytes::new(), secs(0), world.now);
        assert_eq!(decoded.map(|(call, _)| call.crossing), Ok(world.call.crossing), "{name}");
    }
}
