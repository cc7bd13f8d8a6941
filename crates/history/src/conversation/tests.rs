//! Stories from scripts of events.

use serde_json::{Value, json};

use super::*;

/// Each line has the second, the record, the type, the leg and the other fields of an event.
type Script = Vec<(u64, &'static str, &'static str, u16, Value)>;

fn story(script: Script) -> Attempt {
    story_with(script, &[])
}

fn story_with(script: Script, kept: &[SipLine]) -> Attempt {
    let mut events = Vec::new();
    for (second, key, kind, leg, mut what) in script {
        what["type"] = kind.into();
        what["leg"] = leg.into();
        let what = serde_json::from_value(what).unwrap();
        events.push(CallEvent {
            key: key.into(),
            at_ms: second * 1_000,
            what,
            ..Default::default()
        });
    }
    conversation(&events, &Invites::among(kept)).unwrap()
}

/// A queue has called ann and bob through hairpins, and ann has answered.
fn in_queue() -> Script {
    let taken = json!({ "kind": "queue", "name": "700", "outcome": "answered", "waited_ms": 4000 });
    vec![
        (0, "q", "admitted", 0, json!({ "from": "+4989", "to": "700", "trunk": "acme" })),
        (0, "q", "answered", 0, json!({})),
        (0, "q", "routed", 0, json!({ "kind": "queue", "name": "700" })),
        (0, "q", "attempt", 1, json!({ "to": "ann", "call_id": "a", "hairpin": true })),
        (0, "q", "attempt", 2, json!({ "to": "bob", "call_id": "b", "hairpin": true })),
        (0, "a", "admitted", 0, json!({ "call_id": "a", "hairpin": true })),
        (0, "b", "admitted", 0, json!({ "call_id": "b", "hairpin": true })),
        (0, "a", "attempt", 1, json!({ "to": "ann", "address": "ann's" })),
        (0, "b", "attempt", 1, json!({ "to": "bob", "address": "bob's" })),
        (4, "a", "answered", 1, json!({})),
        (4, "a", "answered", 0, json!({})),
        (4, "q", "answered", 1, json!({})),
        (4, "q", "routed", 0, taken),
        (4, "b", "ended", 0, json!({ "why": "cancelled", "ended_by": "caller" })),
        (4, "b", "ended", 1, json!({ "why": "cancelled", "ended_by": "caller" })),
    ]
}

fn bye(by: &str) -> Value {
    json!({ "why": "bye", "ended_by": by, "duration_ms": 9_000 })
}

#[test]
fn a_call_to_a_queue_is_one_story_without_its_hairpins() {
    let mut script = in_queue();
    script.extend([(9, "a", "ended", 1, bye("callee")), (9, "q", "ended", 0, bye("rehome"))]);
    let told = story(script);
    assert_eq!([&told.state, &told.reason, &told.source], ["ended", "ann hung up", "acme"]);
    assert_eq!(told.way, ["queue 700: answered after 4 s"]);
    let steps: Vec<_> = told.steps.iter().map(|step| step.text.as_str()).collect();
    let expected = [
        "+4989 called 700 from acme",
        "the call of +4989 was answered",
        "queue 700",
        "Rehome called ann via ann's",
        "Rehome called bob via bob's",
        "ann answered",
        "queue 700: answered after 4 s",
        "Rehome stopped calling bob",
        "ann hung up",
        "the call ended for +4989",
    ];
    assert_eq!(steps, expected);
}

#[test]
fn a_party_that_left_earlier_has_not_ended_the_call() {
    for (by, reason) in [
        ("caller", "+4989 hung up"),
        ("application:menu", "the application menu hung up"),
        ("call_max_s", "Rehome hung up at the bound `call_max_s`"),
        ("outage", "all sites lost the call"),
    ] {
        let mut script = in_queue();
        script.extend([(5, "a", "ended", 1, bye("callee")), (9, "q", "ended", 0, bye(by))]);
        assert_eq!(story(script).reason, reason);
    }
}

#[test]
fn a_refusal_names_who_gave_it() {
    fn failed(status: u16, by: &str) -> Value {
        json!({ "why": "failed", "status": status, "reason": "No", "ended_by": by })
    }
    for (of_trunk, by, of_caller, reason) in [
        (402, "callee", 402, "acme: 402 No"),
        (503, "callee", 500, "acme: 503 No"),
        (404, "callee", 480, "Rehome: 480 No"),
        (408, "rehome", 408, "Rehome: 408 No"),
    ] {
        let told = story(vec![
            (0, "k", "admitted", 0, json!({ "from": "ann", "user": "sip:ann@d", "to": "+4930" })),
            (0, "k", "attempt", 1, json!({ "to": "+4930", "trunk": "acme" })),
            (1, "k", "ended", 1, failed(of_trunk, by)),
            (1, "k", "ended", 0, failed(of_caller, by)),
        ]);
        assert_eq!([&told.state, &told.from, &told.reason], ["failed", "ann@d", reason]);
    }
}

#[test]
fn sound_is_summed_over_relays_and_is_that_of_the_party_behind_a_hairpin() {
    fn stretch(relay: &str, ms: u64, loss: f64) -> Value {
        json!({ "relay": relay, "duration_ms": ms, "packets_in": 100, "loss_percent": loss })
    }
    let mut script = in_queue();
    script.extend([
        (9, "q", "quality", 0, stretch("a", 10_000, 20.0)),
        (99, "q", "quality", 0, stretch("b", 90_000, 0.0)),
        (99, "q", "quality", 1, json!({ "duration_ms": 90_000, "silent_ms": 90_000 })),
    ]);
    let told = story(script);
    assert_eq!(told.sound[0].relays, ["a", "b"]);
    assert_eq!((told.sound[0].packets_in, told.sound[0].loss_percent), (200, Some(2.0)));
    let faults =
        ["loss: at times 20 % of the packets from +4989", "one-way sound: nothing came from ann"];
    assert_eq!(told.sound_faults, faults);
}

#[test]
fn a_call_whose_beginning_is_unknown_has_the_numbers_of_its_bill() {
    let bill = json!({ "direction": "in", "trunk": "acme", "from": "+4989", "to": "+4930" });
    let told = story(vec![(9, "k", "ended", 2, bye("caller")), (9, "k", "trunk_leg", 2, bill)]);
    assert_eq!([&told.to, &told.source, &told.reason], ["+4930", "acme", "+4989 hung up"]);
}

#[test]
fn parties_have_their_host_while_their_invites_are_kept() {
    let invite = |is_inbound, subject: &str, peer: &str| SipLine {
        is_inbound,
        method: "INVITE".into(),
        call_id: "c".into(),
        from: "089@acme.test".into(),
        subject: subject.into(),
        peer: peer.into(),
        ..SipLine::default()
    };
    let script = vec![
        (0, "k", "admitted", 0, json!({ "from": "+4989", "call_id": "c", "trunk": "acme" })),
        (0, "k", "attempt", 1, json!({ "to": "ann", "call_id": "c", "address": "desk" })),
        (0, "k", "attempt", 2, json!({ "to": "ann", "call_id": "c", "address": "home" })),
        (0, "k", "attempt", 3, json!({ "to": "bob", "call_id": "forgotten" })),
    ];
    let kept = [
        invite(true, "030@d", "acme"),
        invite(false, "ann@desk", "desk"),
        invite(false, "ann@home", "home"),
    ];
    let told = story_with(script, &kept);
    assert_eq!(told.from, "089@acme.test");
    assert_eq!(Vec::from_iter(told.tried.iter().map(|it| &it.to)), ["ann@desk", "ann@home", "bob"]);
}

#[test]
fn a_transfer_is_a_part_of_the_way() {
    let mut script = in_queue();
    script.push((6, "a", "transferred", 1, json!({ "to": "+49171" })));
    assert_eq!(story(script).way, ["queue 700: answered after 4 s", "transfer to +49171"]);
}

#[test]
fn a_consultation_lasts_as_long_as_its_callee_talks_to_the_transferred_caller() {
    let mut script = vec![
        (0, "k", "admitted", 2, json!({ "from": "ann", "to": "+49171" })),
        (0, "k", "attempt", 3, json!({ "to": "+49171", "trunk": "acme" })),
        (1, "k", "answered", 3, json!({})),
        (1, "k", "answered", 2, json!({})),
        (3, "k", "admitted", 9, json!({ "from": "+4989", "to": "xfQn", "hairpin": true })),
        (3, "k", "ended", 2, json!({ "why": "ended", "ended_by": "rehome", "duration_ms": 2_000 })),
        (4, "k", "answered", 9, json!({})),
    ];
    let told = story(script.clone());
    assert_eq!((told.state.as_str(), told.duration_ms), ("talking", None));
    assert_eq!(told.steps[4].text, "+4989 joined the call");
    script.extend([(13, "k", "ended", 9, bye("caller")), (13, "k", "ended", 3, bye("caller"))]);
    let told = story(script);
    assert_eq!((told.reason.as_str(), told.duration_ms), ("+4989 hung up", Some(12_000)));
}
