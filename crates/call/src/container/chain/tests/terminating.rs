//! Calls that an operator ends, or that reach their longest duration.

use sip_message::Method::{Ack, Bye, Invite};

use super::*;
use crate::step::termination::{Order, Tally};

/// What was sent, and how many calls have ended.
fn end(stage: &mut Stage, user: Option<&str>) -> (String, u64) {
    let order = Order { calls: true, user: user.map(Into::into), ..Order::default() };
    let sent = stage.input(Input::Told(&order.told(1, Some(stage.world.call.key))));
    let heard = stage.world.accounts.iter().rfind(|it| matches!(it, Effect::Heard { .. }));
    let Some(Effect::Heard { heard, .. }) = heard else { panic!("no answer") };
    (sent, Tally::of(heard).expect("it is taken").calls)
}

/// An answered call that may last 100 s.
fn limited(identity: &'static str, actions: &[Value], callee: &str) -> Stage {
    let mut stage = Stage::new(&["a"]);
    stage.world.setting.limits.duration_max_s = 100;
    let mut invite = stage.world.invite();
    invite.headers.push(interface::identity::HEADER.clone(), identity);
    stage.request("alice", &invite);
    stage.hears("a", "begin", actions);
    stage.responds(callee, Invite, 180);
    if actions.is_empty() {
        stage.hears("a", "ringing next", &[]);
    }
    stage.after(40);
    stage.responds(callee, Invite, 200);
    stage.sends("alice", Ack);
    if actions.is_empty() {
        stage.hears("a", "answered next", &[]);
    }
    stage
}

fn proxy_to_desk() -> [Value; 1] {
    [json!({ "type": "proxy", "to": [{ "uri": uri("desk") }], "stay": true })]
}

#[test]
fn an_order_hangs_up_both_phones_closes_the_cdr_and_lets_the_application_settle() {
    let mut stage = limited("user=sip:alice@example.com", &[], "bob");
    assert_eq!(end(&mut stage, Some("sip:eve@example.com")), (String::new(), 0));
    assert_eq!(end(&mut stage, Some("sip:alice@example.com")), ("BYE>alice BYE>bob".into(), 1));
    assert_eq!(end(&mut stage, None), (String::new(), 0));
    assert!(stage.account().ends_with(" operator"));
    stage.hears("a", "ended caller application", &[]);
}

#[test]
fn an_order_ends_a_call_that_rings_and_an_answer_that_crosses_it() {
    for (actions, callee) in [(&[][..], "bob"), (&proxy_to_desk(), "desk")] {
        let mut stage = Stage::called(&["a"]);
        stage.hears("a", "begin", actions);
        stage.responds(callee, Invite, 180);
        let (sent, calls) = end(&mut stage, None);
        assert!(sent.contains("480>alice") && sent.contains("CANCEL>") && calls == 1, "{sent}");
        assert_eq!(stage.responds(callee, Invite, 200), format!("ACK>{callee} BYE>{callee}"));
        assert!(!stage.text(callee).contains("Route:"));
        assert!(stage.account().ends_with(" operator"));
    }
}

#[test]
fn each_phone_of_a_proxied_call_gets_a_bye_from_the_other() {
    let mut stage = limited("proven", &proxy_to_desk(), "desk");
    assert_eq!(end(&mut stage, None), ("BYE>desk BYE>alice".into(), 1));
    for (from, to) in [("alice", "desk"), ("desk", "alice")] {
        let headers = &stage.last(to, Bye).headers;
        assert_eq!(headers.from_tag(), Ok(Some(from.into())));
        assert_eq!(headers.to_tag(), Ok(Some(to.into())));
        assert!(stage.text(to).contains("Call-ID: call-1"));
        assert_eq!(stage.responds(to, Bye, 200), "");
    }
    while let Some((id, _)) = stage.step("a") {
        stage.replies(id, &Value::Null);
    }
    assert!(stage.world.call.has_ended() && stage.account().ends_with(" operator"));
}

#[test]
fn the_longest_duration_counts_from_the_answer_also_at_a_site_without_the_setting() {
    for (actions, callee) in [(&[][..], "bob"), (&proxy_to_desk(), "desk")] {
        let mut stage = limited("proven", actions, callee);
        stage.after(60);
        stage.world.setting.limits.duration_max_s = 0;
        stage.take_over();
        if actions.is_empty() {
            stage.hears("a", "taken_over", &[]);
        }
        assert_eq!(stage.after(39), "");
        assert_eq!(stage.after(1).matches("BYE>").count(), 2);
        assert!(stage.account().ends_with(" call_max_s"));
    }
}

#[test]
fn an_emergency_call_has_no_longest_duration() {
    for (actions, callee) in [(&[][..], "bob"), (&proxy_to_desk(), "desk")] {
        assert_eq!(limited("emergency", actions, callee).after(200), "");
    }
}
