//! Alice sends a REFER outside a dialog, and the application calls Bob for her.

use std::sync::Arc;

use super::watching::Lines;
use super::*;

const TARGET: (&str, &str) = ("Refer-To", "<sip:bob@192.0.2.2>");

fn report(status: u16) -> Value {
    json!({ "type": "report", "status": status })
}

#[track_caller]
fn referred(lines: Lines, sent: &str) -> Stage {
    let mut stage = Stage::for_events();
    let refer = stage.first(Method::Refer, lines);
    stage.request("alice", &refer);
    assert_eq!(stage.hears("a", "begin", &[dial("bob"), answer("caller", 202)]), sent);
    stage
}

fn accepted() -> Stage {
    let stage = referred(&[TARGET], "202>alice NOTIFY>alice INVITE>bob");
    assert_eq!(stage.notified(), "SIP/2.0 100 Trying\r\n");
    assert_eq!(stage.line("alice", "Event"), "refer");
    stage
}

#[test]
fn the_sender_of_a_refer_hears_the_newest_report() {
    let mut stage = accepted();
    stage.responds("bob", Method::Invite, 180);
    assert_eq!(stage.hears("a", "ringing bob", &[report(180)]), "");
    stage.responds("bob", Method::Invite, 200);
    stage.hears("a", "answered bob", &[report(200)]);
    assert_eq!(stage.takes(200), "NOTIFY>alice");
    assert_eq!(stage.notified(), "SIP/2.0 200 OK\r\n");
    assert_eq!(stage.line("alice", "Subscription-State"), "terminated;reason=noresource");
    assert_eq!(stage.hears("a", "ended caller application", &[]), "", "the call goes on");
}

#[test]
fn a_failure_is_reported_by_itself() {
    let mut stage = accepted();
    stage.takes(200);
    stage.responds("bob", Method::Invite, 486);
    assert_eq!(stage.hears("a", "failed bob 486", &[]), "NOTIFY>alice");
    assert_eq!(stage.notified(), "SIP/2.0 486 Busy Here\r\n");
}

#[test]
fn the_order_goes_on_when_its_sender_does_not_listen() {
    let unheard = referred(&[TARGET, ("refer-sub", "False")], "202>alice INVITE>bob");
    assert_eq!(unheard.line("alice", "Refer-Sub"), "false");
    let mut gone = accepted();
    gone.takes(481);
    for (mut stage, why) in [(unheard, "application"), (gone, "lost")] {
        stage.responds("bob", Method::Invite, 180);
        assert_eq!(stage.hears("a", &format!("ended caller {why}"), &[]), "");
        assert_eq!(stage.hears("a", "ringing bob", &[report(180)]), "");
    }
}

#[test]
fn nobody_is_called_for_a_refer_without_one_target() {
    referred(&[], "400>alice");
    referred(&[("Refer-To", "<sip:a@x>, <sip:b@x>")], "400>alice");
}

/// Names the record of every request, as the registrar does in its domains.
struct Claiming;

impl servlet::Application for Claiming {
    fn name(&self) -> &str {
        "registrar"
    }

    fn session_key(&self, _: &servlet::KeyView<'_>) -> Option<Bytes> {
        Some("bob".into())
    }

    fn on_initial_request(&self, _: &mut servlet::Cx<'_>, _: &Request) -> servlet::Decision {
        servlet::Decision::Defer
    }
}

#[test]
fn a_refer_in_a_domain_of_the_registrar_is_accepted_where_there_are_users() {
    for (has_users, sent) in [(true, "202>alice NOTIFY>alice"), (false, "500>alice")] {
        let mut stage = Stage::for_events();
        stage.world.setting.applications.push(Arc::new(Claiming));
        if has_users {
            let rules = admission::Config { domains: vec!["d.test".into()], ..Default::default() };
            stage.world.setting.rules = Some(Arc::new(rules));
        }
        let refer = stage.first(Method::Refer, &[TARGET]);
        stage.request("alice", &refer);
        assert_eq!(stage.hears("a", "begin", &[answer("caller", 202)]), sent);
        assert!(has_users || stage.notices(NoticeKind::Refused)[0].contains("[users]"));
    }
}
