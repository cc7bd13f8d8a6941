//! When an edge may stop repeating an ACK or a response.

use call::Transport::Tcp;
use tier_protocol::{EngineMessage, Entry, GateMessage};
use vocab::{EngineId, Mark};

use super::*;

#[test]
fn a_message_is_taken_when_its_state_is_stored_or_when_it_is_for_nobody() {
    let (mut office, mut alice) = (Office::new(), Phone::on_udp("alice", ALICE));
    let mut ann = Phone::on("ann", Tcp, 1);
    office.register(&mut ann, FIRST);
    office.dial(&mut alice, "sip:ann@home.test");
    let invite = requests(office.take(ann.peer)).remove(0);
    let trying = Response::to_request(&invite, StatusCode::TRYING).print();
    let stray = ann.dialog("sip:x@example.com").request(&mut ann.agent, Method::Ack);
    let foreign = Response::to_request(&stray, StatusCode::OK).print();
    for bytes in [trying.clone(), trying, stray.print(), foreign, "SIP/2.0 x\r\n\r\n".into()] {
        office.deliver(ann.peer, bytes.clone());
        assert_eq!(std::mem::take(&mut office.world.taken), [(ann.peer, Mark::of(&bytes))]);
    }
    office.world.deaf = Some(EngineId(1));
    office.deliver(ann.peer, ann.agent.answer(&invite, StatusCode::OK).print());
    assert_eq!(office.world.taken, [], "the engine does not know that it is stored");
}

#[test]
fn a_forwarded_message_keeps_its_connection_and_is_taken_at_the_home_of_its_call() {
    let (mut home, mut ann) = (Office::new(), Phone::on("ann", Tcp, 1));
    let [mut dialog, _] = home.call(&mut ann, "sip:bob@example.com", &Phone::on_udp("bob", BOB));
    let mut other = World::at(SiteId(2));
    other.sites(&[1], &[], 0);
    crate::inbox::apply(&mut other, 1, &[Entry::Record(home.world.last_put().trimmed())]);
    home.world.taken.clear();
    let sent = [Method::Ack, Method::Bye].map(|it| dialog.request(&mut ann.agent, it).print());
    for bytes in sent.clone() {
        other.input(1, Input::Datagram { source: ann.peer, bytes, offered_by: None });
        let Some(EngineMessage::ForwardTo { message, .. }) = other.messages.pop() else {
            panic!("nothing was forwarded");
        };
        home.world.gate(1, GateMessage::Forwarded { from: SiteId(2), message });
    }
    assert_eq!(home.heard(&ann), "200");
    assert_eq!((other.taken, home.world.taken), (vec![], vec![(ann.peer, Mark::of(&sent[0]))]));
}

#[test]
fn a_refusal_without_state_goes_back_on_the_connection() {
    let (mut office, mut ann) = (Office::new(), Phone::on("ann", Tcp, 1));
    let mut dialog = ann.dialog("sip:bob@example.com");
    office.send(&mut ann, &mut dialog, Method::Cancel);
    assert_eq!(office.heard(&ann), "481");
}
