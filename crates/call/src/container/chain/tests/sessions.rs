//! What programs and other calls share with a call: answers, state, and status reports.

use interface::host::KeyHeader;

use super::*;

impl Stage {
    pub(super) fn call_id(&self) -> String {
        self.questions()[0].call.clone()
    }

    pub(super) fn tell_call(&mut self, once: &str) {
        assert!(matches!(self.tell("a", &self.call_id(), once), Heard::Taken { .. }));
    }

    /// Null if there is nothing under this key.
    pub(super) fn read(&mut self, key: &str, once: &str) -> Value {
        let (application, key, idempotency_key) = ("a".into(), key.into(), once.into());
        self.input(Input::Told(&Told {
            ticket: 1,
            application,
            key,
            idempotency_key,
            body: Bytes::new(),
        }));
        let heard = self.world.accounts.iter().rfind(|it| matches!(it, Effect::Heard { .. }));
        let Some(Effect::Heard { heard: Heard::Taken { call, .. }, .. }) = heard else {
            return Value::Null;
        };
        call.parse().expect("it is JSON")
    }
}

#[test]
fn answer_and_state_outlive_the_site_and_the_state_only_its_time() {
    let mut stage = Stage::new(&["a"]);
    stage.tell("a", "k", "1");
    let actions =
        json!([{ "type": "respond", "body": 7 }, { "type": "remember", "for_ms": 5_000 }]);
    stage.replies(stage.step("a").expect("asked").0, &json!({ "state": 3, "actions": actions }));
    stage.take_over();
    stage.hears("a", "taken_over", &[]);
    assert_eq!(stage.read("k", "")["state"], 3);
    stage.after(5);
    assert_eq!(
        (stage.read("k", ""), stage.read("k", "1")["answer"].take()),
        (Value::Null, json!(7))
    );
    stage.tell("a", "k", "2");
    stage.hears("a", "told", &[link("x", "y")]);
    assert!(stage.read("k", "2")["error"].to_string().contains("there is no leg"));
}

#[test]
fn a_status_service_that_is_away_ends_no_call() {
    let mut stage = Stage::called(&["a"]);
    stage.hears(
        "a",
        "begin",
        &[json!({ "type": "status_to", "service": "billing" }), dial("desk")],
    );
    for _ in 0..20 {
        stage.responds("desk", Method::Invite, 486);
        assert_eq!(stage.hears("a", "failed desk 486", &[dial("desk")]), "INVITE>desk");
    }
    assert_eq!(stage.notices(NoticeKind::Undelivered).len(), 4);
}

#[test]
fn a_proxy_that_stays_hears_its_call_and_can_end_it() {
    let mut stage = Stage::called(&["a"]);
    stage.hears("a", "begin", &[proxying::proxy(true)]);
    for (phone, status) in [("desk", 180), ("mobile", 180), ("desk", 200), ("mobile", 487)] {
        stage.responds(phone, Method::Invite, status);
    }
    stage.responds("mobile", Method::Cancel, 200);
    stage.hears("a", "ringing next", &[]);
    stage.hears("a", "answered next", &[timer(5)]);
    stage.after(5);
    assert_eq!(stage.hears("a", "timer t", &[just("end")]), "BYE>desk BYE>alice");
    stage.hears("a", "ended caller application", &[]);
    stage.hears("a", "ended next application", &[]);
    assert!(stage.world.call.crossing.chain.is_empty());
}

#[test]
fn a_proxy_stays_for_a_phone_whose_outbound_proxy_it_is() {
    let mut stage = Stage::new(&["a"]);
    let (mut invite, edge) = (stage.world.invite(), &stage.world.setting.edge);
    invite.headers.push(HeaderName::Route, format!("<sip:{}:{};lr>", edge.host, edge.port));
    stage.request("alice", &invite);
    stage.hears("a", "begin", &[proxying::proxy(false)]);
    assert!(stage.text("desk").contains("Record-Route"));
}

#[test]
fn requests_for_one_address_of_record_share_a_state_behind_http() {
    let Stage { mut world, .. } = Stage::new(&["a"]);
    world.setting.chain[0].runs =
        Runs::Remote(Remote { key: Some(KeyHeader::To), ..Remote::default() });
    let mut request = world.invite();
    assert_eq!(world.setting.shared_key(&request), None);
    request.method = Method::Message;
    request.headers.set(HeaderName::To, "Bob <sip:bob@Example.COM:5060;user=phone>");
    assert_eq!(world.setting.shared_key(&request), Some(("a", "bob@example.com".into())));
}
