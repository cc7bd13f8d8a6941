//! `/v1/history` and `/v1/trace`. Conversations come from the store of events. For the rest, an
//! engine reads its own log, away from the thread of its calls, and a balancer joins the messages
//! of all engines, because those of one call may pass several.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use admin_api::feed::Search;
use admin_api::{Attempt, ErrorReply, HistoryReply, SipLine};
use axum::extract::{Query, State};
use axum::http::{Method, StatusCode, Uri};
use axum::response::Response;
use axum::routing::get;
use axum::{Extension, Router};
use bytes::Bytes;
use engine::next_hops::Seen;
use futures_util::future::join_all;
use history::{Log, Logged};
use node_config::Config;
use node_config::sections::users::domains::Domains;
use serde::Deserialize;
use tokio::sync::{Mutex, oneshot};
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use super::feed::Feed;
use super::remote::{Remote, Remotes};
use super::scope::Scope;
use super::{Answer, Ask, Body, Owner, PAGE, PAGE_MAX, Refusal, answer_to, search};

/// What a balancer adds to the query, so that the question does not come back to it.
pub(super) const LOCAL: &str = "local=true";
const TRACE: &str = "/v1/trace";
const HISTORY_MIB: u8 = 8;
/// Bytes of the messages in one engine's answer.
const ANSWER_BYTES_MAX: usize = 2 << 20;
const ASKED_WITHIN: Duration = Duration::from_secs(2);

pub(crate) fn log(config: &Config) -> Log {
    Log::new(usize::from(config.limits.history_mib.unwrap_or(HISTORY_MIB)) << 20)
}

pub(crate) fn now_us() -> u64 {
    UNIX_EPOCH.elapsed().map_or(0, |it| it.as_micros() as u64)
}

#[derive(Deserialize)]
struct Wanted {
    number: Option<String>,
    limit: Option<usize>,
    last_ms: Option<u64>,
    from_ms: Option<u64>,
    to_ms: Option<u64>,
    conversation: Option<String>,
    tenant: Option<String>,
    #[serde(default)]
    local: bool,
}

impl Wanted {
    fn read(uri: &Uri) -> Result<Self, Refusal> {
        let Query::<Self>(mut wanted) =
            Query::try_from_uri(uri).map_err(|it| Refusal::bad(it.body_text()))?;
        wanted.number = wanted.number.as_deref().map(search::as_dialled).transpose()?;
        let back_to_ms = wanted.last_ms.map(|ms| (now_us() / 1_000).saturating_sub(ms));
        wanted.from_ms = wanted.from_ms.max(back_to_ms);
        if wanted.to_ms.is_some() && wanted.to_ms <= wanted.from_ms {
            return Err(Refusal::bad("the time must begin before it ends".into()));
        }
        Ok(wanted)
    }

    fn limit(&self) -> usize {
        self.limit.unwrap_or(PAGE).clamp(1, PAGE_MAX)
    }
}

/// Asks the owner for the messages from a time on.
#[derive(Debug)]
pub(crate) struct Request(u64, oneshot::Sender<Snapshot>);

#[derive(Debug)]
struct Snapshot {
    logged: Vec<Logged>,
    forgotten_us: u64,
    site: u16,
    ours: SocketAddr,
    plan: telephone::Plan,
    secret: vocab::TokenSecret,
    trunks: node_config::sections::trunk::table::Table,
    domains: Domains,
    /// The names of trunks, by the users of their accounts. [`Self::read`] fills this, away from
    /// the thread that carries SIP.
    accounts: BTreeMap<String, String>,
    next_hops: BTreeMap<SocketAddr, String>,
    /// `ring.numbers`, because a call that reaches no phone never names its user.
    numbers: BTreeMap<String, String>,
}

impl Request {
    pub(crate) fn answer(
        self,
        config: &Config,
        engine: Option<(&Log, &BTreeMap<String, Vec<Seen>>)>,
    ) -> Answer {
        let (log, hops) =
            engine.ok_or_else(|| Refusal::wrong_role("it sees no SIP; ask an edge"))?;
        if !log.is_on() {
            return Err(Refusal::conflict(
                "no messages are kept: `limits.history_mib` is 0".into(),
            ));
        }
        let ours = config.sip.as_ref().and_then(|sip| sip.advertise.parse().ok().or(sip.listen));
        let hops = hops.values().flatten().filter(|it| !it.group.is_empty());
        let _client_gone = self.1.send(Snapshot {
            logged: log.since(self.0),
            forgotten_us: log.forgotten_us,
            site: config.site.id,
            ours: ours.unwrap_or((Ipv4Addr::UNSPECIFIED, 5060).into()),
            plan: config.plan,
            secret: node_config::cores::secret(config),
            trunks: config.trunks.clone(),
            domains: Domains::of(config),
            accounts: BTreeMap::new(),
            next_hops: hops.filter_map(|it| Some((it.address?, it.group.clone()))).collect(),
            numbers: config.ring.as_ref().map(|it| it.numbers.clone()).unwrap_or_default(),
        });
        Body::healthy()
    }
}

impl Snapshot {
    /// Of several trunks at one address, it is the one whose account or tenant is at our end.
    fn peer(
        &self,
        address: SocketAddr,
        line: &SipLine,
    ) -> Option<std::sync::Arc<admission::TrustedPeer>> {
        let ours = if line.is_inbound == (line.status == 0) { &line.to } else { &line.from };
        let user = ours.split('@').next().unwrap_or_default();
        let number = telephone::Number::dialled(user, self.plan);
        let tenant = number.and_then(|it| {
            self.domains.owner(&it.canonical()).or_else(|| self.domains.owner(&format!("+{user}")))
        });
        self.trunks.peers().on_line(
            address,
            self.accounts.get(user).map(String::as_bytes),
            tenant.as_deref(),
        )
    }

    fn line(&self, logged: &Logged) -> SipLine {
        let line = history::line(logged, &self.secret);
        let peer = self.peer(logged.address, &line);
        let peer = peer.as_ref().map(|peer| &peer.name);
        let peer = peer.or(self.next_hops.get(&logged.address)).unwrap_or(&line.peer).clone();
        SipLine { site: self.site, ours: self.ours.to_string(), peer, ..line }
    }

    /// The refused logins and the messages of calls, or all messages with their text.
    fn read(mut self, sought: &str, is_trace: bool) -> HistoryReply {
        for entry in self.trunks.entries() {
            let trunk = &entry.section;
            self.accounts.extend(trunk.user.clone().map(|user| (user, trunk.name.clone())));
        }
        self.logged.sort_by_key(|it| it.at_us);
        let all: Vec<_> = self.logged.iter().map(|it| self.line(it)).collect();
        let rings = search::rings(&self.numbers, sought, self.plan);
        let found = history::concerning(&all, search::in_every_spelling(sought, self.plan), rings);
        let all =
            all.into_iter().zip(&self.logged).zip(found).filter_map(|(it, is)| is.then_some(it));
        let with_text = |(line, logged): (SipLine, &Logged)| SipLine {
            text: is_trace.then(|| history::masked(&logged.bytes)),
            ..line
        };
        let (mut messages, others): (Vec<_>, Vec<_>) =
            all.map(with_text).partition(|it| is_trace || history::is_of_call(it));
        let mut bytes = 0;
        let too_old = messages.iter().rposition(|it| {
            bytes += serde_json::to_vec(it).map_or(0, |json| json.len());
            bytes > ANSWER_BYTES_MAX
        });
        HistoryReply {
            attempts: history::refused_logins(&others, now_us()),
            messages: messages.split_off(too_old.map_or(0, |at| at + 1)),
            since_ms: self.forgotten_us / 1_000,
            is_cut: too_old.is_some(),
            ..HistoryReply::default()
        }
    }
}

struct Sources {
    owner: Owner,
    remotes: Arc<Remotes>,
    feed: Feed,
    /// One log is read at a time, so that questions take one core at most.
    turn: Arc<Mutex<()>>,
}

pub(super) fn routes<S>(owner: Owner, remotes: Arc<Remotes>, feed: Feed) -> Router<S> {
    let sources = Arc::new(Sources { owner, remotes, feed, turn: Arc::default() });
    Router::new().route("/v1/history", get(answer)).route(TRACE, get(answer)).with_state(sources)
}

async fn answer(
    Extension(scope): Extension<Scope>,
    State(sources): State<Arc<Sources>>,
    uri: Uri,
) -> Result<Response, Refusal> {
    let wanted = Wanted::read(&uri)?;
    let mut reply = if uri.path() != TRACE && !wanted.local {
        sources.list(&scope, &wanted, &uri).await?
    } else if scope.tenant().is_none() {
        sources.messages(&wanted, &uri).await?
    } else {
        return Err(super::scope::refusal("opens no SIP messages"));
    };
    if wanted.number.is_none() && wanted.conversation.is_none() {
        reply.attempts.retain(|attempt| !is_finished_drill(attempt));
    }
    let limit = wanted.limit();
    reply.attempts.sort_by_key(|it| std::cmp::Reverse(it.began_ms));
    reply.is_cut |= reply.attempts.len() > limit;
    reply.attempts.truncate(limit);
    super::large_json(reply).await
}

/// Test calls would crowd the real ones out of the list. A stranger can claim the name of a test
/// user, but a call to one is refused, and so stays in the list.
fn is_finished_drill(attempt: &Attempt) -> bool {
    let is_test_user = |user: &str| user.starts_with("rehome-drill-");
    attempt.state == "ended"
        && attempt.tenant.is_none()
        && is_test_user(&attempt.from)
        && is_test_user(&attempt.to)
}

async fn apart<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, Refusal> {
    spawn_blocking(work).await.map_err(|error| Refusal { status: 500, error: error.to_string() })
}

fn search_for(wanted: &Wanted) -> Search {
    Search {
        text: wanted.number.clone(),
        conversation: wanted.conversation.clone(),
        from_ms: wanted.from_ms,
        to_ms: wanted.to_ms,
        tenant: wanted.tenant.as_deref().map(str::to_ascii_lowercase),
        limit: wanted.limit() + 1,
    }
}

impl Sources {
    /// The conversations, and among them the requests of which no event tells.
    async fn list(
        &self,
        scope: &Scope,
        wanted: &Wanted,
        uri: &Uri,
    ) -> Result<HistoryReply, Refusal> {
        let kept = async {
            // A message belongs to no tenant and to no conversation.
            if scope.tenant().is_some() || wanted.tenant.is_some() || wanted.conversation.is_some()
            {
                return None;
            }
            Some(self.messages(wanted, uri).await)
        };
        let (found, kept) = tokio::join!(self.feed.search(scope, search_for(wanted)), kept);
        let has_messages = matches!(kept, Some(Ok(_)));
        let mut reply = match kept {
            Some(Ok(reply)) => reply,
            Some(Err(refusal)) => {
                HistoryReply { missing: vec![refusal.error], ..Default::default() }
            }
            None => HistoryReply::default(),
        };
        // Where a site has no events, its calls reach back only as far as its messages.
        if found.as_ref().is_ok_and(|found| found.missing.is_empty()) {
            reply.since_ms = 0;
            reply.is_cut = false;
        }
        let mut conversations = Vec::new();
        match found {
            Ok(found) => {
                conversations = found.conversations;
                if reply.missing.is_empty() {
                    let sites = found.missing.iter();
                    reply.missing.extend(sites.map(|(site, why)| format!("site {site}: {why}")));
                }
            }
            Err(refusal) if has_messages => reply.missing.push(refusal.error),
            Err(refusal) => return Err(refusal),
        }
        let time = wanted.from_ms.unwrap_or(0)..wanted.to_ms.unwrap_or(u64::MAX);
        apart(move || {
            let told: BTreeSet<_> =
                conversations.iter().flatten().filter_map(history::call_id_of).collect();
            history::add_spellings(&mut conversations, &reply.messages);
            let mut attempts = reply.attempts;
            attempts.extend(history::untold_calls(&reply.messages, &told, now_us()));
            attempts.retain(|attempt| time.contains(&attempt.began_ms));
            let invites = history::Invites::among(&reply.messages);
            for events in &conversations {
                attempts.extend(history::conversation(events, &invites));
            }
            HistoryReply {
                attempts,
                has_conversations: true,
                since_ms: reply.since_ms,
                is_cut: reply.is_cut,
                missing: reply.missing,
                ..HistoryReply::default()
            }
        })
        .await
    }

    async fn messages(&self, wanted: &Wanted, uri: &Uri) -> Result<HistoryReply, Refusal> {
        if !self.remotes.is_empty() && !wanted.local {
            return self.ask_sites(uri).await;
        }
        let since_us = wanted.from_ms.unwrap_or(0).saturating_mul(1_000);
        self.ask_owner(wanted.number.clone().unwrap_or_default(), since_us, uri.path() == TRACE)
            .await
    }

    async fn ask_owner(
        &self,
        sought: String,
        since_us: u64,
        is_trace: bool,
    ) -> Result<HistoryReply, Refusal> {
        let (turn, (into, snapshot)) = (self.turn.clone().lock_owned().await, oneshot::channel());
        answer_to(&self.owner, Ask::History(Request(since_us, into))).await?;
        let snapshot = snapshot.await.map_err(|_| Refusal::wrong_role("it sees no SIP"))?;
        apart(move || (snapshot.read(&sought, is_trace), turn).0).await
    }

    async fn ask_sites(&self, uri: &Uri) -> Result<HistoryReply, Refusal> {
        let query = uri.query().unwrap_or_default().split('&').filter(|it| *it != "local=false");
        let path = format!("{}?{}", uri.path(), query.chain([LOCAL]).collect::<Vec<_>>().join("&"));
        let remotes: Vec<_> = self
            .remotes
            .iter()
            .flat_map(|(site, all)| all.iter().map(move |it| (site, it)))
            .collect();
        let mut asked = Vec::new();
        for (_, remote) in &remotes {
            asked.push(ask_process(remote, &path));
        }
        let (mut all, mut has_answer) = (HistoryReply::default(), false);
        for ((site, remote), answer) in remotes.iter().zip(join_all(asked).await) {
            match answer {
                Ok(Some(part)) => {
                    all.attempts.extend(part.attempts);
                    all.messages.extend(part.messages);
                    all.missing.extend(part.missing);
                    all.since_ms = all.since_ms.max(part.since_ms);
                    all.is_cut |= part.is_cut;
                    has_answer = true;
                }
                Ok(None) => {}
                Err(why) => all.missing.push(format!("site {site} at {}: {why}", remote.at())),
            }
        }
        all.messages.sort_by_key(|it| it.at_us);
        let error = match all.missing.is_empty() {
            true => "no engine with a history is in `admin` of [[balancer.site]]".into(),
            false => all.missing.join("; "),
        };
        if has_answer { Ok(all) } else { Err(Refusal { status: 502, error }) }
    }
}

/// `None` from a process without an engine.
async fn ask_process(remote: &Remote, path: &str) -> Result<Option<HistoryReply>, String> {
    let asked = timeout(ASKED_WITHIN, remote.ask(Method::GET, path, Bytes::new())).await;
    match asked.map_err(|_| "no answer in time")?? {
        (StatusCode::OK, body) => serde_json::from_slice(&body).map_err(|it| it.to_string()),
        (StatusCode::NOT_FOUND, _) => Ok(None),
        (status, body) => {
            Err(serde_json::from_slice::<ErrorReply>(&body)
                .map_or(status.to_string(), |it| it.error))
        }
    }
}
