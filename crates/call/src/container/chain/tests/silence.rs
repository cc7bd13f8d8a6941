//! A phone that is alone at a relay is sent silence while it has no other source.

use super::sound::{answer_to, collect, play, port, record};
use super::*;
use crate::media::order::SILENCE;
use crate::tests::OFFER;

impl Stage {
    /// Alice is recorded, and hears silence.
    fn in_silence() -> Self {
        let mut stage = Self::alone(&["app"], &[record()]);
        stage.relay("Record A", &json!({}));
        stage.after(1);
        stage.plays_silence();
        stage
    }

    #[track_caller]
    pub(super) fn plays_silence(&mut self) {
        let orders = self.orders();
        assert!(orders.iter().any(|it| it.2["play"]["sound"] == SILENCE), "{orders:?}");
        self.relay("Play A", &json!({ "ms": 30_000 }));
    }

    fn acts(&mut self, actions: &[Value]) {
        self.sends("alice", Method::Info);
        self.hears("app", "request caller", actions);
    }
}

#[test]
fn silence_follows_a_prompt_and_is_renewed_before_it_ends() {
    for (verb, order) in [(record(), "Record A"), (collect(), "Digits A")] {
        let mut stage = Stage::alone(&["app"], &[play(), verb]);
        stage.relay("Play A", &json!({ "ms": 2_000 }));
        stage.after(2);
        stage.hears("app", "played caller", &[]);
        assert_eq!(stage.orders().len(), 1, "the end of the prompt is not cut");
        stage.relay(order, &json!({}));
        stage.after(1);
        stage.plays_silence();
    }
    let mut stage = Stage::in_silence();
    stage.after(19);
    assert_eq!(stage.orders(), []);
    stage.after(1);
    stage.plays_silence();
}

#[test]
fn silence_begins_again_at_another_relay() {
    let mut stage = Stage::in_silence();
    stage.loses_relay();
    stage.relay("Greet A", &port(40_000));
    stage.responds("alice", Method::Invite, 200);
    stage.relay("Answer A", &port(9));
    stage.relay("Record A", &json!({}));
    stage.after(1);
    stage.plays_silence();
}

#[test]
fn silence_has_stopped_before_the_tap_sends() {
    for (verb, order) in [
        (json!({ "type": "join", "leg": "caller", "room": "r" }), "Join A"),
        (json!({ "type": "copy", "leg": "caller", "to": "ws://bot.test" }), "Copy A"),
        (json!({ "type": "play", "leg": "caller", "sound": "keys:1" }), "Keys A"),
    ] {
        let mut stage = Stage::in_silence();
        stage.acts(&[verb]);
        stage.relay("Hush A", &json!({}));
        stage.relay(order, &json!({ "ms": 5_000, "instance": 1 }));
        stage.after(1);
        assert_eq!(stage.orders(), []);
    }
}

#[test]
fn silence_does_not_cut_a_long_prompt() {
    let mut stage = Stage::in_silence();
    stage.acts(&[play()]);
    stage.relay("Play A", &json!({ "ms": 30_000 }));
    stage.after(29);
    assert_eq!(stage.orders(), []);
}

#[test]
fn silence_has_stopped_before_its_phone_is_offered_another_address() {
    let mut stage = Stage::in_silence();
    stage.acts(&[dial("desk"), link("caller", "desk")]);
    stage.responds("desk", Method::Invite, 200);
    assert_eq!(stage.orders().len(), 1);
    stage.relay("Delete A", &json!({}));
    assert_eq!(stage.relay("Offer A", &port(40_000)), "INVITE>alice");
}

#[test]
fn a_phone_that_holds_is_sent_no_silence() {
    let mut stage = Stage::in_silence();
    for (direction, order) in [("sendonly", "Hush A"), ("sendrecv", "Play A")] {
        stage.offers("alice", Method::Invite, &format!("{OFFER}a={direction}\r\n"));
        stage.hears("app", "request caller", &[]);
        stage.relay("Meet A", &answer_to(direction, 30_000));
        stage.sends("alice", Method::Ack);
        stage.after(1);
        stage.relay(order, &json!({}));
        assert_eq!(stage.orders(), []);
    }
}
