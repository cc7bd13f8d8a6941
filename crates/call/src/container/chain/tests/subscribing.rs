//! An application sends requests outside a dialog to Bob.

use interface::Body;

use super::watching::{Lines, with};
use super::*;

fn order(method: &str, lines: Lines, text: &str) -> Value {
    let (to, body) = (json!({ "uri": uri("bob") }), json!({ "headers": lines, "text": text }));
    json!({ "type": "request", "leg": "bob", "method": method, "to": to, "body": body })
}

impl Stage {
    fn does(&mut self, action: Value) -> String {
        self.tell("a", "key", &self.questions().len().to_string());
        self.hears("a", "told", &[action])
    }

    fn asked(method: &str, lines: Lines, text: &str) -> Self {
        let mut stage = Self::for_events();
        assert_eq!(stage.does(order(method, lines, text)), format!("{method}>bob"));
        stage
    }

    fn grants(&mut self, status: u16, lines: Lines) -> String {
        let mut response = response_to(self.requests("bob").last().unwrap(), "bob", status);
        for (name, value) in lines {
            response.headers.set(HeaderName::parse(name.as_bytes()), (*value).to_owned());
        }
        self.response("bob", &response)
    }

    fn notifies(&mut self, cseq: u32, event: &str, state: &str) -> String {
        let first = self.requests("bob").next().unwrap().clone();
        let notify = self.world.bobs(Method::Notify, cseq, &first);
        self.request("bob", &with(notify, &[("Event", event), ("Subscription-State", state)]))
    }

    /// The first NOTIFY has overtaken the 200.
    pub(super) fn subscribed() -> Self {
        let mut stage = Self::asked("SUBSCRIBE", &[("Event", "mail"), ("Expires", "10")], "");
        assert_eq!(stage.grants(423, &[("Min-Expires", "600")]), "SUBSCRIBE>bob");
        assert_eq!(stage.notifies(5, "mail", "active;expires=600"), "200>bob");
        stage.grants(200, &[("Expires", "600")]);
        stage.hears("a", "answered bob", &[]);
        stage.hears("a", "request bob", &[]);
        stage
    }
}

#[test]
fn a_subscription_of_ours_is_refreshed_by_any_site_until_its_leg_ends() {
    let mut stage = Stage::subscribed();
    assert_eq!(stage.after(300), "SUBSCRIBE>bob");
    stage.grants(500, &[]);
    assert_eq!(stage.after(150), "SUBSCRIBE>bob");
    stage.grants(200, &[("Expires", "600")]);
    stage.take_over();
    assert!(stage.after(10).starts_with("SUBSCRIBE>bob"));
    assert_eq!(stage.line("bob", "CSeq"), "69 SUBSCRIBE");
    assert_eq!(stage.does(just("end")), "");
    assert_eq!(stage.grants(200, &[("Expires", "600")]), "SUBSCRIBE>bob");
    assert_eq!(stage.line("bob", "Expires"), "0");
    assert_eq!(stage.grants(200, &[("Expires", "0")]), "");
    assert_eq!(stage.notifies(6, "mail", "terminated"), "200>bob");
    stage.hears("a", "ended bob application", &[]);
    assert_eq!(stage.after(3600), "");
    assert!(stage.world.call.is_over() && stage.accounts().is_empty());
}

#[test]
fn h55_a_notify_that_is_old_or_of_no_subscription_is_not_heard() {
    let mut stage = Stage::subscribed();
    assert_eq!(stage.notifies(4, "mail", "active"), "500>bob");
    assert_eq!(stage.notifies(5, "mail", "active"), "200>bob");
    assert_eq!(stage.notifies(6, "weather", "active"), "481>bob");
    assert_eq!(stage.step("a"), None);
    stage.notifies(7, "mail", "terminated;reason=rejected");
    stage.hears("a", "request bob", &[]);
    stage.hears("a", "ended bob hung_up", &[]);
    assert_eq!(stage.notifies(8, "mail", "active"), "481>bob");
}

#[test]
fn the_application_hears_when_its_subscription_fails() {
    let [mut refused, mut silent, mut mute] =
        [(); 3].map(|()| Stage::asked("SUBSCRIBE", &[("Event", "mail")], ""));
    refused.grants(489, &[]);
    refused.hears("a", "failed bob 489", &[]);
    silent.after(32);
    silent.hears("a", "failed bob 408", &[]);
    mute.grants(200, &[]);
    mute.hears("a", "answered bob", &[]);
    mute.after(32);
    mute.hears("a", "ended bob lost", &[]);
    let mut forgotten = Stage::subscribed();
    forgotten.after(300);
    forgotten.grants(481, &[]);
    forgotten.hears("a", "ended bob lost", &[]);
}

#[test]
fn a_refer_of_ours_is_told_its_outcome_and_a_notify_ends_with_its_answer() {
    let target = ("Refer-To", "<sip:desk@192.0.2.3>");
    let mut stage = Stage::asked("REFER", &[target], "");
    stage.grants(202, &[]);
    assert_eq!(stage.notifies(1, "refer;id=1", "terminated"), "200>bob");
    for event in ["answered bob", "request bob", "ended bob hung_up"] {
        stage.hears("a", event, &[]);
    }
    for (method, line) in [("REFER", target), ("NOTIFY", ("Event", "check-sync"))] {
        let mut stage = Stage::asked(method, &[line], "");
        stage.grants(200, &[("Refer-Sub", "false")]);
        stage.hears("a", "answered bob", &[]);
        stage.hears("a", "ended bob application", &[]);
        assert_eq!(stage.does(order(method, &[], "")), "");
        assert!(stage.notices(NoticeKind::Refused)[0].contains(line.0));
    }
}

#[test]
fn a_publication_of_ours_is_refreshed_changed_made_anew_and_removed() {
    let lines = [("Event", "lamp"), ("Content-Type", "text/plain")];
    let mut stage = Stage::asked("PUBLISH", &lines, "on");
    let sent = |stage: &Stage| {
        let body = String::from_utf8_lossy(&stage.last("bob", Method::Publish).body);
        format!("{}/{body}/{}", stage.line("bob", "SIP-If-Match"), stage.line("bob", "Expires"))
    };
    stage.grants(200, &[("SIP-ETag", "t1"), ("Expires", "100")]);
    let body = Body::new("text/plain", "off");
    let change = json!({ "type": "send", "leg": "bob", "method": "PUBLISH", "body": body });
    stage.hears("a", "answered bob", &[change]);
    assert_eq!(sent(&stage), "t1/off/3600");
    stage.grants(200, &[("SIP-ETag", "t2"), ("Expires", "100")]);
    stage.hears("a", "responded bob 200", &[]);
    stage.after(50);
    assert_eq!(sent(&stage), "t2//3600");
    stage.grants(412, &[]);
    assert_eq!(sent(&stage), "/off/3600");
    stage.grants(200, &[("SIP-ETag", "t3"), ("Expires", "100")]);
    stage.does(just("end"));
    assert_eq!(sent(&stage), "t3//0");
    stage.grants(200, &[]);
    assert!(stage.world.call.crossing.clients.is_empty());
}
