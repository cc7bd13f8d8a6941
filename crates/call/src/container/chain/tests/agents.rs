//! Bots, music, pauses, and what waits for a prompt. The test plays relay and tap.

use sip_message::Method::Invite;

use super::sound::{gone, play, port, record};
use super::*;
use crate::media::TAP_NEWS;

pub(super) fn bot() -> Value {
    json!({ "type": "copy", "leg": "caller", "to": "ws://one/", "speak": true })
}

pub(super) fn music() -> Value {
    json!({ "type": "play", "leg": "caller", "sound": "music.wav", "repeat": true })
}

impl Stage {
    /// The newest order of this kind, as it was sent.
    pub(super) fn ordered(&self, task: &str) -> Value {
        let mut all = self
            .questions()
            .into_iter()
            .filter_map(|it| serde_json::from_slice::<Value>(&it.body).ok());
        all.rfind(|it| it["task"].get(task).is_some()).expect("there is one")
    }

    fn event(&self) -> Value {
        self.step("a").expect("the server is asked").1["event"].take()
    }

    fn with_bot() -> Self {
        let mut stage = Self::alone(&["a"], &[bot()]);
        stage.relay("Copy A", &json!({ "instance": 1 }));
        stage.hears("a", "copying caller", &[]);
        stage
    }
}

#[test]
fn the_application_hears_of_a_new_bot_and_a_caller_without_one_is_ended_with_a_reason() {
    let mut stage = Stage::with_bot();
    assert_eq!(stage.world.call.schema(), 5);
    stage.replies(TAP_NEWS, &Value::Null);
    stage.relay("Copy A", &json!({ "instance": 2, "url": "ws://two/" }));
    assert_eq!(stage.event()["to"], "ws://two/");
    stage.hears("a", "copy_resumed caller", &[]);
    stage.replies(TAP_NEWS, &Value::Null);
    stage.relay("Copy A", &json!({ "instance": 2, "has_ended": true }));
    assert_eq!(stage.hears("a", "copy_ended caller", &[]), "BYE>alice");
    assert!(stage.event()["reason"].to_string().contains("the bot has gone"));
    assert_eq!(stage.notices(NoticeKind::LeftOver).len(), 1);
}

#[test]
fn a_bot_waits_for_a_prompt_and_stays_beside_a_second_copy() {
    let mut stage = Stage::with_bot();
    stage.tell_call("1");
    stage.hears(
        "a",
        "told",
        &[play(), json!({ "type": "copy", "leg": "caller", "to": "ws://ear/" })],
    );
    let mut flows = Vec::new();
    for order in ["Copy A", "Play A", "Copy A", "Copy A"] {
        flows.push(stage.ordered("copy")["verb"]["flow"].take());
        stage.relay(order, &json!({ "instance": 1 }));
    }
    assert_eq!(flows, ["held", "held", "off", "on"]);
}

#[test]
fn music_repeats_without_the_application_and_goes_on_after_a_prompt() {
    let mut stage = Stage::alone(&["a"], &[music()]);
    let plays = |stage: &mut Stage, sound: &str| {
        assert_eq!(stage.ordered("play")["task"]["play"]["sound"], sound);
        stage.relay("Play A", &json!({ "ms": 2_000 }));
    };
    plays(&mut stage, "music.wav");
    stage.after(2);
    plays(&mut stage, "music.wav");
    stage.tell_call("1");
    stage.hears("a", "told", &[play()]);
    stage.relay("Hush A", &json!({}));
    plays(&mut stage, "hello.wav");
    stage.after(2);
    plays(&mut stage, "music.wav");
}

#[test]
fn end_and_next_wait_for_the_prompt_before_them_also_at_another_site() {
    for (action, sent) in [("end", "BYE>alice"), ("next", "INVITE>bob")] {
        let mut stage = Stage::alone(&["a"], &[play(), just(action)]);
        assert_eq!(stage.relay("Play A", &json!({ "ms": 2_000 })) + &stage.take_over(), "");
        assert_eq!(stage.after(2), sent);
    }
}

#[test]
fn a_held_caller_outlives_the_reply_after_a_failure() {
    let mut stage = Stage::alone(&["a"], &[play()]);
    stage.tell_call("1");
    stage.hears("a", "told", &[dial("desk")]);
    stage.responds("desk", Invite, 486);
    let ask =
        json!({ "type": "ask", "name": "q", "service": "billing", "body": 1, "within_ms": 1 });
    stage.hears("a", "failed desk 486", &[just("hold"), ask]);
    stage.after(1);
    assert_eq!(stage.hears("a", "replied q", &[]), "");
}

#[test]
fn a_peer_that_demands_an_offer_gets_that_of_the_relay() {
    let mut stage = Stage::with_bot();
    stage.tell_call("1");
    stage.hears("a", "told", &[dial("desk")]);
    stage.responds("desk", Invite, 488);
    assert!(stage.relay("Greet A", &port(31_000)).contains("INVITE>desk"));
    assert!(stage.text("desk").contains("m=audio 31000"));
}

#[test]
fn a_pause_reaches_back_to_its_event_and_is_acknowledged_when_the_tap_has_it() {
    let mut stage = Stage::alone(&["a"], &[record()]);
    stage.relay("Record A", &json!({ "instance": 1 }));
    stage.tell_call("1");
    stage.after(4);
    stage.plays_silence();
    stage.hears("a", "told", &[json!({ "type": "pause", "leg": "caller" })]);
    let verb = stage.ordered("record")["verb"].take();
    assert_eq!((&verb["flow"], &verb["erase_ms"]), (&json!("off"), &json!(4_000)));
    assert_eq!(stage.read(&stage.call_id(), "1").get("answer"), None);
    stage.relay("Record A", &json!({ "instance": 1 }));
    assert_eq!(stage.read(&stage.call_id(), "1").get("answer"), Some(&Value::Null));
    stage.hears("a", "paused caller", &[]);
}

#[test]
fn a_recording_waits_for_a_relay_and_says_if_it_has_lost_its_beginning() {
    for (instance, reason) in [(1, "time"), (2, "cut")] {
        let mut stage = Stage::alone(&["a"], &[record()]);
        stage.relay("Record A", &json!({ "instance": 1 }));
        stage.input(Input::Nudged);
        stage.relay("Check A", &gone());
        stage.relay("Greet A", &gone());
        stage.responds("alice", Invite, 200);
        while stage.orders().iter().all(|it| it.1 != "Greet A") {
            assert!(stage.step("a").is_none());
            stage.after(1);
        }
        stage.relay("Greet A", &port(40_000));
        stage.responds("alice", Invite, 200);
        stage.relay("Answer A", &port(40_002));
        stage.relay("Record A", &json!({ "instance": instance }));
        stage.after(60);
        stage.relay("Keep A", &json!({ "instance": instance }));
        assert_eq!(stage.event()["reason"], reason);
    }
}

#[test]
fn a_whisper_blocks_no_phone_that_is_recorded() {
    let mut stage = Stage::talking(&["a"]);
    stage.world.setting.media = Stage::with_relay(interface::Relay::Never, &[]).world.setting.media;
    stage.tell_call("1");
    stage.hears("a", "told", &[record(), json!({ "type": "play", "leg": "next", "sound": "x" })]);
    for phone in ["alice", "bob"] {
        assert_eq!(stage.relay("Greet A", &port(40_000)), format!("INVITE>{phone}"));
    }
    for phone in ["alice", "bob"] {
        stage.responds(phone, Invite, 200);
        stage.relay("Answer A", &port(40_002));
    }
    assert_eq!(stage.ordered("play")["task"]["play"]["is_linked"], false);
    stage.relay("Play A", &json!({ "ms": 1_000 }));
    assert_eq!(stage.after(1), "INVITE>alice", "the two are linked again");
}
