//! Carries out the orders that calls send to the tap.
//!
//! Each order changes the tap's state before it waits for anything. So orders take effect in the
//! sequence of their arrival, and a repeated order finds its work already running.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use call::media::order::{Done, Order, Party, Task};
use node_clients::failure::Failure;
use node_config::Config;
use node_config::sections::tap::Tap;
use node_stores::objects::Storage;

use super::dtmf::Keys;
use super::mixers::Mixers;
use super::recording::Recordings;
use super::relay::AtRelay;
use super::rtp_receiver::RtpReceiver;
use super::task::{Outcome, Running, lock};
use super::{counters, fork, participant};
use crate::ng::Ng;

pub(super) struct Orders {
    pub(super) keys: Keys,
    pub(super) mixers: Arc<Mixers>,
    section: Tap,
    ng: Ng,
    recordings: Recordings,
    /// By session and tag.
    parties: Mutex<BTreeMap<(String, &'static str), Heard>>,
}

/// A party whose sound comes to the tap.
struct Heard {
    ear: RtpReceiver,
    copy: Slot,
    conference: Slot,
}

/// Work of which a party has at most one, and its destination or room.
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
        let mixers = Mixers::of(config)?;
        mixers.watch();
        Ok(Self {
            keys: Keys::default(),
            mixers,
            section: section.clone(),
            ng: Ng::new(section.relay),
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
            Task::Record { key, max_ms } => {
                let begin = |heard: &mut Heard| {
                    let name = (order.call().into(), key.clone());
                    self.recordings.begin(name, *max_ms, heard.ear.listen())?;
                    Ok(heard.ear.running.outcome())
                };
                self.hear(&order, begin).await
            }
            Task::Keep { key } => self.recordings.keep((order.call().into(), key.clone())).await,
            Task::Copy { to } => {
                let begin = |Heard { ear, copy, .. }: &mut Heard| {
                    let ca_file = self.section.ca_file.clone();
                    Ok(copy.fill(to, || fork::start(to.clone(), ca_file, ear.listen())).outcome())
                };
                let outcome = self.hear(&order, begin).await;
                // A failure is kept until it is told, and the next order tries anew.
                self.change(&order, |heard| drop(heard.copy.0.take_if(|(_, it)| it.has_failed())));
                outcome
            }
            Task::Join { .. } if self.mixers.is_empty() => Err(Failure::Rejected(
                "add [[media.mixers]] to the configuration of the tap".into(),
            )),
            Task::Join { room, who } => {
                let begin = |Heard { ear, conference, .. }: &mut Heard| {
                    let join =
                        || participant::join(self.mixers.clone(), room.clone(), who.clone(), ear);
                    Ok(conference.fill(room, join).outcome())
                };
                self.hear(&order, begin).await
            }
            Task::Uncopy => Ok(self.change(&order, |heard| heard.copy = Slot::default())),
            Task::Leave => Ok(self.change(&order, |heard| heard.conference = Slot::default())),
            Task::Delete => {
                for party in [Party::A, Party::B] {
                    lock(&self.parties).remove(&(session.clone(), crate::ng::tag(party)));
                }
                Ok(Done::default())
            }
            _ => Err(Failure::Rejected("this order is for the relay, not for its tap".into())),
        }
    }

    /// Begins work that needs the party's sound, and waits for both.
    async fn hear<F: Future<Output = Outcome>>(
        &self,
        Order { session, party, .. }: &Order,
        begin: impl FnOnce(&mut Heard) -> Result<F, Failure>,
    ) -> Outcome {
        let (ear, work) = {
            let (mut parties, name) =
                (lock(&self.parties), (session.clone(), crate::ng::tag(*party)));
            if parties.get(&name).is_some_and(|heard| heard.ear.running.is_over()) {
                parties.remove(&name);
            }
            if parties.len() >= self.section.parties_max.get() && !parties.contains_key(&name) {
                counters::PARTIES_REFUSED.count();
                return Err(Failure::Rejected("the tap is full: raise `tap.parties_max`".into()));
            }
            let heard = parties.entry(name).or_insert_with(|| {
                let at = AtRelay { ng: self.ng.clone(), session: session.clone(), party: *party };
                let ear = RtpReceiver::open(at, Duration::from_secs(self.section.silent_s.get()));
                Heard { ear, copy: Slot::default(), conference: Slot::default() }
            });
            (heard.ear.running.outcome(), begin(heard)?)
        };
        let heard = ear.await?;
        if heard.is_gone { Ok(heard) } else { work.await }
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
        self.recordings.prune();
    }
}
