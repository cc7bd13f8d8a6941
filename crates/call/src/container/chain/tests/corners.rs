//! Corners: actions that meet open transactions, phones that fail late, and ids that must hold.

use std::sync::Arc;

use interface::host::{Container, Hosted, Ran};
use interface::protocol::{Happened, Step};
use sip_message::Method::{Ack, Bye, Info, Invite};

use super::*;

fn drop_leg(leg: &str) -> Value {
    json!({ "type": "drop_leg", "leg": leg })
}

fn reserve() -> Value {
    json!({ "type": "ask", "name": "q", "service": "billing", "body": {}, "within_ms": 5_000 })
}

fn charge() -> Value {
    json!({ "type": "tell", "name": "charge", "service": "billing", "body": {} })
}

fn to_desk() -> Value {
    json!({ "type": "proxy", "to": [{ "uri": uri("desk") }], "stay": true })
}

fn open(stage: &Stage, kind: OpenKind) -> Option<QuestionId> {
    let mut questions = stage.world.call.crossing.chain.questions.iter();
    questions.find(|it| it.kind == kind).map(|it| QuestionId(it.id))
}

/// The server answers all events that wait, and does nothing.
fn idles(stage: &mut Stage, name: &str) {
    while let Some((id, _)) = stage.step(name) {
        stage.replies(id, &json!({}));
    }
}

fn got(stage: &Stage, phone: &str, method: Method) -> bool {
    stage.requests(phone).any(|it| it.method == method)
}

fn last_status(stage: &Stage) -> u16 {
    stage.responses("alice").next_back().expect("a response").status.code()
}

fn told(actions: &[Value]) -> Stage {
    let mut stage = Stage::new(&["a"]);
    stage.tell("a", "order", "1");
    stage.hears("a", "told", actions);
    stage
}

fn proxied(status: u16) -> Stage {
    let mut stage = Stage::called(&["a"]);
    stage.hears("a", "begin", &[to_desk()]);
    stage.responds("desk", Invite, status);
    stage
}

/// An application in the engine that writes `?` behind each action.
struct Script(fn(&Happened) -> Vec<Value>);

impl Hosted for Script {
    fn shared_key(&self, _: &interface::Request) -> Option<String> {
        None
    }

    fn run(&self, step: &Step, container: &mut dyn Container) -> Ran {
        let act = |it| container.act(serde_json::from_value(it).expect("an action"));
        Ran::Through(Value::Null, self.0(&step.event).into_iter().try_for_each(act))
    }
}

fn host(stage: &mut Stage, at: usize, script: fn(&Happened) -> Vec<Value>) {
    stage.world.setting.chain[at].runs = Runs::Here(Arc::new(Script(script)));
}

#[test]
fn a_reinvite_is_answered_when_the_leg_that_it_went_to_is_dropped() {
    let mut stage = Stage::talking(&["a"]);
    stage.sends("alice", Invite);
    assert_eq!(stage.hears("a", "request caller", &[timer(0)]), "INVITE>bob");
    stage.after(1);
    stage.hears("a", "timer t", &[drop_leg("next")]);
    stage.responds("bob", Invite, 487);
    idles(&mut stage, "a");
    stage.after(600);
    assert!(last_status(&stage) >= 200, "{:?}", stage.world.call.veto());
}

#[test]
fn a_caller_is_answered_when_the_phone_that_it_is_being_linked_with_is_dropped() {
    let mut stage = Stage::called(&["a"]);
    stage.hears("a", "begin", &[dial("desk")]);
    stage.responds("desk", Invite, 200);
    stage.hears("a", "answered desk", &[link("caller", "desk"), timer(1)]);
    stage.after(1);
    stage.hears("a", "timer t", &[drop_leg("desk")]);
    idles(&mut stage, "a");
    stage.after(86_400);
    assert!(last_status(&stage) >= 200, "deadline: {:?}", stage.world.call.next_deadline());
}

#[test]
fn a_phone_stops_ringing_when_the_only_leg_that_it_rang_for_has_failed() {
    let mut stage = told(&[dial("desk"), dial("mobile"), link("desk", "mobile")]);
    stage.responds("desk", Invite, 486);
    idles(&mut stage, "a");
    stage.responds("mobile", Invite, 200);
    idles(&mut stage, "a");
    stage.after(300);
    assert!(got(&stage, "mobile", Bye));
}

#[test]
fn a_failure_that_waited_for_a_question_reaches_the_caller_after_the_reply() {
    let mut stage = Stage::called(&["a"]);
    stage.hears("a", "begin", &[reserve(), just("next")]);
    stage.responds("bob", Invite, 486);
    idles(&mut stage, "a");
    stage.replies(open(&stage, OpenKind::Ask).expect("it asked"), &json!({}));
    idles(&mut stage, "a");
    stage.after(180);
    assert_eq!(last_status(&stage), 486);
}

#[test]
fn a_question_that_is_asked_anew_after_a_take_over_has_the_same_id() {
    let [at_home, elsewhere] = [false, true].map(|is_taken_over| {
        let mut stage = Stage::talking(&["a"]);
        stage.sends("alice", Info);
        stage.hears("a", "request caller", &[answer("caller", 200), timer(60)]);
        if is_taken_over {
            stage.take_over();
            stage.hears("a", "taken_over", &[]);
        }
        stage.after(60);
        stage.hears("a", "timer t", &[reserve()]);
        open(&stage, OpenKind::Ask).expect("it asked")
    });
    assert_eq!(at_home, elsewhere);
}

#[test]
fn a_second_call_by_the_same_invite_is_charged_under_another_id() {
    let [first, second] = [7, 8].map(|salt| {
        let mut stage = Stage::new(&["a"]);
        stage.world.call = Call::begin(key(), salt, stage.world.now);
        stage.call();
        idles(&mut stage, "a");
        stage.responds("bob", Invite, 200);
        stage.sends("alice", Ack);
        idles(&mut stage, "a");
        stage.sends("alice", Bye);
        stage.hears("a", "ended caller hung_up", &[charge()]);
        open(&stage, OpenKind::Tell).expect("it told")
    });
    assert_ne!(first, second);
}

#[test]
fn a_callback_that_is_cut_short_by_a_leg_that_has_ended_is_not_silent() {
    let mut stage = Stage::talking(&["a"]);
    host(
        &mut stage,
        0,
        |event| match matches!(event, Happened::Ended { leg, .. } if leg == "caller") {
            true => {
                vec![drop_leg("next"), charge(), just("next")]
            }
            false => Vec::new(),
        },
    );
    stage.sends("alice", Bye);
    assert!(open(&stage, OpenKind::Tell).is_some());
    assert_eq!(stage.notices(NoticeKind::Refused).len(), 1);
}

#[test]
fn an_application_hears_the_end_of_a_call_in_which_another_one_ran_away() {
    let mut stage = Stage::talking(&["a", "b"]);
    host(&mut stage, 1, |_| vec![dial("desk"), drop_leg("desk")]);
    stage.world.setting.chain[0].events.remove(&EventKind::Request);
    stage.sends("bob", Info);
    assert!(got(&stage, "alice", Bye));
    idles(&mut stage, "a");
    let mut bodies = stage.questions().into_iter().map(|it| String::from_utf8_lossy(&it.body));
    assert!(bodies.any(|it| it.contains("\"ended\"")), "{:?}", stage.notices(NoticeKind::Refused));
}

#[test]
fn an_offer_has_no_fewer_streams_than_the_session_had() {
    let mut stage = told(&[dial("desk")]);
    let mut ok = response_to(stage.last("desk", Invite), "desk", 200);
    ok.body = [&ok.body[..], b"m=video 5002 RTP/AVP 31\r\n"].concat().into();
    stage.response("desk", &ok);
    stage.hears("a", "answered desk", &[dial("mobile"), link("desk", "mobile")]);
    assert_eq!(stage.responds("mobile", Invite, 200), "INVITE>desk");
    assert_eq!(stage.text("desk").matches("\nm=").count(), 2, "RFC 3264 §8");
    let mut ok = response_to(stage.last("desk", Invite), "desk", 200);
    ok.body = [&ok.body[..], b"m=video 0 RTP/AVP 31\r\n"].concat().into();
    stage.response("desk", &ok);
    assert_eq!(stage.text("mobile").matches("\nm=").count(), 1, "RFC 3264 §6");
}

#[test]
fn the_offer_of_a_phone_that_answers_too_late_gets_an_answer() {
    let mut stage = told(&[dial("desk")]);
    stage.responds("desk", Invite, 180);
    stage.after(10);
    assert_eq!(stage.responds("desk", Invite, 200), "ACK>desk BYE>desk");
    assert_ne!(stage.last("desk", Ack).body, "", "RFC 3261 §13.2.2.4");
}

#[test]
fn an_answer_without_sound_does_not_name_the_callee_that_failed() {
    let mut stage = Stage::called(&["a"]);
    stage.hears("a", "begin", &[]);
    let mut early = response_to(stage.last("bob", Invite), "bob", 200);
    early.status = sip_message::StatusCode::RINGING;
    stage.response("bob", &early);
    idles(&mut stage, "a");
    stage.responds("bob", Invite, 486);
    assert_eq!(stage.hears("a", "failed next 486", &[answer("caller", 200)]), "200>alice");
    assert!(stage.text("alice").contains("a=inactive"), "{}", stage.text("alice"));
}

#[test]
fn a_leg_that_is_dialled_without_a_link_counts_the_hops_of_the_caller() {
    let mut stage = Stage::called(&["a"]);
    stage.hears("a", "begin", &[dial("desk")]);
    assert_eq!(stage.last("desk", Invite).headers.max_forwards(), Ok(Some(69)));
}

#[test]
fn a_phone_that_is_linked_anew_as_it_answers_leaves_its_partner_on_hold() {
    let mut stage = Stage::called(&["a"]);
    stage.hears("a", "begin", &[]);
    host(&mut stage, 0, |event| match event.kind() == EventKind::Answered {
        true => vec![dial("desk"), link("next", "desk")],
        false => Vec::new(),
    });
    stage.responds("bob", Invite, 200);
    stage.sends("alice", Ack);
    stage.after(9);
    assert!(got(&stage, "alice", Invite));
}

#[test]
fn the_loss_of_one_early_dialog_lets_the_other_phones_ring_on() {
    let mut stage = Stage::called(&["a"]);
    let ring = [dial("desk"), link("caller", "desk"), dial("mobile"), link("caller", "mobile")];
    stage.hears("a", "begin", &ring);
    stage.responds("mobile", Invite, 180);
    stage.responds("desk", Invite, 180);
    stage.sends("alice", Info);
    idles(&mut stage, "a");
    let sent = stage.responds("desk", Info, 481);
    assert!(!sent.contains("CANCEL>mobile"), "{sent}");
}

#[test]
fn a_header_that_is_removed_is_not_in_the_ack() {
    let mut stage = Stage::called(&["a"]);
    let remove = json!({ "type": "header", "leg": "next", "name": "X-Mine", "value": null });
    stage.hears("a", "begin", &[remove]);
    stage.responds("bob", Invite, 200);
    let mut ack = stage.within("alice", Ack).expect("a dialog");
    ack.headers.push(HeaderName::parse(b"X-Mine"), "kept");
    assert_eq!(stage.request("alice", &ack), "ACK>bob");
    assert!(!stage.text("bob").contains("X-Mine"));
}

#[test]
fn a_timer_that_is_set_after_the_last_leg_was_ended_fires() {
    let mut stage = Stage::called(&["a"]);
    stage.hears("a", "begin", &[answer("caller", 486), timer(5)]);
    idles(&mut stage, "a");
    stage.after(5);
    stage.hears("a", "timer t", &[]);
}

#[test]
fn a_proxied_call_goes_on_when_its_bye_is_refused() {
    let mut stage = proxied(200);
    stage.sends("alice", Ack);
    stage.sends("alice", Bye);
    stage.responds("desk", Bye, 500);
    assert_eq!((stage.accounts().len(), &*stage.sends("desk", Bye)), (0, "BYE>alice"));
}

#[test]
fn a_proxied_call_ends_when_nobody_answers_its_bye() {
    let mut stage = proxied(200);
    stage.sends("alice", Ack);
    assert_eq!(stage.sends("alice", Bye), "BYE>desk");
    stage.after(60);
    assert_eq!(stage.accounts().len(), 1);
}

#[test]
fn a_proxied_call_ends_when_a_phone_does_not_know_it() {
    let mut stage = proxied(200);
    stage.sends("alice", Ack);
    stage.sends("alice", Invite);
    stage.responds("desk", Invite, 481);
    stage.after(60);
    assert_eq!(stage.accounts().len(), 1);
}

#[test]
fn a_phone_that_answers_a_proxy_after_timer_c_is_hung_up() {
    let mut stage = proxied(180);
    assert_eq!(stage.after(180), "CANCEL>desk 408>alice");
    assert_eq!(stage.responds("desk", Invite, 200), "ACK>desk BYE>desk");
}

#[test]
fn a_proxy_that_is_torn_down_cancels_its_branches() {
    let mut stage = proxied(180);
    let step = stage.world.call.tear_down(stage.world.now, &stage.world.setting);
    let sent = stage.note(crate::tests::messages(step.effects));
    assert!(sent.contains("CANCEL>desk"), "{sent}");
}

#[test]
fn a_repeated_2xx_is_proxied_after_a_take_over() {
    let mut stage = proxied(200);
    stage.take_over();
    assert_eq!(stage.responds("desk", Invite, 200), "200>alice");
}

#[test]
fn the_proxied_calls_of_one_record_are_limited() {
    let mut stage = Stage::new(&["a"]);
    stage.world.setting.chain[0].events = [EventKind::Begin].into();
    for cseq in 1..=40 {
        let mut invite = stage.world.invite();
        invite.headers.set(HeaderName::CSeq, format!("{cseq} INVITE"));
        stage.request("alice", &invite);
        if stage.step("a").is_some() {
            stage.hears("a", "begin", &[to_desk()]);
            stage.responds("desk", Invite, 200);
        }
        stage.after(40);
    }
    let kept = stage.world.call.crossing.proxied.len();
    assert!(kept <= stage.world.setting.limits.legs_max, "{kept}");
}

#[test]
fn a_caller_that_waits_for_a_reply_crosses_if_its_application_is_early() {
    let mut stage = Stage::new(&["a"]);
    stage.world.setting.early = [crate::number_of("a")].into();
    stage.call();
    stage.hears("a", "begin", &[reserve()]);
    assert_eq!(stage.world.call.veto(), None);
    let id = open(&stage, OpenKind::Ask).expect("it asked");
    stage.take_over();
    stage.replies(id, &json!({}));
    stage.hears("a", "taken_over", &[]);
    assert_eq!(stage.hears("a", "replied q", &[just("next")]), "INVITE>bob");
    assert_eq!(stage.responds("bob", Invite, 200), "200>alice");
}

#[test]
fn a_panic_ends_the_call_and_the_other_applications_hear_of_it() {
    let mut stage = Stage::talking(&["a", "b"]);
    host(&mut stage, 1, |_| panic!("no such event"));
    assert_eq!(stage.take_over(), "BYE>alice BYE>bob");
    assert!(stage.notices(NoticeKind::Refused)[0].contains("it panicked: no such event"));
    stage.hears("a", "taken_over", &[]);
    stage.hears("a", "ended next application", &[]);
}
