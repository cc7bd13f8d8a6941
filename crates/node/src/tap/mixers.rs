//! The mixers of the deployment: which of them live, and which one has a room.
//!
//! The name of a room puts the mixers in an order (rendezvous hashing), and the room is at the
//! first one that lives. Taps that reach the same mixers agree without exchanging messages. The
//! price is that a room moves back when its mixer returns.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use admin_api::{ConferenceRoom, ConferencesReply, MixerStatus};
use futures_util::future::join_all;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};
use vocab::TokenSecret;

use super::counters;
use super::janus::{Janus, Room};
use super::websocket::Dialler;
use crate::config::Config;
use crate::config::tap::Mixer;
use crate::setting;

const PING_EVERY: Duration = Duration::from_millis(250);
/// A room that is empty twice in a row is removed: it costs its mixer a thread.
const PRUNE_EVERY: Duration = Duration::from_secs(5);

/// `[[media.mixers]]`. Each is known by its place in that list.
pub(crate) struct Mixers {
    all: Vec<(Mixer, Dialler)>,
    secret: TokenSecret,
    /// Whether each one lives; `None` until that is known.
    pub(super) health: watch::Sender<Vec<Option<bool>>>,
}

impl Mixers {
    pub(crate) fn of(config: &Config) -> Result<Arc<Self>, String> {
        let mut all = Vec::new();
        for mixer in config.mixers() {
            all.push((mixer.clone(), Dialler::new(&mixer.url, mixer.ca_file.as_deref())?));
        }
        let health = watch::Sender::new(vec![None; all.len()]);
        Ok(Arc::new(Self { all, secret: setting::secret(config), health }))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    pub(super) fn name(&self, mixer: usize) -> &str {
        &self.all[mixer].0.name
    }

    pub(super) fn living(&self) -> Vec<String> {
        let health = self.health.borrow();
        let living = (0..self.all.len()).filter(|mixer| health[*mixer] == Some(true));
        living.map(|mixer| self.name(mixer).into()).collect()
    }

    /// Where a room belongs now.
    pub(super) fn choose(&self, room: &str, health: &[Option<bool>]) -> Option<usize> {
        let rank = |mixer: &usize| {
            let name = self.name(*mixer).as_bytes();
            Reverse(self.secret.authenticate(&[b"mixer", room.as_bytes(), name]))
        };
        let first = (0..self.all.len()).filter(|it| health[*it] != Some(false)).min_by_key(rank);
        first.filter(|mixer| health[*mixer].is_some())
    }

    /// The number of a room at Janus, which has 53 bits, and the pin that keeps others out of it.
    pub(super) fn id_and_pin(&self, room: &str) -> (u64, String) {
        let derive = |what: &[u8]| self.secret.authenticate(&[what, room.as_bytes()]);
        ((derive(b"room") >> 11).max(1), format!("{:016x}", derive(b"room pin")))
    }

    pub(super) async fn open(&self, mixer: usize) -> Result<Janus, String> {
        let (section, dialler) = &self.all[mixer];
        Janus::open(dialler, section.secret.as_ref().map(|secret| &*secret.0)).await
    }

    /// Keeps [`Self::health`] true from now on.
    pub(super) fn watch(self: &Arc<Self>) {
        for mixer in 0..self.all.len() {
            let mixers = self.clone();
            tokio::spawn(async move {
                loop {
                    let Err(why) = mixers.attend(mixer).await;
                    if mixers.note(mixer, false) {
                        counters::MIXERS_LOST.count();
                        tracing::warn!(mixer = mixers.name(mixer), %why, "a mixer is down");
                    }
                    sleep(PING_EVERY).await;
                }
            });
        }
    }

    /// Whether that is news.
    fn note(&self, mixer: usize, lives: bool) -> bool {
        self.health.send_if_modified(|health| health[mixer].replace(lives) != Some(lives))
    }

    async fn attend(&self, mixer: usize) -> Result<Infallible, String> {
        let mut janus = self.open(mixer).await?;
        self.note(mixer, true);
        tracing::info!(mixer = self.name(mixer), "a mixer is up");
        let mut empty = BTreeSet::new();
        loop {
            let began = Instant::now();
            while began.elapsed() < PRUNE_EVERY {
                janus.stay(PING_EVERY).await?;
            }
            let before = std::mem::take(&mut empty);
            for room in self.rooms(&mut janus).await?.into_iter().filter(|it| it.members == 0) {
                if before.contains(&room.id) {
                    // Whoever enters just now is told, and makes the room again.
                    janus.destroy(room.id, &self.id_and_pin(&room.name).1).await?;
                }
                empty.insert(room.id);
            }
        }
    }

    /// Those of this deployment: another one may share the mixer.
    async fn rooms(&self, janus: &mut Janus) -> Result<Vec<Room>, String> {
        let mut rooms = janus.rooms().await?;
        rooms.retain(|room| room.id == self.id_and_pin(&room.name).0);
        Ok(rooms)
    }

    /// Asks all mixers who is in their rooms, or in `only` that one.
    pub(crate) async fn conferences(&self, only: Option<&str>) -> ConferencesReply {
        let answers = join_all((0..self.all.len()).map(|mixer| self.list(mixer, only))).await;
        let mut reply = ConferencesReply::default();
        for ((mixer, _), answer) in self.all.iter().zip(answers) {
            let error = answer.map(|rooms| reply.rooms.extend(rooms)).err();
            reply.mixers.push(MixerStatus { name: mixer.name.clone(), site: mixer.site, error });
        }
        reply.rooms.sort_by(|one, other| one.room.cmp(&other.room));
        reply
    }

    async fn list(&self, mixer: usize, only: Option<&str>) -> Result<Vec<ConferenceRoom>, String> {
        let (mut janus, mut rooms) = (self.open(mixer).await?, Vec::new());
        for Room { id, name, members } in self.rooms(&mut janus).await? {
            if members > 0 && only.is_none_or(|only| only == name) {
                let mut members = janus.members(id).await?;
                members.sort();
                rooms.push(ConferenceRoom { room: name, mixer: self.name(mixer).into(), members });
            }
        }
        Ok(rooms)
    }
}
