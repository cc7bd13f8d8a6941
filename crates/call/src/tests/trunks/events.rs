//! The mark of a drill, and the end of a call that all sites have lost.

use interface::identity::Identity;

use super::*;

impl World {
    /// Sends the INVITE of the caller with this identity.
    pub(super) fn dial_as(&mut self, identity: &str, uri: &str) -> Vec<Sent> {
        self.setting.emits_events = true;
        let mut invite = Request { uri: uri.parse().unwrap(), ..self.invite() };
        Identity::read(identity.as_bytes()).write(&mut invite.headers);
        self.invite = Some(invite.clone());
        self.request(invite)
    }
}

#[test]
fn only_a_call_between_the_operators_test_users_is_a_drill() {
    for (caller, has_trunk, expected) in [
        ("user=sip:rehome-drill-1@d proven", false, true),
        ("user=sip:rehome-drill-1@d proven", true, false),
        ("user=sip:rehome-drill-1@d", false, false),
        ("user=sip:rehome-drill-1@t tenant=t proven", false, false),
        ("user=sip:alice@d proven", false, false),
    ] {
        let mut world = world();
        if !has_trunk {
            world.setting = crate::tests::setting();
        }
        world.dial_as(caller, "sip:rehome-drill-2@c.test");
        let mark = world.accounts.iter().find_map(|effect| {
            let Effect::Events(events) = effect else { return None };
            Some(events.subject.is_drill)
        });
        assert_eq!(mark, Some(expected), "{caller}");
    }
}

#[test]
fn a_lost_call_is_hung_up_unless_it_is_an_emergency_call() {
    let is_bye = |effect: &&Effect| {
        let Effect::Transmit { bytes, .. } = effect else { return false };
        bytes.starts_with(b"BYE ")
    };
    for (caller, expected) in [("proven", Some(2)), ("proven emergency", None)] {
        let mut world = world();
        let passed_on = last(&world.dial_as(caller, "sip:112@c.test"));
        let at_alice = responses(&world.response(ok(&passed_on))).remove(0);
        world.sends(Method::Ack, &at_alice);
        let step = world.call.hang_up_lost(world.now, &world.setting);
        assert_eq!(step.map(|step| step.effects.iter().filter(is_bye).count()), expected);
        assert_eq!(world.call.is_billed(), expected.is_none());
    }
}
