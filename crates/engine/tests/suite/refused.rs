//! Every refusal that leaves is counted by method and status, whoever decided it.

use bytes::Bytes;

use crate::ua::{Ua, names, new_invite, requests};
use crate::world::{ALICE, BOB, World};

/// A request that no [`Ua`] would send.
fn odd(method: &str, uri: &str, forwards: &str) -> Bytes {
    format!(
        "{method} {uri} SIP/2.0\r\nVia: SIP/2.0/UDP {ALICE};branch=z9hG4bK{method}\r\n\
         From: <sip:alice@example.com>;tag=1\r\nTo: <sip:bob@example.com>\r\n\
         Call-ID: odd-{method}\r\nCSeq: 1 {method}\r\nMax-Forwards: {forwards}\r\n\r\n"
    )
    .into()
}

#[test]
fn refusals_are_counted_whoever_decides_them() {
    let mut world = World::new();
    world.deliver(1, ALICE, new_invite("busy"));
    let invite = requests(world.take(BOB)).pop().expect("Bob is called");
    world.deliver(2, BOB, Ua::callee("bob", BOB, &invite).answer(&invite, 486));
    assert_eq!(names(&world.take(ALICE)), ["100", "486"]);
    assert_eq!(world.refusals(), [("INVITE", 486, 1)], "Bob's own");

    world.deliver(1, ALICE, odd("OPTIONS", "sip:bob@example.com", "many"));
    world.deliver(2, ALICE, odd("BREW", "coffee:pot", "70"));
    assert_eq!(names(&world.take(ALICE)), ["400", "416"]);
    let expect = [("INVITE", 486, 1), ("OPTIONS", 400, 1), ("other", 416, 1)];
    assert_eq!(world.refusals(), expect, "Rehome's, with and without a state");
}
