//! A state process that waits for a partition which another one serves.

use node_stores::coordination::{Coordination, Current, EtcdSetting, Stored, Told};
use tier_protocol::frame::TierFrame;
use tier_protocol::{PROTOCOL_VERSION, PartitionView, PeerMessage, Seat, SiteMap};
use vocab::{PartitionId, ViewNumber};

use super::*;

/// Serves partition 0 alone.
const OTHER: ReplicaId = ReplicaId(7);
const OWN: ReplicaId = ReplicaId(8);

/// A process for `partition`; it has to be in a runtime, for its links and its store.
fn waiting(scratch: &Scratch, partition: u16) -> Site {
    let more = format!(
        "name = 's2'\npartition = {partition}\nreplicas = 2\n\
         [coordination]\nendpoints = ['http://127.0.0.1:2379']\n"
    );
    let config = state_config(1, scratch.path(), &more);
    // The test says what etcd would: no endpoint is asked.
    let of_config = EtcdSetting::of(&config).expect("it has the section");
    let store = EtcdSetting { endpoints: Vec::new(), ..of_config };
    let store = Store::new(Coordination::start(store, crate::event::channel().0));
    started(config, Some((OWN, store)))
}

fn told(site: &mut Site, told: Told) -> Instant {
    let now = site.clock.now();
    site.take(now, Event::Coordination(told));
    site.turn(now);
    now
}

fn seat(replica: ReplicaId, name: &str, partition: u16) -> Seat {
    let (partition, address) = (PartitionId(partition), "127.0.0.1:9".into());
    Seat { replica, partition, name: name.into(), address, partitions: 0, replicas: 0 }
}

/// What the coordination store reports when it holds `map`.
fn document(revision: u64, map: &SiteMap) -> Told {
    let stored = Some(Stored { revision, bytes: map.encode() });
    Told::Document(Current { store_revision: revision, stored })
}

/// Partition 0 is served by [`OTHER`].
fn map() -> Told {
    let map = SiteMap {
        last: ViewNumber(3),
        partitions: vec![PartitionView::alone(PartitionId(0), ViewNumber(3), OTHER)],
        seats: vec![seat(OTHER, "s1", 0), seat(OWN, "s2", 0)],
        moves: Vec::new(),
        settled: 0,
    };
    document(5, &map)
}

fn hear(site: &mut Site, link: LinkId, event: LinkEvent<TierFrame>) {
    site.host.handle_input(site.clock.now(), Input::Tier(link, event));
    site.turn(site.clock.now());
}

/// The link stands, and [`OTHER`] greets on it.
fn link_up(site: &mut Site, link: LinkId) {
    let (partition, name) = (PartitionId(0), "s1".into());
    let hello = TierFrame::Replica { replica: OTHER, partition, name, version: PROTOCOL_VERSION };
    hear(site, link, LinkEvent::Up { named: None });
    hear(site, link, LinkEvent::Frame(hello));
}

#[tokio::test(flavor = "current_thread")]
async fn a_partition_is_begun_anew_only_when_nobody_has_its_calls() {
    let scratch = Scratch::new("refound");
    let mut site = waiting(&scratch, 0);
    told(&mut site, map());
    link_up(&mut site, LinkId::Peer(OTHER));
    link_up(&mut site, LinkId::Engine(1));
    let pong = TierFrame::Peer(PeerMessage::Pong { number: 1 });
    hear(&mut site, LinkId::Engine(1), LinkEvent::Frame(pong));
    let now = site.clock.now();
    let refusal = refused(&mut site, now, Ask::Refound);
    assert_eq!(refusal.status, 409);
    assert!(refusal.error.starts_with("s1 answers and has the calls"), "{}", refusal.error);
    hear(&mut site, LinkId::Peer(OTHER), LinkEvent::Down);
    site.answer(now, Ask::Refound).expect("its last member is gone");
    assert!(site.has_messages(), "the order was given");
    let view = |site: &Site| crate::roles::status::of_site(site, now).view.expect("it has a tier");
    site.turn(now);
    assert_eq!(view(&site).order, "`refound`");
    // It is back before the store has answered.
    link_up(&mut site, LinkId::Peer(OTHER));
    let view = view(&site);
    assert_eq!(view.order, "");
    assert!(view.order_dropped.starts_with("`refound`: s1 answers"), "{}", view.order_dropped);
}

#[tokio::test(flavor = "current_thread")]
async fn a_partition_that_is_not_made_is_not_begun_anew() {
    let scratch = Scratch::new("refound-early");
    let mut site = waiting(&scratch, 2);
    let now = told(&mut site, map());
    let refusal = refused(&mut site, now, Ask::Refound);
    assert!(refusal.error.contains("not made yet"), "{}", refusal.error);
    let order = admin_api::MoveOrder { from: 0, to: 2, replicas: 1, ..Default::default() };
    let refusal = refused(&mut site, now, Ask::MoveSlots(order));
    assert!(refusal.error.ends_with("partition 0, which are s1"), "{}", refusal.error);
    let order = admin_api::CancelOrder { from: 0, to: 2 };
    let refusal = refused(&mut site, now, Ask::CancelMove(order));
    assert!(refusal.error.ends_with("partition 0, which are s1"), "{}", refusal.error);
}

/// A map on which this process, too, serves partition 0, with a move for the process `s5`.
fn moving(number: u64, members: &[ReplicaId]) -> Told {
    let view = PartitionView {
        members: members.to_vec(),
        ..PartitionView::alone(PartitionId(0), ViewNumber(number), OTHER)
    };
    let (from, to) = (PartitionId(0), PartitionId(2));
    let slots = tier_protocol::SlotSet::ALL.upper_half();
    let map = SiteMap {
        last: ViewNumber(number),
        partitions: vec![view],
        seats: vec![seat(OTHER, "s1", 0), seat(OWN, "s2", 2)],
        moves: vec![tier_protocol::SlotMove { from, to, slots, replicas: 1 }],
        settled: 0,
    };
    document(number, &map)
}

#[tokio::test(flavor = "current_thread")]
async fn a_move_is_taken_back_only_while_another_member_has_the_calls() {
    let scratch = Scratch::new("cancel");
    let mut site = waiting(&scratch, 2);
    let cancel = |to: u16| Ask::CancelMove(admin_api::CancelOrder { from: 0, to });
    let now = told(&mut site, moving(6, &[OTHER, OWN]));
    let refusal = refused(&mut site, now, cancel(3));
    assert!(refusal.error.starts_with("no move from partition 0 to 3 is"), "{}", refusal.error);
    site.answer(now, cancel(2)).expect("s1 has the calls too");
    assert!(site.has_messages(), "the order was given");
    let now = told(&mut site, moving(7, &[OWN]));
    let refusal = refused(&mut site, now, cancel(2));
    let error = refusal.error;
    assert!(error.contains("start a state process with `partition = 0`"), "{error}");
}

#[tokio::test(flavor = "current_thread")]
async fn a_second_process_of_one_name_is_told_and_waits() {
    let scratch = Scratch::new("namesake");
    let mut site = waiting(&scratch, 0);
    let map = SiteMap {
        last: ViewNumber(3),
        partitions: vec![PartitionView::alone(PartitionId(0), ViewNumber(3), OTHER)],
        seats: vec![Seat { partitions: 1, replicas: 3, ..seat(OTHER, "s2", 0) }],
        moves: Vec::new(),
        settled: 0,
    };
    let now = told(&mut site, document(5, &map));
    link_up(&mut site, LinkId::Peer(OTHER));
    let status = crate::roles::status::of_site(&site, now);
    let view = status.view.clone().expect("it has a tier");
    let told = view.conflicts;
    assert!(told[0].contains("127.0.0.1:9 is named `s2` too"), "{told:?}");
    assert!(told[1].contains("`replicas` in [tier] is 2 here and 3 at s2"), "{told:?}");
    assert_eq!((told.len(), view.role.as_str()), (2, "waiting"));
    let page = crate::admin::metrics::print(&status, None);
    assert!(page.contains("\nrehome_tier_conflicts 2\n"), "{page}");
}

#[tokio::test(flavor = "current_thread")]
async fn a_store_that_is_away_is_told_before_anything_is_asked_of_it() {
    let scratch = Scratch::new("store-away");
    let mut site = waiting(&scratch, 0);
    let is_away = |site: &Site, now| {
        let status = crate::roles::status::of_site(site, now);
        let page = crate::admin::metrics::print(&status, None);
        let is_away = status.view.expect("it has a tier").store_away;
        assert_eq!(page.contains("\nrehome_coordination_away 1\n"), is_away, "{page}");
        is_away
    };
    let now = told(&mut site, map());
    assert!(!is_away(&site, now));
    let now = told(&mut site, Told::Away { why: "refused".into() });
    assert!(is_away(&site, now));
    let now = told(&mut site, Told::Back);
    assert!(!is_away(&site, now));
}
