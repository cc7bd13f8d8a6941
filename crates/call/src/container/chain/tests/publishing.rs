//! Phones and applications change a resource. The test plays the engine between the two records.

use interface::{Body, RESOURCES};

use super::watching::Lines;
use super::*;

impl Stage {
    /// As the resource, takes an event.
    fn takes_change(&mut self, told: &Told) -> Heard {
        self.input(Input::Told(told));
        let Some(Effect::Heard { heard, .. }) = self.world.accounts.pop() else { panic!() };
        heard
    }

    fn sets(&mut self, part: &str, text: &str) -> Heard {
        let body = json!({ "part": part, "body": Body::new("text/plain", text) }).to_string();
        let (application, key, body) = (RESOURCES.into(), "lamp:bob".into(), body.into());
        self.takes_change(&Told { ticket: 0, application, key, idempotency_key: "".into(), body })
    }

    fn changes(&self) -> Vec<(QuestionId, Told)> {
        let all = self.questions().into_iter();
        all.filter_map(|question| Some((question.id, Told::for_resource(question)?))).collect()
    }

    /// Alice sends a PUBLISH for this resource. Returns its own record, with the answer.
    fn is_published(&mut self, lines: Lines, text: &str) -> (String, Self) {
        let lines = [&[("Content-Type", "text/plain")], lines].concat();
        let (mut own, mut publish) = (Self::for_events(), self.first(Method::Publish, &lines));
        publish.body = text.to_owned().into();
        own.request("alice", &publish);
        let take = json!({ "type": "take_publication", "name": "lamp:bob" });
        let mut answer = own.hears("a", "begin", &[take]);
        for (id, told) in own.changes() {
            // Each question may come twice.
            self.takes_change(&told);
            let replied = Replied::of_resource(id, &self.takes_change(&told)).unwrap();
            answer += &own.input(Input::Replied(&replied));
        }
        (answer, own)
    }

    /// The same, with the entity tag as its result.
    #[track_caller]
    pub(super) fn tag_for(&mut self, lines: Lines, text: &str) -> String {
        let (answer, own) = self.is_published(lines, text);
        assert_eq!(answer, "200>alice");
        own.line("alice", "SIP-ETag")
    }

    fn state(&self) -> String {
        self.world.call.published().expect("a resource").body.text
    }
}

#[test]
fn a_publication_is_refreshed_changed_and_removed_by_its_tag() {
    let mut resource = Stage::for_events();
    let first = resource.tag_for(&[("Expires", "60")], "desk");
    resource.tag_for(&[("Expires", "600")], "mobile");
    let before = resource.world.call.published();
    let second = resource.tag_for(&[("SIP-If-Match", &first)], "");
    resource.take_over();
    resource.after(100);
    assert_eq!(resource.world.call.published(), before, "a refresh is no news");
    assert_eq!(resource.is_published(&[("SIP-If-Match", &first)], "").0, "412>alice");
    let third = resource.tag_for(&[("SIP-If-Match", &second)], "away");
    assert_eq!(resource.state(), "mobile+away");
    assert!(resource.world.call.published().unwrap().version > before.unwrap().version);
    resource.tag_for(&[("SIP-If-Match", &third), ("Expires", "0")], "");
    assert_eq!(resource.state(), "mobile");
    resource.after(500);
    assert_eq!(resource.state(), "off");
    resource.after(86_400);
    assert!(resource.world.call.is_over());
}

#[test]
fn a_bad_publication_is_refused_and_leaves_no_resource() {
    let (mut resource, large) = (Stage::for_events(), "x".repeat(9000));
    for (line, text, status) in [
        (("Event", "weather"), "on", 489),
        (("Expires", "1"), "on", 423),
        (("Content-Type", "text/html"), "on", 415),
        (("Content-Encoding", "deflate"), "on", 415),
        (("SIP-If-Match", "state"), "on", 412),
        (("SIP-If-Match", "a, b"), "on", 400),
        (("Expires", "60"), "", 400),
        (("Expires", "60"), &large, 400),
    ] {
        assert_eq!(resource.is_published(&[line], text).0, format!("{status}>alice"), "{line:?}");
    }
    let (_, own) = resource.is_published(&[], "broken");
    assert_eq!(own.line("alice", "Warning"), "399 rehome \"it is 'broken'''X: y\"");
    assert!(resource.world.call.is_over());
}

#[test]
fn a_full_resource_drops_its_oldest_publication_and_then_refuses() {
    let mut resource = Stage::for_events();
    resource.tag_for(&[], "left behind");
    for part in 0..64 {
        resource.sets(&part.to_string(), "x");
    }
    assert_eq!(resource.notices(NoticeKind::PublicationEvicted).len(), 1);
    assert_eq!(resource.sets("more", "y"), Heard::Full);
    assert_eq!(resource.is_published(&[], "y").0, "500>alice");
    assert_eq!(resource.state(), ["x"; 64].join("+"));
    assert!(matches!(resource.sets("7", "x"), Heard::Taken { is_repeated: true, .. }));
}

#[test]
fn changes_of_an_application_count_in_their_order_however_they_arrive() {
    let (mut own, mut resource) = (Stage::for_events(), Stage::for_events());
    let publish = |text: &str| json!({ "type": "publish", "body": Body::new("text/plain", text) });
    let body = json!({ "resource": "lamp:bob", "body": null });
    let remove = json!({ "type": "tell", "name": "n", "service": RESOURCES, "body": body });
    own.tell("a", "lamp:bob", "once");
    own.hears("a", "told", &[publish("one"), publish("two"), remove]);
    assert_eq!(own.world.call.crossing.chain.questions.len(), 1, "only the last one is repeated");
    for (index, state) in [(1, "two"), (0, "two"), (2, "off"), (1, "off")] {
        resource.takes_change(&own.changes()[index].1);
        assert_eq!(resource.state(), state);
    }
}

#[test]
fn any_application_may_ask_for_a_resource() {
    let body = json!({ "resource": "lamp:bob" });
    let ask =
        [json!({ "type": "ask", "name": "q", "service": RESOURCES, "body": body, "within_ms": 9 })];
    let mut stage = Stage::called(&["a"]);
    assert_eq!(stage.hears("a", "begin", &ask), "");
    assert!(stage.step("a").is_none(), "the question is not rejected");
    assert!(stage.world.call.crossing.chain.questions.iter().any(|it| it.service == RESOURCES));
}
