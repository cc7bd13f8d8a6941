//! Requests whose connection is gone.

use call::NoticeKind;
use call::Transport::{Tcp, Tls, Wss};
use sip_message::Method::{Bye, Info, Invite};

use super::*;

const ANN: &str = "sip:ann@home.test";
/// The routes lead this to Bob.
const OUTSIDE: &str = "sip:bob@example.com";

#[test]
fn of_two_flows_one_rings_and_the_other_takes_over() {
    let (mut office, mut alice) = (Office::new(), Phone::on_udp("alice", ALICE));
    let [mut one, mut two] = [1, 2].map(|number| Phone::on("ann", Tls, number));
    office.register(&mut one, FIRST);
    office.register(&mut two, SECOND);
    let [mut dialog, _] = office.call(&mut alice, ANN, &two);
    assert_eq!((office.heard(&one), office.world.last_put().header.schema), (String::new(), 5));
    office.closed.push(two.peer);
    for method in [Info, Bye] {
        office.send(&mut alice, &mut dialog, method.clone());
        office.accept(&one, method);
        assert_eq!(office.heard(&alice), "200");
    }
    let moves = office.world.notices.iter().filter(|it| **it == NoticeKind::FlowMoved);
    assert_eq!(moves.count(), 1, "the BYE has gone the new way at once");
    for method in [Invite, Method::Message] {
        let mut dialog = alice.dialog(ANN);
        office.send(&mut alice, &mut dialog, method.clone());
        assert_eq!(office.accept(&one, method).uri.port(), Some(one.agent.local.port()));
        assert_eq!(office.response(&alice).status, StatusCode::OK);
    }
}

#[test]
fn a_bye_waits_for_the_phone_that_has_called_and_goes_to_no_other() {
    for (params, is_back_first) in [(FIRST, false), (FIRST, true), ("", false), ("", true)] {
        let (mut office, mut bob) = (Office::new(), Phone::on_udp("bob", BOB));
        let [mut old, mut new, mut desk] = [1, 2, 3].map(|number| Phone::on("ann", Wss, number));
        office.register(&mut desk, OTHER_PHONE);
        office.register(&mut old, params);
        let [_, mut dialog] = office.call(&mut old, OUTSIDE, &bob);
        office.closed.push(old.peer);
        if is_back_first {
            office.register(&mut new, params);
        }
        office.send(&mut bob, &mut dialog, Bye);
        if !is_back_first {
            office.after(20);
            office.register(&mut new, params);
            office.after(2);
        }
        office.accept(&new, Bye);
        assert_eq!([office.heard(&desk), office.heard(&bob)], ["", "200"]);
        assert_eq!(office.world.accounts[0].0.transport, Wss);
    }
}

#[test]
fn with_two_addresses_a_bye_waits_until_the_next_keep_alive_of_its_phone() {
    let [mut old, mut new] = [1, 2].map(|number| Phone::on("ann", Tls, number));
    let inner = old.peer.flow.unwrap().edge;
    let edge = call::FixedEdge { inner, sent_by: String::new(), public: Vec::new() };
    let mut office = Office::changed(1, |setting| setting.edges.all = vec![edge]);
    let mut bob = Phone::on_udp("bob", BOB);
    office.register(&mut old, FIRST);
    let [_, mut dialog] = office.call(&mut old, OUTSIDE, &bob);
    office.closed.push(old.peer);
    office.send(&mut bob, &mut dialog, Bye);
    office.after(130);
    assert_eq!(office.world.accounts.len(), 1, "the bill does not wait");
    office.register(&mut new, FIRST);
    office.after(2);
    office.accept(&new, Bye);
}

#[test]
fn a_phone_that_stays_away_or_returns_unencrypted_is_a_480() {
    let (mut office, mut alice) = (Office::new(), Phone::on_udp("alice", ALICE));
    let (mut ann, mut plain) = (Phone::on("ann", Tls, 1), Phone::on("ann", Tcp, 2));
    office.register(&mut ann, FIRST);
    let [mut dialog, _] = office.call(&mut alice, ANN, &ann);
    office.closed.push(ann.peer);
    let mut second = Phone::on_udp("bob", BOB);
    office.dial(&mut second, ANN);
    office.send(&mut alice, &mut dialog, Invite);
    office.register(&mut plain, FIRST);
    office.after(9);
    assert_eq!(office.heard(&second), "100 180");
    office.after(3);
    assert!(office.heard(&second).starts_with("480"));
    office.after(15);
    assert_eq!(office.heard(&alice), "100");
    office.after(3);
    assert!(text(&office.response(&alice)).starts_with("SIP/2.0 480 Connection Is Gone"));
    assert!(office.world.notices.contains(&NoticeKind::FlowLost));
    assert_eq!(office.heard(&plain), "");
}

#[test]
fn nobody_waits_for_a_closed_tab_once_the_living_one_has_refused() {
    for (status, waits) in [(486, false), (500, true)] {
        let mut office = Office::new();
        let mut alice = Phone::on_udp("alice", ALICE);
        let [mut closed, mut living] = [1, 2].map(|number| Phone::on("ann", Wss, number));
        office.register(&mut closed, FIRST);
        office.register(&mut living, OTHER_PHONE);
        office.after(10);
        office.closed.push(closed.peer);
        office.dial(&mut alice, ANN);
        let invite = requests(office.take(living.peer)).pop().unwrap();
        let refusal = living.agent.answer(&invite, StatusCode::new(status).unwrap());
        office.deliver(living.peer, refusal.print());
        office.after(1);
        assert_eq!(office.response(&alice).status.is_provisional(), waits, "{status}");
    }
}

#[test]
fn a_silent_connection_is_left_only_when_its_phone_has_replaced_it() {
    let (mut office, mut alice) = (Office::new(), Phone::on_udp("alice", ALICE));
    let [mut spare, mut old, mut new] = [1, 2, 3].map(|number| Phone::on("ann", Tls, number));
    office.register(&mut spare, SECOND);
    office.register(&mut old, FIRST);
    let [mut dialog, _] = office.call(&mut alice, ANN, &old);
    office.send(&mut alice, &mut dialog, Bye);
    office.after(5);
    office.register(&mut new, FIRST);
    office.after(1);
    office.accept(&new, Bye);
    assert_eq!(office.heard(&spare), "");
}

#[test]
fn the_answer_to_an_invite_follows_its_phone_to_a_new_connection() {
    for is_reinvite in [false, true] {
        let mut office = Office::new();
        let bob = Phone::on_udp("bob", BOB);
        let [mut old, mut new, mut desk] = [1, 2, 3].map(|number| Phone::on("ann", Tls, number));
        office.register(&mut old, FIRST);
        let mut dialog = old.dialog(OUTSIDE);
        if is_reinvite {
            [dialog, _] = office.call(&mut old, OUTSIDE, &bob);
        }
        office.send(&mut old, &mut dialog, Invite);
        office.accept(&bob, Invite);
        office.register(&mut desk, OTHER_PHONE);
        office.after(2);
        office.register(&mut new, FIRST);
        office.after(2);
        dialog.confirm(&office.response(&new));
        office.send(&mut new, &mut dialog, Method::Ack);
        office.after(40);
        assert_eq!([office.heard(&bob), office.heard(&desk)], ["ACK", ""]);
    }
}

#[test]
fn a_dialog_follows_the_connection_on_which_its_peer_speaks() {
    let (mut office, mut bob) = (Office::new(), Phone::on_udp("bob", BOB));
    let [mut old, mut new] = [1, 2].map(|number| Phone::on("guest", Wss, number));
    let [mut guests, mut bobs] = office.call(&mut old, OUTSIDE, &bob);
    office.closed.push(old.peer);
    office.send(&mut bob, &mut bobs, Info);
    office.send(&mut new, &mut guests, Info);
    office.accept(&new, Info);
    office.accept(&bob, Info);
    office.send(&mut bob, &mut bobs, Bye);
    assert_eq!(office.heard(&new), "200 BYE");
}

#[test]
fn one_request_over_tcp_moves_no_dialog_away_from_udp() {
    let (mut office, mut bob) = (Office::new(), Phone::on_udp("bob", BOB));
    let (mut alice, mut large) = (Phone::on_udp("alice", ALICE), Phone::on("alice", Tcp, 1));
    let [mut hers, mut his] = office.call(&mut alice, OUTSIDE, &bob);
    office.send(&mut large, &mut hers, Info);
    office.accept(&bob, Info);
    office.send(&mut bob, &mut his, Bye);
    assert_eq!([office.heard(&large), office.heard(&alice)], ["200", "BYE"]);
}

#[test]
fn a_peer_that_has_not_registered_is_reached_at_its_contact_and_still_over_tls() {
    for from in ["sip:trunk@carrier.test", "sip:exchange@home.test"] {
        let (mut office, mut bob) = (Office::new(), Phone::on_udp("bob", BOB));
        let mut trunk = Phone::on("trunk", Tls, 1);
        trunk.agent.local = SocketAddr::new(trunk.peer.addr.ip(), 5071);
        let to = format!("{OUTSIDE};transport=tls");
        let mut dialog = Dialog::outgoing(&mut trunk.agent, from, &to);
        office.send(&mut trunk, &mut dialog, Invite);
        let invite = office.accept(&bob, Invite);
        assert_eq!(invite.uri.to_string(), OUTSIDE, "the transport was that of the first hop");
        dialog.confirm(&office.response(&trunk));
        office.send(&mut trunk, &mut dialog, Method::Ack);
        office.closed.push(trunk.peer);
        let mut bobs = Dialog::incoming(&invite, &bob.agent.tag());
        office.send(&mut bob, &mut bobs, Bye);
        let listens = Peer { transport: Tls, addr: trunk.agent.local, flow: None };
        assert_eq!(names(&office.take(listens)), ["BYE"], "{from}");
    }
}

#[test]
fn a_phone_is_found_at_the_site_that_has_taken_over_its_call_and_its_registration() {
    let (mut home, mut bob) = (Office::new(), Phone::on_udp("bob", BOB));
    let [mut old, mut new] = [1, 2].map(|number| Phone::on("ann", Tls, number));
    new.peer.addr.set_ip([203, 0, 113, 99].into());
    home.register(&mut old, FIRST);
    let user = home.world.last_put().trimmed();
    let [_, mut dialog] = home.call(&mut old, OUTSIDE, &bob);
    let crossed = [user, home.world.last_put().trimmed()].map(tier_protocol::Entry::Record);
    let mut backup = Office::with(2, None);
    crate::inbox::apply(&mut backup.world, 1, &crossed);
    backup.world.sites(&[], &[1], 0);
    backup.closed.push(old.peer);
    backup.send(&mut bob, &mut dialog, Invite);
    backup.register(&mut new, FIRST);
    backup.after(1);
    backup.accept(&new, Invite);
    backup.send(&mut bob, &mut dialog, Method::Ack);
    assert_eq!([backup.heard(&bob), backup.heard(&new)], ["100 200", "ACK"]);
}

#[test]
fn a_udp_dialog_follows_its_phone_to_a_new_mapping_of_the_same_nat() {
    let behind = |nat: [u8; 4], port| Phone {
        peer: SocketAddr::from((nat, port)).into(),
        ..Phone::on_udp("ann", ([10, 0, 0, 5], 5060).into())
    };
    for (first, nat) in [(Info, [203, 0, 113, 7]), (Bye, [203, 0, 113, 7]), (Bye, [203, 0, 113, 8])]
    {
        let (mut office, mut alice) = (Office::new(), Phone::on_udp("alice", ALICE));
        let mut ann = behind([203, 0, 113, 7], 40_001);
        office.register(&mut ann, "");
        let [mut dialog, _] = office.call(&mut alice, ANN, &ann);
        let old = std::mem::replace(&mut ann.peer, behind(nat, 40_002).peer);
        office.register(&mut ann, "");
        office.send(&mut alice, &mut dialog, first.clone());
        office.after(2);
        assert_eq!(office.take(old).len(), 3, "the old mapping may still be the right one");
        if old.addr.ip() != ann.peer.addr.ip() {
            assert_eq!(office.heard(&ann), "", "another network may have the same private address");
            continue;
        }
        office.accept(&ann, first.clone());
        if first == Info {
            office.send(&mut alice, &mut dialog, Bye);
            office.accept(&ann, Bye);
        }
    }
}

#[test]
fn an_app_that_wakes_at_another_udp_address_is_found_by_its_push_token() {
    let (mut office, mut alice) = (Office::new(), Phone::on_udp("alice", ALICE));
    let wake = |office: &mut Office, host, token| {
        let mut app = Phone::on_udp("ann", ([203, 0, 113, host], 5060).into());
        let mut request = app.register("");
        let contact = format!("<sip:ann@{};pn-provider=fcm;pn-prid={token}>", app.peer.addr);
        request.headers.set(sip_message::HeaderName::Contact, contact);
        office.deliver(app.peer, request.print());
        office.response(&app);
        app
    };
    wake(&mut office, 7, "a");
    office.dial(&mut alice, ANN);
    let [same, other] = [(8, "a"), (9, "b")].map(|(host, token)| wake(&mut office, host, token));
    office.after(2);
    assert_eq!([office.heard(&same), office.heard(&other)], ["INVITE", ""]);
}
