//! Calls whose sound is relayed. The test plays the relay, one order at a time.

use interface::Relay;

use super::*;
use crate::media::order::Order;
use crate::setting::media::MediaSetting;

impl Stage {
    pub(super) fn with_relay(relay: Relay, names: &[&str]) -> Self {
        let mut stage = Self::new(names);
        stage.world.setting.media = Some(MediaSetting { relay, ..Default::default() });
        stage
    }

    /// The orders that wait for a reply, each as `task party`.
    pub(super) fn orders(&self) -> Vec<(QuestionId, String, Value)> {
        let orders = self.world.call.crossing.sound.iter().flat_map(|sound| &sound.orders);
        let each = orders.filter(|it| it.since.is_some()).map(|it| {
            let Order { task, party, .. } = serde_json::from_slice(&it.body).expect("an order");
            let name = format!("{task:?} ").split(' ').next().map(str::to_owned).expect("a name");
            (QuestionId(it.id), format!("{name} {party:?}"), json!(task))
        });
        each.collect()
    }

    #[track_caller]
    pub(super) fn relay(&mut self, order: &str, done: &Value) -> String {
        let orders = self.orders();
        let Some((id, ..)) = orders.iter().find(|it| it.1 == order) else { panic!("{orders:?}") };
        self.replies(*id, done)
    }

    fn origin(&self, phone: &str) -> (String, u64) {
        let bodies = self.got[phone].iter().rev().map(|it| it.print());
        let text: String = bodies.map(|it| String::from_utf8_lossy(&it).into_owned()).collect();
        let line = text.lines().find(|line| line.starts_with("o=")).expect("a description");
        let mut fields: Vec<&str> = line.split(' ').collect();
        let version = fields.remove(2).parse().expect("a version");
        (fields.join(" "), version)
    }

    pub(super) fn relayed() -> Self {
        let mut stage = Self::with_relay(Relay::Always, &[]);
        assert_eq!(stage.call(), "100>alice");
        assert_eq!(stage.relay("Offer A", &port(30_000)), "INVITE>bob");
        assert_eq!(stage.responds("bob", Method::Invite, 200), "");
        assert_eq!(stage.relay("Answer B", &port(30_002)), "200>alice");
        assert_eq!(stage.sends("alice", Method::Ack), "ACK>bob");
        stage
    }

    /// Alice is alone at the relay, with these verbs of the first application.
    pub(super) fn alone(names: &[&str], verbs: &[Value]) -> Self {
        let mut stage = Self::with_relay(Relay::Never, names);
        stage.call();
        assert_eq!(stage.hears(names[0], "begin", verbs), "");
        assert_eq!(stage.relay("Meet A", &port(30_000)), "200>alice");
        stage.sends("alice", Method::Ack);
        stage
    }

    /// Both phones accept a new session, Bob first.
    #[track_caller]
    pub(super) fn moves(&mut self) {
        assert_eq!(self.relay("Offer A", &port(40_000)), "INVITE>bob");
        assert!(self.text("bob").contains("m=audio 40000"));
        self.responds("bob", Method::Invite, 200);
        assert_eq!(self.relay("Answer B", &port(40_002)), "ACK>bob");
        self.moves_alice();
    }

    #[track_caller]
    pub(super) fn moves_alice(&mut self) {
        assert_eq!(self.relay("Offer B", &port(40_002)), "INVITE>alice");
        assert!(self.text("alice").contains("m=audio 40002"));
        let mut answer = response_to(self.last("alice", Method::Invite), "alice", 200);
        answer.body = self.world.call.crossing.legs[1].sdp.clone();
        self.response("alice", &answer);
        assert_eq!(self.relay("Answer A", &port(40_000)), "ACK>alice");
    }
}

pub(super) fn port(port: u16) -> Value {
    let sdp = format!(
        "v=0\r\no=relay 1 1 IN IP4 203.0.113.1\r\ns=-\r\nc=IN IP4 203.0.113.1\r\nt=0 0\r\n\
         m=audio {port} RTP/AVP 0\r\n"
    );
    json!({ "relay": "r", "sdp": sdp })
}

/// The relay's answer to an offer of this direction.
pub(super) fn answer_to(direction: &str, number: u16) -> Value {
    let mut done = port(number);
    let direction = direction.replace("sendonly", "recvonly");
    done["sdp"] = format!("{}a={direction}\r\n", done["sdp"].as_str().expect("text")).into();
    done
}

pub(super) fn gone() -> Value {
    json!({ "is_gone": true })
}

pub(super) fn play() -> Value {
    json!({ "type": "play", "leg": "caller", "sound": "hello.wav" })
}

pub(super) fn collect() -> Value {
    json!({ "type": "collect", "leg": "caller", "digits": 3, "end": "#", "within_ms": 4000 })
}

pub(super) fn record() -> Value {
    json!({ "type": "record", "leg": "caller", "key": "k.wav", "max_ms": 60_000 })
}

#[test]
fn no_repetition_shows_the_description_of_a_phone() {
    let mut stage = Stage::with_relay(Relay::Always, &[]);
    stage.call();
    assert_eq!(stage.after(1), "", "the INVITE is due again, and still held");
    stage.relay("Offer A", &port(30_000));
    assert_eq!(stage.after(1), "INVITE>bob 180>alice");
    assert!(stage.text("bob").contains("m=audio 30000"));
    stage.responds("bob", Method::Invite, 200);
    stage.relay("Answer B", &port(30_002));
    assert_eq!(stage.after(1), "200>alice");
    assert!(stage.text("alice").contains("m=audio 30002"));
}

#[test]
fn the_session_ends_with_the_call() {
    let mut stage = Stage::relayed();
    assert!(stage.world.call.at_boundary());
    assert_eq!(stage.world.call.encode(stage.world.now, &[]).schema, 5);
    assert_eq!(stage.sends("alice", Method::Bye), "200>alice BYE>bob");
    stage.responds("bob", Method::Bye, 200);
    stage.relay("Delete A", &json!({}));
    assert!(stage.world.call.has_ended());
}

#[test]
fn phones_move_to_another_relay_within_their_sessions() {
    for is_taken_over in [false, true] {
        let mut stage = Stage::relayed();
        let before = ["alice", "bob"].map(|phone| stage.origin(phone));
        let sent = if is_taken_over { stage.take_over() } else { stage.input(Input::Nudged) };
        assert_eq!(sent + &stage.relay("Check A", &gone()), "");
        stage.moves();
        let later =
            before.map(|(origin, version)| (origin, version + 1 + 64 * u64::from(is_taken_over)));
        assert_eq!(["alice", "bob"].map(|phone| stage.origin(phone)), later);
        assert_eq!(stage.after(60), "");
    }
}

#[test]
fn a_check_that_a_cut_link_leaves_unanswered_moves_no_phone() {
    let mut stage = Stage::relayed();
    assert_eq!(stage.input(Input::Nudged) + &stage.after(60), "");
    assert_eq!(stage.orders(), []);
}

#[test]
fn a_relay_that_outlives_the_site_keeps_its_calls() {
    let mut stage = Stage::relayed();
    assert_eq!(stage.take_over() + &stage.relay("Check A", &json!({})) + &stage.after(60), "");
    assert_eq!(stage.orders(), []);
}

#[test]
fn without_a_relay_the_call_is_made_and_gets_one_later() {
    let mut stage = Stage::with_relay(Relay::Always, &[]);
    stage.call();
    assert_eq!(stage.relay("Offer A", &gone()), "INVITE>bob");
    assert_eq!(stage.responds("bob", Method::Invite, 200), "200>alice");
    assert_eq!(stage.sends("alice", Method::Ack), "ACK>bob");
    assert_eq!(stage.notices(NoticeKind::Away).len(), 1);
    stage.after(1);
    stage.moves();
}

#[test]
fn only_phones_that_cannot_meet_are_relayed_for_nat() {
    for (named, is_relayed) in [("192.0.2.1", false), ("192.168.1.5", true)] {
        let mut stage = Stage::with_relay(Relay::Nat, &[]);
        let mut invite = stage.world.invite();
        invite.body = format!("v=0\r\nc=IN IP4 {named}\r\nm=audio 4000 RTP/AVP 0\r\n").into();
        assert_eq!(stage.request("alice", &invite) == "100>alice", is_relayed, "{named}");
        assert_eq!(stage.world.call.encode(stage.world.now, &[]).schema == 1, !is_relayed);
    }
}

#[test]
fn each_phone_that_rings_has_a_session_and_the_winner_keeps_its_own() {
    let mut stage = Stage::with_relay(Relay::Always, &["app"]);
    stage.call();
    let both = [dial("desk"), link("caller", "desk"), dial("mobile"), link("caller", "mobile")];
    stage.hears("app", "begin", &both);
    assert_eq!(stage.relay("Offer A", &port(30_000)), "INVITE>desk");
    assert_eq!(stage.relay("Offer A", &port(31_000)), "INVITE>mobile");
    stage.responds("mobile", Method::Invite, 180);
    stage.responds("desk", Method::Invite, 200);
    assert_eq!(stage.relay("Answer B", &port(30_002)), "200>alice CANCEL>mobile");
    stage.relay("Delete A", &json!({}));
    assert_eq!(stage.sends("alice", Method::Ack), "ACK>desk");
    assert_eq!(stage.orders(), []);
}

#[test]
fn a_key_stops_the_prompt_and_keys_of_both_kinds_are_collected_up_to_the_end_key() {
    let mut stage = Stage::alone(&["app"], &[play(), play(), collect()]);
    stage.relay("Play A", &json!({ "ms": 20_000 }));
    stage.after(10);
    let mut info = stage.within("alice", Method::Info).expect("a dialog");
    info.headers.set(HeaderName::ContentType, "application/dtmf-relay");
    info.body = "Signal= 10\r\nDuration=160\r\n".into();
    stage.request("alice", &info);
    assert_eq!(stage.hears("app", "request caller", &[]), "200>alice");
    stage.relay("Hush A", &json!({}));
    stage.relay("Digits A", &json!({ "digits": "4#7", "cursor": 9 }));
    let digits =
        |stage: &Stage| stage.step("app").expect("it is asked").1["event"]["digits"].clone();
    assert_eq!(digits(&stage), "*4");
    stage.hears("app", "collected caller", &[collect()]);
    assert_eq!(stage.orders()[0].2["digits"]["after"], 9);
    stage.after(4);
    assert_eq!(digits(&stage), "7");
}

#[test]
fn verbs_begin_again_at_another_relay_and_a_recording_outlives_its_leg() {
    let mut stage = Stage::alone(&["app"], &[play(), record()]);
    stage.relay("Play A", &json!({ "ms": 2_000 }));
    stage.take_over();
    stage.hears("app", "taken_over", &[]);
    stage.relay("Check A", &gone());
    assert_eq!(stage.relay("Greet A", &port(40_000)), "INVITE>alice");
    stage.responds("alice", Method::Invite, 200);
    assert_eq!(stage.relay("Answer A", &port(9)), "ACK>alice");
    stage.relay("Play A", &json!({ "ms": 2_000 }));
    stage.after(2);
    stage.hears("app", "played caller", &[]);
    stage.relay("Record A", &json!({}));
    stage.sends("alice", Method::Bye);
    stage.hears("app", "ended caller hung_up", &[]);
    stage.after(5);
    stage.relay("Keep A", &json!({ "ms": 700 }));
    stage.hears("app", "recorded caller", &[]);
    assert!(stage.world.call.has_ended());
}

#[test]
fn a_sound_takes_the_place_of_the_other_phone_until_it_ends_or_fails() {
    for is_played in [true, false] {
        let mut stage = Stage::with_relay(Relay::Always, &["app"]);
        stage.call();
        stage.hears("app", "begin", &[dial("desk"), link("caller", "desk")]);
        stage.relay("Offer A", &port(30_000));
        stage.responds("desk", Method::Invite, 200);
        stage.relay("Answer B", &port(30_002));
        stage.sends("alice", Method::Ack);
        stage.hears("app", "answered desk", &[play()]);
        assert_eq!(stage.orders()[0].2["play"]["is_linked"], true);
        if is_played {
            stage.relay("Play A", &json!({ "ms": 15_000 }));
        }
        stage.after(15);
        stage.relay("Hush A", &json!({}));
    }
}

#[test]
fn a_sound_has_stopped_before_its_phone_is_offered_another_address() {
    let mut stage = Stage::alone(&["app"], &[play()]);
    stage.relay("Play A", &json!({ "ms": 1_000 }));
    stage.after(1);
    stage.hears("app", "played caller", &[dial("desk"), link("caller", "desk"), play()]);
    stage.relay("Play A", &json!({ "ms": 20_000 }));
    assert_eq!(stage.responds("desk", Method::Invite, 200), "");
    assert_eq!(stage.orders().len(), 1);
    assert_eq!(stage.relay("Delete A", &json!({})), "");
    assert_eq!(stage.relay("Offer A", &port(40_000)), "INVITE>alice");
}

#[test]
fn a_verb_without_a_relay_fails_and_the_call_goes_on() {
    let mut stage = Stage::with_relay(Relay::Never, &["app"]);
    stage.call();
    stage.hears("app", "begin", &[play()]);
    assert_eq!(stage.relay("Meet A", &gone()), "200>alice");
    stage.sends("alice", Method::Ack);
    assert_eq!(stage.hears("app", "sound_failed caller", &[]) + &stage.after(60), "");
}

#[test]
fn a_menu_gives_its_answered_caller_to_the_next_application_and_to_the_routes() {
    for (phone, actions) in
        [("desk", vec![dial("desk"), link("caller", "desk")]), ("bob", vec![just("pass")])]
    {
        let mut stage = Stage::alone(&["menu", "ring"], &[collect()]);
        stage.relay("Digits A", &json!({ "digits": "#", "cursor": 1 }));
        let always = json!({ "type": "relay", "when": "always" });
        stage.hears("menu", "collected caller", &[always, just("pass")]);
        assert_eq!(stage.hears("ring", "begin", &actions), format!("INVITE>{phone}"));
        stage.responds(phone, Method::Invite, 200);
        assert_eq!(stage.relay("Offer A", &port(40_000)), "INVITE>alice");
        stage.responds("alice", Method::Invite, 200);
        assert_eq!(stage.relay("Answer B", &port(40_002)), format!("ACK>alice ACK>{phone}"));
        assert!(stage.text(phone).contains("m=audio 40002"));
        stage.relay("Delete A", &json!({}));
        assert_eq!(stage.orders(), []);
    }
}
