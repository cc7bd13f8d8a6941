//! Chooses the relay for a new session, and carries out each order of a call at the session's relay
//! or at that relay's tap.

use std::collections::BTreeMap;
use std::hash::Hasher;
use std::sync::atomic::Ordering;

use call::QuestionId;
use call::media::order::{Done, Order, Task};
use siphasher::sip::SipHasher13;

use super::lone;
use super::relay::{NUDGE_EVERY, Relay};
use super::session::{Said, Session};
use super::sounds::Sounds;
use super::watch::{Found, PAUSE};
use crate::failure::Failure;
use crate::ng::Error;
use crate::tap_link::Client;

pub(super) struct Relays {
    /// The site of this engine.
    pub(super) here: u16,
    pub(super) all: Vec<Relay>,
    pub(super) sounds: Sounds,
    /// By the names of their relays.
    pub(super) taps: BTreeMap<String, Client>,
}

impl Relays {
    pub(super) async fn carry(&self, id: QuestionId, order: &Order) -> Result<Done, Failure> {
        let gone = Done { is_gone: true, relay: order.relay.clone(), ..Done::default() };
        let done = match self.all.iter().find(|relay| relay.config.name == order.relay) {
            Some(relay) => self.at(relay, id, order).await?,
            None if order.relay.is_empty() => self.at_any(id, order).await?,
            // It was taken out of the configuration.
            None => None,
        };
        Ok(done.unwrap_or(gone))
    }

    /// Carries out an order that names no relay. `None` if none takes it.
    async fn at_any(&self, id: QuestionId, order: &Order) -> Result<Option<Done>, Error> {
        for relay in self.ranked(order.call()) {
            match self.at(relay, id, order).await {
                Ok(None) => {}
                Ok(done) => {
                    relay.sessions.fetch_add(1, Ordering::Relaxed);
                    return Ok(done);
                }
                Err(error @ Error::Silent(_)) => return Err(error),
                Err(refusal) => {
                    // Half a session may be there, and no call knows of it.
                    drop(Session::of(&relay.ng, order).delete().await);
                    if !refusal.is_full() {
                        return Err(refusal);
                    }
                    relay.full.fetch_add(1, Ordering::Relaxed);
                }
            }
        }
        Ok(None)
    }

    /// The relays at edges and at this site come first. Among them the name of the call decides
    /// (rendezvous hashing), so that each engine that carries a first order chooses the same one,
    /// and a recording finds its beginning at the tap when its phone gets another session.
    fn ranked(&self, call: &str) -> Vec<&Relay> {
        let mut ranked: Vec<_> = self.all.iter().collect();
        ranked.sort_by_cached_key(|relay| {
            let mut lot = SipHasher13::new();
            lot.write(call.as_bytes());
            lot.write(relay.config.name.as_bytes());
            (relay.config.site.is_some_and(|site| site != self.here), lot.finish())
        });
        ranked
    }

    /// `None` if the relay is dead, dies meanwhile, or lacks the session.
    async fn at(
        &self,
        relay: &Relay,
        id: QuestionId,
        order: &Order,
    ) -> Result<Option<Done>, Error> {
        let mut probes = relay.standing.subscribe();
        let work = self.work(relay, id, order);
        let result = if order.task == Task::Delete && relay.is_dead() {
            // A relay that only stands still reads the command later.
            let Ok(result) = tokio::time::timeout(PAUSE, work).await else { return Ok(None) };
            result
        } else if matches!(order.task, Task::Keep { .. }) {
            // A tap outlives its relay.
            work.await
        } else {
            let death =
                async { while !self.is_given_up(relay) && probes.changed().await.is_ok() {} };
            tokio::select! {
                biased;
                () = death => return Ok(None),
                result = work => result,
            }
        };
        match result {
            Ok(done) => Ok(Some(Done { relay: relay.config.name.clone(), ..done })),
            Err(error) if error.is_unknown_session() => Ok(None),
            Err(silence @ Error::Silent(_)) if !matches!(order.task, Task::Keep { .. }) => {
                // An order may meet a closed port just before the next probe does.
                drop(relay.standing.subscribe().changed().await);
                if self.is_given_up(relay) { Ok(None) } else { Err(silence) }
            }
            Err(error) => Err(error),
        }
    }

    /// When all relays fall silent, the fault may be this engine's, and calls have nowhere to go.
    /// So they keep their sessions for a while.
    fn is_given_up(&self, relay: &Relay) -> bool {
        let standing = *relay.standing.borrow();
        standing.is_dead()
            && (standing.found == Found::Closed
                || standing.since.elapsed() >= NUDGE_EVERY
                || !self.all.iter().all(Relay::is_dead))
    }

    async fn work(&self, relay: &Relay, id: QuestionId, order: &Order) -> Result<Done, Error> {
        let session = Session::of(&relay.ng, order);
        let said = |sdp, from: &_| Said { by: order.party, sdp, from: *from, is_phone: true };
        let mut done = Done::default();
        match &order.task {
            Task::Offer { sdp, from, to } => {
                done.sdp = session.offer(said(sdp, from), *to, &[]).await?;
            }
            Task::Answer { sdp, from } => done.sdp = session.answer(said(sdp, from)).await?,
            Task::Meet { sdp, from } => done.sdp = lone::meet(&session, said(sdp, from)).await?,
            Task::Greet { to } => done.sdp = lone::greet(&session, *to).await?,
            Task::Check => drop(session.query().await?),
            Task::Delete => {
                // The session ends also when its tap is away.
                let (deleted, _) = tokio::join!(session.delete(), self.at_tap(relay, order));
                deleted?;
            }
            Task::Play { sound, is_linked } => {
                let file = self.sounds.fetch(sound).await?;
                done.ms = relay.play(id, order, file).await?;
                if *is_linked {
                    session.interrupt(order.party).await?;
                }
            }
            Task::Hush => session.hush(order.party).await?,
            Task::Digits { .. }
            | Task::Record { .. }
            | Task::Keep { .. }
            | Task::Copy { .. }
            | Task::Uncopy
            | Task::Join { .. }
            | Task::Leave => done = self.at_tap(relay, order).await?,
        }
        Ok(done)
    }

    async fn at_tap(&self, relay: &Relay, order: &Order) -> Result<Done, Failure> {
        let lacking = || Failure::Rejected(format!("relay `{}` has no `tap`", relay.config.name));
        self.taps.get(&relay.config.name).ok_or_else(lacking)?.carry(order).await
    }
}
