//! Who may call whom, and under which name.

use super::*;

const CLAIMS: &str = "P-Asserted-Identity: <sip:boss@d.test>\nDiversion: <sip:boss@d.test>\n\
                      Route: <sip:d.test;lr>, <sip:boss.test;lr>\n";

#[test]
fn h45_h51_whatever_a_phone_begins_passes_under_its_proven_name() {
    let mut office = Office::new(config());
    for method in ["INVITE", "MESSAGE", "SUBSCRIBE", "PUBLISH", "OPTIONS", "ANY"] {
        for from in [DESK, SBC] {
            let text = office.request(&format!("{method} sip:bob@d.test"), "alice") + CLAIMS;
            let text = text + "Proxy-Authorization: Digest realm=\"carrier\"\n";
            assert_eq!(office.send_as(from, &text, "alice", RIGHT), PASSES);
            assert!(office.shows("P-Asserted-Identity: <sip:alice@d.test>"));
            assert!(!office.shows("boss") && !office.shows("nonce") && office.shows("carrier"));
        }
    }
}

#[test]
fn a_from_of_another_is_refused_or_corrected() {
    for (wrong_from, status) in [(WrongFrom::Refused, 403), (WrongFrom::Corrected, PASSES)] {
        let mut office = Office::new(Config { wrong_from, ..config() });
        for (from, status, shown) in [
            ("Boss <sip:bob@d.test>", status, "From: <sip:alice@d.test>;tag=1"),
            ("<sip:alice@bank.test>", status, "From: <sip:alice@d.test>;tag=1"),
            ("<sip:alice@192.0.2.1>", PASSES, "From: <sip:alice@d.test>;tag=1"),
            ("<sip:anonymous@anonymous.invalid>", PASSES, "Privacy: id"),
        ] {
            let text = office.request("INVITE sip:030123@d.test", "alice");
            let text = text.replacen("<sip:alice@d.test>", from, 1);
            assert_eq!(office.send_as(DESK, &text, "alice", RIGHT), status, "{from}");
            assert!(status != PASSES || office.shows(shown), "{from}");
        }
    }
}

#[test]
fn a_user_reaches_the_routes_with_listed_numbers_alone() {
    let mut office = Office::new(Config { internal: vec!["77777".into()], ..config() });
    // Whether it is kept from the routes, if it passes.
    for (user, uri, is_barred) in [
        ("alice", "sip:030123@d.test", Some(false)),
        ("alice", "tel:030123", Some(false)),
        ("alice", "sip:bob@d.test", Some(true)),
        ("alice", "sip:*97@d.test", Some(true)),
        ("alice", "sip:77777@d.test", Some(true)),
        ("alice", "sip:5550100@d.test", Some(true)),
        ("alice", "sip:5550101@d.test", None),
        ("alice", "sip:0044201@d.test", None),
        ("bob", "sip:0044201@d.test", Some(false)),
        ("bob", "sip:carol@other.test", None),
        ("bob", "sip:030123@d.test;maddr=192.0.2.9", None),
    ] {
        let text = office.request(&format!("INVITE {uri}"), user);
        let passes = office.send_as(DESK, &text, user, RIGHT) == PASSES;
        assert_eq!(passes.then(|| office.identity().is_barred), is_barred, "{uri}");
    }
    assert_eq!((office.stats.proven_sha256, office.stats.barred), (11, 4));
}

#[test]
fn a_peer_is_believed_and_dials_what_its_list_says() {
    let mut listed = config();
    let mut peers = listed.peers.to_vec();
    peers[1].dial = Some(vec!["030".into()]);
    listed.peers = Peers::from_iter(peers);
    let alone = Config { domains: Vec::new(), ..config() };
    let closed = Config { is_for_peers_only: true, ..alone.clone() };
    for (config, is_barred, stranger) in
        [(config(), true, 407), (listed, false, 407), (alone, false, PASSES), (closed, false, 403)]
    {
        let mut office = Office::new(config);
        let text = office.request("INVITE sip:030123@d.test", "alice") + CLAIMS;
        assert_eq!(office.send(TRUNK, &text), PASSES);
        let identity = office.identity();
        assert_eq!((identity.uri(), identity.is_proven), (Some("sip:boss@d.test"), false));
        assert_eq!((identity.peer.as_deref(), identity.is_barred), (Some("trunk"), is_barred));
        assert_eq!(office.send(ABROAD, &text), stranger);
        assert!(stranger != PASSES || !office.shows("boss@"));
    }
}

#[test]
fn h53_a_transfer_goes_where_its_user_may_dial() {
    let mut office = Office::new(config());
    let mut refer = |to: &str| {
        let text =
            office.request("REFER sip:d.test", "alice").replace("\nCall-ID", ";tag=2\nCall-ID");
        format!("{text}Refer-To: <{to}>\n")
    };
    let [colleague, abroad, attended, two] = [
        "sip:bob@d.test",
        "tel:+44201",
        "sip:+44201@d.test:5070?Replaces=c",
        "sip:b@d.test>,<tel:1",
    ]
    .map(&mut refer);
    assert_eq!([&colleague, &two].map(|text| office.send(DESK, text)), [PASSES, 400]);
    assert_eq!(["alice", "bob"].map(|it| office.send_as(DESK, &abroad, it, RIGHT)), [403, PASSES]);
    assert_eq!(office.send(TRUNK, &abroad), PASSES);
    assert_eq!(office.send_as(DESK, &attended, "alice", RIGHT), PASSES);
    assert!(office.shows("Refer-To: <sip:d.test:5070?Replaces=c>"));
}

#[test]
fn an_emergency_call_needs_no_login_and_strangers_have_a_bound() {
    let mut office = Office::new(config());
    office.register(DESK, "alice", RIGHT);
    for uri in ["urn:service:sos.fire", "sip:112@other.test;maddr=192.0.2.9"] {
        let text = office.request(&format!("INVITE {uri}"), "alice") + CLAIMS;
        assert_eq!([office.send(ABROAD, &text), office.send(ABROAD, &text)], [PASSES; 2]);
        assert!(office.shows("INVITE sip:112@d.test SIP") && !office.shows("boss"));
        assert!(!office.shows("P-Asserted-Identity"));
    }
    let text = office.request("INVITE tel:911", "bob");
    assert_eq!(office.send_as(ABROAD, &text, "bob", RIGHT), PASSES, "beyond it, users log in");
    office.users = None;
    for (from, user) in [(TRUNK, "x"), (SBC, "x"), (DESK, "anonymous"), (NEXT_DESK, "alice")] {
        let text = office.request("INVITE sip:112@d.test", user) + "Privacy: user\n";
        assert_eq!(office.send(from, &text), PASSES);
        let it = office.identity();
        assert!(it.is_emergency && !it.is_barred && !it.is_proven && !it.is_withheld);
    }
    assert!(office.shows("P-Asserted-Identity: <sip:alice@d.test>"));
    let longer = office.request("INVITE sip:1120@d.test", "alice");
    assert_eq!(office.send(DESK, &longer), 407);
    office.after(60);
    assert_eq!(office.send(ABROAD, &text), PASSES);
}

#[test]
fn an_emergency_call_is_routed_in_the_domain_of_its_caller() {
    let mut office = Office::new(Config { edge: Some("sip.test".into()), ..config() });
    let register = office.request("REGISTER sip:d.test", "alice").replace("d.test", "e.test");
    assert_eq!(office.send_as(DESK, &register, "alice", RIGHT), PASSES);
    for (source, from, uri, domain) in [
        (DESK, "alice@e.test", "urn:service:sos", "e.test"),
        (DESK, "alice@e.test", "tel:112", "e.test"),
        (DESK, "alice@e.test", "sip:112@sip.test", "e.test"),
        (DESK, "alice@e.test", "sip:112@d.test", "e.test"),
        (DESK, "anonymous@anonymous.invalid", "tel:112", "e.test"),
        (NEXT_DESK, "bob@d.test", "tel:112", "d.test"),
        (TRUNK, "bob@e.test", "urn:service:sos", "e.test"),
        (ABROAD, "bob@e.test", "tel:112", "e.test"),
        (ABROAD, "bob@other.test", "tel:112", "d.test"),
    ] {
        let text = office.request(&format!("INVITE {uri}"), "x").replacen("x@d.test", from, 1);
        assert_eq!(office.send(source, &text), PASSES);
        assert!(office.shows(&format!("INVITE sip:112@{domain} SIP")), "{from} dials {uri}");
    }
}

#[test]
fn the_port_tells_who_makes_an_anonymous_emergency_call() {
    let mut office = Office::new(config());
    let register = office.request("REGISTER sip:d.test", "alice").replace("d.test", "e.test");
    assert_eq!(office.send_as(DESK, &register, "alice", RIGHT), PASSES);
    office.register(NEXT_DESK, "bob", RIGHT);
    let text = office.request("INVITE tel:112", "x").replacen("x@d.test", "anonymous@x.test", 1);
    assert_eq!(office.send(DESK, &text), PASSES);
    assert!(office.shows("INVITE sip:112@e.test") && office.shows("Identity: <sip:alice@e.test>"));
}

#[test]
fn a_caller_is_located_by_an_extension_and_without_a_registration() {
    let bob = crate::Name { name: "bob".into(), domain: "d.test".into() };
    let places = [("+4930100", Vec::new()), ("+4940200", vec![bob])];
    let locations = places.map(|(number, users)| crate::Location {
        number: number.into(),
        users,
        networks: Vec::new(),
    });
    let mut office = Office::new(Config { locations: locations.into(), ..config() });
    office.register(DESK, "bob", RIGHT);
    for (source, user, asserted) in [
        (DESK, "77", "<tel:+4940200>, <sip:bob@d.test>"),
        (ABROAD, "bob", "<tel:+4940200>\r"),
        (ABROAD, "alice", "<tel:+4930100>\r"),
    ] {
        let text = office.request("INVITE tel:112", user);
        assert_eq!(office.send(source, &text), PASSES);
        assert!(office.shows(&format!("P-Asserted-Identity: {asserted}")), "{user}");
    }
    let text = office.request("INVITE tel:112", "bob");
    assert_eq!(office.send(TRUNK, &text), PASSES);
    assert!(!office.shows("tel:+49"), "a PBX keeps its own number");
}

#[test]
fn the_phone_of_an_erased_tenant_is_a_stranger_to_the_next_one() {
    let tenant = std::sync::Arc::new(Config {
        domains: vec!["d.test".into()],
        tenant: Some("d.test".into()),
        emergency_strangers_per_minute: 0,
        ..config()
    });
    let mut office = Office::new(Config { domains: vec!["e.test".into()], ..config() });
    office.stage.set_tenant("d.test", Some(tenant.clone()));
    office.register(DESK, "alice", RIGHT);
    let text = office.request("INVITE tel:112", "alice");
    assert_eq!(office.send(DESK, &text), PASSES);
    office.stage.set_tenant("d.test", None);
    office.stage.set_tenant("d.test", Some(tenant));
    assert_eq!(office.send(DESK, &text), 407);
}

#[test]
fn a_barred_number_reaches_the_trunk_in_no_other_place() {
    let home_prefixes = vec!["0".into(), "!118".into()];
    let mut office = Office::new(Config { home_prefixes, ..config() });
    for (to, shown) in [("0044201", "030123"), ("0044201;x", "030123"), ("11", "11")] {
        let text = office.request("INVITE sip:030123@d.test", "alice");
        let text = text.replace("To: <sip:alice", &format!("To: <sip:{to}"));
        assert_eq!(office.send_as(DESK, &text, "alice", RIGHT), PASSES);
        assert!(office.shows(&format!("To: <sip:{shown}@d.test>")), "{to}");
    }
    let text = office.request("INVITE sip:030123@d.test;rn=+44201", "alice");
    assert_eq!(office.send_as(DESK, &text, "alice", RIGHT), 403);
    for (number, status) in [("1188", 403), ("700", PASSES)] {
        let text = office.request("REFER sip:d.test", "alice");
        let text = text.replace("\nCall-ID", &format!(";tag=2\nr: <tel:{number}>\nCall-ID"));
        assert_eq!(office.send_as(DESK, &text, "alice", RIGHT), status, "{number}");
    }
}

fn with_numbers_of_a_country() -> Office {
    let emergency_of_country = ["999", "77", "88"].map(String::from).into();
    Office::new(Config { emergency_of_country, internal: vec!["88".into()], ..config() })
}

#[test]
fn a_number_of_the_country_is_an_emergency_for_all_but_strangers() {
    let mut office = with_numbers_of_a_country();
    office.register(DESK, "alice", RIGHT);
    let text = office.request("INVITE sip:999@d.test", "alice");
    assert_eq!(office.send(ABROAD, &text), 407);
    assert_eq!(office.send_as(ABROAD, &text, "alice", RIGHT), PASSES);
    assert!(office.identity().is_emergency);
    for source in [DESK, TRUNK] {
        assert_eq!(office.send(source, &text), PASSES);
        assert!(office.identity().is_emergency && !office.identity().is_barred);
    }
}

#[test]
fn an_emergency_call_waits_two_seconds_for_a_slow_record_before_it_is_challenged() {
    for (seconds, status) in [(1, PASSES), (3, 407)] {
        let mut office = with_numbers_of_a_country();
        office.late_record_at = Some(office.now + Duration::from_secs(seconds));
        let text = office.request("INVITE sip:999@d.test", "bob");
        assert_eq!(office.send(DESK, &text), status);
        assert_eq!(office.shows("<sip:bob@d.test>, <tel:+4930777>"), status == PASSES);
    }
}

#[test]
fn a_number_of_the_country_needs_no_directory() {
    let mut office = with_numbers_of_a_country();
    office.register(DESK, "alice", RIGHT);
    office.users = None;
    let dialled_at = office.now;
    let text = office.request("INVITE tel:999", "alice");
    assert_eq!(office.send(DESK, &text), PASSES);
    assert!(office.identity().is_emergency);
    assert!(office.now.since(dialled_at) < Duration::from_millis(300));
}

#[test]
fn an_extension_keeps_a_number_of_the_country_but_no_listed_one() {
    let mut office = with_numbers_of_a_country();
    office.users = Some(vec!["alice", "bob", "999", "112"]);
    office.register(DESK, "alice", RIGHT);
    for number in ["999", "77", "88"] {
        let text = office.request(&format!("INVITE sip:{number}@d.test"), "alice");
        assert_eq!(office.send_as(DESK, &text, "alice", RIGHT), PASSES);
        assert!(!office.identity().is_emergency, "{number}");
    }
    office.users = Some(vec!["alice", "112"]);
    office.after(2);
    for number in ["112", "999"] {
        let text = office.request(&format!("INVITE sip:{number}@d.test"), "alice");
        assert_eq!(office.send(DESK, &text), PASSES);
        assert!(office.identity().is_emergency, "{number}");
    }
    let foreign = office.request("INVITE sip:999@other.test", "alice");
    assert_eq!(office.send_as(DESK, &foreign, "alice", RIGHT), 403);
}
