//! An action that cannot be carried out is refused with a reason. The refusal ends the call, unless
//! the application handles refusals.

use super::*;

#[test]
fn each_mistake_is_named_and_ends_the_call() {
    let header =
        |name, value| json!({ "type": "header", "leg": "next", "name": name, "value": value });
    let to = |uri| json!({ "type": "dial", "leg": "x", "to": { "uri": uri }, "ring_ms": 1 });
    let tell = |service| json!({ "type": "tell", "name": "n", "service": service, "body": null });
    let timers = (0..17).map(|n| json!({ "type": "timer", "name": format!("{n}"), "after_ms": 9 }));
    let deep = (0..70).fold(Value::Null, |inner, _| json!([inner]));
    let actions = [
        (vec![link("caller", "dsek")], "there is no leg \"dsek\""),
        (vec![dial("desk"), dial("desk")], "action 2: there is a leg \"desk\" already"),
        (vec![header("f", "x")], "Rehome writes the header f itself"),
        (vec![header("X-A", "1\r\nVia: x")], "has a line break"),
        (vec![header("X-A: 1", "1")], "is no name of a header"),
        (vec![to("sip:b@192.0.2.2;transport=ws")], "by UDP, TCP, TLS or SCTP"),
        (vec![json!({ "type": "header", "leg": "callee", "name": "X-A" })], "no leg \"callee\""),
        (vec![json!({ "type": "drop_leg", "leg": 1 })], "\"drop_leg\""),
        (vec![to("bob")], "is no URI"),
        (vec![to("tel:reception")], "give `via`"),
        (vec![answer("caller", 99)], "99 is no status"),
        (vec![tell("biling")], "no service \"biling\""),
        (vec![tell("billing"), tell("billing")], "give each its own name"),
        (vec![timer(u64::MAX / 1000)], "more than a year"),
        (timers.collect(), "17 timers in one call: the limit is 16"),
        (vec![just("dail")], "unknown variant `dail`"),
    ];
    let outcomes = actions.map(|(actions, said)| (json!({ "actions": actions }), said));
    let others = [
        (json!({ "action": [] }), "unknown field `action`"),
        (json!({ "state": "x".repeat(9_000) }), "bytes of state"),
        (json!({ "state": deep }), "levels of JSON"),
    ];
    for (outcome, said) in outcomes.into_iter().chain(others) {
        let mut stage = Stage::called(&["a"]);
        let (id, _) = stage.step("a").expect("it is asked");
        assert_eq!(stage.replies(id, &outcome), "500>alice", "{said}");
        let notices = stage.notices(NoticeKind::Refused);
        assert!(notices[0].contains(said), "{notices:?}");
    }
}

#[test]
fn an_application_that_hears_refusals_gets_a_second_try() {
    let mut stage = Stage::called(&["a"]);
    stage.world.setting.chain[0].events.insert(EventKind::Refused);
    assert_eq!(stage.hears("a", "begin", &[link("caller", "x"), just("next")]), "");
    assert_eq!(stage.hears("a", "refused", &[answer("caller", 404)]), "404>alice");
}

#[test]
fn a_caller_that_is_forgotten_is_noticed() {
    for (actions, notices) in [(vec![], 1), (vec![just("hold")], 0), (vec![timer(5)], 0)] {
        let mut stage = Stage::called(&["a"]);
        stage.hears("a", "begin", &[dial("desk")]);
        stage.responds("desk", Method::Invite, 200);
        stage.hears("a", "answered desk", &actions);
        assert_eq!(stage.notices(NoticeKind::Refused).len(), notices);
    }
}
