//! An engine's state for one relay: the clients that send it commands over UDP and HTTP, and
//! whether the probes have found it alive, dead or restarted.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use admin_api::{HopState, RelayStatus};
use bytes::Bytes;
use call::QuestionId;
use call::media::order::Order;
use http_body_util::Full;
use hyper::Request;
use hyper::header::{CONTENT_TYPE, HOST};
use serde_bencode::value::Value as Bencoded;
use tokio::sync::watch::Sender;

use super::watch::{Found, PAUSE, Watch};
use crate::config::media;
use crate::config::services::HttpUrl;
use crate::connections::Connections;
use crate::ng::{self, Error, Ng};

/// The calls of a dead relay are nudged this often, for those that the first nudge missed.
pub(super) const NUDGE_EVERY: Duration = Duration::from_secs(5);

pub(super) struct Relay {
    pub(super) config: media::Relay,
    pub(super) ng: Ng,
    http: Option<Connections>,
    pub(super) standing: Sender<Standing>,
    pub(super) sessions: AtomicU64,
    pub(super) full: AtomicU64,
    losses: AtomicU64,
}

/// What the last probe found, and since when the relay has been alive, or dead.
#[derive(Clone, Copy)]
pub(super) struct Standing {
    pub(super) found: Found,
    pub(super) since: Instant,
}

impl Standing {
    pub(super) fn is_dead(self) -> bool {
        matches!(self.found, Found::Silent | Found::Closed)
    }
}

impl Relay {
    pub(super) fn new(config: &media::Relay) -> Result<Self, String> {
        let http = |at| Connections::new(HttpUrl::parse(&format!("http://{at}/ng"))?, None);
        Ok(Self {
            config: config.clone(),
            ng: Ng::new(config.control),
            http: config.http.map(http).transpose()?,
            standing: Sender::new(Standing { found: Found::Nothing, since: Instant::now() }),
            sessions: AtomicU64::new(0),
            full: AtomicU64::new(0),
            losses: AtomicU64::new(0),
        })
    }

    pub(super) fn is_dead(&self) -> bool {
        self.standing.borrow().is_dead()
    }

    /// Probes until the calls of this relay have a reason to check their sessions.
    pub(super) async fn watch_for_news(&self, watch: &mut Watch) {
        let began = Instant::now();
        loop {
            let is_news = self.note(watch.probe().await);
            if is_news || (self.is_dead() && began.elapsed() > NUDGE_EVERY) {
                return;
            }
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Says whether what was found is news.
    fn note(&self, found: Found) -> bool {
        if found == Found::Nothing {
            return false;
        }
        let (before, now) = (*self.standing.borrow(), Standing { found, since: Instant::now() });
        let is_news = before.is_dead() != now.is_dead() || found == Found::Restarted;
        self.standing.send_replace(if is_news { now } else { Standing { found, ..before } });
        let media::Relay { name, control, .. } = &self.config;
        if is_news && before.is_dead() {
            tracing::info!(%control, "relay `{name}` answers again");
        } else if is_news {
            self.losses.fetch_add(1, Ordering::Relaxed);
            let what = if now.is_dead() { "does not answer" } else { "has started again" };
            tracing::warn!(%control, "relay `{name}` {what}: its calls need new sessions");
        }
        is_news
    }

    /// Begins to play a sound file, and gives its length in milliseconds. The question is the
    /// cookie, so the sound does not begin anew when another engine repeats the order.
    pub(super) async fn play(
        &self,
        id: QuestionId,
        order: &Order,
        sound: Bytes,
    ) -> Result<u64, Error> {
        let command = BTreeMap::from([
            ("command", Bencoded::from("play media")),
            ("call-id", order.session.as_str().into()),
            ("from-tag", ng::tag(order.party).into()),
            ("blob", Bencoded::Bytes(sound.into())),
        ]);
        let message = ng::encode(&id.to_string(), &command)?;
        drop(command);
        let reply = match &self.http {
            Some(http) => ng::decode(&post(http, message).await.map_err(Error::Silent)?)?,
            None if message.len() <= ng::DATAGRAM_MAX => self.ng.send(&message).await?,
            None => {
                let name = &self.config.name;
                let why = format!("the sound is too long for a datagram: give `{name}` its `http`");
                return Err(Error::Refused(why));
            }
        };
        Ok(reply["duration"].as_u64().unwrap_or(0))
    }

    pub(super) fn status(&self) -> RelayStatus {
        let standing = *self.standing.borrow();
        RelayStatus {
            name: self.config.name.clone(),
            control: self.config.control.to_string(),
            site: self.config.site,
            state: match standing.found {
                Found::Nothing => HopState::Unknown,
                Found::Alive | Found::Restarted => HopState::Alive,
                Found::Silent | Found::Closed => HopState::Silent,
            },
            for_ms: u64::try_from(standing.since.elapsed().as_millis()).unwrap_or(u64::MAX),
            sessions: self.sessions.load(Ordering::Relaxed),
            full: self.full.load(Ordering::Relaxed),
            losses: self.losses.load(Ordering::Relaxed),
        }
    }
}

async fn post(http: &Connections, message: Vec<u8>) -> Result<Bytes, String> {
    let request = Request::post(http.url.target.clone())
        .header(HOST, &http.url.host_header)
        .header(CONTENT_TYPE, "application/x-rtpengine-ng")
        .body(Full::new(message.into()));
    let response = http.exchange(request.map_err(|error| error.to_string())?).await;
    Ok(response.map_err(|why| format!("{}: {why}", http.url))?.into_body().unwrap_or_default())
}
