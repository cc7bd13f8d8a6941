//! Orders as an engine gives them, with real relays and real sound.

mod moving;
mod quality;
mod sessions;
mod sounds;
mod watching;

use std::collections::BTreeSet;

use admin_api::RelayStatus;
use call::QuestionId;
use call::media::order::{BAD_SDP, Done, Ends, Party, Profile, SoundCheck};
use node_config::fixtures::node_config;
use test_support::rtp::Endpoint;
use test_support::scratch::Scratch;
use test_support::servers::rtpengine::Rtpengine;
use tokio::sync::mpsc;
use vocab::{Label, LabelKind};

use super::*;

/// Patience with what takes a moment.
const SOON: Duration = Duration::from_secs(30);
/// A busy machine may hold a relay up for longer than the default allows.
const PATIENT: &str = "dead_after_ms = 20000\n";

/// The engine's side of `[media]`, at site 1. It stands still unless the test waits for it.
struct Desk {
    media: Arc<Media>,
    events: mpsc::Receiver<Report>,
    nudged: BTreeSet<Label>,
    /// What the next orders say of the phones.
    ends: Ends,
    sound_check: Option<SoundCheck>,
}

impl Desk {
    fn new(section: &str) -> Self {
        let config = node_config(&format!("[media]\n{section}"));
        let (sender, events) = mpsc::channel(4_096);
        let sender = Reports::to(sender);
        let media = Media::open(&config, &sender).unwrap().unwrap();
        Self { media, events, nudged: BTreeSet::new(), ends: Ends::default(), sound_check: None }
    }

    /// Repeats an order for `RELAY/SESSION` until it has a reply, as a call does.
    async fn order(&mut self, at: &str, party: Party, task: Task) -> Result<Done, String> {
        let (relay, session) = at.split_once('/').unwrap();
        let order = Order {
            relay: relay.into(),
            session: session.into(),
            party,
            task,
            verb: None,
            renews_dtls: false,
            avoids: Vec::new(),
            trunks: Vec::new(),
            unheard: None,
            sound_check: self.sound_check,
            ends: self.ends.clone(),
        };
        let key = vocab::CallKey(crate::ng::cookie().as_bytes().try_into().unwrap());
        let service = call::media::SERVICE.into();
        let question = Box::new(Question {
            key,
            id: QuestionId(key),
            call: session.into(),
            application: String::new(),
            whom: Whom::Service { service, name: String::new(), is_tell: false },
            body: serde_json::to_vec(&order).unwrap().into(),
            within: SOON,
            is_repeated: false,
            affinities: Vec::new(),
        });
        let began = Instant::now();
        loop {
            assert!(began.elapsed() < SOON, "no reply to {order:?}");
            self.media.ask(question.clone());
            if let Some(replied) = self.hear().await.filter(|replied| replied.id == question.id) {
                return replied.result.map(|json| serde_json::from_slice(&json).unwrap());
            }
        }
    }

    async fn hear(&mut self) -> Option<Replied> {
        match tokio::time::timeout(Duration::from_millis(100), self.events.recv()).await {
            Ok(Some(Report::Replied { replied, .. })) => return Some(replied),
            Ok(Some(Report::Nudge(label))) => self.nudged.extend([label]),
            _ => {}
        }
        None
    }

    async fn until(&mut self, what: &str, mut is_so: impl FnMut(&mut Self) -> bool) {
        let began = Instant::now();
        while !is_so(self) {
            assert!(began.elapsed() < SOON, "waited in vain for {what}");
            self.hear().await;
        }
    }

    async fn offer(&mut self, at: &str, party: Party, sdp: &str, to: Profile) -> Done {
        let from = Some([127, 0, 0, 1].into());
        self.order(at, party, Task::Offer { sdp: sdp.into(), from, to }).await.unwrap()
    }

    async fn answer(&mut self, at: &str, party: Party, sdp: &str) -> Done {
        self.order(at, party, Task::Answer { sdp: sdp.into(), from: None }).await.unwrap()
    }

    async fn meet(&mut self, at: &str, sdp: &str) -> Result<Done, String> {
        self.order(at, Party::A, Task::Meet { sdp: sdp.into(), from: None }).await
    }

    async fn play(&mut self, at: &str, sound: &str) -> Result<Done, String> {
        self.order(at, Party::A, Task::Play { sound: sound.into(), is_linked: false }).await
    }

    async fn is_gone(&mut self, at: &str) -> bool {
        self.order(at, Party::A, Task::Check).await.unwrap().is_gone
    }

    fn relay(&self, index: usize) -> RelayStatus {
        let relays = &self.media.relays;
        relays.health().status(relays.clock.now()).swap_remove(index)
    }
}
