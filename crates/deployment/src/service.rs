//! The service of a host: keeps its files as the directory says, and its processes running.
//!
//! The first thread supervises the processes, takes signals and feeds the watchdog of systemd. It
//! never touches the disk, so a host whose disk hangs serves on. Another thread keeps the files.

mod child;
mod conditions;
mod kernel;
mod peers;
mod probe;
mod rebase;
mod rollout;
mod rotation;
mod server;
mod supervisor;
mod tunnel;

use std::collections::BTreeMap;
use std::io::Write as _;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use nix::sys::signal::{SigSet, Signal};
use nix::sys::signalfd::{SfdFlags, SignalFd};
use node_base::files::lock::FileLock;
use node_base::manager::Manager;
use node_config::sections::applications::Compiled;
use node_config::source::applied::digest;
use node_stores::directory::{Settings, Store};

use crate::entries::{Kind as _, Member, Retired, Secret, State};
use crate::home::{self, Home};
use crate::hosting::gateway::Gateway;
use crate::hosting::runner;
use crate::incarnation::Incarnation;
use crate::install::{self, Installed};
use crate::{About as _, Outcome, drill, identity, link, own_token};
pub use child::become_child;
use peers::Peers;
use supervisor::{Freshness, Supervisor};
pub use tunnel::start_tunnels;

/// A start waits at most so long for changes that are still arriving.
const CATCH_UP_S: u64 = 30;
const REVIEW_EVERY: Duration = Duration::from_millis(500);
/// Settings that this host has refused may only lack a file.
const RETRY_EVERY: Duration = Duration::from_secs(5);
const WATCHDOG_EVERY: Duration = Duration::from_secs(2);
const PID: &str = "service.pid";

struct Service<'a> {
    home: &'a Home,
    compiled: &'a Compiled,
    store: Store,
    peers: Peers,
    installed: Arc<Installed>,
    supervisor: &'a Supervisor,
    state: State,
    /// Why the newest settings are not installed.
    refusal: Option<String>,
    /// The token of this host, as the probes and the commands have it.
    token: String,
}

/// Runs until SIGTERM or SIGINT.
pub fn run(home: &Home, compiled: &Compiled) -> Outcome {
    // Each of the many idle threads would fill a huge page, which doubles the service's memory.
    let _is_only_an_economy = nix::sys::prctl::set_thp_disable(true);
    let name = home.name()?;
    let _alone = FileLock::try_take(home.open(home::NAME)?)
        .map_err(|_| format!("the service of {} runs already", home.0.display()))?;
    let endings = SigSet::from_iter([Signal::SIGTERM, Signal::SIGINT]);
    endings.thread_block().about("signals")?;
    let flags = SfdFlags::SFD_NONBLOCK | SfdFlags::SFD_CLOEXEC;
    let endings = SignalFd::with_flags(&endings, flags).about("signals")?;
    let supervisor = Arc::new(Supervisor::new(home)?);
    let keeper = std::thread::spawn({
        let home = home.clone();
        let compiled = compiled.clone();
        let supervisor = supervisor.clone();
        move || keep_files(&home, &name, &compiled, &supervisor)
    });
    let manager = Manager::of_environment();
    let mut feed_at = Instant::now();
    while !keeper.is_finished() && !matches!(endings.read_signal(), Ok(Some(_))) {
        supervisor.turn();
        if Instant::now() >= feed_at {
            manager.tell("WATCHDOG=1");
            feed_at = Instant::now() + WATCHDOG_EVERY;
        }
        std::thread::park_timeout(supervision::TICK);
    }
    supervisor.end_all();
    if !keeper.is_finished() {
        return Ok(());
    }
    keeper.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

/// The id means nothing after a loss of power, so it is not synced.
fn write_pid(home: &Home) -> std::io::Result<()> {
    drop(std::fs::remove_file(home.path(PID)));
    let mut file = node_base::files::private::create(&home.path(PID))?;
    file.write_all(format!("{}\n", std::process::id()).as_bytes())
}

/// Follows the directory. Returns only if the host cannot start, or is shut out.
fn keep_files(home: &Home, name: &str, compiled: &Compiled, supervisor: &Supervisor) -> Outcome {
    let mut store = home.store()?;
    if let Err(why) = store.prepare_start() {
        tracing::warn!(why, "the directory keeps its id, although it is ahead of the clock");
    }
    if let Err(error) = write_pid(home) {
        tracing::warn!(%error, "{PID} cannot be written");
    }
    put_token_back(home, &store);
    let installed = install_at_start(home, &store, compiled)?;
    let gateway = Gateway::start(home)?;
    server::start(home, &installed, supervisor.unstored.clone(), gateway.clone())?;
    let token = home.read(home::TOKEN)?;
    supervisor.reload(&installed)?;
    let peers = Peers::default();
    peers.follow(home, &installed);
    drop(crate::within(CATCH_UP_S, || peers.all_tried()));
    // If a full disk takes no count now, the review raises it later.
    if let Some(incarnation) = Incarnation::of_host(home, &store, &installed)
        && let Err(why) = incarnation.prepare(peers.has_asked_other_site(&store, &installed))
    {
        tracing::warn!(why, "the start count of the site cannot be checked");
    }
    let applications = runner::start(home, gateway, &installed)?;
    drill::remove_users(&store, name);
    drill::schedule(home.clone());
    tracing::info!(host = name, "the service runs");

    let state = State::of_this_release();
    let refusal = None;
    let mut service =
        Service { home, compiled, store, peers, installed, supervisor, state, refusal, token };
    let mut position = None;
    let mut looks = service.store.looks();
    let (mut follow_at, mut review_at) = (Instant::now(), Instant::now());
    loop {
        let (now, end) = (Instant::now(), service.store.end().ok());
        if std::mem::replace(&mut position, end) != end || now >= follow_at {
            if let Ok(Some(_)) = Retired::get(&service.store, &digest(&service.token)) {
                let remedy = format!("to use it again, delete {} and join", home.0.display());
                return Err(format!("{}: {remedy}", link::RETIRED));
            }
            (service.refusal, follow_at) = (service.follow().err(), now + RETRY_EVERY);
        }
        applications.follow(&service.installed);
        service.supervisor.keep_running();
        if now >= review_at {
            // A full disk must not end the processes, which go on with their calls.
            let reviewed = service.review().inspect_err(|why| tracing::error!("{why}"));
            review_at = Instant::now() + if reviewed.is_ok() { REVIEW_EVERY } else { RETRY_EVERY };
        }
        looks.wait_at_most(review_at.saturating_duration_since(Instant::now()));
    }
}

/// A full disk must not stop a start. [`own_token::problem`] tells of a token that stays wrong.
fn put_token_back(home: &Home, store: &Store) {
    if let Err(why) = own_token::put_back(home, store) {
        tracing::debug!(why, "the token of this host cannot be put back");
    }
}

/// Writes the derived files anew, because any of them may be damaged. If this host refuses the
/// newest settings, it goes on with those that it had.
fn install_at_start(home: &Home, store: &Store, compiled: &Compiled) -> Outcome<Arc<Installed>> {
    let newest = rebase::settings(store, compiled).or_else(|_| store.settings());
    let newest = newest.map_err(|why| {
        let remedy = "if this host's directory is damaged, replace the host: `rehome invite` at \
                      another one gives the command";
        format!("{why}\n  remedy: {remedy}")
    })?;
    // A full disk must not stop a start.
    if let Err(why) = install::trust(home, store) {
        tracing::warn!(why, "the secret and the CAs cannot be written");
    }
    let refusal = match install_from(home, store, &newest, compiled) {
        Ok(installed) => return Ok(installed),
        Err(refusal) => refusal,
    };
    let last = home.read(install::INSTALLED).unwrap_or_default();
    let Ok(last) = serde_json::from_str(&last) else { return Err(refusal) };
    install_from(home, store, &last, compiled)
}

fn install_from(
    home: &Home,
    store: &Store,
    settings: &Settings,
    compiled: &Compiled,
) -> Outcome<Arc<Installed>> {
    let names = (&*home.name()?, home::WORKING_COPY);
    // A full disk must not stop a start.
    if let Err(why) = install::find_interfaces(home, names.0, settings) {
        tracing::warn!(why, "the addresses of this machine are not written down");
    }
    install::settings(home, names, (settings, &store.contents(settings)?), compiled).map(Arc::new)
}

/// Drops the contents of earlier settings once every host runs with these.
fn forget_old_files(store: &Store, edition: &str, states: &BTreeMap<String, State>) -> Outcome {
    let runs_it =
        |name: &String| states.get(name).is_some_and(|it| it.runs == edition && it.seen == edition);
    if Member::all(store)?.keys().all(runs_it) { store.forget_before(edition) } else { Ok(()) }
}

impl Service<'_> {
    /// Brings the files up to the directory, and has the processes read them.
    fn follow(&mut self) -> Outcome {
        self.follow_token()?;
        let Installed { host, layout, .. } = &*self.installed;
        identity::renew(self.home, host, layout.both_ips(host), SystemTime::now())?;
        if install::trust(self.home, &self.store)? {
            self.supervisor.reload(&self.installed)?;
        }
        let settings = rebase::settings(&self.store, self.compiled)?;
        self.state.seen = settings.edition();
        if self.state.seen != self.installed.edition {
            let installed = install_from(self.home, &self.store, &settings, self.compiled)?;
            self.supervisor.reload(&installed)?;
            self.peers.follow(self.home, &installed);
            self.installed = installed;
            tracing::info!("the deployment's file has changed");
        }
        Ok(())
    }

    /// Gives a new token to the probes and the commands. The processes follow its file themselves.
    fn follow_token(&mut self) -> Outcome {
        put_token_back(self.home, &self.store);
        let Ok(token) = own_token::valid(self.home, &self.store) else { return Ok(()) };
        if token == self.token {
            return Ok(());
        }
        self.supervisor.reload(&self.installed)?;
        if let Some(mut local) = own_token::defaults_of_commands(self.home) {
            local.token.clone_from(&token);
            self.home.write(home::CLI, serde_json::json!(local).to_string())?;
        }
        self.token = token;
        tracing::info!("the token of this host has changed");
        Ok(())
    }

    fn review_start_count(&self) -> Outcome {
        if let Some(incarnation) = Incarnation::of_host(self.home, &self.store, &self.installed)
            && incarnation.review()?
        {
            tracing::warn!("the site starts again, because an earlier start had a higher count");
            self.supervisor.restart_site();
        }
        Ok(())
    }

    /// Does the next step of a restart or a rotation, and tells the others how this host does.
    fn review(&mut self) -> Outcome {
        self.review_start_count()?;
        let Self { home, store, installed, supervisor, state, .. } = self;
        let (away, secret, states) = (self.peers.away(), Secret::of(store)?, State::all(store)?);
        let is_settled = state.runs == installed.edition && state.secret == secret.digest();
        state.waits = None;
        let freshness = supervisor.freshness();
        let is_outdated = freshness == Freshness::Outdated;
        let has_work = !is_settled || secret.lines.len() > 1 || is_outdated;
        // A process that is about to end would still answer that it serves.
        if has_work && freshness != Freshness::Restarting {
            let processes = installed.layout.processes_of(&installed.host);
            let running = processes.iter().filter(|it| supervisor.has(it.name));
            let statuses = running.map(|it| home.get(it.admin, "/v1/status"));
            let statuses = statuses.collect::<Outcome<Vec<_>>>().unwrap_or_default();
            rotation::report(&secret, &statuses, state);
            if is_outdated {
                let hosts = installed.layout.hosts().map(|host| host.name.as_str());
                let before = hosts.take_while(|name| *name != installed.host.name);
                let before = before.filter(|name| !away.contains_key(*name));
                let site = installed.host.site;
                let mut backup = installed.layout.of_site(3 - site);
                // `away` lags by seconds, but only a living host reports the new edition.
                let lives = |name| {
                    !away.contains_key(name)
                        && states.get(name).is_some_and(|it| it.seen == installed.edition)
                };
                let is_alone =
                    installed.host.works_on_calls() && !backup.any(|host| lives(&host.name));
                state.waits =
                    rollout::obstacle(&installed.edition, before, &states, &statuses, is_alone);
                if state.waits.is_none() {
                    supervisor.restart_outdated();
                }
            } else if rollout::serves(&statuses)
                && rollout::have_read(&statuses, installed.written_at.elapsed())
            {
                state.runs.clone_from(&installed.edition);
            }
        }
        let overruled = Some(home.path(crate::working_copy::OVERRULED))
            .filter(|file| file.exists())
            .map(|it| {
                let file = it.display();
                format!(
                    "a concurrent change has replaced {file}: apply what you miss, and delete that"
                )
            });
        let mut problems: Vec<_> = self.refusal.iter().cloned().chain(overruled).collect();
        problems.extend(supervisor.problems(installed));
        problems.extend(installed.missing_mover());
        problems.extend(own_token::problem(home, store));
        problems
            .iter()
            .filter(|it| !state.problems.contains(it))
            .for_each(|it| tracing::warn!("{it}"));
        state.problems = problems;
        state.crashes = supervisor.crashes();
        state.put(store, &installed.host.name)?;
        rotation::advance(store, installed, &secret, &states)?;
        conditions::write(home, store, installed, &away)?;
        forget_old_files(store, &installed.edition, &states)
    }
}
