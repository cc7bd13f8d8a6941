//! A trunk whose carrier has two servers: which of them gets its REGISTER, and which its calls.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use call::Heard;
use call::trunk::{Carrier, Outbound, Proof, Register, RegistrationStatus, Trunk, inquiry};
use engine::Input;
use sip_message::{Method, Request};

use crate::next_hops::{A, B, answer, only};
use crate::ua::{names, new_invite};
use crate::world::{ALICE, World};

const EXPIRES: Duration = Duration::from_secs(600);

#[derive(Debug)]
pub(crate) struct NoPassword;

impl Carrier for NoPassword {
    fn is_at(&self, address: SocketAddr) -> bool {
        [A, B].contains(&address)
    }

    fn prove(&self, _: &[u8], _: &Request, _: u32, _: u64) -> Option<Proof> {
        None
    }
}

/// The first REGISTER has reached `A`.
fn registering() -> (World, Request) {
    let members = ["192.0.2.101:5060", "192.0.2.102:5060"];
    let mut world = crate::next_hops::world("carrier", &members, |world| {
        world.config.setting.trunks = Arc::new(vec![Trunk {
            format: None,
            name: "carrier".into(),
            account: "sip:acme@carrier.example".parse().expect("a URI"),
            capacity: Default::default(),
            has_password: false,
            carrier: Arc::new(NoPassword),
            register: Some(Register { expires_s: 600, is_bulk: false, ping_every: None }),
            outbound: Arc::new(Outbound { move_on: vec![403, 502, 503], ..Outbound::default() }),
            caller: call::trunk::CallerProfile::From,
            number: None,
            numbers: Arc::default(),
        }]);
    });
    standing(&mut world, 1);
    let register = only(&mut world, A);
    assert_eq!(register.method, Method::Register);
    (world, register)
}

fn standing(world: &mut World, engine: u64) -> RegistrationStatus {
    world.input(engine, Input::Told(Box::new(inquiry("carrier", 1, false))));
    let Some((_, Heard::Taken { call, .. })) = world.heard.pop() else { panic!("no answer") };
    serde_json::from_str(&call).expect("JSON")
}

#[test]
fn a_register_goes_to_the_next_server_after_a_failure_of_the_first() {
    for trouble in ["503", "500", "408", "480", "refusal", "silence"] {
        let (mut world, first) = registering();
        match trouble {
            "refusal" => world.input(1, Input::Refused(A)),
            "silence" => {
                world.advance(Duration::from_secs(4));
                assert!(world.take(A).iter().all(|it| it.print() == first.print()));
            }
            status => answer(&mut world, 2, A, &first, status.parse().unwrap()),
        }
        let second = only(&mut world, B);
        assert_ne!(second.headers.top_branch(), first.headers.top_branch(), "{trouble}");
        answer(&mut world, 1, B, &second, 200);
        assert_eq!(standing(&mut world, 2).registrar, Some(B.to_string()), "{trouble}");
        assert_eq!(world.sent.len(), 0, "{trouble}");
    }
}

#[test]
fn each_server_gets_one_register_before_the_pause() {
    let (mut world, first) = registering();
    answer(&mut world, 2, A, &first, 503);
    let second = only(&mut world, B);
    answer(&mut world, 1, B, &second, 503);
    assert_eq!(world.sent.len(), 0);
    let RegistrationStatus { failures, problem, .. } = standing(&mut world, 1);
    assert_eq!((failures, problem.as_deref()), (1, Some("503 Service Unavailable")));
}

#[test]
fn refreshes_and_calls_stay_with_the_server_that_has_the_registration() {
    let (mut world, first) = registering();
    answer(&mut world, 2, A, &first, 503);
    let second = only(&mut world, B);
    answer(&mut world, 1, B, &second, 200);
    world.advance(EXPIRES * 3 / 4);
    let refresh = only(&mut world, B);
    answer(&mut world, 1, B, &refresh, 200);
    world.input(2, Input::Registered { trunk: "carrier".into(), at: Some(B), by: None });
    world.deliver(2, ALICE, new_invite("call"));
    assert_eq!(names(&world.take(B)), ["INVITE"]);
    assert_eq!(names(&world.take(A)), [""; 0]);
}

#[test]
fn the_registration_of_an_earlier_account_counts_for_nothing() {
    let (mut world, register) = registering();
    answer(&mut world, 1, A, &register, 200);
    assert!(standing(&mut world, 1).transport.is_some());
    let mut trunk = Arc::unwrap_or_clone(world.config.setting.trunks.named("carrier").unwrap());
    trunk.account = "sip:acme@other.example".parse().expect("a URI");
    world.config.setting.trunks = Arc::new(vec![trunk]);
    world.input(1, Input::Changed(Box::new(world.config.clone())));
    let RegistrationStatus { registrar, expires_in_s, .. } = standing(&mut world, 1);
    assert_eq!((registrar, expires_in_s), (None, None));
}

#[test]
fn a_failure_of_one_server_that_moves_on_tries_the_other_even_after_a_100() {
    for (before, status, moves_on) in [
        (100, 502, true),
        (100, 503, true),
        (100, 500, false),
        (100, 403, false),
        (180, 502, false),
    ] {
        let (mut world, _) = registering();
        world.deliver(1, ALICE, new_invite("call"));
        let invite = only(&mut world, A);
        answer(&mut world, 1, A, &invite, before);
        answer(&mut world, 2, A, &invite, status);
        assert_eq!(world.take(B).len(), usize::from(moves_on), "{before} {status}");
    }
}

#[test]
fn the_503_of_the_last_server_is_not_replaced_by_one_of_the_engine() {
    let (mut world, _) = registering();
    world.deliver(1, ALICE, new_invite("call"));
    for server in [A, B] {
        let invite = only(&mut world, server);
        answer(&mut world, 1, server, &invite, 503);
    }
    assert_eq!(names(&world.take(ALICE)), ["100", "500"]);
    assert_eq!(world.count(|stats| stats.next_hops.unreachable), 0);
}
