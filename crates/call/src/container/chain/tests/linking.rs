//! Phones that did not call each other get each other's session descriptions (RFC 3725).

use sip_message::Method::{Ack, Bye, Info, Invite};

use super::*;

/// The desk has answered a call that a program began, and the mobile rings for it.
fn clicked() -> Stage {
    let mut stage = Stage::new(&["a"]);
    stage.tell("a", "order", "1");
    assert_eq!(stage.hears("a", "told", &[dial("desk")]), "INVITE>desk");
    assert_eq!(stage.last("desk", Invite).body, "");
    assert_eq!(stage.responds("desk", Invite, 200), "ACK>desk");
    assert!(stage.text("desk").ends_with("m=audio 9 RTP/AVP 0\r\na=inactive\r\n"));
    stage.hears("a", "answered desk", &[dial("mobile"), link("desk", "mobile")]);
    assert!(stage.text("mobile").contains("From: <sip:desk@"));
    stage
}

#[test]
fn click_to_call_connects_two_phones_and_leaves_one_record() {
    let mut stage = clicked();
    assert_eq!(stage.responds("mobile", Invite, 200), "INVITE>desk");
    let offer = stage.text("desk");
    assert!(offer.contains("o=rehome 1 2 ") && offer.contains("c=IN IP4 192.0.2.4"), "{offer}");
    assert_eq!(stage.responds("mobile", Invite, 200), "", "its ACK needs the answer");
    assert_eq!(stage.responds("desk", Invite, 200), "ACK>desk ACK>mobile");
    assert!(stage.text("mobile").contains("c=IN IP4 192.0.2.3"));
    assert_eq!(stage.world.call.veto(), None);
    assert_eq!(stage.take_over(), "");
    assert_eq!(stage.sends("mobile", Bye), "200>mobile BYE>desk");
    assert_eq!(
        stage.account(),
        "sip:desk@192.0.2.3 sip:mobile@192.0.2.4 sip:mobile@192.0.2.4 callee"
    );
}

#[test]
fn the_first_phone_is_hung_up_when_the_second_one_is_busy_or_its_offer_is_refused() {
    let mut stage = clicked();
    stage.responds("mobile", Invite, 486);
    assert_eq!(stage.hears("a", "failed mobile 486", &[]), "BYE>desk");
    assert_eq!(stage.account(), "sip:desk@192.0.2.3 sip:mobile@192.0.2.4  callee");
    let mut stage = clicked();
    stage.responds("mobile", Invite, 200);
    assert_eq!(stage.responds("desk", Invite, 488), "ACK>desk BYE>desk ACK>mobile BYE>mobile");
    assert_ne!(stage.last("mobile", Ack).body, "");
}

#[test]
fn linking_begins_again_after_glare_also_at_another_site() {
    let mut stage = clicked();
    stage.responds("mobile", Invite, 200);
    assert_eq!(stage.responds("desk", Invite, 491), "ACK>desk ACK>mobile");
    stage.take_over();
    assert_eq!(stage.after(3), "INVITE>desk");
    assert_eq!(stage.responds("desk", Invite, 200), "INVITE>mobile");
    assert_eq!(stage.responds("mobile", Invite, 200), "ACK>mobile ACK>desk");
    assert!(stage.text("desk").contains("c=IN IP4 192.0.2.4"));
}

#[test]
fn a_waiting_caller_is_linked_with_a_phone_that_answered_before() {
    let mut stage = Stage::called(&["a"]);
    assert_eq!(
        stage.hears("a", "begin", &[answer("caller", 180), dial("desk")]),
        "180>alice INVITE>desk"
    );
    stage.responds("desk", Invite, 200);
    stage.hears("a", "answered desk", &[]);
    stage.sends("desk", Info);
    assert_eq!(stage.hears("a", "request desk", &[link("desk", "caller")]), "200>desk INVITE>desk");
    assert!(stage.text("desk").contains("c=IN IP4 192.0.2.1"));
    assert_eq!(stage.responds("desk", Invite, 200), "200>alice");
    assert_eq!(stage.sends("alice", Ack), "ACK>desk");
    assert_eq!(stage.sends("alice", Bye), "200>alice BYE>desk");
    assert!(stage.accounts()[0].answered_at.is_some());
}

#[test]
fn a_transfer_puts_the_former_partner_on_hold_and_keeps_the_origin() {
    let mut stage = Stage::talking(&["a"]);
    stage.sends("bob", Info);
    let transfer = [answer("next", 200), dial("desk"), link("caller", "desk")];
    assert_eq!(
        stage.hears("a", "request next", &transfer),
        "200>bob INVITE>desk INVITE>alice INVITE>bob"
    );
    assert!(stage.text("bob").contains("o=alice 1 2 ") && stage.text("bob").contains("a=inactive"));
    assert_eq!(stage.responds("bob", Invite, 200), "ACK>bob");
    assert_eq!(stage.responds("alice", Invite, 200), "ACK>alice");
    assert_eq!(stage.sends("bob", Bye), "200>bob");
    assert_eq!(stage.hears("a", "ended next hung_up", &[]), "");
    assert_eq!(stage.responds("desk", Invite, 200), "INVITE>alice");
    assert!(stage.text("alice").contains("o=bob 5 7 "), "{}", stage.text("alice"));
    assert_eq!(stage.responds("alice", Invite, 200), "ACK>alice ACK>desk");
}

#[test]
fn an_application_answers_a_call_itself() {
    let mut stage = Stage::called(&["a", "b"]);
    stage.hears("a", "begin", &[]);
    assert_eq!(stage.hears("b", "begin", &[answer("caller", 200)]), "200>alice");
    assert!(stage.text("alice").contains("a=inactive"));
    stage.sends("alice", Ack);
    stage.hears("a", "answered next", &[]);
    stage.sends("alice", Invite);
    stage.hears("a", "request caller", &[]);
    assert_eq!(stage.hears("b", "request caller", &[]), "200>alice");
    assert_eq!(stage.sends("alice", Bye), "200>alice");
    assert_eq!(stage.account(), "sip:alice@example.com sip:bob@example.com  caller");
}

#[test]
fn a_kept_leg_outlives_its_partner_if_it_is_then_held() {
    for holds in [true, false] {
        let (mut stage, mut linked) = (Stage::called(&["a"]), link("caller", "bob"));
        linked["keep"] = json!(["caller"]);
        stage.hears("a", "begin", &[dial("bob"), linked]);
        stage.responds("bob", Method::Invite, 200);
        stage.sends("alice", Method::Ack);
        stage.hears("a", "answered bob", &[]);
        stage.take_over();
        stage.hears("a", "taken_over", &[]);
        assert_eq!(stage.sends("bob", Method::Bye), "200>bob INVITE>alice");
        stage.responds("alice", Method::Invite, 200);
        let sent = stage.hears("a", "ended bob hung_up", holds.then(|| just("hold")).as_slice());
        assert_eq!(sent, if holds { "" } else { "BYE>alice" });
    }
}
