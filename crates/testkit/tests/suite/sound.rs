//! Applications that play, collect, record and join, through every kill and the death of the relay.

use rehome::{Begin, CALLER, Call, Event, Refused, Relay, Request, json};
use testkit::Guarantee;
use testkit::usual::{Course, Opening};

use crate::{application, kit, seconds};

application! { Menu, (), |call, event| {
        call.play(CALLER, "menu.wav")?;
        call.collect(CALLER, 2, "#", seconds(5))?;
        Begin::Hold
    },
    match event {
        Event::Collected(_, "1") => {
            call.dial("sales", "sip:sales@192.0.2.7", seconds(30))?;
            call.link(CALLER, "sales")?;
        }
        Event::Collected(_, "22") => {
            call.play(CALLER, "tone:440/300")?;
            call.record(CALLER, "message.wav", seconds(60))?;
        }
        Event::Collected(_, "33") => {
            call.join(CALLER, "lobby")?;
            call.copy(CALLER, "wss://speech.example/")?;
        }
        Event::Recorded(..) => call.tell("left", "log", json!({}))?,
        Event::Collected(..) | Event::SoundFailed(..) => call.end()?,
        _ => {}
    }
}

#[test]
fn a_caller_chooses_and_leaves_a_message() {
    kit::<Menu>().kills_max(60).check(|scene| {
        scene.call("alice", "menu");
        scene.expect_hearing("alice", "menu.wav");
        scene.press("alice", "2");
        scene.press("alice", "2");
        scene.advance(seconds(10));
        scene.hang_up("alice");
        scene.expect_recorded("message.wav");
        assert_eq!(scene.played("alice"), ["menu.wav", "tone:440/300"]);
        assert_eq!(scene.recording("message.wav").unwrap().as_millis(), 9_700);
        assert_eq!(scene.heard("log").len(), 1);
    });
}

#[test]
fn verbs_begin_again_at_the_next_relay() {
    kit::<Menu>().kills_max(60).check(|scene| {
        scene.call("alice", "menu");
        scene.lose_relay();
        scene.expect_hearing("alice", "menu.wav");
        assert_eq!(scene.played("alice"), ["menu.wav", "menu.wav"]);
        scene.press("alice", "33");
        scene.expect_in_room("alice", "lobby");
        scene.lose_relay();
        scene.expect_in_room("alice", "lobby");
        scene.expect_copied("alice", "wss://speech.example/");
    });
}

#[test]
fn phones_talk_on_through_the_next_relay() {
    application! { Relayed, (), |call, _| { call.relay(Relay::Always)?; Begin::Next }, {} }
    kit::<Relayed>().kills_max(60).check(|scene| {
        scene.call("alice", "bob");
        scene.answer("bob");
        scene.lose_relay();
        scene.expect_talking("alice", "bob");
        assert_eq!(scene.messages("bob").iter().filter(|it| it.method == "INVITE").count(), 2);
    });
}

#[test]
fn the_time_for_a_key_runs_after_the_sound() {
    kit::<Menu>().sound("menu.wav", seconds(10)).kills_max(10).check(|scene| {
        scene.call("alice", "menu");
        scene.advance(seconds(20));
        scene.expect_ended("alice");
        assert_eq!(scene.messages("alice").last().unwrap().at, seconds(15));
    });
}

#[test]
fn a_missing_sound_is_an_event() {
    kit::<Menu>().without_sound("menu.wav").kills_max(10).check(|scene| {
        scene.call("alice", "menu");
        scene.expect_ended("alice");
    });
}

#[test]
fn a_wrong_sound_is_named() {
    let report = kit::<Menu>().run(|scene| {
        scene.call("alice", "menu");
        scene.expect_hearing("alice", "closed.wav");
    });
    let what = &report.miss(Guarantee::AsWritten).unwrap().what;
    assert!(what.starts_with("alice should hear closed.wav, but alice hears menu.wav"), "{what}");
}

#[test]
fn the_usual_scenarios_press_keys_and_lose_the_relay() {
    let mut opening = Opening::new("alice", "menu").unwrap();
    (opening.keys, opening.loses_relay) = (vec!["1#".into()], true);
    kit::<Menu>().kills_max(60).check(|scene| {
        assert_eq!(Course::Answered.play(scene, &opening), "alice talks with sales");
        assert!(scene.ladder().contains("the relay was killed"));
    });
}
