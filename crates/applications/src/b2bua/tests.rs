//! What the routing table decides, and what is refused.

use servlet::testkit::{self, Bench};
use servlet::{Decision, NextHop, OutboundLeg};
use sip_message::{HeaderName, Method, StatusCode};

use super::{ALLOW, B2bua, Config, Domain, Match, Plan, Route, Table, Uri};

fn hop(port: u16) -> NextHop {
    NextHop::Addr(([192, 0, 2, 9], port).into())
}

fn check(config: Config, uri: &str, expect: Option<NextHop>) {
    let request = testkit::request(Method::Invite, uri);
    let decision = Bench::new().initial(&B2bua::new(config), &request);
    let mut leg = OutboundLeg::new(request.uri.clone());
    leg.next_hop = expect;
    assert_eq!(decision, Decision::BackToBack(leg), "{uri}");
}

#[test]
fn the_first_matching_route_decides() {
    let config = Config {
        routes: vec![
            Route { when: Match::prefix("+49"), next_hop: hop(1), host: None },
            Route { when: Match::Domain("Example.com".into()), next_hop: hop(2), host: None },
        ],
        default_next_hop: Some(hop(3)),
        is_closed: true,
        ..Config::default()
    };
    check(config.clone(), "sip:+4930@example.com", Some(hop(1)));
    check(config.clone(), "sip:bob@EXAMPLE.com", Some(hop(2)));
    check(config, "sip:bob@example.org", Some(hop(3)));
}

/// Whether a route for `prefix` takes a call to `uri`.
fn takes(prefix: &str, uri: &str) -> bool {
    let route = Route { when: Match::prefix(prefix), next_hop: hop(1), host: None };
    let config = Config { routes: vec![route], is_closed: true, ..Config::default() };
    let request = testkit::request(Method::Invite, uri);
    match Bench::new().initial(&B2bua::new(config), &request) {
        Decision::BackToBack(leg) => leg.next_hop == Some(hop(1)),
        Decision::Respond(_) | Decision::Defer => false,
    }
}

#[test]
fn a_prefix_is_what_is_dialled_however_it_is_written() {
    for (prefix, uri) in [
        // belledonne-communications/linphone-android#662: `*21#` is sent as `*21%23`.
        ("*21#", "sip:*21%23@example.com"),
        ("*21%23", "sip:*21%2330@example.com"),
        ("*21#", "sip:%2A21%23@example.com"),
        ("+4930", "tel:+49-(30)-1234"),
        ("+4930", "tel:+49(0)30-1234"),
        ("+4930", "sip:+49-30-1234@example.com"),
        ("+49 30", "sip:+49%2030%201234@example.com"),
        ("+49-30", "sip:0049301234@example.com"),
        ("42-", "sip:42-1@example.com"),
        ("0", "sip:0044@example.com"),
        ("+4930", "TEL:+49.30.1234;isub=1"),
        ("*21#", "tel:*21%23;phone-context=example.com"),
        ("+4930", "sip:+49-30-1234;npdi@example.com;user=phone"),
    ] {
        assert!(takes(prefix, uri), "{prefix} {uri}");
    }
    for (prefix, uri) in [
        ("42-", "sip:421@example.com"),
        ("+4931", "tel:+49301234"),
        ("+4930", "tel:30;phone-context=+4930"),
        ("+49", "urn:service:sos"),
        ("", "sip:example.com"),
    ] {
        assert!(!takes(prefix, uri), "{prefix} {uri}");
    }
}

#[test]
fn a_route_writes_the_host_that_its_next_hop_wants() {
    for (host, uri, expect) in [
        ("carrier.example", "sip:+4930@192.0.2.1:5070", "sip:+4930@carrier.example"),
        (
            "carrier.example:5062",
            "sip:*21%23:pw@old.example;transport=tcp;maddr=10.0.0.1;user=phone",
            "sip:*21%23:pw@carrier.example:5062;user=phone",
        ),
        ("[2001:db8::1]", "sips:old.example", "sips:[2001:db8::1]"),
        ("carrier.example", "tel:+49-(30)-12", "sip:+493012@carrier.example;user=phone"),
        (
            "carrier.example",
            "tel:7042;phone-context=a-b.example",
            "sip:7042;phone-context=a-b.example@carrier.example;user=phone",
        ),
        (
            "carrier.example",
            "tel:*21#;phone-context=+1",
            "sip:*21%23;phone-context=+1@carrier.example;user=phone",
        ),
        ("carrier.example", "urn:service:sos", "urn:service:sos"),
    ] {
        let host = Domain::read(host);
        assert!(host.is_some());
        let config = Config {
            default_next_hop: Some(hop(1)),
            default_host: host.clone(),
            ..Config::default()
        };
        let request = testkit::request(Method::Invite, uri);
        let Decision::BackToBack(leg) = Bench::new().initial(&B2bua::new(config), &request) else {
            panic!("{uri} is refused");
        };
        assert_eq!(leg.target.to_string(), expect, "{uri}");
        let route = Route { when: Match::prefix("+49"), next_hop: hop(2), host };
        let config =
            Config { routes: vec![route], default_next_hop: Some(hop(1)), ..Config::default() };
        let Decision::BackToBack(leg) = Bench::new().initial(&B2bua::new(config), &request) else {
            panic!("{uri} is refused");
        };
        let is_routed = leg.next_hop == Some(hop(2));
        assert_eq!(leg.target.to_string(), if is_routed { expect } else { uri });
    }
}

#[test]
fn a_domain_is_a_host_and_maybe_a_port() {
    for text in ["example.com", "EXAMPLE.com:5062", "192.0.2.1", "[2001:db8::1]:5060"] {
        assert!(Domain::read(text).is_some(), "{text}");
    }
    for text in ["", "a@example.com", "example.com;lr", "sip:example.com", "example.com:0", "a b"] {
        assert_eq!(Domain::read(text), None, "{text}");
    }
}

#[test]
fn without_a_route_the_target_decides_unless_closed() {
    check(Config::default(), "sip:bob@example.org", None);
    let closed = Config { is_closed: true, ..Config::default() };
    let request = testkit::request(Method::Invite, "sip:bob@example.org");
    match Bench::new().initial(&B2bua::new(closed), &request) {
        Decision::Respond(reply) => assert_eq!(reply.status, StatusCode::NOT_FOUND),
        other => panic!("{other:?}"),
    }
}

#[test]
fn methods_outside_a_dialog_get_their_answer() {
    let cases = [
        (Method::Options, StatusCode::OK),
        (Method::Register, StatusCode::METHOD_NOT_ALLOWED),
        (Method::Subscribe, StatusCode::METHOD_NOT_ALLOWED),
        (Method::Message, StatusCode::METHOD_NOT_ALLOWED),
        (Method::parse(b"NEWMETHOD"), StatusCode::NOT_IMPLEMENTED),
    ];
    for (method, status) in cases {
        let request = testkit::request(method, "sip:us@example.com");
        match Bench::new().initial(&B2bua::default(), &request) {
            Decision::Respond(reply) => {
                assert_eq!(reply.status, status);
                let allowed = match request.method {
                    Method::Message => ALLOW.replace(" MESSAGE,", ""),
                    _ => ALLOW.into(),
                };
                assert_eq!(reply.headers.get(&HeaderName::Allow), Some(&allowed.into()));
            }
            other => panic!("{other:?}"),
        }
    }
}

#[test]
fn with_a_country_the_spelling_chooses_no_route() {
    let found = |plan| {
        let table = Table::new(["+4940", "0", "00", "+"].map(Match::prefix), plan);
        let find = |user| table.find(&Uri::sip(Some(user), "d", None)).unwrap();
        ["+49401", "0049401", "0401", "+49301", "0301", "+441", "00441"].map(find)
    };
    assert_eq!(found(Plan::of("DE").unwrap()), [0, 0, 0, 1, 1, 2, 2]);
    assert_eq!(found(Plan::default()), [0, 1, 1, 3, 1, 3, 1]);
}

#[test]
fn only_with_a_country_a_number_leaves_without_its_separators() {
    for (uri, plain) in [
        ("sip:+49%20(0)30-1;isub=1-2@d;user=phone", "sip:+49301;isub=1-2@d;user=phone"),
        ("tel:(030)1", "tel:0301"),
        ("sip:42-100@d", "sip:42-100@d"),
    ] {
        for (plan, sent) in [(Plan::of("DE").unwrap(), plain), (Plan::default(), uri)] {
            let b2bua = B2bua::new(Config { plan, ..Config::default() });
            let decision = Bench::new().initial(&b2bua, &testkit::request(Method::Invite, uri));
            assert_eq!(decision, Decision::BackToBack(OutboundLeg::new(sent.parse().unwrap())));
        }
    }
}
