//! The proxy: RFC 3261 §16 and RFC 5393.

use sip_message::Method::{Ack, Bye, Cancel, Invite};

use super::*;

pub(super) fn proxy(stay: bool) -> Value {
    let to = ["desk", "mobile"].map(|phone| json!({ "uri": uri(phone) }));
    json!({ "type": "proxy", "to": to, "stay": stay })
}

fn ringing(stay: bool) -> Stage {
    let mut stage = Stage::called(&["a"]);
    assert_eq!(stage.hears("a", "begin", &[proxy(stay)]), "INVITE>desk INVITE>mobile");
    assert_eq!(stage.responds("mobile", Invite, 100), "");
    assert_eq!(stage.responds("desk", Invite, 180), "180>alice");
    stage
}

#[test]
fn a_proxy_stays_in_the_path_also_after_a_take_over() {
    let mut stage = ringing(true);
    let invite = stage.text("desk");
    for kept in ["Call-ID: call-1", "tag=alice", "Max-Forwards: 69", "Max-Breadth: 30", ";lr>"] {
        assert!(invite.contains(kept), "{kept}: {invite}");
    }
    assert_eq!(invite.matches("Via:").count(), 2);
    assert_eq!(stage.responds("desk", Invite, 200), "200>alice CANCEL>mobile");
    assert!(stage.text("mobile").contains("Reason: SIP;cause=200"));
    assert_eq!(stage.text("alice").matches("Via:").count(), 1);
    assert_eq!(stage.responds("desk", Invite, 200), "200>alice", "the callee repeats it, not we");
    stage.responds("mobile", Cancel, 200);
    assert_eq!(stage.responds("mobile", Invite, 487), "ACK>mobile");
    assert_eq!(stage.sends("alice", Ack), "ACK>desk");
    assert!(!stage.text("desk").contains("Route"));
    assert_eq!((stage.world.call.veto(), stage.after(1)), (None, String::new()));
    stage.take_over();
    assert_eq!(stage.sends("mobile", Bye), "481>mobile");
    assert_eq!(stage.sends("alice", Invite), "100>alice INVITE>desk");
    assert_eq!(stage.responds("desk", Invite, 200), "200>alice");
    stage.sends("desk", Bye);
    assert_eq!(stage.responds("alice", Bye, 401), "401>desk");
    assert_eq!(stage.sends("desk", Bye), "BYE>alice");
    assert_eq!(stage.responds("alice", Bye, 200), "200>desk");
    assert_eq!(
        stage.account(),
        "sip:alice@example.com sip:bob@example.com sip:desk@192.0.2.3 callee"
    );
    for event in [
        "ringing next",
        "answered next",
        "taken_over",
        "ended next hung_up",
        "ended caller other_hung_up",
    ] {
        stage.hears("a", event, &[]);
    }
    assert!(stage.world.call.has_ended());
}

#[test]
fn a_proxy_that_does_not_stay_forwards_every_2xx_and_forgets_the_call() {
    let mut stage = ringing(false);
    assert!(!stage.text("desk").contains("Record-Route"));
    stage.responds("desk", Invite, 200);
    assert_eq!(stage.responds("mobile", Invite, 200), "200>alice");
    stage.after(40);
    assert!(stage.world.call.is_over() && stage.account().ends_with(" unseen"));
}

#[test]
fn failures_wait_for_the_last_branch_and_challenges_are_gathered() {
    let mut stage = ringing(true);
    for (phone, sent) in [("desk", "ACK>desk"), ("mobile", "ACK>mobile 401>alice")] {
        let mut response = response_to(stage.last(phone, Invite), phone, 401);
        response.headers.push(HeaderName::WwwAuthenticate, format!("Digest realm=\"{phone}\""));
        assert_eq!(stage.response(phone, &response), sent);
    }
    assert_eq!(stage.text("alice").matches("Digest").count(), 2);
    let mut stage = ringing(true);
    assert_eq!(stage.responds("desk", Invite, 603), "ACK>desk CANCEL>mobile");
    assert_eq!(stage.responds("mobile", Invite, 487), "ACK>mobile 603>alice");
    let mut stage = ringing(true);
    stage.responds("desk", Invite, 503);
    assert_eq!(stage.responds("mobile", Invite, 503), "ACK>mobile 500>alice");
}

#[test]
fn cancel_and_timer_c_end_all_branches() {
    let mut stage = ringing(true);
    assert_eq!(stage.cancel(), "200>alice CANCEL>desk CANCEL>mobile");
    stage.responds("desk", Invite, 487);
    assert_eq!(stage.responds("mobile", Invite, 487), "ACK>mobile 487>alice");
    assert_eq!(ringing(true).after(180), "CANCEL>desk CANCEL>mobile 408>alice");
}

#[test]
fn loops_and_requests_beyond_their_limits_are_refused() {
    let mut stage = ringing(true);
    let mut looped = stage.last("desk", Invite).clone();
    assert!(stage.world.call.is_for_another(&looped, &stage.world.setting), "a spiral");
    looped.uri = "sip:bob@example.com".parse().expect("a URI");
    assert!(!stage.world.call.is_for_another(&looped, &stage.world.setting));
    assert!(stage.request("desk", &looped).starts_with("482"));
    for (name, value, status) in
        [("Max-Breadth", "1", 440), ("Max-Forwards", "0", 483), ("Proxy-Require", "x", 420)]
    {
        let mut stage = Stage::new(&["a"]);
        let mut invite = stage.world.invite();
        invite.headers.set(HeaderName::parse(name.as_bytes()), value);
        stage.request("alice", &invite);
        assert_eq!(stage.hears("a", "begin", &[proxy(true)]), format!("{status}>alice"));
    }
}

#[test]
fn what_a_request_requires_is_for_the_phone_behind_a_proxy_to_judge() {
    for (actions, sent) in [
        (vec![proxy(true)], "INVITE>desk INVITE>mobile"),
        (vec![just("next")], "420>alice"),
        (vec![dial("desk"), link("caller", "desk")], "420>alice"),
        (vec![answer("caller", 200)], "420>alice"),
    ] {
        let mut stage = Stage::new(&["a"]);
        let mut invite = stage.world.invite();
        invite.headers.set(HeaderName::Require, "sec-agree");
        stage.request("alice", &invite);
        assert_eq!(stage.hears("a", "begin", &actions), sent);
    }
}

#[test]
fn behind_an_application_that_stays_the_call_is_back_to_back() {
    let mut stage = Stage::called(&["a", "b"]);
    stage.hears("a", "begin", &[]);
    stage.hears("b", "begin", &[proxy(true)]);
    stage.responds("desk", Invite, 200);
    stage.sends("alice", Ack);
    assert_eq!(stage.hears("a", "answered next", &[just("end")]), "BYE>alice BYE>desk");
}

#[test]
fn a_message_is_proxied() {
    let mut stage = Stage::new(&["a"]);
    let message = stage.world.plain(Method::Message, "sip:bob@example.com");
    stage.request("alice", &message);
    assert_eq!(stage.hears("a", "begin", &[proxy(true)]), "MESSAGE>desk MESSAGE>mobile");
    assert_eq!(stage.responds("desk", Method::Message, 200), "200>alice");
    assert_eq!(stage.responds("mobile", Method::Message, 200), "");
    assert!(stage.world.call.has_ended() && stage.accounts().is_empty());
}

#[test]
fn dial_and_proxy_follow_the_path_of_a_target() {
    let first = format!("{};lr", uri("desk"));
    let to = json!({ "uri": "sip:bob@10.0.0.9", "path": [first, "sip:far.test;lr"] });
    let dial = json!({ "type": "dial", "leg": "b", "to": to, "ring_ms": 9_000 });
    let proxy = json!({ "type": "proxy", "to": [to], "stay": true });
    for action in [dial, proxy] {
        let mut stage = Stage::called(&["a"]);
        assert_eq!(stage.hears("a", "begin", &[action]), "INVITE>desk");
        let invite = stage.text("desk");
        let routes = format!("\r\nRoute: <{first}>\r\nRoute: <sip:far.test;lr>\r\n");
        assert!(invite.starts_with("INVITE sip:bob@10.0.0.9 ") && invite.contains(&routes));
    }
}

#[test]
fn the_caller_is_not_given_the_record_route_that_an_edge_wrote_for_the_callee() {
    let mut stage = ringing(true);
    let mut ok = response_to(stage.last("desk", Invite), "desk", 200);
    let ours = ok.headers.get(&HeaderName::RecordRoute).expect("the proxy stays");
    let ours = String::from_utf8_lossy(ours).into_owned();
    ok.headers.set(HeaderName::RecordRoute, ours.replace(":5060;", ":5061;transport=tls;"));
    let flow = Some(crate::Flow { edge: address("bob"), connection: crate::Connection::new(7) });
    let source = crate::Peer { transport: crate::Transport::Tls, addr: address("desk"), flow };
    stage.input(Input::Response { response: &ok, source });
    assert!(stage.text("alice").contains(&ours), "{}", stage.text("alice"));
    let ack = stage.within("alice", Ack).expect("it has a dialog");
    assert_eq!(stage.world.request(ack)[0].to, Destination::Peer(source));
}
