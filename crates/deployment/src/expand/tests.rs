//! What addresses behind NAT, further options and BGP come to at a host.

use test_support::scratch::Scratch;

use super::*;

fn settings(top: &str, at_a: &str) -> Settings {
    let text = format!(
        "[deployment]\n{top}\nhosts = [\n\
         {{ name = 'a', site = 1, address = '192.0.2.1', {at_a} }},\n\
         {{ name = 'b', site = 2, address = '192.0.2.2' }}]"
    );
    let all = ["192.0.2.1", "192.0.2.2", "198.51.100.77"];
    let addresses = all.map(|it| (it.to_owned(), it.parse().unwrap())).into();
    Settings { text, addresses, ..Settings::default() }
}

#[test]
fn a_host_behind_nat_binds_its_own_address_and_names_the_public_one() {
    let folder = Scratch::new("behind-nat");
    let home = Home(folder.path().into());
    home.write("interfaces.json", r#"{"192.0.2.1": "10.1.0.1"}"#).unwrap();
    let settings = settings("", "rtpengine = { table = '0' }");
    let layout = Layout::here(&home, &settings).unwrap();
    let expansion = Expansion::new(&home, &settings, &layout, layout.host("a").unwrap());
    let file: Value = toml::from_str(&expansion.site_file().unwrap()).unwrap();
    for (key, wanted) in [
        ("/edge/balancer/listen", "10.1.0.1:5060"),
        ("/edge/balancer/advertise", "192.0.2.1:5060"),
        ("/site/sites/listen", "10.1.0.1:9100"),
        ("/site/sip/edge/balancers/0", "192.0.2.1:6060"),
        ("/site/member/edge_here", "10.1.0.1:6060"),
    ] {
        assert_eq!(file["process"].pointer(key).unwrap(), wanted, "{key}");
    }
    let relay = expansion.rtpengine().unwrap();
    for line in ["interface = 10.1.0.1!192.0.2.1", "table = 0", "tos = 184"] {
        assert!(relay.lines().any(|it| it == line), "{relay}");
    }
}

#[test]
fn probes_name_the_moving_address_also_if_the_file_has_only_its_name() {
    for (moves, at_a) in [
        ("", "bgp = { as = 7, router = '10.9.0.1', router_as = 8 }"),
        ("move = 'provider'", "floating = '10.1.0.9'"),
    ] {
        let folder = Scratch::new("named-address");
        let home = Home(folder.path().into());
        let mut settings = settings(&format!("address = 'sip.example.net'\n{moves}"), at_a);
        settings.addresses.insert("sip.example.net".into(), "198.51.100.77".parse().unwrap());
        let layout = Layout::here(&home, &settings).unwrap();
        let expansion = Expansion::new(&home, &settings, &layout, layout.host("a").unwrap());
        let file: Value = toml::from_str(&expansion.site_file().unwrap()).unwrap();
        let fitness = &file["process"]["edge"]["member"]["fitness"];
        assert_eq!(fitness["moving_address"], "198.51.100.77:5060", "{at_a}");
    }
}

#[test]
fn ibgp_ranks_by_local_preference_and_each_router_gets_a_session() {
    let bgp = "bgp = { as = 7, router = '10.9.0.1', router_as = 7, more_routers = ['10.9.0.2'], \
               multihop = 2, prefix_length = 24, lines = ['bfd off;'] }";
    let layout = Layout::of(&settings("address = '198.51.100.77'", bgp)).unwrap();
    let file = bird::file(&layout, layout.host("a").unwrap()).unwrap().unwrap();
    assert_eq!(file.matches("198.51.100.0/24").count(), 3, "{file}");
    for part in ["local 192.0.2.1 as 7; multihop 2;", "= 100;", "= 99;", "= 94;", "bfd off;"] {
        assert_eq!(file.matches(part).count(), 2, "{part} in {file}");
    }
    assert!(!file.contains("prepend"));
}

#[test]
fn the_file_cannot_name_just_any_program_or_take_the_relay_away() {
    for (top, at_a, wanted) in [
        ("move = '../../bin/sh'", "rtpengine = {}", "`move` cannot be"),
        ("", "rtpengine = { listen-ng = '0.0.0.0:1' }", "cannot be set so"),
        ("", "rtpengine = { listen-cli = '0.0.0.0:1' }", "cannot be set so"),
        ("", "rtpengine = { evs-lib-path = './attached.so' }", "cannot be set so"),
        ("", "rtpengine = { pidfile = '../ca.pem' }", "cannot be set so"),
        ("", "rtpengine = { tos = \"0\\npidfile = x\" }", "cannot be set so"),
        ("", "rtpengine = { port-max = '40000' }", "ends below 29998 or begins above 29999"),
        ("", "rtpengine = { port-min = '30000' }", "cannot have this `port-min`"),
        ("", "floating = '10.1.0.9'", "no moving address leads to a"),
    ] {
        let refusal = Layout::of(&settings(top, at_a)).err().unwrap();
        assert!(refusal.contains(wanted), "{refusal}");
    }
}

#[test]
fn a_line_for_bird_cannot_leave_its_protocol() {
    for line in ["} log \"x\" all; protocol device {", "include \"attached.conf\";"] {
        let bgp =
            format!("bgp = {{ as = 7, router = '10.9.0.1', router_as = 8, lines = ['{line}'] }}");
        let refusal = Layout::of(&settings("address = '198.51.100.77'", &bgp)).err().unwrap();
        assert!(refusal.contains("BIRD cannot be given the line"), "{refusal}");
    }
}

/// Hosts a and b with public addresses, and further hosts of site 1 with their keys.
fn grown(top: &str, further: &[(u8, &str)]) -> Outcome<Settings> {
    let mut text = format!(
        "{top}\n[deployment]\nsite.1 = {{ coordination = {{}}, queue = {{}} }}\nhosts = [\n\
         {{ name = 'a', site = 1, address = '10.1.0.1', public = '192.0.2.1' }},\n\
         {{ name = 'b', site = 2, address = '10.2.0.1', public = '192.0.2.2' }},\n"
    );
    for (nth, keys) in further {
        text += &format!("{{ {keys} name = 'h{nth}', site = 1, address = '10.1.0.{nth}' }},\n");
    }
    text += "]";
    let addresses = Layout::resolve("d.toml", &text, &Settings::default())?.addresses().clone();
    Ok(Settings { text, addresses, ..Settings::default() })
}

#[test]
fn a_further_host_relays_if_phones_reach_it_unless_its_key_says_otherwise() {
    for (keys, wanted) in [
        ("", "site engine"),
        ("public = '192.0.2.3',", "site engine tap"),
        ("public = '192.0.2.3', carries = 'calls',", "site engine"),
        ("public = '192.0.2.3', carries = 'both',", "site engine tap"),
        ("public = '192.0.2.3', carries = 'media',", "tap"),
    ] {
        let layout = Layout::of(&grown("", &[(3, keys)]).unwrap()).unwrap();
        let processes = layout.processes_of(layout.host("h3").unwrap());
        let names: Vec<_> = processes.iter().map(|process| process.name).collect();
        assert_eq!(names.join(" "), wanted, "{keys}");
    }
    for (top, keys, wanted) in [
        ("", "carries = 'media',", "give it a `public`"),
        ("", "carries = 'sound',", "`carries` cannot be"),
        ("media.relays = []", "carries = 'media',", "your own relays"),
    ] {
        let refusal = grown(top, &[(3, keys)]).err().unwrap();
        assert!(refusal.contains(wanted), "{refusal}");
    }
}

#[test]
fn a_relay_keeps_its_ports_when_another_host_goes_and_a_new_one_comes() {
    let folder = Scratch::new("slots");
    let home = Home(folder.path().into());
    let ports = |numbers: [u8; 2]| -> Vec<u16> {
        let further = numbers.map(|nth| (nth, "public = '192.0.2.3', carries = 'media',"));
        let mut layout = Layout::here(&home, &grown("", &further).unwrap()).unwrap();
        layout.assign_slots(&home).unwrap();
        let a = layout.host("a").unwrap();
        let slots = layout.relays().filter_map(|owner| layout.slot(a, owner));
        slots.map(|slot| layout.relay(a, slot).control.port()).collect()
    };
    assert_eq!(ports([3, 4]), [2213, 2223, 2236, 2239]);
    assert_eq!(ports([4, 5]), [2213, 2223, 2239, 2242]);
    assert_eq!(ports([5, 6]), [2213, 2223, 2242, 2245], "an engine may still know h3 at 2236");
    for newest in 7..=35 {
        assert!(ports([5, newest])[3] > 2245);
    }
    assert_eq!(ports([5, 36]), [2213, 2223, 2242, 2236], "the ports do not grow without end");
}

#[test]
fn a_further_relay_needs_both_address_families_if_an_edge_has_them() {
    let mut settings = grown("", &[(3, "public = '192.0.2.3',")]).unwrap();
    for (public, is_valid) in [("192.0.2.1", false), ("192.0.2.3", true)] {
        let key = crate::layout::names::key_of_v6(public);
        settings.addresses.insert(key, "2001:db8::1".parse().unwrap());
        assert_eq!(Layout::of(&settings).is_ok(), is_valid);
    }
}
