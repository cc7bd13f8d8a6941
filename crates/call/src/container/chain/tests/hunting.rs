//! Ringing one phone after the other or many at once, through one application or several.

use sip_message::Method::{Ack, Bye, Cancel, Info, Invite};

use super::*;

fn ring(phones: &[&str]) -> Vec<Value> {
    phones.iter().flat_map(|phone| [dial(phone), link("caller", phone)]).collect()
}

#[test]
fn a_hunt_behind_another_application_is_one_leg_to_that_one() {
    let mut stage = Stage::called(&["a", "b"]);
    stage.hears("a", "begin", &[json!({ "type": "charge_to", "payer": "acme" })]);
    assert_eq!(stage.hears("b", "begin", &ring(&["desk"])), "INVITE>desk");
    assert!(stage.text("desk").contains("o=alice") && stage.text("desk").contains("X-Mine: kept"));
    assert_eq!(stage.responds("desk", Invite, 180), "180>alice");
    stage.hears("b", "ringing desk", &[]);
    assert_eq!(stage.after(10), "CANCEL>desk");
    stage.responds("desk", Cancel, 200);
    assert_eq!(stage.responds("desk", Invite, 487), "ACK>desk");
    assert_eq!(stage.hears("b", "failed desk 408", &ring(&["mobile"])), "INVITE>mobile");
    assert_eq!(stage.responds("mobile", Invite, 200), "200>alice");
    let answered_at = stage.world.now;
    assert_eq!(stage.sends("alice", Ack), "ACK>mobile");
    assert_eq!(stage.world.call.veto(), None, "open questions keep no call from crossing");
    stage.after(2);
    stage.hears("a", "ringing next", &[]);
    stage.hears("a", "answered next", &[timer(5)]);
    stage.after(3);
    assert_eq!(stage.hears("a", "timer t", &[just("end")]), "BYE>alice BYE>mobile");
    assert_eq!(stage.account(), "acme sip:bob@example.com sip:mobile@192.0.2.4 application:a");
    assert_eq!(stage.accounts()[0].answered_at, Some(answered_at));
}

#[test]
fn the_first_answer_wins_and_a_second_one_is_hung_up() {
    let mut stage = Stage::called(&["a"]);
    stage.world.setting.chain[0].events.remove(&EventKind::Request);
    stage.hears("a", "begin", &ring(&["desk", "mobile", "bob"]));
    stage.responds("mobile", Invite, 180);
    stage.responds("desk", Invite, 183);
    assert_eq!(stage.sends("alice", Info), "INFO>desk", "each has its early dialog");
    stage.responds("desk", Info, 200);
    assert_eq!(stage.responds("desk", Invite, 200), "200>alice CANCEL>mobile");
    assert!(stage.text("mobile").contains("Reason: SIP;cause=200"));
    assert_eq!(stage.responds("mobile", Invite, 200), "ACK>mobile BYE>mobile");
    let mut ack = stage.within("alice", Ack).expect("a dialog");
    ack.headers.set(HeaderName::CSeq, "1 ACK");
    assert_eq!(stage.request("alice", &ack), "ACK>desk");
    stage.responds("mobile", Cancel, 200);
    stage.responds("mobile", Bye, 200);
    assert_eq!(stage.world.call.veto(), None, "a phone that is switched off is not waited for");
    assert_eq!(stage.sends("desk", Bye), "200>desk BYE>alice");
    assert!(stage.account().ends_with("sip:desk@192.0.2.3 callee"));
}

#[test]
fn a_phone_that_rings_only_after_another_has_answered_shows_no_missed_call() {
    let mut stage = Stage::called(&["a"]);
    stage.hears("a", "begin", &ring(&["desk", "mobile"]));
    assert_eq!(stage.responds("desk", Invite, 200), "200>alice");
    assert_eq!(stage.responds("mobile", Invite, 180), "CANCEL>mobile");
    let cancel = stage.text("mobile");
    assert!(cancel.contains("Reason: SIP;cause=200") && !cancel.contains("invalid"), "{cancel}");
}

#[test]
fn every_phone_that_rings_hears_why_the_caller_cancels() {
    let mut stage = Stage::called(&["a"]);
    stage.hears("a", "begin", &ring(&["desk", "mobile"]));
    stage.responds("desk", Invite, 180);
    stage.responds("mobile", Invite, 180);
    let mut cancel = stage.world.cancel();
    cancel.headers.push(HeaderName::parse(b"Reason"), "SIP;cause=200");
    stage.request("alice", &cancel);
    for phone in ["desk", "mobile"] {
        assert!(stage.text(phone).contains("Reason: SIP;cause=200"), "{phone}");
    }
}

#[test]
fn the_caller_gets_the_best_failure_when_the_last_leg_has_failed() {
    for (first, second, best) in
        [(486, 500, 486), (486, 603, 603), (302, 404, 302), (407, 486, 407)]
    {
        let mut stage = Stage::called(&["a"]);
        stage.hears("a", "begin", &ring(&["desk", "mobile"]));
        assert_eq!(stage.responds("desk", Invite, first), "ACK>desk");
        stage.responds("mobile", Invite, second);
        assert_eq!(stage.hears("a", &format!("failed desk {first}"), &[]), "");
        assert_eq!(
            stage.hears("a", &format!("failed mobile {second}"), &[]),
            format!("{best}>alice")
        );
        assert_eq!(stage.text("alice").contains("Contact: <sip:desk"), best == 302);
        assert!(stage.account().ends_with("com  callee"), "{}", stage.account());
    }
}

#[test]
fn a_refusal_of_the_next_application_or_of_its_callee_can_be_caught() {
    let mut stage = Stage::called(&["a", "b"]);
    stage.hears("a", "begin", &[]);
    assert_eq!(stage.hears("b", "begin", &[answer("caller", 603)]), "");
    stage.hears("b", "ended caller application", &[]);
    let other = json!({ "type": "retarget", "uri": "sip:other@example.com" });
    stage.hears("a", "failed next 603", &[other, just("next")]);
    assert_eq!(stage.step("b").expect("again").1["event"]["request"]["callee"], "other");
    assert_eq!(stage.hears("b", "begin", &[just("pass")]), "INVITE>bob");
    assert_eq!(stage.responds("bob", Invite, 486), "ACK>bob");
    assert_eq!(stage.hears("a", "failed next 486", &ring(&["desk"])), "INVITE>desk");
}

#[test]
fn cancel_does_its_work_while_the_server_thinks_and_nobody_is_rung_for_it() {
    let mut stage = Stage::called(&["a"]);
    assert_eq!(stage.cancel(), "200>alice 487>alice");
    assert_eq!(stage.hears("a", "begin", &ring(&["desk"])), "");
    stage.hears("a", "ended caller cancelled", &[]);
    assert_eq!(stage.notices(NoticeKind::Refused), [""; 0]);
    assert!(stage.account().ends_with(" caller"));
}

#[test]
fn a_caller_that_is_held_and_forgotten_gets_408() {
    let mut stage = Stage::called(&["a"]);
    stage.hears("a", "begin", &[just("hold")]);
    assert_eq!(stage.after(180), "180>alice 408>alice");
}

#[test]
fn a_request_passes_each_application_and_headers_are_set_on_both_sides() {
    let mut stage = Stage::talking(&["a", "b"]);
    let header = |leg| json!({ "type": "header", "leg": leg, "name": "X-To", "value": leg });
    assert_eq!(stage.sends("alice", Info), "");
    assert_eq!(stage.hears("a", "request caller", &[header("next")]), "");
    assert_eq!(stage.hears("b", "request caller", &[header("caller")]), "INFO>bob");
    stage.responds("bob", Info, 200);
    assert!(
        stage.text("bob").contains("X-To: next") && stage.text("alice").contains("X-To: caller")
    );
    stage.sends("bob", Info);
    let send = json!({ "type": "send", "leg": "caller", "method": "INFO", "body": {} });
    assert_eq!(
        stage.hears("b", "request next", &[answer("next", 403), send]),
        "403>bob INFO>alice"
    );
    stage.responds("alice", Info, 415);
    stage.hears("b", "responded caller 415", &[]);
    assert_eq!(stage.step("a"), None);
}

#[test]
fn timers_stop_with_the_last_leg_even_if_they_were_set_after_it_ended() {
    let mut stage = Stage::called(&["a"]);
    stage.hears("a", "begin", &[]);
    stage.responds("bob", Invite, 200);
    stage.sends("alice", Ack);
    assert_eq!(stage.sends("alice", Bye), "200>alice BYE>bob");
    stage.responds("bob", Bye, 200);
    stage.hears("a", "answered next", &[timer(3_600)]);
    stage.hears("a", "ended caller hung_up", &[]);
    assert!(!stage.world.call.has_ended(), "an event waits");
    stage.hears("a", "ended next other_hung_up", &[]);
    assert!(stage.world.call.has_ended());
}

#[test]
fn a_hunt_that_crosses_early_goes_on_at_the_other_site() {
    let mut stage = Stage::called(&["a"]);
    stage.world.setting.early = [crate::number_of("a")].into();
    stage.hears("a", "begin", &ring(&["desk"]));
    stage.responds("desk", Invite, 180);
    assert_eq!(stage.world.call.veto(), None);
    assert_eq!(stage.take_over(), "");
    stage.responds("desk", Invite, 486);
    stage.hears("a", "ringing desk", &[]);
    stage.hears("a", "taken_over", &[]);
    stage.hears("a", "failed desk 486", &ring(&["mobile"]));
    assert_eq!(stage.responds("mobile", Invite, 200), "200>alice");
}

#[test]
fn a_phone_that_may_have_answered_a_dead_site_has_time_to_say_so_again() {
    let mut stage = Stage::called(&["a"]);
    stage.world.setting.early = [crate::number_of("a")].into();
    stage.hears("a", "begin", &ring(&["desk"]));
    stage.responds("desk", Invite, 180);
    stage.hears("a", "ringing desk", &[]);
    stage.after(9);
    stage.take_over();
    stage.hears("a", "taken_over", &[]);
    assert_eq!(stage.after(3), "", "it has rung for longer than its 10 s");
    assert_eq!(stage.responds("desk", Invite, 200), "200>alice");
}

#[test]
fn a_cancelled_invite_without_its_487_keeps_no_answered_call_from_crossing() {
    let mut stage = Stage::called(&["a"]);
    stage.world.setting.chain[0].events.remove(&EventKind::Request);
    stage.hears("a", "begin", &ring(&["desk", "mobile"]));
    stage.responds("mobile", Invite, 180);
    assert_eq!(stage.responds("desk", Invite, 200), "200>alice CANCEL>mobile");
    assert_eq!(stage.sends("alice", Ack), "ACK>desk");
    stage.responds("mobile", Cancel, 200);
    assert_eq!(stage.world.call.veto(), None);
    assert_eq!(stage.sends("alice", Info), "INFO>desk");
    assert_eq!(stage.world.call.veto(), Some(crate::Veto::Transaction));
}

#[test]
fn a_timer_that_fires_while_the_end_waits_to_be_heard_is_stopped() {
    let mut stage = Stage::called(&["a"]);
    stage.hears("a", "begin", &[]);
    stage.responds("bob", Invite, 200);
    stage.sends("alice", Ack);
    stage.hears("a", "answered next", &[timer(1)]);
    stage.sends("alice", Bye);
    stage.responds("bob", Bye, 200);
    stage.after(1);
    stage.hears("a", "ended caller hung_up", &[]);
    stage.hears("a", "ended next other_hung_up", &[]);
    assert_eq!(stage.step("a"), None);
    assert!(stage.world.call.has_ended());
}
