//! Reliable provisional responses with applications, proxies and relays (RFC 3262). The flows
//! `prack-*` have the plain calls.

use interface::Relay;
use sip_message::Method::{Ack, Invite, Prack};

use super::sound::port;
use super::*;

impl Stage {
    /// A callee sends a reliable 183 with its description.
    fn progresses(&mut self, phone: &str) -> String {
        let mut response = response_to(self.last(phone, Invite), phone, 200);
        response.status = sip_message::StatusCode::new(183).expect("a status");
        response.headers.push(HeaderName::Require, "100rel");
        response.headers.push(HeaderName::RSeq, "70");
        self.response(phone, &response)
    }

    /// A callee answers without repeating its description.
    fn answers_bare(&mut self, phone: &str) -> String {
        let mut response = response_to(self.last(phone, Invite), phone, 200);
        response.body.clear();
        self.response(phone, &response)
    }

    /// Alice's PRACK for the last reliable response.
    fn prack(&mut self, body: &'static str) -> Request {
        let mut prack = self.within("alice", Prack).expect("she has a dialog");
        let rseq = self.responses("alice").rev().find_map(|it| it.headers.get(&HeaderName::RSeq));
        prack
            .headers
            .push(HeaderName::RAck, [rseq.expect("one is reliable"), &b" 1 INVITE"[..]].concat());
        prack.headers.push(HeaderName::ContentType, "application/sdp");
        Request { body: body.into(), ..prack }
    }

    fn pracks(&mut self, body: &'static str) -> String {
        let prack = self.prack(body);
        self.request("alice", &prack)
    }

    fn call_with(&mut self, change: impl FnOnce(&mut Request)) -> String {
        let mut invite = self.world.invite();
        change(&mut invite);
        self.request("alice", &invite)
    }

    #[track_caller]
    fn has(&self, phone: &str, part: &str) {
        assert!(self.text(phone).contains(part), "{}", self.text(phone));
    }
}

const ALICES: &str = "v=0\r\no=alice 1 9 IN IP4 192.0.2.1\r\nm=audio 4444 RTP/AVP 0\r\n";

fn require(invite: &mut Request) {
    invite.headers.push(HeaderName::Require, "100rel");
}

#[test]
fn offers_and_answers_in_183_and_prack_pass_the_relay() {
    let mut stage = Stage::with_relay(Relay::Always, &[]);
    stage.call();
    stage.relay("Offer A", &port(30_000));
    assert_eq!(stage.progresses("bob") + &stage.progresses("bob"), "");
    assert_eq!(stage.relay("Answer B", &port(30_002)), "183>alice");
    assert_eq!(stage.after(1), "183>alice");
    stage.has("alice", "m=audio 30002");
    assert_eq!(stage.pracks(ALICES), "");
    assert_eq!(stage.relay("Offer A", &port(30_004)), "PRACK>bob");
    stage.has("bob", "m=audio 30004");
    let mut accepted = response_to(stage.last("bob", Prack), "bob", 200);
    accepted.headers.push(HeaderName::ContentType, "application/sdp");
    accepted.body = "v=0\r\no=bob 5 6 IN IP4 192.0.2.2\r\nm=audio 5002 RTP/AVP 0\r\n".into();
    stage.response("bob", &accepted);
    assert_eq!(stage.relay("Answer B", &port(30_006)), "200>alice");
    stage.has("alice", "m=audio 30006");
    assert_eq!(stage.answers_bare("bob"), "200>alice");
    stage.has("alice", "Content-Length: 0");
}

#[test]
fn an_offer_in_a_183_and_its_answer_in_the_prack_pass_the_relay() {
    let mut stage = Stage::with_relay(Relay::Always, &[]);
    stage.call_with(|invite| invite.body.clear());
    stage.progresses("bob");
    assert_eq!(stage.relay("Offer A", &port(30_000)), "183>alice");
    let ack = stage.within("alice", Ack).expect("she has a dialog");
    stage.pracks(ALICES);
    assert_eq!(stage.relay("Answer B", &port(30_002)), "PRACK>bob");
    stage.has("bob", "m=audio 30002");
    stage.responds("bob", Prack, 200);
    assert_eq!(stage.responds("bob", Invite, 200), "200>alice");
    assert_eq!(stage.request("alice", &ack) + &stage.after(60), "ACK>bob");
    assert_eq!(stage.orders(), []);
}

#[test]
fn a_caller_without_the_extension_gets_the_relays_answer_in_the_2xx() {
    let mut stage = Stage::with_relay(Relay::Always, &[]);
    stage.call_with(|invite| invite.headers.set(HeaderName::Supported, "timer"));
    stage.relay("Offer A", &port(30_000));
    let mut refusal = response_to(stage.last("bob", Invite), "bob", 421);
    refusal.headers.push(HeaderName::Require, "100rel");
    assert_eq!(stage.response("bob", &refusal), "ACK>bob INVITE>bob");
    stage.has("bob", "Supported: timer, 100rel");
    stage.has("bob", "m=audio 30000");
    stage.progresses("bob");
    assert_eq!(stage.relay("Answer B", &port(30_002)), "183>alice PRACK>bob");
    stage.answers_bare("bob");
    assert_eq!(stage.relay("Answer B", &port(30_002)), "200>alice");
    stage.has("alice", "m=audio 30002");
}

#[test]
fn a_2xx_that_waits_for_a_prack_has_the_relays_description() {
    let mut stage = Stage::with_relay(Relay::Always, &[]);
    stage.call();
    stage.relay("Offer A", &port(30_000));
    stage.progresses("bob");
    stage.responds("bob", Invite, 200);
    assert_eq!(stage.relay("Answer B", &port(30_002)), "183>alice");
    assert_eq!(stage.relay("Answer B", &port(30_002)) + &stage.after(1), "183>alice");
    assert_eq!(stage.pracks(""), "PRACK>bob 200>alice");
    stage.has("alice", "m=audio 30002");
}

#[test]
fn each_phone_that_rings_gets_its_own_prack() {
    let mut stage = Stage::called(&["a"]);
    stage.hears(
        "a",
        "begin",
        &[dial("desk"), link("caller", "desk"), dial("mobile"), link("caller", "mobile")],
    );
    assert_eq!(stage.progresses("desk"), "183>alice");
    let for_desk = stage.prack("");
    assert_eq!(stage.progresses("mobile"), "183>alice");
    let for_mobile = stage.prack("");
    assert_eq!(stage.request("alice", &for_desk), "PRACK>desk");
    stage.has("desk", "RAck: 70 1 INVITE");
    stage.responds("mobile", Invite, 486);
    assert_eq!(stage.request("alice", &for_mobile), "200>alice", "its callee has gone");
    assert_eq!(stage.responds("desk", Prack, 481), "200>alice");
    assert_eq!(stage.answers_bare("desk"), "200>alice");
    stage.has("alice", "o=desk");
}

#[test]
fn the_ringing_of_an_application_is_reliable_and_needs_its_prack() {
    for is_acknowledged in [true, false] {
        let mut stage = Stage::new(&["a"]);
        stage.call_with(require);
        assert_eq!(stage.hears("a", "begin", &[answer("caller", 180), just("hold")]), "180>alice");
        if is_acknowledged {
            assert_eq!(stage.pracks("") + &stage.after(40), "200>alice");
            assert_eq!(stage.step("a"), None, "it does not hear of the PRACK");
        } else {
            assert_eq!(stage.after(32), "180>alice ".repeat(6) + "504>alice");
            stage.hears("a", "ended caller failed", &[]);
        }
    }
}

#[test]
fn a_phone_that_offers_early_is_linked_with_an_answered_caller() {
    let mut stage = Stage::called(&["a"]);
    stage.hears("a", "begin", &[answer("caller", 200), dial("desk"), link("caller", "desk")]);
    stage.sends("alice", Ack);
    assert_eq!(stage.progresses("desk"), "PRACK>desk");
    stage.has("desk", "a=inactive");
    stage.responds("desk", Prack, 200);
    assert_eq!(stage.answers_bare("desk"), "INVITE>alice");
    stage.has("alice", "c=IN IP4 192.0.2.3");
    assert_eq!(stage.responds("alice", Invite, 200), "ACK>alice ACK>desk INVITE>desk");
    assert!(stage.last("desk", Ack).body.is_empty());
    stage.has("desk", "o=rehome 1 2 IN IP4 0.0.0.0\r\ns=-\r\nc=IN IP4 192.0.2.1");
    assert_eq!(stage.responds("desk", Invite, 200), "ACK>desk");
}

#[test]
fn a_proxy_leaves_numbers_and_repetitions_to_the_phones() {
    let mut stage = Stage::new(&["a"]);
    stage.call_with(require);
    stage.hears("a", "begin", &[proxying::proxy(true)]);
    stage.responds("mobile", Invite, 100);
    assert_eq!(stage.progresses("desk") + &stage.after(1), "183>alice");
    assert_eq!(stage.progresses("desk"), "183>alice");
    stage.has("alice", "RSeq: 70");
    assert_eq!(stage.pracks(""), "PRACK>desk");
    stage.has("desk", "RAck: 70 1 INVITE");
    assert_eq!(stage.responds("desk", Prack, 200), "200>alice");
}

#[test]
fn responses_that_wait_for_a_prack_are_bounded() {
    let mut stage = Stage::new(&[]);
    stage.call_with(require);
    let sent: String = (160..180).map(|status| stage.responds("bob", Invite, status)).collect();
    assert_eq!((&*sent, stage.notices(NoticeKind::Full).len()), ("160>alice", 4));
    assert_eq!(stage.pracks(""), "200>alice 161>alice");
}

#[test]
fn a_call_with_a_reliable_response_is_no_plain_record() {
    let [mut requiring, mut stage] = [(); 2].map(|()| Stage::new(&[]));
    assert_eq!(requiring.call_with(require), "100>alice INVITE>bob");
    stage.call();
    assert!(stage.text("bob").contains("100rel"));
    assert_eq!(stage.progresses("bob"), "183>alice");
    assert_eq!(stage.world.call.encode(stage.world.now, &[]).schema, 5);
}
