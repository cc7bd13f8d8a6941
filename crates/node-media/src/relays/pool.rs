//! Carries out each order of a call at the relay that [`host::relays`] names, or at that relay's
//! tap.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Mutex, MutexGuard};

use call::QuestionId;
use call::media::order::{Done, Order, Party, SILENCE, Task};
use host::relays::{Outcome, PAUSE, Patience, gone};
use node_base::clock::Clock;
use node_clients::failure::Failure;

use super::client::Relay;
use super::guard::{Guard, Sender};
use super::playing::Playing;
use super::session::{Said, Session, other};
use super::sound_check;
use super::{lone, new_port, readings};
use crate::ng::Error;
use crate::pieces::Pieces;
use crate::prompts::Sounds;
use crate::reception::packets_of;
use crate::tap_protocol::Client;

pub(super) struct Relays {
    pub(super) clock: Clock,
    pub(super) health: Mutex<host::relays::Relays>,
    pub(super) all: Vec<Relay>,
    pub(super) guard: Guard,
    pub(super) sounds: Sounds,
    /// By the names of their relays.
    pub(super) taps: BTreeMap<String, Client>,
    /// The tap of this process, whose relay is no nearer to it than to the engine.
    pub(super) own_tap: Option<SocketAddr>,
}

impl Relays {
    pub(super) fn health(&self) -> MutexGuard<'_, host::relays::Relays> {
        self.health.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
    }

    pub(super) async fn carry(&self, id: QuestionId, order: &Order) -> Result<Done, Failure> {
        if let Some(verb) = &order.verb
            && let Some(text) = &verb.next_text
        {
            self.sounds.speak(text, verb.voice.as_ref()).await?;
            return Ok(Done::default());
        }
        self.health().note_order(self.clock.now(), order);
        let mut errand = self.health().errand(order);
        while let Some(index) = errand.relay() {
            let result = self.at(index, id, order).await;
            let outcome = match &result {
                Ok(Some(_)) => Outcome::Done,
                Ok(None) => Outcome::Gone,
                Err(Error::Silent(_)) => Outcome::Silent,
                Err(refusal) if refusal.is_full() => Outcome::Full,
                Err(refusal) if refusal.is_bad_sdp() => Outcome::BadSdp,
                Err(_) => Outcome::Refused,
            };
            let verdict = self.health().judge(self.clock.now(), &mut errand, outcome);
            if verdict.deletes {
                let session = Session { relay: &self.all[index], guard: &self.guard, order };
                drop(session.delete().await);
            }
            if !verdict.goes_on {
                return Ok(result?.unwrap_or_else(|| gone(order)));
            }
        }
        Ok(gone(order))
    }

    /// `None` if the relay is dead, dies meanwhile, or lacks the session.
    async fn at(&self, index: usize, id: QuestionId, order: &Order) -> Result<Option<Done>, Error> {
        let relay = &self.all[index];
        let mut probes = relay.probes.subscribe();
        let is_given_up = || self.health().gives_up(self.clock.now(), index, order);
        let patience = self.health().patience(index, &order.task);
        let work = async {
            if let Some(offer) = &order.ends.offer {
                self.work(index, id, offer).await?;
            }
            self.work(index, id, order).await
        };
        let result = match patience {
            Patience::Brief => match tokio::time::timeout(PAUSE, work).await {
                Ok(result) => result,
                Err(_) => return Ok(None),
            },
            Patience::Whole => work.await,
            Patience::WhileItLives => {
                let death = async { while !is_given_up() && probes.changed().await.is_ok() {} };
                tokio::select! {
                    biased;
                    () = death => return Ok(None),
                    result = work => result,
                }
            }
        };
        match result {
            Ok(done) => Ok(Some(Done { relay: relay.config.name.clone(), ..done })),
            Err(error) if error.is_unknown_session() => Ok(None),
            Err(silence @ Error::Silent(_)) if patience != Patience::Whole => {
                // An order may meet a closed port just before the next probe does.
                drop(relay.probes.subscribe().changed().await);
                if is_given_up() { Ok(None) } else { Err(silence) }
            }
            Err(error) => Err(error),
        }
    }

    async fn work(&self, index: usize, id: QuestionId, order: &Order) -> Result<Done, Error> {
        let relay = &self.all[index];
        let (session, ends) = (Session { relay, guard: &self.guard, order }, &order.ends);
        let phone = |from: Option<IpAddr>, is_confined| {
            Some(Sender { from: from.map(|ip| ip.to_canonical()), is_confined })
        };
        let said =
            |sdp, from: &_| Said { by: order.party, sdp, phone: phone(*from, ends.is_confined) };
        let mut done = Done::default();
        match &order.task {
            Task::Offer { sdp, from, to } => {
                done.sdp = session.offer(said(sdp, from), *to, &[]).await?;
                if let Some((sdp, is_confined)) = &ends.answer {
                    let phone = phone(ends.hearer, *is_confined);
                    session.answer(Said { by: other(order.party), sdp, phone }).await?;
                }
            }
            Task::Answer { sdp, from } => done.sdp = session.answer(said(sdp, from)).await?,
            Task::Meet { sdp, from } => done.sdp = lone::meet(&session, said(sdp, from)).await?,
            Task::Greet { to } => done.sdp = lone::greet(&session, *to).await?,
            Task::Check if order.sound_check.is_some() => {
                let tap = self.taps.get(&relay.config.name);
                done = sound_check::carry(&relay.ng, tap, order).await?;
            }
            Task::Check => drop(session.query().await?),
            Task::Delete if ends.is_untapped => done = self.delete(index, &session).await?,
            Task::Delete => {
                // The session ends also when its tap is away.
                let (deleted, _) =
                    tokio::join!(self.delete(index, &session), self.at_tap(relay, order));
                done = deleted?;
            }
            Task::Play { sound, .. } if sound == SILENCE => {
                relay.player.play_silence(id, order).await?
            }
            Task::Play { sound, is_linked } => {
                let tap = self
                    .taps
                    .get(&relay.config.name)
                    .filter(|tap| Some(tap.address) != self.own_tap);
                done.ms =
                    Playing { sounds: &self.sounds, id, order, sound }.begin(relay, tap).await?;
                if *is_linked {
                    session.interrupt(order.party).await?;
                }
            }
            Task::Hide { is_hidden } => session.hide_dtmf(order.party, *is_hidden).await?,
            Task::Count => {
                let reply = session.query().await?;
                done.packets = Some([Party::A, Party::B].map(|party| packets_of(&reply, party)));
                done.readings = Some(readings::of(&reply));
            }
            Task::Relearn => new_port::follow(&session).await?,
            Task::Press { keys, is_stretched } => session.press(id, keys, *is_stretched).await?,
            Task::Keep { key } => done = Box::pin(self.keep(index, order, key)).await?,
            Task::Block => session.interrupt(order.party).await?,
            Task::Hush => session.hush(order.party).await?,
            Task::Digits { .. }
            | Task::Record { .. }
            | Task::Overhear { .. }
            | Task::Copy { .. }
            | Task::Keys { .. }
            | Task::Uncopy
            | Task::Join { .. }
            | Task::Leave => done = self.at_tap(relay, order).await?,
        }
        Ok(done)
    }

    /// A relay that seems dead gets only a moment, which leaves no time for a last reading.
    async fn delete(&self, index: usize, session: &Session<'_>) -> Result<Done, Error> {
        let patience = self.health().patience(index, &Task::Delete);
        if patience == Patience::Brief {
            return session.delete().await.map(|_| Done::default());
        }
        session.relay.deletion.carry(session).await
    }

    /// A recording whose tap has died with its relay is made of its pieces here.
    async fn keep(&self, index: usize, order: &Order, key: &str) -> Result<Done, Failure> {
        let relay = &self.all[index];
        let salvages = self.health().salvages(self.clock.now(), index, order);
        if salvages
            && let Some(storage) = &self.sounds.storage
            && let Some(tap) = self.taps.get(&relay.config.name)
            && tap.pulse().await.is_err()
        {
            return Pieces::of(storage.clone(), order, key).salvage(order).await;
        }
        self.at_tap(relay, order).await
    }

    async fn at_tap(&self, relay: &Relay, order: &Order) -> Result<Done, Failure> {
        let lacking = || Failure::Rejected(format!("relay `{}` has no `tap`", relay.config.name));
        self.taps.get(&relay.config.name).ok_or_else(lacking)?.carry(order).await
    }
}
