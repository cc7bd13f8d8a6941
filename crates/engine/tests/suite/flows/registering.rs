//! RFC 5626 §6, and bindings whose flow is gone.

use call::Transport::{Tcp, Ws};

use super::*;

#[test]
fn outbound_is_granted_on_a_connection_and_each_reg_id_is_a_binding() {
    let mut office = Office::new();
    let [mut one, mut two, mut again] = [1, 2, 3].map(|number| Phone::on("ann", Tcp, number));
    two.agent.local = one.agent.local;
    let ok = text(&office.register(&mut one, FIRST));
    for said in ["Require: outbound", "Flow-Timer: 120", "reg-id=1;+sip.instance=\"<urn:uuid:1>\""]
    {
        assert!(ok.contains(said), "{said}: {ok}");
    }
    for (phone, params) in [(&mut two, SECOND), (&mut again, FIRST)] {
        assert_eq!(text(&office.register(phone, params)).matches("Contact:").count(), 2);
    }
    office.deliver(one.peer, one.register(&format!("{FIRST}, <sip:more@10.0.0.5>")).print());
    assert_eq!(office.heard(&one), "400");
    let mut udp = Phone::on_udp("alice", ALICE);
    assert!(!text(&office.register(&mut udp, FIRST)).contains("outbound"));
    assert_eq!(office.world.last_put().header.schema, 1);
    for (mut phone, status) in [(udp, "420"), (one, "200")] {
        let mut request = phone.register(FIRST);
        request.headers.push(HeaderName::Require, "outbound");
        office.deliver(phone.peer, request.print());
        assert_eq!(office.heard(&phone), status);
    }
}

#[test]
fn a_browser_is_rung_on_its_connection_until_pings_find_that_gone() {
    let pings = KeepAlive { every: Duration::from_secs(20), asks: true, is_for_all: false };
    let (mut office, mut alice) = (Office::with(1, Some(pings)), Phone::on_udp("alice", ALICE));
    let mut browser = Phone::on("ann", Ws, 1);
    let mut register = browser.register("");
    register.headers.set(HeaderName::Contact, "<sip:k3@df7j.invalid;transport=ws>");
    office.deliver(browser.peer, register.print());
    office.call(&mut alice, "sip:ann@home.test", &browser);
    office.after(20);
    office.accept(&browser, Method::Options);
    office.closed.push(browser.peer);
    office.after(41);
    office.dial(&mut alice, "sip:ann@home.test");
    assert_eq!(office.response(&alice).reason, "No Phone Registered");
}

#[test]
fn a_phone_without_a_sign_of_nat_is_pinged_and_rings_although_it_never_answers() {
    let pings = KeepAlive { every: Duration::from_secs(20), asks: true, is_for_all: false };
    let mut setting = setting(SiteId(1), vec![b2bua(), registrar()]);
    let domains = vec!["home.test".into()];
    setting.chain.push(Deployed::of(Ring { domains, ring_s: 30, ..Ring::default() }));
    setting.phones.keep_alive = Some(pings);
    setting.phones.suspects_nat = true;
    let world = World::of_setting(Limits::default(), setting);
    let mut office = Office { world, closed: Vec::new() };
    let mut ann = Phone::on_udp("ann", BOB);
    office.register(&mut ann, "");
    office.after(150);
    assert_eq!(office.heard(&ann), ["OPTIONS"; 7].join(" "));
    office.call(&mut Phone::on_udp("alice", ALICE), "sip:ann@home.test", &ann);
}

#[test]
fn a_registration_stays_decoded_for_the_answer_to_its_ping() {
    let pings = KeepAlive { every: Duration::from_secs(20), asks: true, is_for_all: false };
    let mut setting = setting(SiteId(1), vec![b2bua(), registrar()]);
    setting.phones.keep_alive = Some(pings);
    let world = World::of_setting(Limits::default(), setting);
    let mut office = Office { world, closed: Vec::new() };
    let mut ann = Phone::on("ann", Tcp, 1);
    office.deliver(ann.peer, ann.register("").print());
    assert_eq!(office.heard(&ann), "200");
    office.world.kill(2);
    assert_eq!(office.world.count(|stats| stats.cached), 0);
    office.after(20);
    assert_eq!(office.world.count(|stats| stats.cached), 1);
    office.accept(&ann, Method::Options);
    assert_eq!(office.world.count(|stats| stats.cache_hits), 1);
    assert_eq!(office.world.count(|stats| stats.cached), 0);
}
