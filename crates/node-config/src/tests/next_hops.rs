//! Tests of the valid and invalid values of `next_hop`, and of finding a node that is its own next
//! hop.

use ::applications::b2bua::Domain;
use servlet::NextHop;
use sip_message::Host;

use super::*;
use crate::cores::Family;

/// The whole configuration with other words in `[b2bua]`, and `more` at its end.
fn with(b2bua: &str, more: &str) -> String {
    let text = whole();
    let (before, after) = text.split_once("[b2bua]\n").unwrap();
    let (_, after) = after.split_once("[sites]\n").unwrap();
    format!("{before}[b2bua]\n{b2bua}\n[sites]\n{after}{more}")
}

const CARRIER: &str = "[[next_hops]]\nname = \"carrier\"\nwatch_s = 5\n\
                       to = [{ at = \"a.example:5060\", weight = 2 }, \"10.0.0.2:5062\"]\n";

fn named(name: &str) -> NextHop {
    NextHop::Host { host: Host::Name(name.to_owned().into()), port: 5060 }
}

#[test]
fn a_next_hop_is_an_address_a_list_or_a_group() {
    let text = with(
        "next_hop = [\"10.0.0.7:5060\", \"b.example:5070\"]\nhost = \"carrier.example\"\n\
         routes = [{ user_prefix = \"*21%23\", next_hop = \"carrier\" }, \
         { domain = \"x.example\", next_hop = \"c.example:5060\", host = \"y.example:1\" }]",
        CARRIER,
    );
    let (config, _) = parse("site.toml", &text, None).unwrap();
    let list = "10.0.0.7:5060,b.example:5070";
    let groups = crate::cores::hops(&config);
    let told: Vec<_> = groups
        .iter()
        .map(|group| {
            let hops =
                group.hops.iter().map(|hop| (hop.at.to_string(), hop.weight)).collect::<Vec<_>>();
            (&group.name[..], hops, group.watch_every)
        })
        .collect();
    let hop = |label: &str, weight| (label.to_owned(), weight);
    let carrier = vec![hop("a.example:5060", Some(2)), hop("10.0.0.2:5062", None)];
    let plain = vec![hop("10.0.0.7:5060", None), hop("b.example:5070", None)];
    let seconds = |seconds| Some(Duration::from_secs(seconds));
    let expect = [(&b"carrier"[..], carrier, seconds(5)), (list.as_bytes(), plain, seconds(2))];
    assert_eq!(told, expect);
    let b2bua = crate::cores::b2bua_config(config.b2bua.as_ref().unwrap());
    assert_eq!(b2bua.default_next_hop, Some(named(list)));
    assert_eq!(b2bua.default_host, Domain::read("carrier.example"));
    assert_eq!(b2bua.routes[0].next_hop, named("carrier"));
    assert_eq!(b2bua.routes[0].when, ::applications::b2bua::Match::UserPrefix("*21#".into()));
    assert_eq!(b2bua.routes[1].next_hop, named("c.example"));
    assert_eq!(b2bua.routes[1].host, Domain::read("y.example:1"));
}

#[test]
fn next_hops_that_cannot_be_are_told() {
    let wrong = with(
        "next_hop = [\"10.0.0.7:5060\", \"10.0.0.7:5060\", \"b.example:\"]\nhost = \"sip:x\"\n\
         routes = [{ user_prefix = \"+49\", next_hop = \"carier\", host = \"a@b\" },\n\
         { user_prefix = \"+48\", next_hop = [] }]",
        CARRIER,
    );
    check_golden("next_hops_wrong", &wrong, None);
    let groups = "[[next_hops]]\nname = \"a.b\"\nto = []\n\
                  [[next_hops]]\nname = \"two\"\nwatch_s = 4000\n\
                  to = [{ at = \"10.0.0.7:5060\", weight = 0 }]\n\
                  [[next_hops]]\nname = \"two\"\nto = [{ at = \"10.0.0.7:1\", weight = 70000 }]\n";
    check_golden("next_hops_groups", &with("host = \"x.example\"", groups), None);
    let typo = CARRIER.replace("weight", "wieght");
    check_golden("next_hops_mistyped", &with("next_hop = \"carrier\"", &typo), None);
}

#[test]
fn a_node_that_is_its_own_next_hop_is_found() {
    let own = |b2bua: &str, more: &str| with(b2bua, more);
    check_golden("next_hops_itself", &own("next_hop = \"127.0.0.1:5060\"", ""), None);
    let look_up = |host: &str, port: u16| match host {
        "edge.example" => vec![([127, 0, 0, 1], port).into()],
        _ => crate::sections::next_hops::literal(host, port),
    };
    let found =
        |text: &str| match examine_text("site.toml", text, None, &Compiled::default(), &look_up) {
            Ok(_) => Vec::new(),
            Err(mistakes) => mistakes.into_iter().map(|mistake| mistake.line).collect(),
        };
    let group = "[[next_hops]]\nname = \"g\"\nto = [\"10.0.0.7:5060\", \"edge.example:5060\"]\n";
    let registrar = "[registrar]\ndomains = [\"home.example\"]\n";
    let tcp = "[[listener]]\ntransport = \"tcp\"\nlisten = \"0.0.0.0:5070\"\n";
    for (b2bua, more, lines) in [
        ("next_hop = \"127.0.0.1:5060\"", "", vec![10]),
        ("next_hop = \"127.0.0.1:5060;transport=udp\"", "", vec![10]),
        ("next_hop = \"edge.example:5070;transport=tcp\"", tcp, vec![10]),
        ("next_hop = \"127.0.0.1:5060;transport=tcp\"", tcp, vec![]),
        ("next_hop = \"127.0.0.1:5070\"", tcp, vec![]),
        ("next_hop = \"edge.example:5060\"", "", vec![10]),
        ("next_hop = \"edge.example:5080\"", "", vec![]),
        ("next_hop = [\"10.0.0.7:5060\", \"edge.example:5060\"]", "", vec![10]),
        ("\nroutes = [{ user_prefix = \"1\", next_hop = \"g\" }]", group, vec![11]),
        // The call comes back for a user of the registrar, which is what is wanted.
        ("next_hop = \"127.0.0.1:5060\"\nhost = \"home.example\"", registrar, vec![]),
        ("next_hop = \"127.0.0.1:5060\"\nhost = \"other.example\"", registrar, vec![10]),
    ] {
        assert_eq!(found(&own(b2bua, more)), lines, "{b2bua}");
    }
    let anywhere = own("next_hop = \"127.0.0.1:5060\"", "")
        .replace("advertise = \"127.0.0.1:5060\"", "advertise = \"name.example:5060\"")
        .replace("listen = \"127.0.0.1:5060\"", "listen = \"0.0.0.0:5060\"");
    assert_eq!(found(&anywhere), [10], "every local address is its own");
}

#[test]
fn the_socket_says_which_addresses_can_be_used() {
    let family = |listen: &str, advertise: &str| {
        let text = changed("listen = \"127.0.0.1:5060\"", listen);
        let text = text.replace("advertise = \"127.0.0.1:5060\"", advertise);
        let (config, _) = parse("site.toml", &text, None).unwrap();
        crate::cores::family(config.sip.as_ref().unwrap())
    };
    let name = "advertise = \"sip.example:5060\"";
    let edge = |ip: &str| format!("edge = {{ listen = \"{ip}:1\", balancers = [\"{ip}:2\"] }}");
    assert_eq!(family("listen = \"0.0.0.0:5060\"", name), Family::Only { v4: true });
    assert_eq!(family("listen = \"[::1]:5060\"", name), Family::Only { v4: false });
    assert_eq!(family("listen = \"[::]:5060\"", name), Family::Both);
    assert_eq!(family(&edge("10.0.0.1"), name), Family::First { v4: true });
    assert_eq!(family(&edge("[fd00::1]"), name), Family::First { v4: false });
    let v6 = "advertise = \"[2001:db8::1]:5060\"";
    assert_eq!(family(&edge("10.0.0.1"), v6), Family::First { v4: false });
}
