//! Tests of `[[trunk]]`: its mistakes, and the route, peer and account that a trunk results in.

use ::applications::b2bua::TrunkDomains;
use call::trunk::{Carrier, Realms};
use vocab::Instant;

use super::*;

#[test]
fn trunks_that_cannot_work_are_told() {
    let more = "[[trunk]]\nname = 'a'\ndomain = 'sip:c.test'\nregister = true\nexpires_s = 0\n\
                number = '030 x'\nnumbers = { alice = '+49301' }\nfrom = ['c.test']\n\
                [[trunk]]\nname = 'a'\ndomain = 'c.test'\nto = []\nuser = 'me@c.test'\n\
                password_file = 'no-such-file'\nbulk = true\n";
    check_golden("trunk", &(whole() + more), None);
}

#[test]
fn a_trunk_is_a_route_a_peer_and_an_account() {
    let scratch = Scratch::new("trunk");
    let file = scratch.write("carrier.password", "\u{feff}sesame\r\n");
    let text = r#"
[[trunk]]
name = "carrier"
domain = "sip.carrier.example"
transport = "tls"
user = "acme"
password_file = "carrier.password"
register = true
number = "+4930123450"
numbers = { bob = "+4930123457" }
"#;
    let office = r#"
site = { id = 1, data_dir = "data" }
sip = { listen = "0.0.0.0:5060", advertise = "pbx.example.com:5060" }
registrar = { domains = ["pbx.example.com"] }
user = [{ name = "alice", password = "change-me-1" }, { name = "bob", password = "change-me-2" }]
ring = { numbers = { "+4930123456" = "alice" } }
b2bua = { next_hop = "carrier" }"#;
    let text = format!("{office}{text}").replace("\"carrier.password\"", &format!("{file:?}"));
    let (config, _) = parse("trunk.toml", &text, None).expect("it can start");
    assert!(!format!("{config:?}").contains("sesame"));
    let name = &config.trunk[0].name;
    let domain = config.trunks.view(&config.office()).domain_of(name).expect("routes know it");
    assert_eq!(domain.to_string(), "sip.carrier.example");
    assert_eq!(crate::cores::hops(&config)[0].hops.len(), 1);
    let trunk = config.trunk[0].resolved(&config).expect("it was checked");
    assert_eq!(trunk.numbers.values().collect::<Vec<_>>(), ["+4930123456", "+4930123457"]);

    let peers = crate::sections::admission::resolved(&config.office()).expect("it has users").peers;
    let (carrier, address) = (&config.trunk[0].carrier, SocketAddr::from(([192, 0, 2, 7], 40_000)));
    for (seconds, is_found, counts) in [
        (0, false, false),
        (0, true, true),
        (1, false, true),
        (3_600, false, true),
        (3_601, false, false),
    ] {
        let now = Instant::default() + Duration::from_secs(seconds);
        config.trunks.note_addresses(name, now, is_found.then_some(address.ip()).as_slice());
        assert_eq!((peers.at(address).is_some(), carrier.is_at(address)), (counts, counts));
    }
}

#[test]
fn the_servers_of_a_trunk_keep_their_order_and_weights_and_get_its_transport() {
    let more = "[[trunk]]\nname = 'a'\ndomain = 'c.test'\ntransport = 'tls'\nwatch_s = 7\n\
                to = [{ at = 'two.test:5071', weight = 2 }, { at = 'one.test', weight = 0 }]\n";
    let (config, _) = parse("site.toml", &(whole() + more), None).expect("it can start");
    let group = crate::cores::hops(&config).remove(0);
    let hops: Vec<_> = group.hops.iter().map(|hop| (hop.at.to_string(), hop.weight)).collect();
    let expected = [("two.test:5071;transport=tls", 2), ("one.test;transport=tls", 0)];
    assert_eq!(hops, expected.map(|(at, weight)| (at.to_owned(), Some(weight))));
    assert_eq!(group.watch_every, Some(Duration::from_secs(7)));
}

#[test]
fn a_host_that_hides_the_domain_of_a_trunk_gets_a_warning() {
    let secret = "0123456789abcdef".repeat(4);
    for (host, warns) in [("host = 'old.test'", true), ("host = 'C.test'", false), ("", false)] {
        let text = format!(
            "site = {{ id = 1, data_dir = 'data', secret = '{secret}' }}\n\
             sip = {{ listen = '127.0.0.1:5060', advertise = '127.0.0.1:5060' }}\n\
             trunk = [{{ name = 'a', domain = 'c.test' }}]\n[b2bua]\nnext_hop = 'a'\n{host}\n"
        );
        let (_, warnings) = parse("site.toml", &text, None).expect("it can start");
        assert_eq!(warnings.iter().any(|it| it.to_string().contains("not to its domain")), warns);
    }
}

#[test]
fn each_server_of_a_trunk_has_its_own_realms_unless_one_is_configured() {
    let (one, other) = ([192, 0, 2, 1].into(), [192, 0, 2, 2].into());
    let carrier =
        |realm| crate::sections::trunk::carrier::Carrier::new("me".into(), realm, Vec::new());
    let (learning, configured) = (carrier(None), carrier(Some("c.test".into())));
    for carrier in [&learning, &learning, &configured] {
        carrier.learn_realm(one, "asterisk");
    }
    assert_eq!(learning.realms_of(one), Realms::Learned(vec!["asterisk".into()]));
    assert_eq!(learning.realms_of(other), Realms::Learned(Vec::new()));
    assert_eq!(configured.realms_of(one), Realms::Configured("c.test".into()));
}

#[test]
fn a_trunk_needs_tls_from_its_carrier_if_all_its_servers_are_reached_over_tls() {
    for (keys, expected) in [
        ("transport = 'tls'", true),
        ("to = ['one.test;transport=tls']", true),
        ("transport = 'tls'\nto = ['one.test', 'two.test;transport=udp']", false),
        ("", false),
    ] {
        let text = format!("{}[[trunk]]\nname = 'a'\ndomain = 'c.test'\n{keys}\n", whole());
        let (config, _) = parse("site.toml", &text, None).expect("it can start");
        let rules = crate::sections::admission::resolved(&config.office()).expect("it has a peer");
        let peer = rules.peers.named("a").expect("the trunk is a peer");
        assert_eq!(peer.trunk.as_ref().map(|trunk| trunk.needs_tls), Some(expected), "{keys}");
    }
}
