//! One store of events as another part reaches it: in this process, or over the admin API.

use std::fmt;
use std::io;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use admin_api::ErrorReply;
use axum::http::{Method, StatusCode};
use bytes::Bytes;
use connector::http::Connection;
use node_stores::events::{EventStore, Held, Question, StoreError};
use serde::de::DeserializeOwned;
use tokio::time::{Instant, timeout};

use crate::admin::remote::{Remote, WANTS_TOKEN};
use crate::admin::shares;

pub(super) const QUESTION_ROUTE: &str = "/v1/event-store/question";
pub(super) const CHUNKS_ROUTE: &str = "/v1/event-store/chunks";
/// The header in which a store tells how long it has worked on an answer.
pub(super) const TOOK_US: &str = "rehome-took-us";
pub(super) const BYTES_MAX: usize = 32 << 20;
const ANSWER_WITHIN: Duration = Duration::from_secs(4);
/// Readers skip a store whose last look has failed after so long, or it would delay each page.
const SLOW_FAILURE: Duration = Duration::from_secs(1);
/// A store that lacks what another one had so long ago is far behind.
const BEHIND_AFTER: Duration = Duration::from_secs(3);
/// Connections that are kept open, because each new one costs a handshake of TLS.
const IDLE_MAX: usize = 2;

pub(super) struct Source {
    pub(super) site: u16,
    way: Way,
    state: Mutex<State>,
}

enum Way {
    Own(EventStore),
    Remote(Remote),
}

#[derive(Default)]
struct State {
    /// What the last look has found.
    held: Option<Held>,
    is_silent: bool,
    /// What the other stores held at some moment, until this one has it too.
    owed: Option<(Instant, Vec<Held>)>,
    idle: Vec<Connection>,
}

/// Why a store has given no answer.
#[derive(Debug)]
pub(super) enum Unanswered {
    /// The process keeps no events.
    NoStore,
    /// The source will not answer before an operator has done something.
    Unfit(&'static str),
    Refused(String),
    Failed(String),
}

impl Source {
    pub(super) fn own(store: EventStore) -> Self {
        Self { site: store.site(), way: Way::Own(store), state: Mutex::default() }
    }

    pub(super) fn remote(site: u16, remote: Remote) -> Self {
        Self { site, way: Way::Remote(remote), state: Mutex::default() }
    }

    pub(super) fn is_own(&self) -> bool {
        matches!(self.way, Way::Own(_))
    }

    /// What it held at the last look, if it has answered that.
    pub(super) fn held(&self) -> Option<Held> {
        self.state().held.clone()
    }

    /// Asks what it holds, and remembers that.
    pub(super) async fn look(&self) -> Result<Held, Unanswered> {
        let began = Instant::now();
        let held = self.bytes(&Question::Held).await.and_then(|bytes| parse::<Held>(&bytes));
        let mut state = self.state();
        state.held = held.as_ref().ok().cloned();
        state.is_silent = held.is_err() && began.elapsed() >= SLOW_FAILURE && !self.is_own();
        held
    }

    /// Notes what the other stores hold now, once this one has all that they held before.
    pub(super) fn compare(&self, own: &Held, others: Vec<Held>) {
        let owed = &mut self.state().owed;
        if owed.iter().flat_map(|(_, all)| all).all(|other| own.cursor.covers(&other.cursor)) {
            *owed = Some((Instant::now(), others));
        }
    }

    pub(super) fn is_far_behind(&self) -> bool {
        self.state().owed.as_ref().is_some_and(|(since, _)| since.elapsed() > BEHIND_AFTER)
    }

    /// Asks on behalf of a reader.
    pub(super) async fn ask<T: DeserializeOwned + Send + 'static>(
        &self,
        question: &Question,
    ) -> Result<T, Unanswered> {
        let is_silent = self.state().is_silent;
        if is_silent {
            return Err(late());
        }
        let bytes = self.bytes(question).await?;
        super::apart(move || parse(&bytes)).await
    }

    pub(super) async fn bytes(&self, question: &Question) -> Result<Bytes, Unanswered> {
        match &self.way {
            Way::Own(store) => {
                let answer = timeout(ANSWER_WITHIN, store.ask(question.clone())).await;
                let (bytes, took) = answer.map_err(|_| late())??;
                shares::note_work(took);
                Ok(bytes)
            }
            Way::Remote(remote) => {
                let body = serde_json::json!(question).to_string();
                self.post(remote, QUESTION_ROUTE, body.into()).await
            }
        }
    }

    /// Gives it the chunks of another store.
    pub(super) async fn extend(&self, log: String, chunks: Bytes) -> Result<(), Unanswered> {
        match &self.way {
            Way::Own(store) => Ok(store.extend(log, chunks).await?),
            Way::Remote(remote) => {
                self.post(remote, &format!("{CHUNKS_ROUTE}/{log}"), chunks).await.map(drop)
            }
        }
    }

    async fn post(&self, remote: &Remote, path: &str, body: Bytes) -> Result<Bytes, Unanswered> {
        let exchanged = async {
            let kept = self.state().idle.pop();
            // The other side may have closed a kept connection. Each request may be repeated.
            if let Some(mut connection) = kept
                && connection.is_ready().await
                && let Ok(answer) = self.exchange(connection, remote, path, body.clone()).await
            {
                return Ok(answer);
            }
            let stream = node_tls::own::connect_admin(remote.at()).await?;
            let connection = Connection::over(stream).await?;
            self.exchange(connection, remote, path, body).await
        };
        let answer = timeout(ANSWER_WITHIN, exchanged).await.map_err(|_| late())?;
        let (status, body) = answer.map_err(|error| Unanswered::Failed(error.to_string()))?;
        let said = || match serde_json::from_slice::<ErrorReply>(&body) {
            Ok(reply) => reply.error,
            Err(_) => format!("it answers {status}"),
        };
        match status {
            StatusCode::OK => Ok(body.clone()),
            StatusCode::CONFLICT => Err(Unanswered::NoStore),
            StatusCode::UNAUTHORIZED => Err(Unanswered::Unfit(WANTS_TOKEN)),
            StatusCode::FORBIDDEN => Err(Unanswered::Unfit("it wants a token that administers")),
            StatusCode::NOT_FOUND => {
                Err(Unanswered::Unfit("its release has no events: upgrade it"))
            }
            StatusCode::BAD_REQUEST => Err(Unanswered::Refused(said())),
            _ => Err(Unanswered::Failed(said())),
        }
    }

    async fn exchange(
        &self,
        mut connection: Connection,
        remote: &Remote,
        path: &str,
        body: Bytes,
    ) -> io::Result<(StatusCode, Bytes)> {
        let request = crate::admin::host_token::request(remote.at(), remote.token.as_ref())
            .method(Method::POST)
            .uri(path)
            .body(body.into())
            .map_err(io::Error::other)?;
        let (head, body) = connection.exchange(request, BYTES_MAX).await?.into_parts();
        let body = body.ok_or_else(|| io::Error::other("its answer is too large: ask for less"))?;
        let took_us = head.headers.get(TOOK_US).and_then(|value| value.to_str().ok()?.parse().ok());
        shares::note_work(Duration::from_micros(took_us.unwrap_or(0)));
        let idle = &mut self.state().idle;
        if idle.len() < IDLE_MAX && head.status == StatusCode::OK {
            idle.push(connection);
        }
        Ok((head.status, body))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn parse<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, Unanswered> {
    serde_json::from_slice(bytes).map_err(|error| Unanswered::Failed(error.to_string()))
}

fn late() -> Unanswered {
    Unanswered::Failed("no answer in time".into())
}

impl From<StoreError> for Unanswered {
    fn from(error: StoreError) -> Self {
        match error {
            StoreError::Refused(why) => Self::Refused(why),
            other => Self::Failed(other.to_string()),
        }
    }
}

impl fmt::Display for Unanswered {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(match self {
            Self::NoStore => "an engine keeps no events, or is not in `admin` of [[balancer.site]]",
            Self::Unfit(why) => why,
            Self::Refused(why) | Self::Failed(why) => why.as_str(),
        })
    }
}
