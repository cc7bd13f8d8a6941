//! Alice watches a resource. The test plays the engine, which brings the news.

use std::sync::Arc;

use interface::{Body, Package};

use super::*;
use crate::{Flow, News, Peer, Transport};

/// Its state is the sum of its parts, and each NOTIFY says which one it is.
struct Lamp;

impl Package for Lamp {
    fn name(&self) -> &str {
        "lamp"
    }

    fn body_types(&self) -> &[&str] {
        &["text/plain"]
    }

    fn check(&self, part: &Body) -> Result<(), String> {
        if part.text == "broken" { Err("it is \"broken\"\r\nX: y".into()) } else { Ok(()) }
    }

    fn merge(&self, _: &str, parts: &[&Body]) -> Body {
        let texts: Vec<&str> = parts.iter().map(|part| part.text.as_str()).collect();
        Body::new("text/plain", if parts.is_empty() { "off".into() } else { texts.join("+") })
    }

    fn notice(&self, state: &Body, count: u32) -> Body {
        state.clone().header("X-Count", &count.to_string())
    }
}

pub(super) type Lines<'a> = &'a [(&'a str, &'a str)];

pub(super) fn with(mut request: Request, lines: Lines) -> Request {
    for (name, value) in lines {
        request.headers.set(HeaderName::parse(name.as_bytes()), (*value).to_owned());
    }
    request
}

fn watch() -> Value {
    json!({ "type": "watch", "name": "bob" })
}

impl Stage {
    /// The application `a` takes requests outside calls.
    pub(super) fn for_events() -> Self {
        let mut stage = Self::new(&["a"]);
        let setting = &mut stage.world.setting;
        setting.chain[0].methods = ["SUBSCRIBE", "PUBLISH", "REFER"].map(String::from).into();
        setting.chain[0].events.remove(&EventKind::TakenOver);
        setting.packages.push(Arc::new(Lamp));
        stage
    }

    /// A header of the last message that a phone got.
    pub(super) fn line(&self, phone: &str, name: &str) -> String {
        let headers = self.got[phone].last().expect("it got one").headers();
        let value = headers.get(&HeaderName::parse(name.as_bytes()));
        value.map(|value| String::from_utf8_lossy(value).into()).unwrap_or_default()
    }

    pub(super) fn first(&mut self, method: Method, lines: Lines) -> Request {
        with(with(self.world.plain(method, "sip:bob@example.com"), &[("Event", "lamp")]), lines)
    }

    fn subscribes(&mut self, lines: Lines) -> String {
        let subscribe = self.first(Method::Subscribe, lines);
        self.request("alice", &subscribe);
        self.hears("a", "begin", &[watch()])
    }

    /// Alice has version 1, for an hour or a little less.
    pub(super) fn watched() -> Self {
        let mut stage = Self::for_events();
        assert_eq!(stage.subscribes(&[]), "200>alice");
        assert_eq!(stage.news(1), "v1");
        assert_eq!(stage.takes(200), "");
        stage
    }

    fn refreshes(&mut self, lines: Lines) -> String {
        let refresh = self.within("alice", Method::Subscribe).expect("a dialog");
        self.request("alice", &with(with(refresh, &[("Event", "lamp")]), lines))
    }

    /// The body of the NOTIFY that this version brings; `-` if it brings none.
    fn news(&mut self, version: u64) -> String {
        let body = Body::new("text/plain", format!("v{version}"));
        match self.input(Input::News(&News { name: "lamp:bob".into(), version, body })).as_str() {
            "" => "-".into(),
            "NOTIFY>alice" => self.notified(),
            other => panic!("{other}"),
        }
    }

    pub(super) fn notified(&self) -> String {
        String::from_utf8_lossy(&self.last("alice", Method::Notify).body).into()
    }

    pub(super) fn takes(&mut self, status: u16) -> String {
        self.responds("alice", Method::Notify, status)
    }

    fn wants(&self) -> bool {
        self.world.call.watching().expect("it watches").wants
    }
}

#[test]
fn a_watcher_at_rest_is_small_and_steady_and_no_call() {
    let mut stage = Stage::for_events();
    stage.world.setting.chain[0].events = [EventKind::Begin].into();
    stage.subscribes(&[("Event", "lamp;id=7"), ("Expires", "60")]);
    assert_eq!(stage.line("alice", "Expires"), "60");
    assert_eq!(stage.news(0), "off");
    let lines = ["Event", "Subscription-State", "X-Count"].map(|name| stage.line("alice", name));
    assert_eq!(lines, ["lamp;id=7", "active;expires=60", "0"]);
    stage.takes(200);
    let call = &stage.world.call;
    let stored = call.encode(stage.world.now, &[]);
    assert!(stored.crossing.len() + stored.local.len() < 250, "{stored:?}");
    assert_eq!((stored.schema, stored.deadline), (5, Some(secs(60))));
    assert_eq!((call.veto(), call.crossing.legs.len()), (None, 0));
    assert_eq!(call.hints(), [(crate::number_of("a"), servlet::Hint::Steady)]);
    assert_eq!(stage.after(60), "NOTIFY>alice");
    assert_eq!(stage.line("alice", "Subscription-State"), "terminated;reason=timeout");
    stage.takes(200);
    assert!(stage.world.call.is_over() && stage.accounts().is_empty());
}

#[test]
fn h54_h61_what_cannot_be_served_is_refused_with_the_remedy() {
    for (line, status, remedy) in [
        (("Event", "weather"), 489, ("Allow-Events", "lamp, update")),
        (("Expires", "59"), 423, ("Min-Expires", "60")),
        (("Accept", "text/html, image/*"), 406, ("Accept", "text/plain")),
        (("Accept", ""), 406, ("Accept", "text/plain")),
        (("Require", "eventlist"), 420, ("Unsupported", "eventlist")),
        (("Contact", "<mailto:a@b>"), 400, ("Expires", "")),
    ] {
        let mut stage = Stage::for_events();
        assert_eq!(stage.subscribes(&[line]), format!("{status}>alice"));
        assert_eq!(stage.line("alice", remedy.0), remedy.1);
        assert_eq!(stage.world.call.watching(), None);
    }
    assert_eq!(Stage::for_events().subscribes(&[("Accept", "a/b, Text/*;q=0.5")]), "200>alice");
}

#[test]
fn one_notify_is_on_its_way_and_then_comes_the_newest() {
    let mut stage = Stage::watched();
    assert_eq!([1, 2, 3, 4].map(|version| stage.news(version)), ["-", "v2", "-", "-"]);
    assert!(!stage.wants());
    stage.takes(200);
    assert!(stage.wants());
    assert_eq!(stage.news(4), "v4");
    stage.takes(200);
    assert_eq!([3, 4, 0].map(|version| stage.news(version)), ["-"; 3]);
    stage.refreshes(&[]);
    assert_eq!(stage.news(3), "", "a refresh has its NOTIFY, but never an older state");
}

#[test]
fn refreshes_are_spread_and_bring_the_state() {
    let mut stage = Stage::watched();
    let mut granted: Vec<u32> = Vec::new();
    for _ in 0..40 {
        assert_eq!(stage.after(2800), "");
        assert_eq!(stage.refreshes(&[("Expires", "4294967295")]), "200>alice");
        granted.push(stage.line("alice", "Expires").parse().unwrap());
        assert_eq!(stage.news(1), "v1");
        stage.takes(200);
    }
    granted.sort_unstable();
    assert!(matches!(granted[..], [2880..3000, .., 3500..=3600]), "{granted:?}");
    assert_eq!(stage.refreshes(&[("Expires", "5")]), "423>alice");
    assert_eq!(stage.refreshes(&[("Event", "update")]), "403>alice");
    assert_eq!(stage.refreshes(&[("CSeq", "2 SUBSCRIBE")]), "500>alice");
    assert_eq!(stage.refreshes(&[("Call-ID", "another")]), "481>alice");
    assert!(!stage.wants());
}

#[test]
fn a_subscription_lasts_half_a_year_with_a_take_over_in_each_month() {
    struct Firmware;
    impl Package for Firmware {
        fn name(&self) -> &str {
            "lamp"
        }

        fn intervals(&self) -> interface::Intervals {
            let week = secs(7 * 86_400);
            interface::Intervals { min: secs(60), default: week, max: week }
        }
    }
    let mut stage = Stage::for_events();
    stage.world.setting.packages = vec![Arc::new(Firmware)];
    stage.subscribes(&[]);
    // The numbers of its branches begin anew on the way.
    stage.world.call.crossing.next_ordinal = u16::MAX - 100;
    let mut sizes = Vec::new();
    for day in 1..=183 {
        assert_eq!(stage.news(day), format!("v{day}"));
        assert_eq!(stage.takes(200) + &stage.after(86_400), "");
        let stored = stage.world.call.encode(stage.world.now, &[]);
        sizes.push(stored.crossing.len() + stored.local.len());
        if day % 30 == 0 {
            assert_eq!((stage.take_over(), stage.news(day)), (String::new(), "-".into()));
        }
        if day % 5 == 0 {
            assert_eq!(stage.refreshes(&[]), "200>alice");
        }
    }
    let numbers: Vec<u32> =
        stage.requests("alice").map(|it| it.headers.cseq().unwrap().number).collect();
    assert!(numbers.len() == 183 && numbers.is_sorted_by(|one, next| one < next), "{numbers:?}");
    assert!(sizes.iter().all(|size| *size <= sizes[0] + 32), "{sizes:?}");
}

#[test]
fn a_repeated_subscribe_gets_the_same_answer_at_any_site_and_no_notify() {
    let mut stage = Stage::for_events();
    let first = stage.first(Method::Subscribe, &[("Record-Route", "<sip:192.0.2.1;lr>")]);
    stage.request("alice", &first);
    stage.hears("a", "begin", &[watch()]);
    let ok = stage.text("alice");
    assert!(ok.contains("Record-Route"), "{ok}");
    stage.news(1);
    stage.takes(200);
    stage.world.setting.here = vocab::SiteId(2);
    stage.take_over();
    stage.request("alice", &first);
    assert_eq!((stage.text("alice"), stage.wants()), (ok, false));
    let refresh = with(stage.within("alice", Method::Subscribe).unwrap(), &[("Event", "lamp")]);
    for told in ["v1", "-"] {
        assert_eq!(stage.request("alice", &refresh), "200>alice");
        assert_eq!(stage.news(1), told);
        stage.takes(200);
    }
}

#[test]
fn a_fetch_and_the_last_subscribe_get_the_state_and_leave_nothing() {
    let (mut fetch, mut last) = (Stage::for_events(), Stage::watched());
    assert_eq!(fetch.subscribes(&[("Expires", "0")]), "200>alice");
    assert_eq!(last.refreshes(&[("Expires", "0")]), "200>alice");
    for mut stage in [fetch, last] {
        assert_eq!(stage.news(1), "v1");
        assert_eq!(stage.line("alice", "Subscription-State"), "terminated;reason=timeout");
        stage.takes(200);
        stage.hears("a", "ended caller hung_up", &[]);
        assert_eq!(stage.refreshes(&[]), "481>alice");
        stage.after(33);
        assert!(stage.world.call.is_over());
    }
}

#[test]
fn a_watcher_is_spared_the_state_that_it_has() {
    let mut stage = Stage::watched();
    let tag = stage.line("alice", "SIP-ETag");
    let condition = [("Suppress-If-Match", tag.as_str())];
    assert_eq!(stage.refreshes(&condition), "204>alice");
    assert_eq!([1, 2].map(|version| stage.news(version)), ["-", "v2"]);
    stage.takes(200);
    assert_eq!(stage.refreshes(&[("Suppress-If-Match", "*")]), "204>alice");
    assert_eq!(stage.news(3), "-");
    assert_eq!(stage.refreshes(&condition), "200>alice");
    assert_eq!(stage.news(3), "v3");
    let mut restarted = Stage::for_events();
    assert_eq!(restarted.subscribes(&condition), "200>alice");
    assert_eq!((restarted.news(1), restarted.line("alice", "SIP-ETag")), (String::new(), tag));
}

#[test]
fn h55_a_watcher_that_is_gone_is_forgotten() {
    let (mut refusing, mut silent) = (Stage::watched(), Stage::watched());
    refusing.news(2);
    refusing.takes(481);
    for pause in [32, 64, 0] {
        assert!(silent.world.call.watching().is_some());
        assert_eq!(silent.news(2), "v2");
        silent.after(32 + pause);
    }
    let mut never_heard = Stage::for_events();
    never_heard.subscribes(&[]);
    never_heard.news(1);
    never_heard.after(32);
    for mut stage in [refusing, silent, never_heard] {
        stage.hears("a", "ended caller lost", &[]);
        assert_eq!(stage.notices(NoticeKind::WatcherGone).len(), 1);
        assert!(stage.world.call.is_over());
    }
}

#[test]
fn a_watcher_that_only_had_no_answer_is_told_again() {
    let mut stage = Stage::watched();
    for version in 2..6 {
        stage.news(version);
        stage.after(64);
        assert_eq!(stage.news(version), format!("v{version}"));
        stage.takes(503);
        assert_eq!(stage.news(version), "-");
        stage.after(4);
        assert_eq!(stage.news(version), format!("v{version}"));
        stage.takes(200);
    }
}

#[test]
fn after_a_take_over_it_hears_what_it_lacks_and_need_not_subscribe_again() {
    let mut stage = Stage::watched();
    stage.take_over();
    assert_eq!([1, 2].map(|version| stage.news(version)), ["-", "v2"]);
    assert_eq!(["CSeq", "X-Count"].map(|name| stage.line("alice", name)), ["66 NOTIFY", "65"]);
    stage.take_over();
    assert_eq!(stage.news(2), "v2", "it was on its way");
    // The dead site has granted a refresh, which did not cross.
    let mut stage = Stage::watched();
    stage.after(2800);
    stage.take_over();
    assert_eq!(stage.after(3500), "");
    assert_eq!(stage.refreshes(&[]), "200>alice");
}

#[test]
fn notifies_go_to_where_the_watcher_was_last_heard() {
    for line in [
        ("Contact", "<sip:alice@10.0.0.7>"),
        ("Contact", "<sip:bob@192.0.2.2>"),
        ("Record-Route", "<sip:192.0.2.2;lr>"),
    ] {
        let mut stage = Stage::for_events();
        stage.subscribes(&[line]);
        assert_eq!(stage.news(1), "v1");
        let via = "SIP/2.0/UDP 10.0.0.7;branch=z9hG4bKmoved;received=192.0.2.3";
        assert_eq!(stage.refreshes(&[line, ("Via", via)]), "200>desk");
        assert_eq!(stage.input(Input::News(&News::default())), "NOTIFY>desk");
    }
}

#[test]
fn a_watcher_whose_connection_is_gone_is_told_on_its_next_one() {
    let on = |number| Peer {
        transport: Transport::Tls,
        addr: address("alice"),
        flow: Some(Flow { edge: address("mobile"), connection: vocab::Connection::new(number) }),
    };
    let mut stage = Stage::for_events();
    let request = &stage.first(Method::Subscribe, &[("Contact", "<sip:alice@a.invalid>")]);
    stage.input(Input::Request { request, source: on(1) });
    stage.hears("a", "begin", &[watch()]);
    let ok = stage.responses("?").next().unwrap().clone();
    for (version, source, status) in [(1, on(1), 200), (2, on(1), 430), (2, on(2), 200)] {
        if source == on(2) {
            let request = &with(stage.world.within(Method::Subscribe, &ok), &[("Event", "lamp")]);
            assert_eq!(stage.input(Input::Request { request, source }), "200>?");
        }
        let news = News { name: "lamp:bob".into(), version, body: Body::default() };
        let sent = stage.world.input(Input::News(&news));
        assert_eq!(sent[0].to, Destination::Peer(source));
        stage.note(sent);
        let mut response = response_to(stage.last("?", Method::Notify), "alice", status);
        response.reason = vocab::FLOW_GONE.into();
        stage.input(Input::Response { response: &response, source });
        stage.after(33);
    }
}

#[test]
fn a_resource_that_cannot_be_read_costs_no_subscription() {
    let mut stage = Stage::for_events();
    stage.subscribes(&[]);
    assert_eq!(stage.after(14), "NOTIFY>alice");
    stage.takes(200);
    assert_eq!((stage.after(100), stage.wants()), (String::new(), true));
    assert_eq!(stage.news(1), "v1");
}

#[test]
fn an_application_ends_a_subscription_with_a_reason() {
    let rejected = json!({ "type": "terminate", "reason": "rejected" });
    for (action, reason) in
        [(rejected, "rejected"), (just("end"), "noresource"), (just("wrong"), "probation")]
    {
        let mut stage = Stage::watched();
        let call = stage.questions()[0].call.clone();
        stage.news(2);
        stage.tell("a", &call, "once");
        assert_eq!(stage.hears("a", "told", &[action]), "");
        assert_eq!(stage.takes(200), "NOTIFY>alice");
        let state = stage.line("alice", "Subscription-State");
        assert_eq!(state, format!("terminated;reason={reason}"));
        stage.hears("a", "ended caller application", &[]);
    }
}

proptest::proptest! {
    #![proptest_config(proptest::test_runner::Config::with_cases(48))]

    #[test]
    fn whatever_happens_a_watcher_hears_nothing_older_and_ends_with_the_newest(
        moves in proptest::collection::vec(0..9_u8, 0..40),
    ) {
        let (mut stage, mut newest) = (Stage::watched(), 1);
        for what in moves {
            newest += u64::from(what == 0);
            match what {
                0 | 1 => stage.news(newest),
                2 => stage.news(newest.div_ceil(2)),
                3 => stage.takes(200),
                4 => stage.takes(500),
                5 => stage.refreshes(&[]),
                6 => stage.take_over(),
                _ => stage.after(8),
            };
        }
        for _ in 0..3 {
            stage.takes(200);
            stage.world.now = stage.world.now + secs(300);
            stage.input(Input::Due);
            // As an engine does, which brings news only to a watcher that lacks or wants them.
            if stage.world.call.watching().is_some_and(|it| it.wants || it.version < newest) {
                stage.news(newest);
            }
        }
        let version = |it: &Request| str::from_utf8(it.body.get(1..)?).ok()?.parse().ok();
        let heard: Vec<u64> = stage.requests("alice").filter_map(version).collect();
        let is_gone = stage.world.call.watching().is_none();
        assert!(heard.is_sorted() && (is_gone || heard.last() == Some(&newest)), "{heard:?}");
    }
}
