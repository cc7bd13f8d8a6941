//! The events of all sites as one feed, for the admin API of any process.
//!
//! It asks the store of this process, and those of the engines that the process knows. Answers are
//! parsed on other threads, because this runs in the loop that carries SIP.

mod carrying;
mod following;
mod routes;
mod source;
mod unshared;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use admin_api::call_event::CallEvent;
use admin_api::feed::{self, Cursor, Figures, FiguresQuery, Found, Page, Reading, Search, TooLate};
use futures_util::future::join_all;
use node_config::{Config, Role};
use node_stores::events::{EventStore, Filter, Question, Viewer};

use super::Refusal;
use super::remote::{self, Remote};
use super::scope::Scope;
use super::shares::Places;
use source::{Source, Unanswered};

const NO_STORE: &str = "no events are kept here: ask an engine, or an edge whose `admin` of \
    [[balancer.site]] names all engines, and look at `events.enabled`";

/// Readers that found no place to wait in.
pub(super) static REFUSED_READERS: AtomicU64 = AtomicU64::new(0);

/// All stores of events that a process can ask.
#[derive(Clone)]
pub(crate) struct Feed(Arc<Stores>);

struct Stores {
    own: Option<EventStore>,
    /// The nearest first.
    sources: Vec<Source>,
    /// How many engines each site has, and so how many of its processes have a store.
    engines: BTreeMap<u16, usize>,
    /// Whether no store exists beside these.
    knows_all: bool,
    followers: Places,
    config: Config,
}

/// Who has answered one question, and why the others have not.
#[derive(Default)]
struct Tally {
    answered: BTreeMap<u16, usize>,
    reasons: BTreeMap<u16, Unanswered>,
}

impl Feed {
    /// Begins to watch the other stores, and to carry logs between them.
    pub(crate) fn start(config: &Config, own: Option<EventStore>) -> Self {
        let mut sources = Vec::from_iter(own.clone().map(Source::own));
        if let (Some(member), Some(admin)) = (&config.member, &config.admin) {
            for process in &member.processes {
                if process.role.has_engine() && process.admin != admin.listen {
                    let token = Some(super::Credential::own(config));
                    let remote = Remote { address: process.admin, token };
                    sources.push(Source::remote(process.site, remote));
                }
            }
        }
        let mut engines = BTreeMap::new();
        for source in &sources {
            *engines.entry(source.site).or_default() += 1;
        }
        let is_balancer = config.role == Role::Balancer;
        if is_balancer && config.member.is_none() {
            for (site, all) in remote::of(config) {
                sources.extend(all.into_iter().map(|remote| Source::remote(site, remote)));
            }
            let sites = config.balancer.iter().flat_map(|balancer| &balancer.site);
            engines.extend(sites.map(|site| (site.id, site.engines.len().max(1))));
        }
        let is_alone = config.role == Role::All && config.sites.is_none();
        let feed = Self(Arc::new(Stores {
            own,
            sources,
            engines,
            knows_all: is_balancer || is_alone || config.member.is_some(),
            followers: Places::new(following::WAITING_MAX),
            config: config.clone(),
        }));
        carrying::start(&feed);
        feed
    }

    /// Finds conversations. A tenant gets only its own part of them.
    pub(in crate::admin) async fn search(
        &self,
        scope: &Scope,
        search: Search,
    ) -> Result<Found, Refusal> {
        let viewer = self.viewer(scope, search.tenant.as_deref(), false)?;
        let limit = search.limit.max(1);
        let is_by_id = search.conversation.is_some();
        let mut found = self.gather(Question::Search(viewer.clone(), search), limit).await?;
        if self.0.sources.len() > 1 && !is_by_id && !found.conversations.is_empty() {
            // A store may have later events of a conversation, and none that match.
            let ids: BTreeSet<_> =
                found.conversations.iter().map(|it| &it[0].conversation).collect();
            let question = Question::Conversations(viewer, ids.into_iter().cloned().collect());
            found = self.gather(question, limit).await?;
        }
        Ok(found)
    }

    async fn gather(&self, question: Question, limit: usize) -> Result<Found, Refusal> {
        let sources = &self.0.sources;
        let mut asked = Vec::new();
        for source in sources {
            asked.push(source.ask::<Vec<CallEvent>>(&question));
        }
        let answers = join_all(asked).await;
        let mut tally = Tally::default();
        let mut events = Vec::new();
        for (source, answer) in sources.iter().zip(answers) {
            events.extend(tally.note(source, answer).unwrap_or_default());
        }
        let missing = tally.missing(&self.0.engines)?;
        let conversations = apart(move || feed::conversations(events, limit)).await;
        Ok(Found { conversations, missing })
    }

    /// The figures of the most complete store that answers. A tenant gets those of its queues.
    pub(in crate::admin) async fn figures(
        &self,
        scope: &Scope,
        mut query: FiguresQuery,
    ) -> Result<Vec<Figures>, Refusal> {
        let viewer = self.viewer(scope, query.tenant.as_deref(), false)?;
        query.tenant = viewer.domain().map(str::to_owned);
        let question = Question::Figures(query, viewer.since_ms());
        let mut tally = Tally::default();
        for source in self.most_complete_first() {
            let answer = source.ask(&question).await;
            if let Some(figures) = tally.note(source, answer) {
                return Ok(figures);
            }
        }
        Err(tally.refusal())
    }

    /// One page of the feed. Each store adds what those before it have lacked.
    async fn page(
        &self,
        filter: &Filter,
        cursor: Option<Cursor>,
        limit: usize,
    ) -> Result<Result<Page<CallEvent>, TooLate>, Refusal> {
        let mut reading = Reading::new(cursor, limit);
        let mut tally = Tally::default();
        for source in self.most_complete_first() {
            let (cursor, limit) = reading.question();
            let question = Question::Events(filter.clone(), cursor.clone(), limit);
            let answer = source.ask(&question).await;
            reading.take(tally.note(source, answer).unwrap_or_default());
            if source.held().is_some_and(|held| held.is_failing) {
                reading.miss(source.site, "its disk is full or fails".into());
            }
        }
        for (site, why) in tally.missing(&self.0.engines)? {
            reading.miss(site, why);
        }
        if self.0.knows_all {
            reading.note_all_asked(node_base::clock::wall_time().0);
        }
        Ok(reading.finish())
    }

    /// A store that is still fetching the past comes after the others.
    fn most_complete_first(&self) -> Vec<&Source> {
        let mut sources = Vec::from_iter(&self.0.sources);
        sources.sort_by_cached_key(|source| source.is_far_behind());
        sources
    }

    fn viewer(
        &self,
        scope: &Scope,
        named: Option<&str>,
        as_tenant: bool,
    ) -> Result<Viewer, Refusal> {
        let domain = scope.tenant().or(named).map(str::to_ascii_lowercase);
        let viewer = match domain {
            None if as_tenant => return Err(Refusal::bad("`as_tenant` needs `tenant`".into())),
            None => Viewer::Operator,
            Some(domain) if as_tenant || scope.tenant().is_some() => {
                Viewer::Tenant { since_ms: self.0.config.roster.life(&domain).since_ms, domain }
            }
            Some(domain) => Viewer::OperatorOn(domain),
        };
        scope.confirm(&self.0.config)?;
        Ok(viewer)
    }
}

impl Tally {
    fn note<T>(&mut self, source: &Source, answer: Result<T, Unanswered>) -> Option<T> {
        match answer {
            Ok(answer) => {
                *self.answered.entry(source.site).or_default() += 1;
                return Some(answer);
            }
            Err(Unanswered::NoStore) => {}
            Err(reason) => {
                self.reasons.insert(source.site, reason);
            }
        }
        None
    }

    /// The sites of which an engine has not answered. It fails if nobody has.
    fn missing(&self, engines: &BTreeMap<u16, usize>) -> Result<BTreeMap<u16, String>, Refusal> {
        if self.answered.is_empty() {
            return Err(self.refusal());
        }
        let mut missing = BTreeMap::new();
        for (site, count) in engines {
            if self.answered.get(site).unwrap_or(&0) < count {
                let reason = self.reasons.get(site).unwrap_or(&Unanswered::NoStore);
                missing.insert(*site, reason.to_string());
            }
        }
        Ok(missing)
    }

    fn refusal(&self) -> Refusal {
        let all: Vec<_> =
            self.reasons.iter().map(|(id, why)| format!("site {id}: {why}")).collect();
        match self.reasons.values().next() {
            None => Refusal::conflict(NO_STORE.into()),
            Some(Unanswered::Refused(why)) => Refusal::bad(why.clone()),
            Some(_) => Refusal { status: 502, error: all.join("; ") },
        }
    }
}

/// Computes on another thread.
async fn apart<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    match tokio::task::spawn_blocking(work).await.map_err(|error| error.try_into_panic()) {
        Ok(result) => result,
        Err(Ok(panic)) => std::panic::resume_unwind(panic),
        // The runtime is ending, and this task with it.
        Err(Err(_)) => std::future::pending().await,
    }
}
