//! Which links count, over the loopback: this site's, to two processes of site 2 and to site 3.

use bytes::BytesMut;
use tokio::sync::mpsc::Receiver;

use super::*;
use crate::config::tests::state_config;
use crate::event::Event;
use crate::link::tests::{links, listen, next, next_up};

const TWO: SiteId = SiteId(2);
const THREE: SiteId = SiteId(3);
/// What is not a peer of this site.
const STRANGER: SiteId = SiteId(9);

type Inbox = Receiver<Event>;

/// Another process's end: it takes links at an address.
async fn end() -> (Inbox, SocketAddr) {
    let (links, inbox) = links(7);
    (inbox, listen(&links).await)
}

fn hello(site: SiteId) -> SiteFrame {
    let (state, course) = (SiteState::Serving, Course::default());
    SiteFrame(SiteMessage::Hello {
        site,
        start: 1,
        state,
        dictionary: 0,
        course,
        schema: call::SCHEMA,
        refills: None,
    })
}

fn message() -> SiteFrame {
    SiteFrame(SiteMessage::BatchStored { id: 7, partition: vocab::PartitionId(0) })
}

/// The links of site 1, and what they told the gate.
struct Here {
    sites: SiteLinks,
    inbox: Inbox,
    messages: VecDeque<CoreInput>,
}

impl Here {
    /// `two`: the addresses of site 2's processes.
    fn new(two: &[SocketAddr]) -> Self {
        let two: Vec<String> = two.iter().map(|one| format!("\"{one}\"")).collect();
        let scratch = crate::scratch::Scratch::new("site_links");
        let sites = format!(
            "[sites]\nlisten = '127.0.0.1:9100'\n[[sites.peer]]\nid = 2\naddress = [{}]\n\
             [[sites.peer]]\nid = 3\naddress = '127.0.0.1:1'\n",
            two.join(", "),
        );
        let config = state_config(1, scratch.path(), &sites);
        let (links, inbox) = links(7);
        let mut sites = SiteLinks::new(&config, Some(links));
        sites.open();
        Self { sites, inbox, messages: VecDeque::new() }
    }

    fn take(&mut self, link: LinkId, message: LinkMessage<SiteFrame>) {
        self.sites.take(link, message, &mut self.messages);
    }

    /// Takes what comes until `is_wanted` likes one; refused diallings of site 3 are among it.
    async fn take_until(&mut self, is_wanted: fn(&LinkMessage<SiteFrame>) -> bool) -> LinkId {
        loop {
            let (link, message) = next(&mut self.inbox).await;
            let is_it = is_wanted(&message);
            self.take(link, message);
            if is_it {
                return link;
            }
        }
    }

    /// What the gate hears since it was asked last.
    fn told(&mut self) -> Vec<String> {
        let messages = self.messages.drain(..).map(|message| match message {
            CoreInput::Gate(GateInput::LinkUp { site }) => format!("up {}", site.0),
            CoreInput::Gate(GateInput::LinkDown { site }) => format!("down {}", site.0),
            CoreInput::Gate(GateInput::FromSite { site, .. }) => format!("message {}", site.0),
            _ => "something else".into(),
        });
        messages.collect()
    }

    fn send(&mut self) {
        self.sites.send(TWO, message().0);
        self.sites.flush(&mut self.messages);
    }
}

/// A link that was dialled to an end, as a process that is dialled has it: by its numbers.
async fn dialled() -> (Outbox, Inbox, crate::link::Dialling) {
    let (mut inbox, address) = end().await;
    let (links, inbox_there) = links(7);
    let dialling = links.dial::<SiteFrame>(address, LinkId::ToSite(SiteId(1), 0));
    (next_up(&mut inbox).await, inbox_there, dialling)
}

const fn is_up(message: &LinkMessage<SiteFrame>) -> bool {
    matches!(message, LinkMessage::Up(_))
}

const fn is_down(message: &LinkMessage<SiteFrame>) -> bool {
    matches!(message, LinkMessage::Down)
}

const fn is_frame(message: &LinkMessage<SiteFrame>) -> bool {
    matches!(message, LinkMessage::Frame(_))
}

#[tokio::test(flavor = "current_thread")]
async fn a_link_that_is_no_peer_s_is_closed_and_nothing_it_says_is_heard() {
    let mut here = Here::new(&[SocketAddr::from(([127, 0, 0, 1], 2))]);
    // One that is not of a peer, one of this site itself, and one that does not greet.
    for first in [hello(STRANGER), hello(SiteId(1)), message()] {
        let (outbox, mut there, _dialling) = dialled().await;
        let mut up = next_up(&mut there).await;
        here.take(LinkId::FromSite(1), LinkMessage::Up(outbox));
        here.take(LinkId::FromSite(1), LinkMessage::Frame(first.clone()));
        assert!(is_down(&next(&mut there).await.1), "{first:?} is no reason to stay");
        assert!(up.flush().is_ok(), "it had nothing to say");
        // What was read before the link closed comes all the same.
        here.take(LinkId::FromSite(1), LinkMessage::Frame(hello(TWO)));
        assert!(here.told().is_empty(), "{first:?}");
    }
    assert_eq!(here.sites.state_of(STRANGER), None);
    assert_eq!(here.sites.state_of(TWO), None);
}

#[tokio::test(flavor = "current_thread")]
async fn a_link_stays_the_site_s_that_greeted_first() {
    let mut here = Here::new(&[SocketAddr::from(([127, 0, 0, 1], 2))]);
    let (outbox, _there, _dialling) = dialled().await;
    here.take(LinkId::FromSite(1), LinkMessage::Up(outbox));
    for frame in [hello(TWO), message(), hello(THREE), message()] {
        here.take(LinkId::FromSite(1), LinkMessage::Frame(frame));
    }
    assert_eq!(here.told(), ["message 2"; 4], "nobody becomes another site");
    // One that broke is not greeted by what still came of it.
    here.take(LinkId::FromSite(1), LinkMessage::Down);
    here.take(LinkId::FromSite(1), LinkMessage::Frame(message()));
    assert!(here.told().is_empty());
}

#[tokio::test(flavor = "current_thread")]
async fn a_link_that_breaks_is_told_once_and_counts_again_when_it_is_dialled_again() {
    let (mut two, address) = end().await;
    let mut here = Here::new(&[address]);
    assert_eq!(here.take_until(is_up).await, LinkId::ToSite(TWO, 0));
    assert_eq!(here.told(), ["up 2"], "the only address needs no greeting");
    let outbox = next_up(&mut two).await;
    here.send();
    assert!(matches!(next(&mut two).await.1, LinkMessage::Frame(frame) if frame == message()));
    drop(outbox);
    here.take_until(is_down).await;
    assert_eq!(here.told(), ["down 2"]);
    assert_eq!(here.sites.is_encrypted(TWO), None, "there is no link");
    // What is said meanwhile is lost: it is the gate that says it again.
    here.send();
    here.take_until(is_up).await;
    assert_eq!(here.told(), ["up 2"]);
    here.send();
    while !is_up(&next(&mut two).await.1) {}
    assert!(matches!(next(&mut two).await.1, LinkMessage::Frame(frame) if frame == message()));
}

#[tokio::test(flavor = "current_thread")]
async fn of_a_site_of_two_processes_the_link_counts_that_is_greeted() {
    let [(mut first, one), (mut second, two)] = [end().await, end().await];
    let mut here = Here::new(&[one, two]);
    here.take_until(is_up).await;
    here.take_until(is_up).await;
    let [idle, mut gatekeeper] = [next_up(&mut first).await, next_up(&mut second).await];
    here.send();
    assert!(here.told().is_empty() && here.sites.is_encrypted(TWO).is_none());

    hello(TWO).encode_into(gatekeeper.buffer());
    gatekeeper.flush().unwrap();
    assert_eq!(here.take_until(is_frame).await, LinkId::ToSite(TWO, 1));
    assert_eq!(here.told(), ["up 2"]);
    here.send();
    assert!(matches!(next(&mut second).await.1, LinkMessage::Frame(frame) if frame == message()));

    // The other process closes its link, as one does that keeps no gate.
    drop(idle);
    assert_eq!(here.take_until(is_down).await, LinkId::ToSite(TWO, 0));
    assert!(here.told().is_empty(), "it was not the one that counts");

    // The gate moves: the one that greets next takes its place, and the old one's end is no loss.
    here.take_until(is_up).await;
    while !is_down(&next(&mut first).await.1) {}
    let mut next_gatekeeper = next_up(&mut first).await;
    hello(TWO).encode_into(next_gatekeeper.buffer());
    next_gatekeeper.flush().unwrap();
    assert_eq!(here.take_until(is_frame).await, LinkId::ToSite(TWO, 0));
    assert_eq!(here.told(), ["up 2"]);
    drop(gatekeeper);
    here.send();
    assert!(matches!(next(&mut first).await.1, LinkMessage::Frame(frame) if frame == message()));
    assert!(here.told().is_empty());
    drop(next_gatekeeper);
    while here.take_until(is_down).await != LinkId::ToSite(TWO, 0) {}
    assert_eq!(here.told(), ["down 2"]);
}

#[tokio::test(flavor = "current_thread")]
async fn links_that_come_after_the_end_do_not_count() {
    let (_two, address) = end().await;
    let mut here = Here::new(&[address]);
    let (link, outbox) = loop {
        if let (link, LinkMessage::Up(outbox)) = next(&mut here.inbox).await {
            break (link, outbox);
        }
    };
    let (incoming, mut there, _dialling) = dialled().await;
    let _up = next_up(&mut there).await;
    here.sites.close();
    here.take(link, LinkMessage::Up(outbox));
    here.take(LinkId::FromSite(1), LinkMessage::Up(incoming));
    assert!(is_down(&next(&mut there).await.1), "nobody holds it");
    here.take(LinkId::FromSite(1), LinkMessage::Frame(hello(TWO)));
    assert!(here.told().is_empty());
}

/// A peer of a version to come is not understood in part.
#[tokio::test(flavor = "current_thread")]
async fn a_frame_of_another_version_ends_the_link_and_what_follows_is_not_heard() {
    let (mut two, address) = end().await;
    let mut here = Here::new(&[address]);
    here.take_until(is_up).await;
    let _outbox = next_up(&mut two).await;
    let mut newer = BytesMut::new();
    message().encode_into(&mut newer);
    newer[0] += 1;
    let (_, outbox) = here.sites.to.get_mut(&TWO).expect("it is linked");
    message().encode_into(outbox.buffer());
    outbox.buffer().extend_from_slice(&newer);
    message().encode_into(outbox.buffer());
    here.sites.flush(&mut here.messages);
    assert!(matches!(next(&mut two).await.1, LinkMessage::Frame(frame) if frame == message()));
    assert!(is_down(&next(&mut two).await.1), "the version is refused");
}
