//! The mixers of the deployment: which of them live, and which one has a room.
//!
//! The name of a room puts the mixers in an order (rendezvous hashing), and the room is at the
//! first one that lives. Taps that reach the same mixers agree without exchanging messages. The
//! price is that a room moves back when its mixer returns.
//!
//! A mixer that answers but seats nobody comes after all that work. Whether it has a free port
//! changes as soon as one tap leaves it, so that tap sets a *flag* there for the others: an empty
//! room with a number that all know.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use admin_api::{ConferenceRoom, ConferencesReply, MixerStatus};
use futures_util::FutureExt as _;
use futures_util::future::join_all;
use node_base::keyring::Keyring;
use node_config::Config;
use node_config::sections::tap::Mixer;
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep};
use vocab::{SigningKey, TokenSecret};

use super::janus::{Janus, Room};
use super::websocket::Dialler;
use super::{counters, rtp};

const PING_EVERY: Duration = Duration::from_millis(250);
/// A room that is empty twice in a row is removed: it costs its mixer a thread.
const PRUNE_EVERY: Duration = Duration::from_secs(5);

/// A mixer that has refused a seat is tried again after this.
const SHUN_FOR: Duration = Duration::from_secs(60);
/// The room in which seats are tried. No number that can be dialled has this name.
const TRIAL: &str = "(trial seat)";
/// The flag's number is not that of its name, so it is neither listed nor pruned.
const FLAG: &str = "(refuses seats)";
const REFUSES: &str = "it has refused a seat: see its `rtp_port_range`";

/// How a mixer stands, the best first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Health {
    Works,
    Refuses,
    Dead,
}

/// `[[media.mixers]]`. Each is known by its place in that list.
pub struct Mixers {
    all: Vec<(Mixer, Dialler)>,
    secret: Keyring,
    /// How each one stands; `None` until that is known.
    pub(super) health: watch::Sender<Vec<Option<Health>>>,
    /// Of each one: a caller got no seat there, so a trial is due.
    pub(super) doubts: Vec<Notify>,
}

fn pin(key: &SigningKey, room: &str) -> String {
    format!("{:016x}", key.sign(&[b"room pin", room.as_bytes()]))
}

impl Mixers {
    /// The mixers that the configuration names.
    pub fn of(config: &Config) -> Result<Arc<Self>, String> {
        let mut all = Vec::new();
        for mixer in config.mixers() {
            all.push((mixer.clone(), Dialler::new(&mixer.url, mixer.ca_file.as_deref())?));
        }
        let health = watch::Sender::new(vec![None; all.len()]);
        let doubts = all.iter().map(|_| Notify::new()).collect();
        Ok(Arc::new(Self { all, secret: config.keyring(), health, doubts }))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    pub(super) fn name(&self, mixer: usize) -> &str {
        &self.all[mixer].0.name
    }

    pub(super) fn living(&self) -> Vec<String> {
        let health = self.health.borrow();
        let living = (0..self.all.len()).filter(|mixer| health[*mixer] == Some(Health::Works));
        living.map(|mixer| self.name(mixer).into()).collect()
    }

    /// Where a room belongs now.
    pub(super) fn choose(&self, room: &str, health: &[Option<Health>]) -> Option<usize> {
        let rank = |mixer: &usize| {
            let name = self.name(*mixer).as_bytes();
            let lot = self.secret.get().authenticate(&[b"mixer", room.as_bytes(), name]);
            (health[*mixer].unwrap_or(Health::Works), Reverse(lot))
        };
        let first =
            (0..self.all.len()).filter(|it| health[*it] != Some(Health::Dead)).min_by_key(rank);
        first.filter(|mixer| health[*mixer].is_some())
    }

    /// The number of a room at Janus, which has 53 bits, and the pin that keeps others out of it.
    pub(super) fn id_and_pin(&self, room: &str) -> (u64, String) {
        let secret = self.secret.get();
        let id = secret.authenticate(&[b"room", room.as_bytes()]) >> 11;
        if [TRIAL, FLAG].contains(&room) {
            // Nobody talks there, and a rotation must not make a mixer seem to refuse.
            let lasting = secret.authenticate(&[b"room pin", room.as_bytes()]);
            return (id.max(1), format!("{lasting:016x}"));
        }
        (id.max(1), pin(secret.current(), room))
    }

    /// As [`Self::id_and_pin`]. During a rotation, another tap may have given the room the pin of
    /// the second secret, which is replaced here.
    pub(super) async fn unlock(
        &self,
        janus: &mut Janus,
        room: &str,
    ) -> Result<(u64, String), String> {
        let (id, ours) = self.id_and_pin(room);
        if let Some(second) = self.secret.get().second() {
            janus.change_pin(id, &pin(second, room), &ours).await?;
        }
        Ok((id, ours))
    }

    /// Gives the current pin to all rooms that have one of `before`.
    async fn renew_pins(&self, janus: &mut Janus, before: &TokenSecret) -> Result<(), String> {
        let now = *self.secret.get().current();
        let earlier: Vec<_> = before.accepted().filter(|key| **key != now).copied().collect();
        for key in earlier {
            for Room { id, name, .. } in self.rooms(janus).await? {
                janus.change_pin(id, &pin(&key, &name), &pin(&now, &name)).await?;
            }
        }
        Ok(())
    }

    pub(super) async fn open(&self, mixer: usize) -> Result<Janus, String> {
        let (section, dialler) = &self.all[mixer];
        Janus::open(dialler, section.api_secret()?.as_deref()).await
    }

    /// Takes a seat as a caller would, and leaves it.
    pub async fn try_seat(&self, mixer: usize) -> Result<(), String> {
        let (mut janus, (id, pin)) = (self.open(mixer).await?, self.id_and_pin(TRIAL));
        let socket = rtp::socket_to(janus.peer).await.map_err(|error| error.to_string())?;
        let here = socket.local_addr().map_err(|error| error.to_string())?;
        janus.join((id, TRIAL, &pin), "", here).await.map(drop)
    }

    /// Whether the mixer refuses a seat. The flag is set or removed accordingly.
    async fn refuses(&self, mixer: usize, janus: &mut Janus) -> Result<bool, String> {
        let (flag, pin) = self.id_and_pin(FLAG);
        // Another tap may have pruned the room in the middle of the first try.
        let tried = match self.try_seat(mixer).await {
            Ok(()) => Ok(()),
            Err(_) => self.try_seat(mixer).await,
        };
        // This fails for a mixer that has died meanwhile, which is no refusal.
        let is_flagged = janus.exists(flag).await?;
        let Err(why) = tried else {
            if is_flagged {
                janus.destroy(flag, &pin).await?;
            }
            return Ok(false);
        };
        tracing::warn!(mixer = self.name(mixer), %why, "a mixer answers, but seats nobody");
        // Where no room can be made, the trial of every tap fails without a flag.
        drop(janus.create((flag, "flag", &pin)).await);
        Ok(true)
    }

    /// Keeps [`Self::health`] true from now on.
    pub(super) fn watch(self: &Arc<Self>) {
        for mixer in 0..self.all.len() {
            let mixers = self.clone();
            tokio::spawn(async move {
                loop {
                    let Err(why) = mixers.attend(mixer).await;
                    if mixers.note(mixer, Health::Dead) {
                        counters::MIXERS_LOST.count();
                        tracing::warn!(mixer = mixers.name(mixer), %why, "a mixer is down");
                    }
                    sleep(PING_EVERY).await;
                }
            });
        }
    }

    /// Whether that is news.
    fn note(&self, mixer: usize, now: Health) -> bool {
        self.health.send_if_modified(|health| health[mixer].replace(now) != Some(now))
    }

    async fn attend(&self, mixer: usize) -> Result<Infallible, String> {
        let mut janus = self.open(mixer).await?;
        let flag = self.id_and_pin(FLAG).0;
        let mut was_flagged = janus.exists(flag).await?;
        let refuses = was_flagged || self.refuses(mixer, &mut janus).await?;
        let mut refused_at = refuses.then(Instant::now);
        tracing::info!(mixer = self.name(mixer), "a mixer is up");
        let mut empty = BTreeSet::new();
        let mut secret = self.secret.get();
        self.renew_pins(&mut janus, &secret).await?;
        loop {
            let began = Instant::now();
            while began.elapsed() < PRUNE_EVERY {
                let health = refused_at.map_or(Health::Works, |_| Health::Refuses);
                if self.note(mixer, health) && health == Health::Refuses {
                    counters::MIXERS_LOST.count();
                }
                janus.stay(PING_EVERY).await?;
                let before = std::mem::replace(&mut secret, self.secret.get());
                if before != secret {
                    self.renew_pins(&mut janus, &before).await?;
                }
                let is_flagged = janus.exists(flag).await?;
                let is_doubted = self.doubts[mixer].notified().now_or_never().is_some();
                if std::mem::replace(&mut was_flagged, is_flagged) != is_flagged {
                    refused_at = is_flagged.then(Instant::now);
                } else if refused_at.map_or(is_doubted, |at| at.elapsed() >= SHUN_FOR) {
                    refused_at = self.refuses(mixer, &mut janus).await?.then(Instant::now);
                }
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

    /// Asks all mixers whether they take callers. It changes nothing there.
    pub async fn probe(&self) -> Vec<MixerStatus> {
        let one = |mixer: usize| async move {
            let is_flagged =
                async { self.open(mixer).await?.exists(self.id_and_pin(FLAG).0).await };
            let error = is_flagged.await.map_or_else(Some, |it| it.then(|| REFUSES.into()));
            MixerStatus { name: self.name(mixer).into(), site: self.all[mixer].0.site, error }
        };
        join_all((0..self.all.len()).map(one)).await
    }

    /// Asks all mixers who is in their rooms, or in `only` that one.
    pub async fn conferences(&self, only: Option<&str>) -> ConferencesReply {
        let answers = join_all((0..self.all.len()).map(|mixer| self.list(mixer, only))).await;
        let mut reply = ConferencesReply::default();
        for ((mixer, _), answer) in self.all.iter().zip(answers) {
            let error = match answer {
                Ok((rooms, refusal)) => {
                    reply.rooms.extend(rooms);
                    refusal
                }
                Err(why) => Some(why),
            };
            reply.mixers.push(MixerStatus { name: mixer.name.clone(), site: mixer.site, error });
        }
        reply.rooms.sort_by(|one, other| one.room.cmp(&other.room));
        reply
    }

    /// The rooms of a mixer, and why it takes no more callers.
    async fn list(
        &self,
        mixer: usize,
        only: Option<&str>,
    ) -> Result<(Vec<ConferenceRoom>, Option<String>), String> {
        let (mut janus, mut rooms) = (self.open(mixer).await?, Vec::new());
        for Room { id, name, members } in self.rooms(&mut janus).await? {
            if members > 0 && name != TRIAL && only.is_none_or(|only| only == name) {
                let mut members = janus.members(id).await?;
                members.sort();
                rooms.push(ConferenceRoom { room: name, mixer: self.name(mixer).into(), members });
            }
        }
        if janus.exists(self.id_and_pin(FLAG).0).await? {
            return Ok((rooms, Some(REFUSES.into())));
        }
        let (id, pin) = self.id_and_pin(TRIAL);
        Ok((rooms, janus.create((id, TRIAL, &pin)).await.err()))
    }
}
