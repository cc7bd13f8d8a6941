//! Carries out the orders that calls send to the tap.
//!
//! Each order changes the tap's state before it waits for anything. So orders take effect in the
//! sequence of their arrival, and a repeated order finds its work already running.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use call::media::order::{Done, Flow, Order, Party, Task};
use futures_util::FutureExt;
use node_clients::failure::Failure;
use node_config::Config;
use node_config::sections::tap::Tap;
use node_stores::objects::Storage;

use super::dtmf::Keys;
use super::mixers::Mixers;
use super::recording::Recordings;
use super::relay::AtRelay;
use super::rtp_receiver::RtpReceiver;
use super::seating::{Seating, Side};
use super::shelf::Shelf;
use super::streams::Streams;
use super::task::{Outcome, Report, Running, lock};
use super::{counters, dtmf_sender, early_media, participant};
use crate::ng::Ng;
use crate::player::Player;
use crate::prompts::Sounds;
use crate::reception::Receiver;

pub(super) struct Orders {
    pub(super) keys: Keys,
    pub(super) mixers: Arc<Mixers>,
    pub(super) streams: Streams,
    /// `None` without `tap.relay_http`.
    pub(super) shelf: Option<Arc<Shelf>>,
    section: Tap,
    parties_max: usize,
    ng: Ng,
    recordings: Recordings,
    /// By session and tag.
    parties: Mutex<BTreeMap<(String, &'static str), Heard>>,
}

/// A party whose sound comes to the tap.
struct Heard {
    ear: RtpReceiver,
    dtmf: Slot,
    conference: Slot,
    whisper: Slot,
    seating: Arc<Seating>,
}

impl Heard {
    /// Takes the party into a room, unless it is there. An older engine names no flow.
    fn enter<F: FnOnce(&RtpReceiver) -> Running>(
        &mut self,
        order: &Order,
        room: &str,
        start: F,
    ) -> impl Future<Output = Outcome> + use<F> {
        let hears_room = order.verb.as_ref().is_none_or(|verb| verb.flow == Flow::On);
        self.ear.mouth.hears_room.send_replace(hears_room);
        self.conference.fill(room, || start(&self.ear)).outcome()
    }

    fn join(
        &mut self,
        order: &Order,
        mixers: &Arc<Mixers>,
        room: &str,
        who: &str,
    ) -> impl Future<Output = Outcome> + use<> {
        let seating = self.seating.clone();
        let mixers = mixers.clone();
        let who = who.to_owned();
        if let Some(seat) = order.verb.as_ref().and_then(|verb| verb.seat.as_ref()) {
            seating.set_muted(seat.muted);
            if let Some(name) = &seat.whisper {
                let aside = format!("{room} (whisper {name})");
                self.whisper.fill(&aside, || {
                    participant::join(
                        mixers.clone(),
                        aside.clone(),
                        who.clone(),
                        &self.ear,
                        seating.clone(),
                        Side::Whisper,
                    )
                });
            } else {
                self.whisper = Slot::default();
            }
        }
        let name = room.to_owned();
        self.enter(order, room, move |ear| {
            participant::join(mixers, name, who, ear, seating, Side::Conference)
        })
    }

    fn leave(&mut self) {
        self.conference = Slot::default();
        self.whisper = Slot::default();
        self.seating = Arc::default();
    }

    fn send_keys(&mut self, order: &Order, keys: &str) -> impl Future<Output = Outcome> + use<> {
        let (id, keys) = (order.verb.as_ref().map_or(0, |verb| verb.id), keys.to_owned());
        let (ready, mouth, ear) =
            (self.ear.running.outcome(), self.ear.mouth.clone(), self.ear.listen());
        let send = |report: Report| async move {
            let ms = dtmf_sender::length_ms(&keys);
            report.send_replace(Some(ready.await.map(|done| Done { ms, ..done })));
            dtmf_sender::send(&keys, &mouth).await;
            // The way to the party is kept while somebody listens.
            drop(ear);
        };
        self.dtmf.fill(&id.to_string(), || Running::start(send)).outcome()
    }
}

/// Work of which a party has at most one, and its id or room.
#[derive(Default)]
struct Slot(Option<(String, Running)>);

impl Slot {
    fn fill(&mut self, name: &str, start: impl FnOnce() -> Running) -> &Running {
        self.0.take_if(|(its, _)| its != name);
        &self.0.get_or_insert_with(|| (name.into(), start())).1
    }
}

impl Orders {
    pub(super) fn new(
        config: &Config,
        section: &Tap,
        storage: Option<Storage>,
    ) -> Result<Self, String> {
        let files = node_base::usage::raise_files_max().map_err(|error| error.to_string())?;
        let mixers = Mixers::of(config)?;
        mixers.watch();
        let ng = Ng::new(section.relay);
        let player = Player::new(ng.clone(), section.relay_http)?;
        let sounds = Sounds::new(config.media.as_ref(), storage.clone());
        Ok(Self {
            keys: Keys::default(),
            mixers,
            streams: Streams::new(section.ca_file.clone()),
            section: section.clone(),
            parties_max: section.parties_within(files),
            shelf: section.relay_http.is_some().then(|| Shelf::new(player, sounds)),
            ng,
            recordings: Recordings::new(storage),
            parties: Mutex::default(),
        })
    }

    pub(super) async fn carry(&self, order: Order) -> Outcome {
        let session = order.session.clone();
        match &order.task {
            Task::Digits { after, back_ms } => {
                let back = Duration::from_millis(*back_ms);
                Ok(self.keys.wait(&session, crate::ng::tag(order.party), *after, back).await)
            }
            Task::Record { key, max_ms } => self.record(&order, key, *max_ms).await,
            Task::Keep { key } => self.recordings.keep(&order, key).await,
            Task::Copy { to } => {
                let begin = |heard: &mut Heard| {
                    let begun = self.streams.order(&order, to, &heard.ear);
                    Ok(begun.map(|outcome| self.streams.tell(&order).unwrap_or(outcome)))
                };
                self.hear(&order, begin).await
            }
            Task::Keys { keys } => {
                self.hear(&order, |heard| Ok(heard.send_keys(&order, keys))).await
            }
            Task::Join { .. } if self.mixers.is_empty() => Err(Failure::Rejected(
                "add [[media.mixers]] to the configuration of the tap".into(),
            )),
            Task::Join { room, who } => {
                self.hear(&order, |heard| Ok(heard.join(&order, &self.mixers, room, who))).await
            }
            Task::Overhear { session } => {
                let of_callee = Order { session: session.clone(), ..order.clone() };
                let callee = self.with(&of_callee, Party::A, |heard| heard.ear.listen())?;
                let pass = |ear: &RtpReceiver| early_media::pass(callee, ear);
                self.hear(&order, |heard| Ok(heard.enter(&order, session, pass))).await
            }
            Task::Check if order.sound_check.is_some() => {
                Ok(Receiver { ng: &self.ng, order: &order }.mend().await?)
            }
            Task::Uncopy => {
                self.streams.end(&order);
                Ok(Done::default())
            }
            Task::Leave => Ok(self.change(&order, Heard::leave)),
            Task::Delete => {
                self.streams.end_session(&session);
                for party in [Party::A, Party::B] {
                    lock(&self.parties).remove(&(session.clone(), crate::ng::tag(party)));
                }
                Ok(Done::default())
            }
            _ => Err(Failure::Rejected("this order is for the relay, not for its tap".into())),
        }
    }

    async fn record(&self, order: &Order, key: &str, max_ms: u64) -> Outcome {
        let verb = order.verb.as_deref();
        let mut ears = vec![self.with(order, order.party, |heard| heard.ear.listen())?];
        let other = if order.party == Party::A { Party::B } else { Party::A };
        match verb.filter(|verb| verb.is_stereo).map(|verb| verb.is_linked) {
            Some(true) => ears.push(self.with(order, other, |heard| heard.ear.listen())?),
            Some(false) => ears.push(self.with(order, order.party, |it| it.ear.mouth.listen())?),
            None => {}
        }
        let done = self.recordings.begin(order, key, max_ms, ears)?;
        self.hear(order, |_| Ok(done)).await
    }

    /// Begins work that needs the party's sound, and waits for both.
    async fn hear<F: Future<Output = Outcome>>(
        &self,
        order: &Order,
        begin: impl FnOnce(&mut Heard) -> Result<F, Failure>,
    ) -> Outcome {
        let (ear, work) =
            self.with(order, order.party, |heard| (heard.ear.running.outcome(), begin(heard)))?;
        let (work, heard) = (work?, ear.await?);
        if heard.is_gone { Ok(heard) } else { work.await }
    }

    /// Works on a party of the order's session, whose sound is received from now on.
    fn with<T>(
        &self,
        order: &Order,
        party: Party,
        work: impl FnOnce(&mut Heard) -> T,
    ) -> Result<T, Failure> {
        let (mut parties, name) =
            (lock(&self.parties), (order.session.clone(), crate::ng::tag(party)));
        if parties.get(&name).is_some_and(|heard| heard.ear.running.is_over()) {
            parties.remove(&name);
        }
        if parties.len() >= self.parties_max && !parties.contains_key(&name) {
            counters::PARTIES_REFUSED.count();
            let why = "the tap is full: raise `tap.parties_max`, or a host's `tap_parties_max`";
            return Err(Failure::Rejected(why.into()));
        }
        Ok(work(parties.entry(name).or_insert_with(|| {
            let at = AtRelay { ng: self.ng.clone(), session: order.session.clone(), party };
            let ear = RtpReceiver::open(at, Duration::from_secs(self.section.silent_s.get()));
            Heard {
                ear,
                dtmf: Slot::default(),
                conference: Slot::default(),
                whisper: Slot::default(),
                seating: Arc::default(),
            }
        })))
    }

    fn change(&self, order: &Order, change: impl FnOnce(&mut Heard)) -> Done {
        let name = (order.session.clone(), crate::ng::tag(order.party));
        lock(&self.parties).entry(name).and_modify(change);
        Done::default()
    }

    /// Forgets what has ended.
    pub(super) fn prune(&self) {
        lock(&self.parties).retain(|_, heard| !heard.ear.running.is_over());
        self.keys.prune();
        self.streams.prune();
        self.recordings.prune();
    }
}
