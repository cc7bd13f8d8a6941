//! A reader that waits for events: by a long poll, or on a stream of server-sent events.

use std::convert::Infallible;
use std::fmt::Write as _;
use std::time::Duration;

use admin_api::call_event::CallEvent;
use admin_api::feed::{Cursor, OutOfReach, Page, TooLate};
use axum::body::Body;
use futures_util::StreamExt as _;
use node_stores::events::Filter;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::{Feed, apart};
use crate::admin::Refusal;
use crate::admin::scope::Scope;
use crate::admin::shares::{Place, PlacesMax, Queue};

/// The waiting readers leave half of the admin API's connections to others.
pub(super) const WAITING_MAX: PlacesMax =
    PlacesMax { operator: 16, all_tenants: 48, one_tenant: 4 };
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// A quiet stream repeats its cursor so often, which keeps its connection open.
const BEAT_EVERY: Duration = Duration::from_secs(10);
/// A stream ends after so long, so that its reader has to show a valid token again.
const STREAM_FOR: Duration = Duration::from_secs(3_600);

impl Feed {
    pub(super) fn place_to_wait(&self, scope: &Scope) -> Result<Place, Refusal> {
        self.0.followers.take(scope.tenant()).ok_or_else(|| {
            super::REFUSED_READERS.fetch_add(1, std::sync::atomic::Ordering::Relaxed);
            let error = "too many readers wait for events: ask without `wait_ms`".into();
            Refusal { status: 429, error }
        })
    }
}

/// One reader's way through the feed.
#[derive(Clone)]
pub(super) struct Follower {
    pub(super) feed: Feed,
    pub(super) scope: Scope,
    pub(super) filter: Filter,
    pub(super) cursor: Option<Cursor>,
    pub(super) limit: usize,
}

/// Why a reader gets no page.
pub(super) enum Stop {
    Refused(Refusal),
    TooLate(TooLate),
}

impl From<Refusal> for Stop {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(refusal)
    }
}

impl Stop {
    /// The status and the body of the answer.
    pub(super) fn told(self) -> (u16, Value) {
        match self {
            Self::Refused(Refusal { status, error }) => (status, json!({ "error": error })),
            Self::TooLate(late) => {
                let mut body = json!(late);
                body["error"] = "events that you have not read are gone: go on with `resume`, \
                    and read more often or raise `events.keep_days` and `events.bytes_max`"
                    .into();
                (410, body)
            }
        }
    }
}

impl Follower {
    /// The next page. It waits so long for one that has events.
    pub(super) async fn next(&mut self, wait: Duration) -> Result<Page<CallEvent>, Stop> {
        let deadline = Instant::now() + wait;
        loop {
            let page = self.page().await?;
            // The domain may have passed to the next customer while this one waited.
            self.scope.confirm(&self.feed.0.config)?;
            self.cursor = Some(page.cursor.clone());
            if !page.events.is_empty() || !self.has_news_by(&page.cursor, deadline).await {
                return Ok(page);
            }
        }
    }

    async fn page(&self) -> Result<Page<CallEvent>, Stop> {
        let Self { feed, scope, filter, cursor, limit } = self.clone();
        let reading = async move { feed.page(&filter, cursor, limit).await };
        Queue::Events.in_turn(&scope, reading).await??.map_err(Stop::TooLate)
    }

    async fn has_news_by(&self, cursor: &Cursor, deadline: Instant) -> bool {
        while Instant::now() < deadline {
            sleep(LOOK_EVERY).await;
            let mut all = self.feed.0.sources.iter().filter_map(|source| source.held());
            if all.any(|held| !cursor.covers(&held.cursor)) {
                return true;
            }
        }
        false
    }

    /// The body of a stream that begins with this page. A slow client only slows its own stream.
    pub(super) async fn stream(self, first: Page<CallEvent>, place: Place) -> Body {
        let mut stream = Stream {
            follower: self,
            out_of_reach: Vec::new(),
            ends_at: Instant::now() + STREAM_FOR,
            _place: place,
        };
        let first = stream.text_of(first).await;
        let further = futures_util::stream::unfold(stream, Stream::next);
        Body::from_stream(
            futures_util::stream::iter([first]).chain(further).map(Ok::<_, Infallible>),
        )
    }
}

struct Stream {
    follower: Follower,
    /// What the client was last told.
    out_of_reach: Vec<OutOfReach>,
    ends_at: Instant,
    _place: Place,
}

impl Stream {
    async fn next(mut self) -> Option<(String, Self)> {
        if Instant::now() >= self.ends_at {
            return None;
        }
        let text = match self.follower.next(BEAT_EVERY).await {
            Ok(page) => self.text_of(page).await,
            Err(stop) => {
                self.ends_at = Instant::now();
                format!("event: stopped\ndata: {}\n\n", stop.told().1)
            }
        };
        Some((text, self))
    }

    /// The cursor follows the events of its page, so a client that is cut off misses none.
    async fn text_of(&mut self, page: Page<CallEvent>) -> String {
        let mut text = String::new();
        if page.out_of_reach != self.out_of_reach {
            text = format!("event: out_of_reach\ndata: {}\n\n", json!(page.out_of_reach));
            self.out_of_reach.clone_from(&page.out_of_reach);
        }
        apart(move || {
            for event in &page.events {
                writeln!(text, "data: {}\n", json!(event)).expect("a string takes everything");
            }
            text + &format!("event: cursor\nid: {0}\ndata: \"{0}\"\n\n", page.cursor)
        })
        .await
    }
}
