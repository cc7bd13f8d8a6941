//! HTTP requests in the session of a call. They come from strangers, so none may harm the call.

use interface::WebRequest;

use super::*;

fn told(stage: &mut Stage, key: &str, once: &str, body: String) -> Heard {
    stage.input(Input::Told(&Told {
        ticket: 1,
        application: "a".into(),
        key: key.into(),
        idempotency_key: once.into(),
        body: body.into(),
    }));
    let heard = stage.world.accounts.iter().rfind(|it| matches!(it, Effect::Heard { .. }));
    let Some(Effect::Heard { heard, .. }) = heard else { panic!("no answer") };
    heard.clone()
}

fn request(stage: &mut Stage, key: &str, once: &str) -> Heard {
    told(stage, key, once, WebRequest::default().to_told().to_string())
}

fn read(stage: &mut Stage, key: &str, once: &str) -> Value {
    let Heard::Taken { call, .. } = told(stage, key, once, String::new()) else { panic!("gone") };
    call.parse().expect("JSON")
}

#[test]
fn a_page_is_answered_after_a_takeover_and_leaves_nothing_behind() {
    let mut stage = Stage::new(&["a"]);
    request(&mut stage, "session", "1");
    request(&mut stage, "session", "2");
    stage.take_over();
    stage.hears("a", "web", &[]);
    let page = json!({ "text": "x".repeat(20_000) });
    stage.hears("a", "web", &[json!({ "type": "respond", "body": page })]);
    assert_eq!(read(&mut stage, "session", "2")["answer"], page);
    stage.hears("a", "taken_over", &[]);
    stage.after(15);
    assert!(stage.world.call.is_over());
}

#[test]
fn a_request_whose_step_fails_or_hangs_ends_no_call() {
    let mut stage = Stage::talking(&["a"]);
    let call = stage.questions()[0].call.clone();
    request(&mut stage, &call, "1");
    let (id, _) = stage.step("a").expect("the server is asked");
    let failure = Replied { id, result: Err("KeyError".into()), affinity: None };
    assert_eq!(stage.input(Input::Replied(&failure)), "");
    assert!(read(&mut stage, &call, "1")["error"].is_string());

    request(&mut stage, &call, "2");
    assert_eq!(stage.after(10), "");
    assert!(stage.step("a").is_none());
    assert_eq!(read(&mut stage, &call, "2")["legs"]["caller"], "answered");
}

#[test]
fn requests_leave_room_for_other_events() {
    let mut stage = Stage::new(&["a"]);
    let taken = (0..20).filter(|it| request(&mut stage, "key", &it.to_string()) != Heard::Full);
    assert_eq!(taken.count(), 8);
    assert!(matches!(stage.tell("a", "key", "of a program"), Heard::Taken { .. }));
}

#[test]
fn a_mistake_after_a_dial_rings_nobody_and_ends_no_call() {
    let header = json!({ "type": "header", "leg": "typo", "name": "Subject", "value": "x" });
    for mistake in [link("typo", "desk"), header] {
        let mut stage = Stage::talking(&["a"]);
        let call = stage.questions()[0].call.clone();
        request(&mut stage, &call, "1");
        assert_eq!(stage.hears("a", "web", &[dial("desk"), mistake]), "");
        assert_eq!(stage.hears("a", "ended desk cancelled", &[]), "");
        let after = read(&mut stage, &call, "1");
        assert!(after["error"].is_string());
        assert_eq!(after["legs"], json!({ "caller": "answered", "next": "answered" }));
    }
}

#[test]
fn a_leg_that_was_linked_before_the_mistake_rings() {
    let mut stage = Stage::talking(&["a"]);
    let call = stage.questions()[0].call.clone();
    request(&mut stage, &call, "1");
    let actions = [dial("desk"), link("caller", "desk"), link("typo", "next")];
    let sent = stage.hears("a", "web", &actions);
    assert!(sent.contains("INVITE>desk") && !sent.contains("BYE"), "{sent}");
}
