//! Which addresses an engine dials as its state tier changes, and which links it gives up.

use super::*;

fn uplinks(addresses: &[SocketAddr], pending: &mut Pending) -> Uplinks {
    Uplinks::new(Instant(1), EngineId(1), "e1".into(), addresses, pending)
}

fn seat(address: SocketAddr) -> Seat {
    Seat {
        replica: ReplicaId(u64::from(address.port())),
        partition: PartitionId(0),
        name: String::new(),
        address: address.to_string(),
        partitions: 1,
        replicas: 1,
    }
}

fn at(port: u16) -> SocketAddr {
    SocketAddr::from(([127, 0, 0, 1], port))
}

#[test]
fn an_address_that_nobody_names_any_more_makes_room_for_others() {
    let pending = &mut Pending::default();
    let mut uplinks = uplinks(&[at(1)], pending);
    // Nobody listens: a tier that moves on and on, as one engine hears of it.
    for port in 2..600 {
        assert!(uplinks.note_seats(ReplicaId(5), &[seat(at(port))], pending).is_empty());
        let dialled: Vec<SocketAddr> = uplinks.dialled.keys().copied().collect();
        assert_eq!(dialled, [at(1), at(port)], "the configured one, and the newest");
    }
    let hung_up = pending.outputs.iter().filter(|output| matches!(output, Output::HangUp(_)));
    assert_eq!(hung_up.count(), 597);
}

/// The link with this number stands, and the replica with the same number says who it is.
fn link(uplinks: &mut Uplinks, number: u64, pending: &mut Pending) {
    uplinks.take(Instant(1), number, LinkEvent::Up { named: None }, pending);
    let (replica, partition, name) = (ReplicaId(number), PartitionId(0), String::new());
    let hello = TierFrame::Replica { replica, partition, name, version: PROTOCOL_VERSION };
    let news = uplinks.take(Instant(1), number, LinkEvent::Frame(hello), pending);
    assert!(matches!(news, Some(News::Up(up)) if up == replica));
}

#[test]
fn one_that_knows_an_older_map_takes_no_address_away() {
    let pending = &mut Pending::default();
    let mut uplinks = uplinks(&[], pending);
    for number in 1..=2 {
        uplinks.dial(at(number), pending);
        link(&mut uplinks, number.into(), pending);
    }
    let (both, first) = ([seat(at(1)), seat(at(2))], [seat(at(1))]);
    assert!(uplinks.note_seats(ReplicaId(1), &both, pending).is_empty());
    assert!(uplinks.note_seats(ReplicaId(2), &first, pending).is_empty(), "the other names it");
    assert!(uplinks.dialled.contains_key(&at(2)));
    let lost = uplinks.note_seats(ReplicaId(1), &first, pending);
    assert!(matches!(lost.as_slice(), [News::Down(ReplicaId(2))]), "nobody names it");
    assert_eq!(uplinks.dialled.len(), 1);
}

#[test]
fn a_silent_link_is_given_up_unless_the_engine_itself_stood_still() {
    let pending = &mut Pending::default();
    let mut uplinks = uplinks(&[at(1)], pending);
    link(&mut uplinks, 1, pending);
    let woken = Instant(1) + Duration::from_secs(5);
    for pings in 0..4 {
        assert!(uplinks.ping(woken + PING_EVERY * pings, pending).is_empty());
    }
    let lost = uplinks.ping(woken + SILENT_AFTER, pending);
    assert!(matches!(lost.as_slice(), [News::Down(ReplicaId(1))]));
    assert!(matches!(pending.outputs.back(), Some(Output::Close(LinkId::State(1)))));
}
