//! A revoked password and an operator's order reach all records of a user, and no others.

use std::time::Duration;

use admission::{Bounds, Hashes, Name, User};
use call::Heard;
use call::termination::{Order, Tally};
use engine::{Input, Limits};
use interface::host::Deployed;
use sip_message::{HeaderName, Method, Response, StatusCode};
use tier_protocol::{Command, Reply};
use vocab::SiteId;

use crate::registrations::registrar;
use crate::resources::Open;
use crate::ua::{requests, responses};
use crate::world::{ALICE, World, b2bua, setting};

const ENGINE: u64 = 3;
const SECOND: Duration = Duration::from_secs(1);

fn world() -> World {
    let mut setting = setting(SiteId(1), vec![b2bua(), registrar()]);
    setting.chain.push(Deployed::of(Open));
    let mut world = World::of_setting(Limits::default(), setting);
    world.guard(admission::Config { domains: vec!["home.test".into()], ..Default::default() });
    world.add_engine(ENGINE);
    world
}

fn name(user: &str) -> Name {
    Name { name: user.into(), domain: "home.test".into() }
}

fn hashes(user: &str, password: &str) -> Hashes {
    Hashes::of(user, "home.test", password)
}

fn uri_for(method: &str) -> &'static str {
    if method == "REGISTER" { "sip:home.test" } else { "sip:it@elsewhere.test" }
}

/// `more` continues the line of To.
fn send(world: &mut World, (method, user, phone): (&str, &str, u32), cseq: u32, more: &str) {
    let (uri, id) = (uri_for(method), format!("{method}{user}{phone}"));
    let request = format!(
        "{method} {uri} SIP/2.0\r\nVia: SIP/2.0/UDP {ALICE};branch=z9hG4bK{id}-{cseq}\r\n\
         From: <sip:{user}@home.test>;tag=1\r\nTo: <sip:{user}@home.test>{more}\r\n\
         Call-ID: {id}\r\nCSeq: {cseq} {method}\r\nMax-Forwards: 70\r\n\
         Contact: <sip:{phone}@{ALICE}>\r\nEvent: update\r\nContent-Length: 0\r\n\r\n"
    );
    world.deliver(ENGINE, ALICE, request.into());
}

/// Sends a first request with the password that the directory has at the moment.
fn begin(
    world: &mut World,
    what @ (method, user, _): (&str, &str, u32),
    password: &str,
) -> Response {
    let bounds = Bounds { calls_max: Some(9), ..Bounds::default() };
    let (hashes, dial) = (hashes(user, password), vec!["*".into()]);
    let known = User {
        name: user.into(),
        domain: "home.test".into(),
        hashes,
        bounds,
        dial,
        ..User::default()
    };
    world.input(ENGINE, Input::Is(name(user), Some(known.into())));
    send(world, what, 1, "");
    let headers = responses(world.take(ALICE)).remove(0).headers;
    let names = [HeaderName::WwwAuthenticate, HeaderName::ProxyAuthenticate];
    let challenge = names.iter().find_map(|name| headers.get(name)).expect("it is challenged");
    let challenge = String::from_utf8_lossy(challenge);
    let answer = admission::answer(&challenge, user, password, method, uri_for(method), 1);
    send(world, what, 2, &format!("\r\nAuthorization: {}", answer.expect("it is a digest")));
    let response = responses(world.sent.iter().map(|it| it.1.clone()).collect()).remove(0);
    assert!(response.status.code() <= 200, "{response:?}");
    assert!(terminated(world).is_empty());
    response
}

/// Answers all NOTIFYs, and returns the reasons of those that end a subscription.
fn terminated(world: &mut World) -> Vec<String> {
    let notifies = requests(world.take(ALICE)).into_iter().filter(|it| it.method == Method::Notify);
    let reasons = notifies.filter_map(|notify| {
        world.deliver(ENGINE, ALICE, Response::to_request(&notify, StatusCode::OK).print());
        let state = String::from_utf8_lossy(notify.headers.get(&HeaderName::SubscriptionState)?);
        state.strip_prefix("terminated;reason=").map(Into::into)
    });
    reasons.collect()
}

fn all_of(user: &str) -> Order {
    let user = Some(format!("sip:{user}@home.test"));
    Order { user, calls: true, registrations: true, subscriptions: true, ..Order::default() }
}

/// The calls, registrations and subscriptions that an order ends.
fn end(world: &mut World, order: &Order) -> [u64; 3] {
    world.input(ENGINE, Input::Told(Box::new(order.told(7, None))));
    let tally = Tally::of(&world.heard.pop().expect("it is answered").1).expect("it is taken");
    [tally.calls, tally.registrations, tally.subscriptions]
}

fn revoke(world: &mut World, password: &str) {
    world.input(ENGINE, Input::Revoked(name("ann"), vec![hashes("ann", password)]));
}

#[test]
fn a_revocation_spares_calls_other_users_and_what_the_new_password_has_made() {
    let mut world = world();
    for method in ["REGISTER", "SUBSCRIBE", "INVITE"] {
        begin(&mut world, (method, "ann", 1), "old");
        begin(&mut world, (method, "ann", 2), "new");
        begin(&mut world, (method, "bob", 1), "old");
    }
    revoke(&mut world, "old");
    assert_eq!(terminated(&mut world), ["deactivated"]);
    assert_eq!(world.count(|stats| stats.revoked), 2);
    let contact = |phone| Order {
        contact: Some(format!("sip:{phone}@{ALICE}")),
        resource: Some("another".into()),
        calls: false,
        ..all_of("ann")
    };
    assert_eq!([1, 2].map(|phone| end(&mut world, &contact(phone))), [[0, 0, 0], [0, 1, 0]]);
    assert_eq!(end(&mut world, &all_of("ann")), [2, 0, 1]);
    assert_eq!(terminated(&mut world), ["rejected"]);
    assert_eq!(end(&mut world, &all_of("ann")), [0, 0, 0]);
    assert_eq!(end(&mut world, &all_of("bob")), [1, 1, 1]);
}

#[test]
fn an_engine_that_sees_no_login_is_told_that_a_lock_is_lifted() {
    const OTHER: u64 = ENGINE + 1;
    for is_told in [false, true] {
        let mut world = world();
        world.add_engine(OTHER);
        world.input(OTHER, Input::Locked(name("ann")));
        world.advance(SECOND);
        if is_told {
            world.input(OTHER, Input::Unlocked(name("ann")));
        }
        begin(&mut world, ("REGISTER", "ann", 1), "new");
        world.advance(5 * SECOND);
        assert_eq!(end(&mut world, &all_of("ann")), [0, is_told.into(), 0]);
    }
}

#[test]
fn a_lock_ends_all_of_its_user_and_nothing_that_begins_after_it_is_lifted() {
    let mut world = world();
    for method in ["REGISTER", "SUBSCRIBE", "INVITE"] {
        begin(&mut world, (method, "ann", 1), "old");
        begin(&mut world, (method, "bob", 1), "old");
    }
    world.input(ENGINE, Input::Locked(name("ann")));
    assert_eq!(terminated(&mut world), ["rejected"]);
    assert_eq!(end(&mut world, &all_of("ann")), [0, 0, 0]);
    begin(&mut world, ("REGISTER", "ann", 2), "old");
    world.advance(5 * SECOND);
    assert_eq!(end(&mut world, &all_of("ann")), [0, 1, 0]);
    assert_eq!(end(&mut world, &all_of("bob")), [1, 1, 1]);
}

#[test]
fn a_user_may_have_more_subscriptions_than_one_page_holds() {
    let mut world = world();
    for phone in 0..140 {
        begin(&mut world, ("SUBSCRIBE", "ann", phone), if phone < 70 { "old" } else { "new" });
    }
    revoke(&mut world, "old");
    assert_eq!(terminated(&mut world).len(), 70);
}

#[test]
fn a_password_that_comes_back_is_not_revoked_by_the_second_pass() {
    let mut world = world();
    revoke(&mut world, "old");
    begin(&mut world, ("REGISTER", "ann", 1), "old");
    world.advance(10 * SECOND);
    assert_eq!(end(&mut world, &all_of("ann")), [0, 1, 0]);
}

#[test]
fn an_older_replica_fails_an_operators_order_and_delays_a_revocation() {
    let mut world = world();
    begin(&mut world, ("REGISTER", "ann", 1), "old");
    world.intercept = Some(Box::new(|command| match command {
        Command::Find { key, turn, .. } => Some(Reply::Confirmed { key: *key, turn: *turn }),
        _ => None,
    }));
    world.input(ENGINE, Input::Told(Box::new(all_of("ann").told(7, None))));
    revoke(&mut world, "old");
    world.advance(4 * SECOND);
    assert_eq!(world.heard, [(7, Heard::NotNow)]);
    world.advance(60 * SECOND);
    assert_eq!(world.count(|stats| stats.revoked), 0);
    world.intercept = None;
    world.advance(35 * SECOND);
    assert_eq!(world.count(|stats| stats.revoked), 1);
}

#[test]
fn a_refresh_ends_a_subscription_whose_revocation_was_lost() {
    let (mut world, what) = (world(), ("SUBSCRIBE", "ann", 1));
    let tag = begin(&mut world, what, "old").headers.to_tag().ok().flatten().expect("a dialog");
    for (cseq, password, ended) in [(3, "old", 0), (4, "new", 1)] {
        send(&mut world, what, cseq, &format!(";tag={}", String::from_utf8_lossy(&tag)));
        let login = world.logins.pop().expect("the directory is asked");
        world.input(ENGINE, Input::Verified(login.into(), hashes("ann", password)));
        assert_eq!(terminated(&mut world).len(), ended);
    }
}
