//! `/v1/cdrs`: each call's CDR once. An engine reads its files, and a balancer asks all sites.

mod erasing;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use admin_api::{CdrIds, CdrQuery, CdrsReply, ErrorReply};
use axum::Router;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Json, Query, State};
use axum::http::{Method, StatusCode};
use axum::response::Response;
use axum::routing::{get, post};
use bytes::Bytes;
use futures_util::future::join_all;
use node_config::Config;
use node_stores::cdr::CdrIndex;
use tokio::sync::{Mutex, oneshot};
use tokio::time::{Instant, timeout};

use super::remote::{Remote, Remotes};
use super::{Given, Refusal, given};

/// An engine answers within this time, even if its files are still being indexed.
const READ_WITHIN: Duration = Duration::from_secs(3);
/// A balancer waits longer, so that the engine's own refusal arrives.
const ASKED_WITHIN: Duration = Duration::from_secs(4);
/// A silent process is not asked for further pages for so long, or it would delay each one.
const SKIPPED_FOR: Duration = Duration::from_secs(30);

#[derive(Clone)]
enum Question {
    Page(CdrQuery),
    Ranks(CdrIds),
}

struct Sources {
    /// `accounting.file`. Its lock lets one thread at a time use the index.
    file: Option<Arc<Mutex<PathBuf>>>,
    remotes: Arc<Remotes>,
    /// How many engines each site has, and so how many of its processes have files.
    engines: BTreeMap<u16, usize>,
    silent_at: Mutex<BTreeMap<SocketAddr, Instant>>,
    /// What to do about a site whose engines have no CDRs.
    remedy: &'static str,
    roster: node_config::offices::Roster,
}

pub(super) fn routes<S>(config: &Config, remotes: Arc<Remotes>) -> Router<S> {
    let file = config.accounting.as_ref().map(|it| Arc::new(Mutex::new(it.file.clone())));
    if let Some(file) = &file
        && config.role.has_engine()
    {
        erasing::start(file, config.roster.clone());
    }
    let sites = config.balancer.iter().flat_map(|balancer| &balancer.site);
    let engines = sites.map(|site| (site.id, site.engines.len().max(1))).collect();
    let remedy = match config.member {
        Some(_) => "no CDRs are kept: set `accounting.file` in deployment.toml, and apply it",
        None => "each engine needs [accounting], and its address in `admin` of [[balancer.site]]",
    };
    let sources = Sources {
        file,
        remotes,
        engines,
        silent_at: Mutex::default(),
        remedy,
        roster: config.roster.clone(),
    };
    Router::new()
        .route("/v1/cdrs", get(page))
        .route("/v1/cdrs/ranks", post(ranks))
        .with_state(Arc::new(sources))
}

async fn page(
    axum::Extension(scope): axum::Extension<super::scope::Scope>,
    State(sources): State<Arc<Sources>>,
    query: Result<Query<CdrQuery>, QueryRejection>,
) -> Result<Response, Refusal> {
    let Query(mut query) = query.map_err(|error| Refusal::bad(error.body_text()))?;
    query.tenant = scope.tenant().or(query.tenant.as_deref()).map(str::to_ascii_lowercase);
    if query.cursor.is_some() && query.after().is_none() {
        return Err(Refusal::bad("`cursor` wants the `next` of the page before".into()));
    }
    if query.cursor.is_none() {
        sources.silent_at.lock().await.clear();
    }
    let is_for_tenant = scope.tenant().is_some() || query.as_tenant;
    let since_ms = match &query.tenant {
        Some(tenant) if is_for_tenant => sources.roster.life(tenant).since_ms,
        Some(_) | None => 0,
    };
    if since_ms > 0 {
        query.from_ms = query.from_ms.max(Some(since_ms));
    }
    let mut page = sources.ask(Question::Page(query)).await?;
    if !sources.remotes.is_empty() {
        page.drop_outranked(sources.ask(Question::Ranks(page.ids())).await?);
    }
    if is_for_tenant {
        // A call of the domain's last customer may have outlasted that tenant.
        let begun_ms = |cdr: &admin_api::CdrLine| cdr.rest.get("begun_ms")?.as_u64();
        page.cdrs.retain(|cdr| begun_ms(cdr).unwrap_or(cdr.ended_ms) >= since_ms);
        page.cdrs.iter_mut().for_each(admin_api::CdrLine::honour_privacy);
        page.cdrs.iter_mut().for_each(hide_carrier);
    }
    super::large_json(page).await
}

/// Calls each trunk `outside`, as a tenant's events do.
fn hide_carrier(cdr: &mut admin_api::CdrLine) {
    for (field, pointer) in [("trunk", ""), ("identity", "/peer")] {
        if let Some(name) = cdr.rest.get_mut(field).and_then(|value| value.pointer_mut(pointer))
            && name.is_string()
        {
            *name = "outside".into();
        }
    }
}

async fn ranks(
    State(sources): State<Arc<Sources>>,
    body: Given,
) -> Result<Json<CdrsReply>, Refusal> {
    sources.ask(Question::Ranks(given(body)?)).await.map(Json)
}

impl Sources {
    async fn ask(&self, question: Question) -> Result<CdrsReply, Refusal> {
        if !self.remotes.is_empty() {
            return self.ask_sites(&question).await;
        }
        let file = self.file.clone().ok_or_else(|| {
            Refusal::conflict("it has no CDRs: ask an edge, or engines with [accounting]".into())
        })?;
        let read = timeout(READ_WITHIN, read(file, question)).await.map_err(|_| Refusal {
            status: 503,
            error: "its CDR files are still being indexed: ask again".into(),
        })?;
        read.map_err(|why| Refusal { status: 500, error: format!("CDRs cannot be read: {why}") })
    }

    async fn ask_sites(&self, question: &Question) -> Result<CdrsReply, Refusal> {
        let mut asked = Vec::new();
        for remotes in self.remotes.values() {
            asked.push(join_all(remotes.iter().map(|remote| self.ask_process(remote, question))));
        }
        let (mut pages, mut missing) = (Vec::new(), BTreeMap::new());
        for ((site, remotes), answers) in self.remotes.iter().zip(join_all(asked).await) {
            let (before, mut reasons) = (pages.len(), Vec::new());
            for (remote, answer) in remotes.iter().zip(answers) {
                match answer {
                    Ok(page) => pages.extend(page),
                    Err(why) => reasons.push(format!("{}: {why}", remote.at())),
                }
            }
            if self.engines.get(site).is_some_and(|engines| pages.len() - before < *engines) {
                let why = if reasons.is_empty() { self.remedy.into() } else { reasons.join(", ") };
                missing.insert(*site, why);
            }
        }
        if pages.is_empty() {
            let all: Vec<_> = missing.iter().map(|(id, why)| format!("site {id}: {why}")).collect();
            return Err(Refusal { status: 502, error: all.join("; ") });
        }
        let limit = match question {
            Question::Page(query) => query.limit(),
            Question::Ranks(_) => usize::MAX,
        };
        Ok(CdrsReply { missing, ..CdrsReply::merge(pages, limit) })
    }

    /// `None` from a process that writes no CDRs.
    async fn ask_process(
        &self,
        remote: &Remote,
        question: &Question,
    ) -> Result<Option<CdrsReply>, String> {
        let silent_at = self.silent_at.lock().await.get(&remote.at()).copied();
        if silent_at.is_some_and(|at| at.elapsed() < SKIPPED_FOR) {
            return Err("no answer in time".into());
        }
        let (method, path, body) = match question {
            Question::Page(query) => (Method::GET, query.path(), Bytes::new()),
            Question::Ranks(ids) => {
                (Method::POST, "/v1/cdrs/ranks".into(), serde_json::json!(ids).to_string().into())
            }
        };
        let Ok(answer) = timeout(ASKED_WITHIN, remote.ask(method, &path, body)).await else {
            self.silent_at.lock().await.insert(remote.at(), Instant::now());
            return Err("no answer in time".into());
        };
        match answer? {
            (StatusCode::OK, body) => serde_json::from_slice(&body).map_err(|it| it.to_string()),
            (StatusCode::CONFLICT, _) => Ok(None),
            (StatusCode::NOT_FOUND, _) => Err("its release cannot list CDRs: upgrade it".into()),
            (status, body) => Err(serde_json::from_slice(&body)
                .map_or_else(|_| format!("it answers {status}"), |it: ErrorReply| it.error)),
        }
    }
}

/// Reads on a thread, which goes on indexing when the request has given up. It is not one of the
/// runtime's, because the process would wait for that at its end.
async fn read(file: Arc<Mutex<PathBuf>>, question: Question) -> Result<CdrsReply, String> {
    let (file, (answer, answered)) = (file.lock_owned().await, oneshot::channel());
    let thread = std::thread::Builder::new().name("cdr index".into()).spawn(move || {
        let reply = CdrIndex::open(&file).and_then(|index| match question {
            Question::Page(query) => index.page(&query),
            Question::Ranks(CdrIds { ids }) => index.ranks(&ids),
        });
        drop(answer.send(reply.map_err(|error| format!("{}: {error}", file.display()))));
    });
    thread.map_err(|error| error.to_string())?;
    answered.await.map_err(|error| error.to_string())?
}
