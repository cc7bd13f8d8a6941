//! `sips:` means TLS on every hop, or 480 with the reason.

use call::Transport::{Tcp, Tls, Wss};

use super::*;

#[test]
fn a_sips_call_rings_only_phones_on_tls() {
    let (mut office, mut caller) = (Office::new(), Phone::on("al", Tls, 1));
    let (mut plain, mut secure) = (Phone::on("ann", Tcp, 2), Phone::on("ann", Wss, 3));
    office.register(&mut plain, OTHER_PHONE);
    office.register(&mut secure, FIRST);
    office.dial(&mut caller, "sips:ann@home.test");
    office.accept(&secure, Method::Invite);
    assert!(text(&office.response(&caller)).contains("Contact: <sips:"));
    assert_eq!(office.heard(&plain), "");
}

#[test]
fn a_hop_without_tls_gets_nothing_and_the_caller_is_told_why() {
    for (transport, to) in
        [(Tcp, "sips:ann@home.test"), (Tls, "sips:ann@home.test"), (Tls, "sips:bob@example.com")]
    {
        let (mut office, mut caller) = (Office::new(), Phone::on("al", transport, 1));
        office.register(&mut Phone::on("ann", Tcp, 2), FIRST);
        office.dial(&mut caller, to);
        office.after(2);
        let refusal = text(&office.response(&caller));
        assert!(refusal.starts_with("SIP/2.0 480 SIPS Needs TLS On Every Hop"), "{refusal}");
        assert!(office.world.sent.is_empty() && office.world.streamed.is_empty(), "{to}");
    }
}
