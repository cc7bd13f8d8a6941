//! Links on loopback: messages arrive, strangers are refused, and a break is reported at once.

mod derived_keys;
mod silence;
mod tls;

use tier_protocol::frame::SiteFrame;
use tier_protocol::{Course, SiteMessage, SiteState};
use tokio::sync::mpsc::Receiver;

use super::*;

pub(crate) fn links(secret: u8) -> (Links, Receiver<Event>) {
    let (events, inbox) = crate::event::channel();
    let secret = vocab::TokenSecret::new([secret; 32]).into();
    let (failures, leases) = Default::default();
    (
        Links {
            events,
            secret,
            leases,
            bytes_max: LINK_BYTES_MAX,
            tls: None,
            failures,
            journal: None,
        },
        inbox,
    )
}

pub(crate) async fn listen(links: &Links) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    links.listen::<SiteFrame>(listener, 4, LinkId::FromSite);
    address
}

pub(crate) async fn next(inbox: &mut Receiver<Event>) -> (LinkId, LinkMessage<SiteFrame>) {
    match inbox.recv().await {
        Some(Event::Site(link, message)) => (link, message),
        _ => panic!("another event, or none"),
    }
}

/// The next event must be that a link has come up.
pub(crate) async fn next_up(inbox: &mut Receiver<Event>) -> Outbox {
    let (_, LinkMessage::Up(outbox)) = next(inbox).await else { panic!("not up") };
    outbox
}

async fn next_frame(inbox: &mut Receiver<Event>) -> SiteFrame {
    let (_, LinkMessage::Frame(frame)) = next(inbox).await else { panic!("no frame") };
    frame
}

fn hello(start: u64) -> SiteFrame {
    SiteFrame(SiteMessage::Hello {
        site: SiteId(1),
        start,
        state: SiteState::Serving,
        dictionary: 0,
        course: Course::default(),
        schema: call::SCHEMA,
        refills: None,
        boot: 0,
        sent_us: 0,
    })
}

fn batch(id: u64, length: usize) -> SiteFrame {
    SiteFrame(SiteMessage::Batch {
        id,
        partition: vocab::PartitionId(0),
        view: vocab::ViewNumber(1),
        bytes: bytes::Bytes::from(vec![0; length]),
        sent_us: 0,
        waited: Duration::ZERO,
    })
}

#[tokio::test(flavor = "current_thread")]
async fn messages_arrive_in_order_and_a_break_is_told() {
    let (there, mut inbox_there) = links(7);
    let (here, mut inbox_here) = links(7);
    let address = listen(&there).await;
    let _dialling = here.dial::<SiteFrame>(address, LinkId::ToSite(SiteId(2), 0));

    let (link, LinkMessage::Up(mut outbox)) = next(&mut inbox_here).await else { panic!("not up") };
    assert_eq!(link, LinkId::ToSite(SiteId(2), 0));
    for start in 0..1_000 {
        hello(start).encode_into(outbox.buffer());
    }
    outbox.flush().unwrap();

    let (link, LinkMessage::Up(there_outbox)) = next(&mut inbox_there).await else { panic!() };
    assert_eq!(link, LinkId::FromSite(1));
    for start in 0..1_000 {
        assert_eq!(next_frame(&mut inbox_there).await, hello(start));
    }

    // The owner over there gives the link up: both hear of it, and it is dialled again.
    drop(there_outbox);
    assert!(matches!(next(&mut inbox_there).await.1, LinkMessage::Down));
    assert!(matches!(next(&mut inbox_here).await.1, LinkMessage::Down));
    assert!(matches!(next(&mut inbox_here).await.1, LinkMessage::Up(_)));
}

#[tokio::test(flavor = "current_thread")]
async fn a_peer_with_another_secret_is_refused_by_both_ends() {
    let (there, mut inbox_there) = links(7);
    let (here, mut inbox_here) = links(8);
    let address = listen(&there).await;
    assert!(here.dial_once::<SiteFrame>(address, LinkId::ToSite(SiteId(2), 0)).await.is_err());
    // The right secret for the wrong sort of link proves nothing either.
    let (same, _inbox) = links(7);
    assert!(same.dial_once::<SiteFrame>(address, LinkId::State(1)).await.is_err());
    assert!(inbox_there.try_recv().is_err());
    assert!(inbox_here.try_recv().is_err());
}

#[tokio::test(flavor = "current_thread")]
async fn a_plain_link_that_was_full_goes_on_when_the_peer_reads() {
    let (there, mut inbox_there) = links(7);
    let (here, mut inbox_here) = links(7);
    let address = derived_keys::listen_as_release_0_5(there).await;
    let _dialling = here.dial::<SiteFrame>(address, LinkId::ToSite(SiteId(2), 0));
    let mut outbox = next_up(&mut inbox_here).await;
    // 16 MiB are more than the kernel's buffers take at once.
    const BATCHES: u64 = 64;
    for id in 0..BATCHES {
        batch(id, 256 << 10).encode_into(outbox.buffer());
    }
    outbox.flush().unwrap();
    assert!(matches!(outbox.to, To::Plain { is_stuck: true, .. }));
    let _open = next_up(&mut inbox_there).await;
    let (mut came, mut times_writable) = (0, 0);
    while came < BATCHES {
        tokio::select! {
            (_, message) = next(&mut inbox_there) => if let LinkMessage::Frame(frame) = message {
                assert_eq!(frame, batch(came, 256 << 10));
                came += 1;
            },
            (_, message) = next(&mut inbox_here) => {
                assert!(matches!(message, LinkMessage::Writable));
                times_writable += 1;
                outbox.note_writable();
                outbox.flush().unwrap();
            }
        }
    }
    assert!(times_writable > 0);
    assert!(!outbox.buffer().try_reclaim(1 << 20), "the room of the burst is kept");
}

#[tokio::test(flavor = "current_thread")]
async fn a_peer_that_reads_nothing_is_given_up_at_the_bound() {
    let (there, mut inbox_there) = links(7);
    let (mut here, mut inbox_here) = links(7);
    here.bytes_max = 1 << 20;
    let address = listen(&there).await;
    let _dialling = here.dial::<SiteFrame>(address, LinkId::ToSite(SiteId(2), 0));
    let mut outbox = next_up(&mut inbox_here).await;
    // Nobody takes events over there beyond the channel's bound, so the kernel's buffers fill.
    let mut turns = 0;
    loop {
        batch(1, 1 << 20).encode_into(outbox.buffer());
        if outbox.flush().is_err() {
            break;
        }
        turns += 1;
        assert!(turns < 1_000, "it never gave up");
    }
    drop(outbox);
    assert!(matches!(next(&mut inbox_there).await.1, LinkMessage::Up(_)));
}

/// A peer of a version to come is not understood in part.
#[tokio::test(flavor = "current_thread")]
async fn a_frame_of_another_version_ends_the_link_and_what_follows_is_not_heard() {
    let ((there, mut heard), (here, mut inbox)) = (links(7), links(7));
    let _dialling = here.dial::<SiteFrame>(listen(&there).await, LinkId::ToSite(SiteId(2), 0));
    let (mut outbox, _back) = (next_up(&mut inbox).await, next_up(&mut heard).await);
    let mut newer = BytesMut::new();
    hello(2).encode_into(&mut newer);
    newer[0] += 1;
    hello(1).encode_into(outbox.buffer());
    outbox.buffer().extend_from_slice(&newer);
    hello(3).encode_into(outbox.buffer());
    outbox.flush().unwrap();
    assert_eq!(next_frame(&mut heard).await, hello(1));
    assert!(matches!(next(&mut heard).await.1, LinkMessage::Down), "the version is refused");
}

#[tokio::test(flavor = "current_thread")]
async fn a_rotation_breaks_only_the_link_that_lacks_the_new_secret() {
    let [(there, mut inbox_there), (here, mut inbox_here), (left, mut inbox_left)] =
        [7; 3].map(links);
    let [_, added, swapped, removed] = node_base::keyring::rotation();
    let (address, link) = (listen(&there).await, LinkId::ToSite(SiteId(2), 0));
    let story = async {
        let lease = Lease::default();
        let proven = here.connect(address, link, &lease).await.unwrap();
        let _kept = next_up(&mut inbox_there).await;
        let _dialling = left.dial::<SiteFrame>(address, link);
        let _lost = (next_up(&mut inbox_left).await, next_up(&mut inbox_there).await);
        there.secret.set(added);
        here.secret.set(swapped);
        here.connect(address, link, &lease).await.unwrap();
        there.secret.set(removed.clone());
        here.secret.set(removed);
        assert!(matches!(next(&mut inbox_there).await, (LinkId::FromSite(2), LinkMessage::Down)));
        assert!(left.dial_once::<SiteFrame>(address, link).await.is_err());

        tokio::spawn(async move { here.run::<SiteFrame>(proven, link, &lease).await });
        let mut outbox = next_up(&mut inbox_here).await;
        hello(1).encode_into(outbox.buffer());
        outbox.flush().unwrap();
        assert_eq!(next_frame(&mut inbox_there).await, hello(1));
    };
    tokio::time::timeout(Duration::from_secs(60), story).await.unwrap();
}
