//! Which region a request belongs to, and which patterns cannot stand side by side.

use super::*;

fn pattern(text: &str) -> Pattern {
    let read = Pattern::numbers(text).or_else(|| Pattern::network(text));
    read.or_else(|| Pattern::domain(text)).expect("the test wrote it")
}

/// The region of a request, among regions in either order.
fn region(start: &str, from: &str, to: &str, source: &str) -> String {
    let mut regions = [
        ("east", "east.example 1000-1999 +4930 10.0.0.0/8"),
        ("west", "West.Example 2000-2999 1500-1599 +49305 10.2.0.0/16 2001:db8::/32"),
    ]
    .map(|(name, patterns)| Region {
        name: name.into(),
        home: SiteId(1),
        plan: Plan::default(),
        patterns: patterns.split(' ').map(pattern).collect(),
    });
    let text = format!("{start} SIP/2.0\r\nf: {from};tag=1\r\nTo: {to}\r\nCall-ID: 1\r\n\r\n");
    let (source, scan) = (source.parse().expect("an address"), Scan::of(text.as_bytes()));
    let found = of_request(&regions, source, &scan).cloned();
    regions.reverse();
    assert_eq!(of_request(&regions, source, &scan), found.as_ref(), "the order has counted");
    found.map(|region| region.name).unwrap_or_default()
}

#[test]
fn all_that_concerns_a_subscriber_has_its_region_wherever_it_comes_from() {
    for user in ["sip:2001@east.example", "sip:bob@WEST.example.", "sip:+49305123@other.example"] {
        let (own, source) = (format!("\"A; b\" <{user}>"), "10.1.0.1");
        let carrier = "<sip:+4930111@carrier.example>";
        assert_eq!(region("REGISTER sip:east.example", carrier, &own, source), "west", "{user}");
        for method in ["INVITE", "CANCEL", "MESSAGE", "SUBSCRIBE", "PUBLISH"] {
            for caller in [carrier, "<sip:1001@east.example>", "sip:ann@east.example", &own] {
                let found = region(&format!("{method} {user}"), caller, &own, source);
                assert_eq!(found, "west", "{method} from {caller} to {user}");
            }
        }
        let (_, domain) = user.split_once('@').expect("it has one");
        let outside = format!("sip:+1555@{domain}");
        assert_eq!(region(&format!("INVITE {outside}"), &own, &outside, source), "west", "{user}");
    }
}

#[test]
fn numbers_are_found_in_every_spelling_and_the_narrowest_pattern_counts() {
    for (uri, expected) in [
        ("sip:1000@x", "east"),
        ("sip:1999@x", "east"),
        ("sip:1500@x", "west"),
        ("sip:0999@x", ""),
        ("sip:10000@x", ""),
        ("sip:1a00@x", ""),
        ("sip:4930123@x", ""),
        ("sip:%2B4930123@x", "east"),
        ("sip:+49-30-5(1);npdi@x;user=phone", "west"),
        ("TEL:+49.30.123;ext=5", "east"),
        ("sip:+4930123456789012345678901234567890123@x", ""),
        ("urn:service:sos", ""),
        ("sip:", ""),
    ] {
        let found = region(&format!("INVITE {uri}"), "sip:a@y", "sip:b@y", "192.0.2.1");
        assert_eq!(found, expected, "{uri}");
    }
    let to_account = region("INVITE sip:acme@east.example", "sip:a@y", "<tel:2001>", "192.0.2.1");
    assert_eq!(to_account, "west");
}

#[test]
fn the_network_counts_where_no_address_names_a_region() {
    for (source, expected) in [
        ("10.1.0.1", "east"),
        ("10.2.0.1", "west"),
        ("::ffff:10.2.0.1", "west"),
        ("2001:db8::7", "west"),
        ("192.0.2.1", ""),
    ] {
        for start in ["REGISTER sip:x", "INVITE sip:b@x"] {
            assert_eq!(region(start, "<broken", "sip:b@x", source), expected, "{source}");
        }
    }
}

#[test]
fn patterns_are_rivals_when_they_meet_and_neither_is_narrower() {
    for (one, other, expected) in [
        ("10.1.0.0/16", "10.1.2.3/16", true),
        ("10.1.0.0/16", "10.0.0.0/8", false),
        ("a.example", "A.example.", true),
        ("a.example", "b.a.example", false),
        ("+49", "+49", true),
        ("+49", "+4930", false),
        ("100-199", "199-250", true),
        ("100-199", "200-250", false),
        ("100-199", "100-150", false),
        ("100-199", "1500-2500", false),
        ("1", "100-199", false),
        ("1", "100-200", true),
        ("15", "100-199", true),
        ("1500", "100-199", false),
        ("+1", "000-999", false),
    ] {
        let (one, other) = (pattern(one), pattern(other));
        assert_eq!([one.rivals(&other), other.rivals(&one)], [expected; 2], "{one}, {other}");
    }
}

#[test]
fn what_is_no_pattern_is_refused() {
    for text in ["", "+", "49*", "100..199", "+4930-123", "200-100", "+10-999", "1-2-3"] {
        assert_eq!(Pattern::numbers(text), None, "{text}");
    }
    for text in ["", "sip:a.example", "a@b.example", "a.example:5060", "*.example", "a b"] {
        assert_eq!(Pattern::domain(text), None, "{text}");
    }
    for text in ["", "10.0.0.0/33", "10.0.0.1:5060", "a.example"] {
        assert_eq!(Pattern::network(text), None, "{text}");
    }
}

#[test]
fn with_a_country_a_region_has_its_numbers_in_every_spelling() {
    let plan = Plan::of("DE").expect("it is listed");
    let patterns = ["(030)", "040 100 \u{2013} 040 199"].map(|it| pattern(it).international(plan));
    let patterns = patterns.into_iter().flatten().collect();
    let regions = [Region { name: "north".into(), home: SiteId(1), patterns, plan }];
    let has = |number| {
        let text = format!("INVITE sip:{number}@d SIP/2.0\r\nCall-ID: 1\r\n\r\n");
        of_request(&regions, [192, 0, 2, 1].into(), &Scan::of(text.as_bytes())).is_some()
    };
    assert_eq!(["0301", "+49301", "004940150", "040200"].map(has), [true, true, true, false]);
}
