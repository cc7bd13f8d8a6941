//! Changes the configuration of a running process: by its file at SIGHUP, or by a file that
//! `rehome apply` sends to all processes of a site in two steps.
//!
//! ```text
//! SIGHUP ───► read, check ─────────────────────────┬─► live keys ─► the owner ─► its cores
//! prepare ──► check, write to the disk ─► commit ──┘
//! ```
//!
//! All that can fail or wait happens here, on threads that hold no call up. The owner gets a whole
//! configuration between two messages.

mod dial_plan;
mod file;
mod stored;
mod trunks;
mod writer;

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use admin_api::{ConfigDifference, ConfigNote, ConfigOrder, ConfigReply, ConfigTicket};
use axum::Router;
use axum::extract::{DefaultBodyLimit, Json};
use axum::routing::{MethodRouter, post};
use node_config::live::values::Values;
use node_config::secrets::Secret;
use node_config::sections::users::domains::Domains;
use node_config::source::Source;
use node_config::source::applied::{Applied, digest};
use node_config::{Config, Mistake, Warning};
use serde::de::DeserializeOwned;
use tokio::task::spawn_blocking;

use crate::admin::{FILE_BODY_BYTES_MAX, Refusal};
use crate::file_age;
use crate::offices::Keeper;
pub(crate) use writer::FileWriter;

/// A prepared change keeps others out for so long, in case its command has died.
const RESERVED_FOR: Duration = Duration::from_secs(60);

pub(crate) struct Changer {
    /// The configuration of the start, through which its copies find the running one.
    first: Source,
    running: Config,
    /// Those of `running`; until the first change they are those of its file.
    values: Option<Values>,
    prepared: Option<Prepared>,
    keeper: Keeper,
}

struct Prepared {
    ticket: String,
    at: Instant,
    config: Config,
    copy: Applied,
    /// The own file of the process is another one, so the copy has been staged.
    is_staged: bool,
}

type Shared = Arc<Mutex<Changer>>;

/// Obeys [`node_base::files::reread::order`] from now on. Gives the routes that change the file,
/// and the writer for further ones.
pub(crate) fn start<S>(config: &Config, keeper: Keeper) -> (Router<S>, FileWriter)
where
    S: Clone + Send + Sync + 'static,
{
    let first = config.source.clone();
    let running = config.clone();
    forget_outdated(&first);
    file_age::note_reading(Instant::now());
    let changer = Changer { first, running, values: None, prepared: None, keeper: keeper.clone() };
    let changer = Arc::new(Mutex::new(changer));
    let at_order = changer.clone();
    tokio::spawn(async move {
        loop {
            node_base::files::reread::ordered().await;
            // A panic in an author's code has been logged, and has changed nothing.
            drop(with(at_order.clone(), Changer::read_again).await);
        }
    });
    let has_other_hosts = config.member.is_some();
    let writer = FileWriter { changer: changer.clone(), keeper: keeper.clone(), has_other_hosts };
    let routes = Router::new()
        .route("/v1/config/prepare", route(&changer, Changer::prepare))
        .route("/v1/config/commit", commit_route(&changer, keeper))
        .route("/v1/config/abort", route(&changer, Changer::abort))
        .merge(dial_plan::routes(&writer))
        .layer(DefaultBodyLimit::max(FILE_BODY_BYTES_MAX))
        .merge(trunks::routes(&writer));
    (routes, writer)
}

fn route<S, T>(
    changer: &Shared,
    step: fn(&mut Changer, T) -> Result<ConfigReply, Refusal>,
) -> MethodRouter<S>
where
    S: Clone + Send + Sync + 'static,
    T: DeserializeOwned + Send + 'static,
{
    let changer = changer.clone();
    post(move |body: crate::admin::Given| async move {
        let body = crate::admin::given(body)?;
        with(changer, move |changer| step(changer, body)).await?.map(Json)
    })
}

/// A commit takes its turn among the changes of objects, so that none comes after its last check.
fn commit_route<S>(changer: &Shared, keeper: Keeper) -> MethodRouter<S>
where
    S: Clone + Send + Sync + 'static,
{
    let changer = changer.clone();
    post(move |body: crate::admin::Given| async move {
        let ticket = crate::admin::given(body)?;
        let turn = keeper.turns.of_file().await;
        let committed = with(changer, move |changer| {
            let _turn = turn;
            changer.commit(ticket)
        });
        committed.await?.map(Json)
    })
}

/// One job at a time, which goes on to its end even if its client goes away.
async fn with<T: Send + 'static>(
    changer: Shared,
    job: impl FnOnce(&mut Changer) -> T + Send + 'static,
) -> Result<T, Refusal> {
    let run = move || job(&mut changer.lock().unwrap_or_else(PoisonError::into_inner));
    spawn_blocking(run).await.map_err(|error| Refusal { status: 500, error: error.to_string() })
}

/// Where the own file is in force, a copy is one that no longer counts.
fn forget_outdated(source: &Source) {
    if source.is_applied() || !source.path.is_file() {
        return;
    }
    let copy = Applied::of(source);
    let file = copy.path.display();
    match copy.forget() {
        Ok(false) => {}
        Ok(true) => {
            tracing::warn!(%file, "the own file has changed, and replaces this applied one")
        }
        Err(error) => tracing::error!(%file, %error, "an outdated copy cannot be removed"),
    }
}

/// A note has no file, so one about another than the `applied` file names it in its text.
fn note(Mistake { file, line, what, remedy }: Mistake, applied: &str) -> ConfigNote {
    match file == applied {
        true => ConfigNote { line: line as u64, what, remedy },
        false => ConfigNote { line: 0, what: format!("{file}:{line}: {what}"), remedy },
    }
}

/// A user of a database whom other tenants or numbers would lock out. The checks read only files.
fn locked_out(running: &Config, new: &Config) -> Option<ConfigNote> {
    running.users.as_ref().filter(|it| it.url.is_some() || it.ldap.is_some())?;
    if running.tenant.is_empty() && new.tenant.is_empty()
        || !running.role.has_engine()
        || Domains::of(running) == Domains::of(new)
    {
        return None;
    }
    let (users, domains) =
        (node_stores::users::Manager::of(running).ok()?.list().ok()?, Domains::of(new));
    let (user, why) = users.rows().into_iter().find_map(|(user, row)| {
        Some((user, node_stores::users::account_of(&row, &domains).err()?))
    })?;
    let what = format!("{user} could no longer log in: {why}");
    Some(ConfigNote { line: 0, what, remedy: "change or remove that user first".into() })
}

/// The warnings of the lines that differ. The others were given when the process started.
fn about(differences: &[ConfigDifference], warnings: Vec<Warning>) -> Vec<ConfigNote> {
    let lines: BTreeSet<_> = differences.iter().map(|it| it.line).filter(|it| *it > 0).collect();
    let note =
        |Warning { line, what, .. }| ConfigNote { line: line as u64, what, remedy: String::new() };
    warnings.into_iter().map(note).filter(|note| lines.contains(&note.line)).collect()
}

impl Changer {
    /// Takes the file that a start would take now.
    fn read_again(&mut self) {
        let running = &self.running.source;
        // A pipe cannot be read again.
        if running.own.metadata().is_ok_and(|meta| !meta.is_file()) {
            return;
        }
        let began = Instant::now();
        let source = running.own_again().and_then(Applied::or_own).map_err(|it| vec![it]);
        let checked = source.and_then(node_config::examine_running);
        match checked.and_then(|(new, _)| self.with_all_names(new)) {
            Ok(new) => match self.is_the_same_process(&new) {
                Ok(()) => {
                    forget_outdated(&new.source);
                    self.take(&new);
                    file_age::note_reading(began);
                }
                Err(why) => tracing::warn!(why, "the file takes effect only after a restart"),
            },
            Err(mistakes) => tracing::warn!(
                mistake = mistakes.first().map(ToString::to_string),
                mistakes = mistakes.len(),
                "the configuration has a mistake now, so nothing has changed; the next start may \
                 fail"
            ),
        }
    }

    /// Refuses a file that names what no object is. A deployment's file was judged when it was
    /// stored, and its objects may still be on their way.
    fn with_all_names(&self, new: Config) -> Result<Config, Vec<Mistake>> {
        if new.member.is_some() || new.open_names.is_empty() {
            return Ok(new);
        }
        let catalog = &self.keeper.lock().offices.catalog;
        let mistakes = catalog.newly_unresolved(&catalog.with_file(&new));
        if mistakes.is_empty() { Ok(new) } else { Err(mistakes) }
    }

    fn is_the_same_process(&self, new: &Config) -> Result<(), String> {
        let who = |it: &Config| match it.role.is_of_site() {
            true => format!("role `{}` of site {}", it.role.as_str(), it.site.id),
            false => format!("role `{}`", it.role.as_str()),
        };
        let (is, wanted) = (who(&self.running), who(new));
        if is == wanted { Ok(()) } else { Err(format!("it has {is}, and the file {wanted}")) }
    }

    /// Checks a file, and holds it ready. Its mistakes are an answer, and no refusal.
    fn prepare(&mut self, order: ConfigOrder) -> Result<ConfigReply, Refusal> {
        let ConfigOrder { text, process, dry_run } = order;
        let running = &self.running.source;
        if self.running.member.is_some() {
            let error = "it belongs to a deployment: apply the file with [deployment] at any host";
            return Err(Refusal::conflict(error.into()));
        }
        if process != running.process {
            return Err(Refusal::conflict(match &running.process {
                Some(name) => format!("its address is that of `{name}` in a site file"),
                None => "it was not started from a site file".into(),
            }));
        }
        if !running.own.is_file() {
            let error = format!("{} is no file (any more)", running.own.display());
            return Err(Refusal::conflict(error));
        }
        let own = running.own_again().map_err(|mistake| Refusal::conflict(mistake.to_string()))?;
        let (copy, is_staged, ticket) = (Applied::of(&own), own.text.0 != text, digest(&text));
        let path = if is_staged { copy.path.clone() } else { own.path.clone() };
        let source = Source { path, text: Secret(text), ..own };
        let name = source.name();
        let (config, warnings) = match node_config::examine_running(source) {
            Ok(checked) => checked,
            Err(mistakes) => {
                let mistakes = mistakes.into_iter().map(|it| note(it, &name)).collect();
                return Ok(ConfigReply { mistakes, ..ConfigReply::default() });
            }
        };
        if !config.flaws.is_empty() {
            let note = |flaw: &node_config::Warning| ConfigNote {
                line: flaw.line as u64,
                what: flaw.what.clone(),
                remedy: flaw.remedy.unwrap_or_default().into(),
            };
            let mistakes = config.flaws.iter().map(note).collect();
            return Ok(ConfigReply { mistakes, ..ConfigReply::default() });
        }
        self.is_the_same_process(&config).map_err(Refusal::conflict)?;
        let of_offices = match self.judge_offices(&config) {
            Ok(warnings) => warnings,
            Err(note) => return Ok(ConfigReply { mistakes: vec![note], ..ConfigReply::default() }),
        };
        let (differences, _) = self.compare(&config);
        let mut warnings = about(&differences, warnings);
        for what in of_offices {
            if !warnings.iter().any(|told| what.ends_with(&told.what)) {
                warnings.push(ConfigNote { line: 0, what, remedy: String::new() });
            }
        }
        let kept_in = is_staged.then(|| shown(&copy));
        let reply = ConfigReply { differences, warnings, kept_in, ..ConfigReply::default() };
        if dry_run {
            return Ok(reply);
        }
        let at = Instant::now();
        self.hold(Prepared { ticket: ticket.clone(), at, config, copy, is_staged })?;
        Ok(ConfigReply { ticket: Some(ticket), ..reply })
    }

    /// Checks a new file together with the objects and users, and returns the warnings.
    fn judge_offices(&self, new: &Config) -> Result<Vec<String>, ConfigNote> {
        let verdict = self.keeper.lock().offices.judge_file(new);
        let warnings = verdict.map_err(|it| ConfigNote {
            line: it.line as u64,
            what: it.what,
            remedy: it.remedy,
        })?;
        locked_out(&self.running, new).map_or(Ok(warnings), Err)
    }

    /// The same file may be prepared again at once, so that a command that has died is repeated.
    fn hold(&mut self, new: Prepared) -> Result<(), Refusal> {
        if let Some(other) = self.prepared.as_ref().filter(|other| other.ticket != new.ticket)
            && let Some(left) = RESERVED_FOR.checked_sub(other.at.elapsed())
        {
            let left = left.as_secs() + 1;
            let error = format!("another file is being applied: try again in {left} s at most");
            return Err(Refusal::conflict(error));
        }
        self.prepared.take().into_iter().for_each(|other| other.copy.unstage());
        if new.is_staged {
            let staged = new.copy.stage(new.config.source.whole());
            staged.map_err(|error| unwritable(&new.copy, &error))?;
        }
        self.prepared = Some(new);
        Ok(())
    }

    fn commit(&mut self, ConfigTicket { ticket }: ConfigTicket) -> Result<ConfigReply, Refusal> {
        let Some(prepared) = self.prepared.take_if(|prepared| prepared.ticket == ticket) else {
            let error = "this file is not prepared: the process has started again since, or \
                         another command has come between";
            return Err(Refusal::conflict(error.into()));
        };
        let Prepared { config, copy, is_staged, at, .. } = prepared;
        if let Err(ConfigNote { what, remedy, .. }) = self.judge_offices(&config) {
            copy.unstage();
            return Err(Refusal::conflict(format!("{what}; {remedy}")));
        }
        let kept = if is_staged { copy.keep() } else { copy.forget().map(drop) };
        kept.map_err(|error| unwritable(&copy, &error))?;
        let (differences, kept_in) = (self.take(&config), is_staged.then(|| shown(&copy)));
        file_age::note_reading(at);
        Ok(ConfigReply { differences, kept_in, ..ConfigReply::default() })
    }

    fn abort(&mut self, ConfigTicket { ticket }: ConfigTicket) -> Result<ConfigReply, Refusal> {
        let prepared = self.prepared.take_if(|prepared| prepared.ticket == ticket);
        prepared.into_iter().for_each(|prepared| prepared.copy.unstage());
        Ok(ConfigReply::default())
    }

    fn compare(&self, new: &Config) -> (Vec<ConfigDifference>, Values) {
        match &self.values {
            Some(values) => values.compare(&self.running, new),
            None => Values::of(&self.running).compare(&self.running, new),
        }
    }

    /// Puts the live keys of `new` in force, and returns when the next message will meet them.
    fn take(&mut self, new: &Config) -> Vec<ConfigDifference> {
        let (differences, values) = self.compare(new);
        let shared = values.shared();
        if !node_config::live::keeps_names(&self.running, new) {
            tracing::warn!(
                "the site's secret begins with other digits now, and is not taken: a restart with \
                 it ends all calls and registrations; `docs/security.md` says how to rotate it"
            );
        }
        node_base::log::redaction::learn(&new.source.text.0);
        let hosts_before = hosts_of(&self.running);
        (self.running, self.values) = (node_config::live::merged(&self.running, new), Some(values));
        self.running.site_secret().into_iter().for_each(|it| self.running.keyring().set(it));
        self.first.publish(self.running.clone(), shared);
        node_base::moved::note(&hosts_before.into_iter().zip(hosts_of(&self.running)).collect());
        self.running.listener.iter().for_each(node_config::sections::listeners::Listener::renew);
        self.keeper.lock().set_file(&self.running);
        node_base::files::reread::look_again();
        // Whole keys would put the names of users into the log.
        let sections = |needs_restart: bool| {
            let those = differences.iter().filter(|it| it.needs_restart == needs_restart);
            let names: BTreeSet<_> = those.filter_map(|it| it.key.split('.').next()).collect();
            Some(Vec::from_iter(names).join(", ")).filter(|names| !names.is_empty())
        };
        if let Some(sections) = sections(false) {
            tracing::info!(sections, file = new.source.name(), "the configuration has changed");
        }
        if let Some(sections) = sections(true) {
            tracing::warn!(
                sections,
                "the configuration has changes that take effect only after a restart"
            );
        }
        differences
    }
}

fn shown(copy: &Applied) -> String {
    std::path::absolute(&copy.path).unwrap_or_else(|_| copy.path.clone()).display().to_string()
}

fn unwritable(copy: &Applied, error: &std::io::Error) -> Refusal {
    let error = format!(
        "{} cannot be written: {error}; it keeps the file there for its next start",
        shown(copy)
    );
    Refusal { status: 507, error }
}

/// The address of each process of a deployment.
fn hosts_of(config: &Config) -> Vec<std::net::IpAddr> {
    config.member.iter().flat_map(|member| &member.processes).map(|it| it.admin.ip()).collect()
}
