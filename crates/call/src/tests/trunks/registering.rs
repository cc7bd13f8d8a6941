//! The record that keeps a trunk registered.

use super::*;
use crate::records::trunk::registration::inquiry;

impl World {
    fn inquire(&mut self) -> Vec<Sent> {
        self.input(Input::Told(&inquiry("carrier", 1, false)))
    }

    fn change_rules(&mut self, change: impl FnOnce(&mut Register)) {
        self.change_trunk(|trunk| change(trunk.register.as_mut().expect("it registers")));
    }

    /// The next request, and the seconds until it.
    fn next_request(&mut self) -> (Request, u64) {
        let next = (1..9_999).find_map(|time| Some((requests(&self.after(secs(1))).pop()?, time)));
        next.expect("it never gives up")
    }
}

#[test]
fn it_asks_for_what_a_423_wants_and_refreshes_within_what_is_granted() {
    let mut world = world();
    let first = last(&world.inquire());
    assert_eq!(told(&world.inquire()), "");
    let proven = last(&world.challenge(&first, "a"));
    let longer = last(&world.says(&proven, 423, ("Min-Expires", "900")));
    assert_eq!([header(&longer, "Expires"), header(&longer, "CSeq")], ["900", "3 REGISTER"]);
    let contacts = "<sip:other@x.test>;expires=7, <sip:acme@nat.test;line=carrier>;expires=400";
    world.says(&longer, 200, ("Contact", contacts));
    assert!(world.call.at_boundary());
    let (refresh, after) = world.next_request();
    assert_eq!((after, header(&refresh, "Call-ID")), (300, header(&first, "Call-ID")));
    assert_eq!(header(&last(&world.input(Input::Activate)), "CSeq"), "69 REGISTER");
}

#[test]
fn pauses_grow_while_it_is_refused() {
    let mut world = world();
    let mut register = last(&world.inquire());
    for longest in [60, 120, 240, 480, 960, 1_800, 1_800] {
        world.response(answer(&register, 403));
        let after;
        (register, after) = world.next_request();
        assert!((longest / 2..=longest).contains(&after), "{after} of {longest}");
    }
}

#[test]
fn each_address_is_tried_and_retry_after_is_obeyed() {
    let mut world = world();
    world.inquire();
    let mut sent = world.after(secs(4));
    for expected in 1..4 {
        let to = &sent.last().expect("a REGISTER").to;
        assert!(matches!(to, Destination::Host { attempt, .. } if *attempt == expected), "{to:?}");
        sent = world.says(&last(&sent), 503, ("Retry-After", "77"));
    }
    assert_eq!(world.next_request().1, 77);
}

#[test]
fn a_way_that_has_closed_is_registered_again() {
    for (pong, expected) in [(Some(430), Some(0)), (Some(405), Some(8)), (None, None)] {
        let mut world = world();
        world.change_rules(|rules| rules.ping_every = Some(secs(2)));
        let register = last(&world.inquire());
        world.response(answer(&register, 200));
        let ping = last(&world.after(secs(2)));
        assert_eq!((&ping.method, world.changed), (&Method::Options, Changed::Local));
        let at_once = pong.map(|status| world.response(answer(&ping, status))).unwrap_or_default();
        let mut seconds = [at_once].into_iter().chain((0..60).map(|_| world.after(secs(1))));
        assert_eq!(seconds.position(|sent| told(&sent).contains("REGISTER")), expected);
    }
}

#[test]
fn a_bulk_registration_has_the_form_of_rfc_6140() {
    let mut world = world();
    world.change_rules(|rules| rules.is_bulk = true);
    let register = last(&world.inquire());
    assert_eq!(contact(&register.headers).to_string(), "sip:198.51.100.1:5060;line=carrier;bnc");
    let headers = ["To", "Require", "Proxy-Require", "Supported"].map(|it| header(&register, it));
    assert_eq!(headers, ["<sip:acme@c.test>", "gin", "gin", "path"]);
}

#[test]
fn it_ends_with_its_trunk() {
    let mut world = world();
    world.inquire();
    assert_eq!(world.call.encode(world.now, &[]).schema, 5);
    world.setting.trunks = Arc::new(Vec::new());
    world.after(secs(60));
    assert!(world.call.is_over());
}
