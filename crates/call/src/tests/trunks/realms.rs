//! Which realms get a digest of the trunk's password.

use std::net::IpAddr;

use super::*;
use crate::NoticeKind;
use crate::setting::trunk::Realms;

/// The carrier at bob's address, with what the shell knows of its realms.
#[derive(Debug)]
struct WithRealms(Realms);

impl Carrier for WithRealms {
    fn is_at(&self, address: SocketAddr) -> bool {
        AtBob.is_at(address)
    }

    fn realms_of(&self, _: IpAddr) -> Realms {
        self.0.clone()
    }

    fn prove(&self, challenge: &[u8], request: &Request, count: u32, cnonce: u64) -> Option<Proof> {
        AtBob.prove(challenge, request, count, cnonce)
    }
}

fn world_with(realms: Realms) -> World {
    let mut world = world();
    world.change_trunk(|trunk| trunk.carrier = Arc::new(WithRealms(realms)));
    world
}

fn learned(realm: &str) -> Realms {
    Realms::Learned(vec![realm.into()])
}

#[test]
fn after_a_login_only_the_realms_of_the_carrier_are_answered() {
    for (realms, caller, realm, is_answered) in [
        (Realms::Learned(Vec::new()), "proven", "carrier", true),
        (learned("carrier"), "proven", "carrier", true),
        (learned("carrier"), "proven", "callee.test", false),
        // This is the domain in From.
        (learned("carrier"), "proven", "c.test", true),
        (learned("carrier"), "proven emergency", "other", true),
        (Realms::Configured("carrier".into()), "proven", "carrier", true),
        (Realms::Configured("carrier".into()), "proven", "c.test", false),
    ] {
        let mut world = world_with(realms.clone());
        let invite = last(&world.dial_as(caller, "sip:1@c.test"));
        let expected = if is_answered { "ACK>bob INVITE>bob" } else { "ACK>bob 403/INVITE>alice" };
        assert_eq!(told(&world.challenge(&invite, realm)), expected, "{realm} with {realms:?}");
    }
}

#[test]
fn a_callee_gets_no_digest_behind_the_challenge_of_the_carrier() {
    let mut world = world_with(learned("carrier"));
    let first = last(&world.dial("sip:1@c.test", &[]));
    let proven = last(&world.challenge(&first, "carrier"));
    let sent = world.says(&proven, 401, ("WWW-Authenticate", "callee.test"));
    assert_eq!(told(&sent), "ACK>bob 403/INVITE>alice");
}

#[test]
fn a_realm_is_learned_only_when_it_is_new_and_the_login_has_succeeded() {
    let nothing = Realms::Learned(Vec::new());
    for (realms, status, expected) in [
        (&nothing, 180, &["192.0.2.2 carrier"][..]),
        (&nothing, 200, &["192.0.2.2 carrier"]),
        (&nothing, 100, &[]),
        (&nothing, 403, &[]),
        (&learned("carrier"), 200, &[]),
    ] {
        let mut world = world_with(realms.clone());
        let first = last(&world.dial("sip:1@c.test", &[]));
        let proven = last(&world.challenge(&first, "carrier"));
        let source = BOB.parse::<SocketAddr>().expect("an address").into();
        let input = Input::Response { response: &answer(&proven, status), source };
        let step = world.call.step(world.now, input, &world.setting);
        let reported = step.effects.iter().filter_map(|effect| {
            let Effect::Notice(notice) = effect else { return None };
            (notice.kind == NoticeKind::TrunkRealmLearned).then_some(notice.text.as_str())
        });
        assert_eq!(reported.collect::<Vec<_>>(), expected, "{status}");
    }
}
