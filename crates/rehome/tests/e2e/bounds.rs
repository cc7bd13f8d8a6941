//! The bounds of users, peers and strangers hold across two engines and two partitions, after the
//! loss of the primaries, and after the death of a site.

use std::time::Duration;

use sip_message::{HeaderName, Method, Request, Response};
use user_agent::Dialog;

use crate::harness::agent::Agent;
use crate::harness::many::{Many, Shape};
use crate::harness::pair::{End, Pair, T1, Talk};
use crate::harness::stage::Stage;
use crate::harness::two_sites::TwoSites;
use crate::harness::{wait_for, wait_until};

const PATIENCE: Duration = Duration::from_secs(60);
const AT_ONCE: &str = "403 Too Many Calls At Once";
const OFFICE: &str = r#"
[registrar]
domains = ["example.com"]
[users]
home_prefixes = ["0"]
calls_max = 6
calls_per_minute = 1000
[[user]]
name = "alice"
password = "a long password"
[[user]]
name = "bob"
password = "a long password"
calls_per_minute = 1
[admission]
emergency_strangers_calls_max = 1
emergency_strangers_per_minute = 100
"#;

/// The INVITE as the callee gets it, or the refusal.
fn send(pair: &mut Pair, invite: &Request) -> Result<Request, Box<Response>> {
    pair.caller.ask(invite);
    wait_for("a call or a refusal", PATIENCE, || {
        pair.turn();
        if let Some(there) = pair.callee.take_request(&Method::Invite) {
            return Some(Ok(there));
        }
        let heard = pair.caller.take(|it| it.response(&Method::Invite).is_some())?;
        let response = heard.response(&Method::Invite)?;
        (response.status.code() >= 300).then(|| Err(response.clone().into()))
    })
}

/// A call that is answered, or the status line of its refusal. Alice and Bob know their password.
fn call(pair: &mut Pair, user: &str, number: &str) -> Result<Talk, String> {
    let [from, to] = [user, number].map(|name| format!("sip:{name}@example.com"));
    let mut dialog = Dialog::outgoing(&mut pair.caller, &from, &to);
    let invite = dialog.request(&mut pair.caller, Method::Invite);
    let mut sent = send(pair, &invite);
    if let Err(refusal) = &sent
        && let Some(challenge) = refusal.headers.get(&HeaderName::ProxyAuthenticate)
        && ["alice", "bob"].contains(&user)
    {
        let challenge = String::from_utf8_lossy(challenge);
        let answer = admission::answer(&challenge, user, "a long password", "INVITE", &to, 1);
        let mut invite = dialog.request(&mut pair.caller, Method::Invite);
        invite.headers.push(HeaderName::ProxyAuthorization, answer.expect("it is a digest"));
        sent = send(pair, &invite);
    }
    match sent {
        Ok(there) => pair.answer(dialog, &there),
        Err(it) => Err(format!("{} {}", it.status.code(), String::from_utf8_lossy(&it.reason))),
    }
}

#[track_caller]
fn talk(pair: &mut Pair, user: &str, number: &str) -> Talk {
    call(pair, user, number).expect("there is room for the call")
}

#[track_caller]
fn refusal(pair: &mut Pair, user: &str, number: &str) -> String {
    call(pair, user, number).err().expect("the call is beyond a bound")
}

/// A counter of each engine.
fn counters(site: &mut Many, name: &str) -> Vec<u64> {
    let statuses = site.engines.iter_mut().map(|it| it.wait_until("answers", PATIENCE, |_| true));
    statuses.map(|status| status.counters.get(name).copied().unwrap_or_default()).collect()
}

#[test]
fn bounds_hold_across_engines_partitions_and_new_primaries() {
    let stage = Stage::new("bounds");
    let (callee, trunk) = (stage.address(), stage.address());
    let peer =
        format!("[[peer]]\nname = 'trunk'\naddress = '{trunk}'\ncalls_max = 1\ndial = ['*']\n");
    let shape = Shape { engines: format!("{OFFICE}{peer}"), ..Shape::default() };
    let mut site = Many::start(&stage, callee, shape);
    let pair = &mut Pair::new(&stage, callee, site.edge, T1);

    let mut talks: Vec<_> = (0..6).map(|_| talk(pair, "alice", "030123456")).collect();
    wait_until("a refusal by each engine", PATIENCE, || {
        assert_eq!(refusal(pair, "alice", "030123456"), AT_ONCE);
        !counters(&mut site, "engine_bound_user").contains(&0)
    });
    for old in &mut talks {
        pair.hang_up(old, End::Caller).expect("the call lives");
        *old = talk(pair, "alice", "030123456");
    }
    let mut short = talk(pair, "bob", "030123456");
    pair.hang_up(&mut short, End::Callee).expect("the call lives");
    assert_eq!(refusal(pair, "bob", "030123456"), "403 Too Many Calls A Minute");

    // Who finds the strangers' place taken can log in, and is then beyond all bounds.
    talk(pair, "nobody", "112");
    assert!(refusal(pair, "nobody", "112").starts_with("407"));
    talk(pair, "alice", "112");

    let phones = std::mem::replace(&mut pair.caller, Agent::new("trunk", trunk, site.edge));
    talk(pair, "4711", "030123456");
    assert_eq!(refusal(pair, "4712", "030123456"), "503 Too Many Calls At Once");
    talk(pair, "4713", "112");
    pair.caller = phones;
    for name in ["engine_bound_peer", "engine_bound_emergency"] {
        assert!(counters(&mut site, name).iter().any(|count| *count > 0), "{name}");
    }

    for partition in 0..2 {
        let primary = site.primary(partition);
        site.kill_state(primary);
        site.primary(partition);
    }
    wait_for_refusal(&mut site, pair);
}

/// Waits until Alice is refused by a count to which every partition has answered.
fn wait_for_refusal(site: &mut Many, pair: &mut Pair) {
    wait_for("a refusal", PATIENCE, || {
        let uncounted = counters(site, "engine_bound_uncounted");
        let mut called = call(pair, "alice", "030123456");
        if let Ok(talk) = &mut called {
            pair.hang_up(talk, End::Caller).expect("the call lives");
        }
        called
            .err()
            .filter(|it| it == AT_ONCE && counters(site, "engine_bound_uncounted") == uncounted)
    });
}

#[test]
fn the_calls_of_a_dead_site_count_at_the_other_one() {
    let stage = Stage::new("bounds_taken_over");
    let callee = stage.address();
    let mut sites = TwoSites::start_as(&stage, callee, |sip| {
        format!("{sip}[admission]\nsource_calls_max = 2\n")
    });
    let pair = &mut Pair::new(&stage, callee, sites.edge, T1);
    let [mut awake, mut asleep] = [(); 2].map(|()| talk(pair, "anybody", "100"));
    sites.wait_crossed(2);
    sites.lose_site_1();
    pair.re_invite(&mut awake, End::Caller).expect("it is taken over");
    assert_eq!(refusal(pair, "anybody", "100"), AT_ONCE);
    pair.hang_up(&mut asleep, End::Caller).expect("it is taken over");
    talk(pair, "anybody", "100");
}
