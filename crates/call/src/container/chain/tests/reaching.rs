//! Which calls reach an application, and where the numbers lead that it dials.

use interface::identity::HEADER;

use super::*;
use crate::Reach;

#[test]
fn only_its_numbers_and_its_destination_wait_for_an_application_and_never_the_drill() {
    let of_drill = "user=sip:rehome-drill-1@d proven";
    for (uri, identity, first) in [
        ("sip:600@example.com", "peer=trunk", Some("a")),
        ("tel:+49-30-123456", "peer=trunk", Some("a")),
        ("sip:help@example.com", "peer=trunk", Some("a")),
        ("sip:1@example.com;rehome-to=application:a", "peer=trunk", Some("a")),
        ("sip:6001@example.com", "peer=trunk", Some("b")),
        ("sip:rehome-drill-2@example.com", of_drill, None),
        ("sip:rehome-drill-2@example.com", "user=sip:rehome-drill-1@d", Some("b")),
        ("sip:rehome-drill-2@example.com", "user=sip:rehome-drill-1@t tenant=t proven", Some("b")),
        ("sip:bob@example.com", of_drill, Some("b")),
    ] {
        let mut stage = Stage::new(&["a", "b"]);
        let numbers = Some(["600", "+4930123456", "help"].map(String::from).into());
        stage.world.setting.reaches.insert("a".into(), Reach { numbers, ..Reach::default() });
        let mut invite = stage.world.invite();
        invite.uri = uri.parse().unwrap();
        invite.headers.push(HEADER.clone(), identity);
        let sent = stage.request("alice", &invite);
        assert_eq!(["a", "b"].into_iter().find(|name| stage.step(name).is_some()), first, "{uri}");
        assert_eq!(sent.contains("INVITE>bob"), first.is_none(), "{uri}: {sent}");
    }
}

#[test]
fn an_earlier_application_can_retarget_to_the_number_of_a_later_one() {
    let mut stage = Stage::new(&["a", "b"]);
    let reach = Reach { numbers: Some(vec!["600".into()]), ..Reach::default() };
    stage.world.setting.reaches.insert("b".into(), reach);
    stage.call();
    stage.hears("a", "begin", &[json!({ "type": "retarget", "uri": "600" })]);
    assert!(stage.step("b").is_some());
}

#[test]
fn a_menu_leads_to_the_number_of_an_application_that_stands_before_it() {
    let mut stage = Stage::new(&["a", "menu"]);
    stage.world.setting.chain[1].part = interface::host::Part::Destination;
    let reach = Reach { numbers: Some(vec!["600".into()]), ..Reach::default() };
    stage.world.setting.reaches.insert("a".into(), reach);
    stage.call();
    assert_eq!(stage.hears("menu", "begin", &[json!({ "type": "retarget", "uri": "600" })]), "");
    assert_eq!(stage.hears("a", "begin", &[answer("caller", 200)]), "200>alice");
}

#[test]
fn a_plain_number_takes_the_routes() {
    for number in ["+49171234567", "+49 171 234567", "tel:+49-171-234567"] {
        let mut stage = Stage::called(&["a"]);
        let to = json!({ "uri": number, "caller_id": "+4930555000" });
        let dial = json!({ "type": "dial", "leg": "out", "to": to, "ring_ms": 9_000 });
        assert_eq!(stage.hears("a", "begin", &[dial, link("caller", "out")]), "INVITE>bob");
        let text = stage.text("bob");
        assert!(text.contains("To: <sip:+49171234567@"), "{text}");
        assert!(text.contains("From: <sip:+4930555000@"), "{text}");
        assert_eq!(stage.responds("bob", Method::Invite, 200), "200>alice");
    }
}

#[test]
fn the_application_of_a_removed_tenant_does_not_dial_at_the_cost_of_the_operator() {
    for (tenant, sent) in [(None, "INVITE>bob"), (Some("gone.example"), "")] {
        let mut stage = Stage::new(&["a"]);
        let reach = Reach { tenant: tenant.map(String::from), ..Reach::default() };
        stage.world.setting.reaches.insert("a".into(), reach);
        stage.tell("a", "key", "1");
        let to = json!({ "uri": "+49171234567" });
        let dial = json!({ "type": "dial", "leg": "out", "to": to, "ring_ms": 9_000 });
        assert_eq!(stage.hears("a", "told", &[dial]), sent);
        if tenant.is_some() {
            stage.hears("a", "failed out 404", &[]);
        }
    }
}

#[test]
fn one_step_tells_a_whole_meeting() {
    for (count, sent) in [(256, "INVITE>bob"), (257, "500>alice")] {
        let tell = |number: usize| {
            let name = number.to_string();
            json!({ "type": "tell", "name": name, "service": "rehome.calls", "body": 1 })
        };
        let mut stage = Stage::called(&["a"]);
        assert_eq!(stage.hears("a", "begin", &Vec::from_iter((0..count).map(tell))), sent);
    }
}
