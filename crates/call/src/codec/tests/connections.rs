//! The bytes of schema 4 for connections and reliable responses: they are read for ever.

use std::time::Duration;

use bytes::Bytes;
use vocab::Instant;
use wire::{Clock, Frame, Message, Reader};

use crate::message::flow::PeerFlow;
use crate::state::flow_recovery::FlowRecovery;
use crate::state::next_hop::Tried;
use crate::state::prack::{ReliableReceiver, ReliableSender, Repeating, Series};
use crate::tests::{World, key};
use crate::{Call, Connection, Destination, Flow, Peer, Transport, TransportAddress};

fn read(schema: u32, name: &str, now: Instant) -> Call {
    let [crossing, local] = ["crossing", "local"].map(|section| {
        let path = format!("{}/golden/v{schema}/{name}.{section}", env!("CARGO_MANIFEST_DIR"));
        Bytes::from(std::fs::read(path).expect("a golden file"))
    });
    Call::decode(key(), schema, &crossing, &local, Duration::ZERO, now).expect("it is read").0
}

fn add_connection(call: &mut Call, now: Instant) {
    let after = |seconds| now + Duration::from_secs(seconds);
    let flow = Some(Flow { edge: ([10, 0, 0, 1], 5070).into(), connection: Connection::new(9) });
    let peer = Peer { transport: Transport::Tls, addr: ([192, 0, 2, 1], 40_000).into(), flow };
    let (user, instance) = ("sip:ann@example.com".into(), "urn:uuid:1".into());
    let peer_flow = PeerFlow { peer, user, instance, began_on: 7, is_sips: true };
    call.crossing.legs[0].dialogs[0].peer_flow = Some(Box::new(peer_flow.clone()));
    let client_tx = &mut call.local.client_txs[0];
    client_tx.request_mut().to = Destination::Peer(peer);
    client_tx.withheld_at = Some(after(3));
    client_tx.flow_recovery = Some(Box::new(FlowRecovery {
        peer_flow,
        is_believed: true,
        has_tried_contact: true,
        gone: vec![7, 8],
        sent_at: after(1),
        due_at: Some(after(2)),
    }));
}

fn add_reliable_responses(call: &mut Call, now: Instant) {
    let after = |seconds| now + Duration::from_secs(seconds);
    call.local.server_txs[0].reliable = Some(ReliableSender {
        is_required: true,
        lacks_offer: true,
        is_unsure: true,
        is_acknowledging: true,
        series: vec![Series {
            tag: "ours".into(),
            rseq: 11,
            tie: Some(71),
            is_described: true,
            promised: "promised".into(),
            waiting: vec!["183".into(), "180".into()],
            repeating: Some(Repeating { count: 2, at: after(4), give_up_at: after(30) }),
            answer: Some("200".into()),
        }],
        behind: vec![2, 3],
    });
    call.local.client_txs[0].reliable = vec![ReliableReceiver {
        tag: "theirs".into(),
        rseq: 72,
        is_unsure: true,
        sdp: "described".into(),
        offered_in: Some(70),
        is_tied: true,
        is_behind: true,
    }];
}

#[test]
fn golden_bytes_of_the_addresses_of_a_name_are_read() {
    let now = World::new().now;
    let frame = |bytes: &[&[u8]]| Frame {
        bytes: bytes.concat().into(),
        clock: Clock { now, age: Duration::ZERO },
    };
    let place = TransportAddress { transport: Transport::Udp, addr: ([192, 0, 2, 1], 5060).into() };
    let written = b"\x08\x0a\x06\xc0\x00\x02\x01\x13\xc4";

    let to = frame(&[b"\x12\x01a\x18\xc4\x27\xda\x01", written]);
    let (name, choice) = ("a".into(), crate::Choice::default());
    let expected = Destination::Host { name, port: 5060, attempt: 0, choice, at: Some(place) };
    assert_eq!(Destination::read_fields(&Reader::new(&to)), Ok(expected));

    let tried = frame(&[b"\x0a", written, b"\x10\x00\x18\x01"]);
    let addresses = vec![place];
    let expected = Tried { addresses, since: now, has_more: true, has_answered: false };
    assert_eq!(Tried::read_fields(&Reader::new(&tried)), Ok(expected));
}

/// No real call has all of these fields at once, so they are set by hand.
#[test]
fn golden_bytes_of_connections_and_reliable_responses_are_read() {
    let now = World::new().now;
    let mut call = read(1, "ringing", now);
    add_connection(&mut call, now);
    add_reliable_responses(&mut call, now);
    assert_eq!(read(4, "connected", now), call);
}

#[test]
fn golden_bytes_of_what_the_policy_stage_keeps_are_read() {
    let now = World::new().now;
    let mut call = read(1, "ringing", now);
    call.crossing.signing_key = 7;
    let leg = &mut call.crossing.legs[0];
    (leg.is_routed, leg.duration_max_s) = (true, 3_600);
    (leg.dialogs[0].ignores_routes, leg.dialogs[0].accepted_refer) = (true, Some(9));
    call.local.server_txs[0].source = Some(([192, 0, 2, 1], 40_000).into());
    call.local.client_txs[0].is_barred = true;
    assert_eq!(read(4, "policed", now), call);
}
