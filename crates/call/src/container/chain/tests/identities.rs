//! What applications, callees and accounting see of the identity that admission has found.

use interface::identity::HEADER;

use super::*;

fn called_by(identity: &'static str) -> Stage {
    let mut stage = Stage::new(&["a", "b"]);
    let mut invite = stage.world.invite();
    invite.headers.push(HEADER.clone(), identity);
    stage.request("alice", &invite);
    stage
}

#[test]
fn applications_see_the_identity_and_cannot_write_it() {
    let mut stage = called_by("peer=trunk asserted=tel:+4930 emergency");
    let forged =
        json!({ "type": "header", "leg": "next", "name": "rehome-identity", "value": "proven" });
    let refused = called_by("peer=trunk").hears("a", "begin", &[forged]);
    assert!(refused.starts_with("50"), "{refused}");
    stage.hears("a", "begin", &[]);
    let (_, step) = stage.step("b").expect("the next one is asked");
    let request = &step["event"]["request"];
    let caller = json!({ "user": "+4930", "uri": "tel:+4930", "proven": false, "peer": "trunk" });
    assert_eq!((&request["caller"], &request["emergency"]), (&caller, &json!(true)));
    assert!(!step.to_string().contains("Rehome-Identity"));
}

#[test]
fn the_identity_crosses_with_its_call_and_does_not_leave() {
    let ways = [vec![dial("desk"), link("caller", "desk")], vec![proxying::proxy(true)]];
    for (actions, is_proxied) in ways.iter().zip([false, true]) {
        let mut stage = called_by("user=sip:carol@d proven withheld");
        stage.hears("a", "begin", actions);
        assert!(!stage.text("desk").contains("carol"));
        assert_eq!(stage.text("desk").contains("alice@"), is_proxied, "{}", stage.text("desk"));
        stage.responds("desk", Method::Invite, 200);
        stage.sends("alice", Method::Ack);
        stage.take_over();
        stage.sends("alice", Method::Bye);
        stage.responds("desk", Method::Bye, 200);
        assert!(stage.account().starts_with("sip:carol@d "));
    }
}

#[test]
fn a_barred_caller_reaches_the_routes_only_with_a_callee_of_an_application() {
    for (uri, sent) in [("sip:bob@example.org", "404>alice"), ("sip:030@example.com", "INVITE>bob")]
    {
        let mut stage = called_by("peer=trunk barred");
        stage.hears("a", "begin", &[json!({ "type": "retarget", "uri": uri }), just("pass")]);
        assert_eq!(stage.hears("b", "begin", &[just("pass")]), sent);
    }
}

#[test]
fn an_emergency_call_is_neither_refused_nor_ended_for_a_server_that_is_away() {
    let mut stage = called_by("peer=trunk emergency");
    stage.hears("a", "begin", &[]);
    assert_eq!(stage.after(2), "180>alice INVITE>bob");
    stage.responds("bob", Method::Invite, 200);
    stage.sends("alice", Method::Ack);
    assert_eq!(stage.after(120), "");
}

#[test]
fn an_emergency_call_skips_the_applications_that_have_not_asked_for_it() {
    for (identity, skipped, first) in [
        ("peer=trunk", &["a", "b"][..], Some("a")),
        ("peer=trunk emergency", &["a"], Some("b")),
        ("peer=trunk emergency", &["a", "b"], None),
    ] {
        let mut stage = Stage::new(&["a", "b"]);
        stage.world.setting.skipped_in_emergency = skipped.iter().map(|it| (*it).into()).collect();
        let mut invite = stage.world.invite();
        invite.headers.push(HEADER.clone(), identity);
        let sent = stage.request("alice", &invite);
        assert_eq!(["a", "b"].into_iter().find(|name| stage.step(name).is_some()), first);
        if first.is_none() {
            assert!(sent.contains("INVITE>bob"), "{sent}");
            assert!(stage.responds("bob", Method::Invite, 200).contains("200>alice"));
            stage.sends("alice", Method::Ack);
            stage.take_over();
            assert!(stage.sends("alice", Method::Bye).contains("BYE>bob"));
        }
    }
}
