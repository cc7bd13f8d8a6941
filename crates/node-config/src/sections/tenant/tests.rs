//! What would let tenants meet is a mistake, and is told at its line.

use call::termination::Order;
use call::{Call, Input};
use interface::identity::Identity;
use sip_message::{HeaderName, Method, Request};
use vocab::Instant;

use crate::fixtures::{node_config, node_text};
use crate::{cores, parse};

const TWO: &str = "registrar.domains = ['own.test']
users = {}
trunk = [
{ name = 'of-a', domain = 'c.test', tenant = 'a.test' }, { name = 'own', domain = 'c.test' },
]
[[tenant]]
domain = 'a.test'
numbers = ['+49 30 111']
[[tenant]]
domain = 'b.test'
";

#[test]
fn what_belongs_to_another_is_a_mistake() {
    assert!(parse("t", &node_text(TWO), None).is_ok());
    for (more, told) in [
        ("b2bua.next_hop = 'of-a'", "`of-a` is no trunk that"),
        ("b2bua.next_hop = 'own'", "`own` is no trunk that"),
        ("[b2bua]\nnext_hop = 'of-a'", "`of-a` is no trunk that"),
        ("numbers = ['+49301']", "overlaps with numbers of a.test"),
        ("numbers = ['+493011122']", "overlaps with numbers of a.test"),
        ("number = '+493011122'", "no number of this tenant"),
        ("home_prefixes = ['x']", "\"x\""),
        ("[[tenant.menu]]\nname = 'm'\notherwise = 'menu:none'", "no caller can be sent"),
        ("[[tenant]]\ndomain = 'OWN.test'", "is taken"),
        ("[[peer]]\nname = 'p'\naddress = '10.0.0.1'\ntenant = 'c.test'", "there is no tenant"),
        ("[[user]]\nname = 'u'\nnumbers = ['+493011122']", "no number of own.test"),
        ("[[user]]\ndomain = 'b.test'\nname = '+493011122'", "no number of b.test"),
    ] {
        let text = node_text(&format!("{TWO}{more}"));
        let [only] = &parse("t", &text, None).expect_err(more)[..] else { panic!("{more}") };
        assert!(only.what.contains(told) && only.line == text.lines().count(), "{only}");
    }
}

#[test]
fn what_a_pbx_cannot_have_is_a_mistake() {
    let file = |keys: &str| {
        let trunk = format!("trunk = [{{ name = 'pbx', number = '+493011150', {keys} }},");
        node_text(&TWO.replace("trunk = [", &trunk))
    };
    let sound = "tenant = 'a.test', blocks = ['+49 30 1115'], registers_as = 'u'";
    assert!(parse("t", &file(sound), None).is_ok());
    for (old, new, told) in [
        ("tenant = 'a.test',", "", "needs a tenant"),
        ("a.test", "b.test", "no number of this tenant"),
        ("1115", "1116", "within its `blocks`"),
        ("1115'", "1115', '+493011155'", "overlaps"),
        ("1115'", "1115', 'x'", "no public number"),
        ("'u'", "'u@a.test'", "no name of a user"),
        ("'u'", "'u', calls_max = 1", "has no `calls_max`"),
        (", registers_as = 'u'", "", "has no `domain`"),
        ("blocks = ['+49 30 1115'],", "", "only a customer's PBX"),
    ] {
        let mistakes = parse("t", &file(&sound.replace(old, new)), None).expect_err(told);
        assert!(mistakes.iter().any(|it| it.what.contains(told)), "{mistakes:?}");
    }
}

#[test]
fn a_tenants_peer_is_checked_unless_it_says_no() {
    for (key, is_checked) in [("", true), ("check_caller = false", false)] {
        let peer = "[[peer]]\nname = 'p'\naddress = '10.0.0.1'\ntenant = 'a.test'\n";
        let config = node_config(&format!("{TWO}{peer}{key}"));
        assert_eq!(config.trunks.peers().named("p").unwrap().checks_caller, is_checked);
    }
}

#[test]
fn several_domains_are_told_what_they_share() {
    let text = node_text("registrar.domains = ['a.test', 'b.test']\nusers = {}");
    let (_, warnings) = parse("t", &text, None).unwrap();
    assert!(warnings.iter().any(|it| it.what.contains("share trunks")));
}

#[test]
fn an_order_ends_the_former_phones_of_a_tenant_that_is_gone() {
    let config = node_config(TWO);
    let view = cores::view(&config, 1);
    let mut engine = cores::engine(&config, vocab::EngineId(1), 1, view, Default::default());
    let user = Some("sip:11@b.test".to_owned());
    let order = Order { user: user.clone(), registrations: true, ..Order::default() };
    let key = order.registration(&engine.setting).unwrap();

    let mut request = Request::new(Method::Register, "sip:b.test".parse().unwrap());
    request.headers.push(HeaderName::Via, "SIP/2.0/UDP 192.0.2.7:5060;branch=z9hG4bK1");
    request.headers.push(HeaderName::From, "<sip:11@b.test>;tag=1");
    request.headers.push(HeaderName::To, "<sip:11@b.test>");
    request.headers.push(HeaderName::CallId, "1");
    request.headers.push(HeaderName::CSeq, "1 REGISTER");
    request.headers.push(HeaderName::Contact, "<sip:11@192.0.2.7>");
    Identity { user, tenant: Some("b.test".into()), ..Identity::default() }
        .write(&mut request.headers);
    let source = "192.0.2.7:5060".parse::<std::net::SocketAddr>().unwrap().into();
    let now = Instant(0);
    let mut record = Call::begin(key, 1, now);
    let _answered = record.step(now, Input::Request { request: &request, source }, &engine.setting);
    assert!(call::registrations::remaining(&record, now).is_some());

    engine.set_tenant(engine::Tenant { domain: "b.test".into(), office: None });
    assert_eq!(order.registration(&engine.setting), Some(key));
    let _ended = record.step(now, Input::Told(&order.told(1, Some(key))), &engine.setting);
    assert!(call::registrations::remaining(&record, now).is_none());
}
