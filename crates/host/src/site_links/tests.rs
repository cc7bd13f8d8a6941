//! Which links count: this site's, to the processes of site 2 and to site 3.

use super::*;
use crate::pending::CoreInput;

const TWO: SiteId = SiteId(2);
const THREE: SiteId = SiteId(3);
/// What is not a peer of this site.
const STRANGER: SiteId = SiteId(9);
const UP: LinkEvent<SiteMessage> = LinkEvent::Up { named: None };
const FROM: LinkId = LinkId::FromSite(1);
const FIRST: LinkId = LinkId::ToSite(TWO, 0);
const SECOND: LinkId = LinkId::ToSite(TWO, 1);

fn hello(site: SiteId) -> LinkEvent<SiteMessage> {
    let (state, course, schema) = (SiteState::Serving, Course::default(), call::SCHEMA);
    LinkEvent::Frame(SiteMessage::Hello {
        site,
        start: 1,
        state,
        dictionary: 0,
        course,
        schema,
        refills: None,
        boot: 0,
        sent_us: 0,
    })
}

fn message() -> SiteMessage {
    SiteMessage::BatchStored { id: 7, partition: vocab::PartitionId(0) }
}

/// The links of site 1.
struct Here(SiteLinks);

impl Here {
    /// `two`: how many processes site 2 has.
    fn new(two: u16) -> Self {
        let at = |port| SocketAddr::from(([192, 0, 2, 1], port));
        let peers = BTreeMap::from([(TWO, (1..=two).map(at).collect()), (THREE, vec![at(9)])]);
        let mut sites =
            SiteLinks::new(&SiteConfig { here: SiteId(1), peers, backup_to: None }, false);
        sites.open(&mut Pending::default());
        Self(sites)
    }

    /// Which links an event closes, and what the gate hears of it.
    fn take(&mut self, link: LinkId, event: LinkEvent<SiteMessage>) -> Vec<String> {
        let mut pending = Pending::default();
        self.0.take(Instant(1), link, event, &mut pending);
        let closed = pending.outputs.into_iter().map(|output| match output {
            Output::Close(closed) if closed == link => "closed".into(),
            other => format!("{other:?}"),
        });
        let told = pending.messages.into_iter().map(|message| match message {
            CoreInput::Gate(GateInput::LinkUp { site }) => format!("up {}", site.0),
            CoreInput::Gate(GateInput::LinkDown { site }) => format!("down {}", site.0),
            CoreInput::Gate(GateInput::FromSite { site, .. }) => format!("message {}", site.0),
            _ => "something else".into(),
        });
        closed.chain(told).collect()
    }

    /// The link on which a message for site 2 leaves.
    fn send(&self) -> Option<LinkId> {
        let mut pending = Pending::default();
        self.0.send(TWO, message(), &mut pending);
        let Output::Site(link, _) = pending.outputs.pop_front()? else { return None };
        Some(link)
    }
}

#[test]
fn a_link_that_is_no_peer_s_is_closed_and_nothing_it_says_is_heard() {
    let mut here = Here::new(1);
    // One that is not of a peer, one of this site itself, and one that does not greet.
    for first in [hello(STRANGER), hello(SiteId(1)), LinkEvent::Frame(message())] {
        here.take(FROM, UP);
        assert_eq!(here.take(FROM, first), ["closed"]);
        // What was read before the link closed comes all the same.
        assert!(here.take(FROM, hello(TWO)).is_empty());
    }
    here.take(FROM, LinkEvent::Up { named: Some(vec![THREE]) });
    assert_eq!(here.take(FROM, hello(TWO)), ["closed"], "its certificate names another site");
    assert_eq!(here.0.counters(), [("links_misnamed", 1), ("links_same_id", 1)]);
    assert_eq!((here.0.state_of(STRANGER), here.0.state_of(TWO)), (None, None));
}

#[test]
fn a_link_stays_the_site_s_that_greeted_first() {
    let mut here = Here::new(1);
    here.take(FROM, UP);
    let other = || LinkEvent::Frame(message());
    for frame in [hello(TWO), other(), hello(THREE), other()] {
        assert_eq!(here.take(FROM, frame), ["message 2"], "nobody becomes another site");
    }
    // One that broke is not greeted by what still came of it.
    here.take(FROM, LinkEvent::Down);
    assert!(here.take(FROM, other()).is_empty());
}

#[test]
fn a_link_that_breaks_is_told_once_and_counts_again_when_it_is_dialled_again() {
    let mut here = Here::new(1);
    assert_eq!(here.take(FIRST, UP), ["up 2"], "the only address needs no greeting");
    assert_eq!(here.send(), Some(FIRST));
    assert_eq!(here.take(FIRST, LinkEvent::Down), ["down 2"]);
    assert!(here.take(FIRST, LinkEvent::Down).is_empty());
    // What is said meanwhile is lost: it is the gate that says it again.
    assert_eq!(here.send(), None);
    assert_eq!(here.take(FIRST, UP), ["up 2"]);
    assert_eq!(here.send(), Some(FIRST));
}

#[test]
fn of_a_site_of_two_processes_the_link_counts_that_is_greeted() {
    let mut here = Here::new(2);
    assert!(here.take(FIRST, UP).is_empty() && here.take(SECOND, UP).is_empty());
    assert_eq!(here.send(), None);
    assert_eq!(here.take(SECOND, hello(TWO)), ["up 2"]);
    assert_eq!(here.send(), Some(SECOND));

    // The other process closes its link, as one does that keeps no gate.
    assert!(here.take(FIRST, LinkEvent::Down).is_empty(), "it was not the one that counts");

    // The gate moves: the one that greets next takes its place, and the old one's end is no loss.
    here.take(FIRST, UP);
    let closed = format!("{:?}", Output::Close(SECOND));
    assert_eq!(here.take(FIRST, hello(TWO)), [closed.as_str(), "up 2"]);
    assert!(here.take(SECOND, LinkEvent::Down).is_empty());
    assert_eq!(here.send(), Some(FIRST));
    assert_eq!(here.take(FIRST, LinkEvent::Down), ["down 2"]);
}

#[test]
fn links_that_come_after_the_end_do_not_count() {
    let mut here = Here::new(1);
    here.0.is_shared = true;
    here.0.close(&mut Pending::default());
    assert_eq!(here.take(FIRST, UP), ["closed"]);
    assert_eq!(here.take(FROM, UP), ["closed"]);
    assert!(here.take(FROM, hello(TWO)).is_empty());
}

#[test]
fn a_silent_site_of_one_process_ignores_a_link_and_closes_it_when_it_speaks_again() {
    let mut here = Here::new(1);
    here.0.set_silent(true, "is tested", &mut Pending::default());
    assert!(here.take(FROM, UP).is_empty());
    assert!(here.take(FROM, hello(TWO)).is_empty());
    let mut pending = Pending::default();
    here.0.set_silent(false, "is tested", &mut pending);
    assert!(matches!(pending.outputs.front(), Some(Output::Close(FROM))));
}
