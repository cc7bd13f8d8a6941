//! Applications ask and tell services, and the HTTP servers of applications are unreachable for a
//! time.

use std::collections::BTreeSet;

use interface::host::WhenAway;
use sip_message::Method::{Bye, Info};

use super::*;
use crate::Whom;

fn ids_at_the_service(stage: &Stage) -> Vec<QuestionId> {
    let asked = stage.questions().into_iter().filter(|it| matches!(it.whom, Whom::Service { .. }));
    asked.map(|question| question.id).collect()
}

fn tell(seconds: u64) -> Value {
    json!({ "type": "tell", "name": "charge", "service": "billing", "body": seconds })
}

#[test]
fn a_question_is_repeated_under_one_id_and_its_reply_counts_once() {
    let ask =
        json!({ "type": "ask", "name": "q", "service": "billing", "body": 1, "within_ms": 2000 });
    let mut stage = Stage::called(&["a"]);
    stage.hears("a", "begin", std::slice::from_ref(&ask));
    stage.after(1);
    let ids = ids_at_the_service(&stage);
    assert!(ids.len() > 2 && ids.iter().all(|id| *id == ids[0]));
    stage.replies(ids[0], &json!(7));
    assert_eq!(stage.step("a").expect("it hears").1["event"]["body"], 7);
    stage.hears("a", "replied q", &[ask]);
    stage.replies(ids[0], &json!(7));
    assert_eq!(stage.step("a"), None, "the same words again are another question");
    stage.after(2);
    assert_eq!(stage.step("a").expect("it hears").1["event"]["error"]["type"], "silent");
}

#[test]
fn the_time_in_which_no_engine_has_served_a_call_does_not_count_against_a_service() {
    let ask =
        json!({ "type": "ask", "name": "q", "service": "billing", "body": 1, "within_ms": 2000 });
    let mut stage = Stage::called(&["a"]);
    stage.hears("a", "begin", &[ask]);
    stage.world.now = stage.world.now + secs(3);
    stage.after(1);
    assert_eq!(stage.step("a"), None);
    assert!(ids_at_the_service(&stage).len() > 1);
    stage.after(1);
    assert_eq!(stage.step("a").expect("it hears").1["event"]["error"]["type"], "silent");
}

#[test]
fn two_sites_that_see_one_end_tell_it_under_one_id() {
    let mut ids = BTreeSet::new();
    for is_taken_over in [false, true] {
        let mut stage = Stage::talking(&["a"]);
        if is_taken_over {
            stage.take_over();
            stage.hears("a", "taken_over", &[]);
        }
        stage.sends("alice", Bye);
        stage.hears("a", "ended caller hung_up", &[tell(is_taken_over.into())]);
        stage.hears("a", "ended next other_hung_up", &[]);
        stage.after(100);
        assert!(!stage.world.call.has_ended() && stage.world.call.veto().is_none());
        assert!(stage.world.call.encode(stage.world.now, &[]).crossing_deadline.is_some());
        ids.extend(ids_at_the_service(&stage));
        stage.replies(ids_at_the_service(&stage)[0], &Value::Null);
        assert!(stage.world.call.is_over());
    }
    assert_eq!(ids.len(), 1);
}

#[test]
fn what_nobody_hears_for_a_day_goes_to_the_log() {
    let mut stage = Stage::called(&["a"]);
    stage.hears("a", "begin", &[tell(42), just("pass")]);
    stage.after(86_400);
    assert!(stage.notices(NoticeKind::Undelivered)[0].ends_with("it was 42"));
    assert!(stage.world.call.is_over());
}

#[test]
fn without_its_server_a_call_goes_on_or_is_refused_in_time() {
    for (when_away, sent) in [(WhenAway::GoOn, "INVITE>bob"), (WhenAway::Refuse, "503>alice")] {
        let mut stage = Stage::called(&["a"]);
        stage.world.setting.chain[0].runs = Runs::Remote(Remote { when_away, ..Remote::default() });
        assert_eq!((stage.after(1), stage.after(1)), (String::new(), format!("180>alice {sent}")));
        assert_eq!(stage.notices(NoticeKind::Away).len(), 1);
        assert!(stage.world.call.crossing.chain.is_empty());
    }
}

#[test]
fn a_server_that_comes_back_late_hears_all_that_it_missed() {
    let mut stage = Stage::called(&["a"]);
    stage.hears("a", "begin", &[]);
    stage.responds("bob", Method::Invite, 200);
    stage.sends("alice", Method::Ack);
    assert_eq!(stage.after(60), "BYE>alice BYE>bob");
    stage.after(1_000);
    stage.hears("a", "answered next", &[]);
    stage.hears("a", "ended caller application", &[]);
}

#[test]
fn beyond_sixteen_waiting_events_a_request_gets_503_and_a_bye_never() {
    let mut stage = Stage::talking(&["a"]);
    for _ in 0..16 {
        assert_eq!(stage.sends("alice", Info), "");
    }
    assert_eq!(stage.sends("alice", Info), "503>alice");
    let call = stage.questions()[0].call.clone();
    assert_eq!(stage.tell("a", &call, "1"), Heard::Full);
    let sent = stage.sends("alice", Bye);
    assert!(sent.starts_with("200>alice") && sent.ends_with("BYE>bob"), "{sent}");
}

#[test]
fn an_idempotency_key_is_remembered_for_an_hour() {
    let mut stage = Stage::new(&["a"]);
    let Heard::Taken { call, is_repeated: false, .. } = stage.tell("a", "order", "1") else {
        panic!("it is new")
    };
    stage.hears("a", "told", &[]);
    stage.after(3_599);
    stage.take_over();
    assert_eq!(stage.tell("a", &call, "2"), Heard::Nobody, "the id of a call begins none");
    assert_eq!(
        stage.tell("a", "order", "1"),
        Heard::Taken { call, is_repeated: true, is_unprotected: false }
    );
    stage.after(1);
    assert!(stage.world.call.is_over());
}

#[test]
fn the_server_of_a_session_crosses_with_its_call_and_outlives_its_application() {
    let start = json!({ "type": "tell", "name": "start", "service": "billing", "body": 1 });
    let affinity = crate::Affinity { session: 7, server: "ocs2".into(), is_pinned: true };
    for is_answered_late in [false, true] {
        let mut stage = Stage::talking(&["a"]);
        stage.take_over();
        stage.hears("a", "taken_over", std::slice::from_ref(&start));
        let (id, result) = (ids_at_the_service(&stage)[0], Ok(Bytes::new()));
        let replied = Replied { id, result, affinity: Some(Box::new(affinity.clone())) };
        if !is_answered_late {
            stage.input(Input::Replied(&replied));
        }
        stage.take_over();
        stage.hears("a", "taken_over", &[]);
        stage.sends("alice", Bye);
        stage.hears("a", "ended caller hung_up", &[tell(1)]);
        stage.hears("a", "ended next other_hung_up", &[]);
        stage.input(Input::Replied(&replied));
        stage.take_over();
        stage.after(5);
        let charge = stage.questions().pop().expect("the charge is repeated");
        assert_eq!(charge.affinities, std::slice::from_ref(&affinity));
    }
}
