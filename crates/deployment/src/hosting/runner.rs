//! Gives the cores of the hosted applications what the directory says, and does what they say.
//!
//! It has a thread of its own, because unpacking code and waiting for systemd take seconds.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use node_base::log::limiter::LogLimiter;
use node_config::Config;
use node_config::sections::applications::{Entry, Kind, hosted};
use node_stores::directory::{LOOK_EVERY, Store};
use supervision::hosted::{Attempt, Health, Input, Output, Release, Standing};

use super::agent::{self, Request, Settings};
use super::gateway::Gateway;
use super::process::Process;
use super::releases::{self, AtHost, Mark, Running};
use super::seal::{self, Sealed};
use super::step::Step;
use super::unit::{Life, Unit};
use super::{WAY_IN, bounded, lock, way_in};
use crate::Outcome;
use crate::entries::Kind as _;
use crate::home::Home;
use crate::install::Installed;

const FOLLOW_EVERY: Duration = Duration::from_millis(500);
const PROBE_WITHIN: Duration = Duration::from_secs(3);

/// How the service tells the runner what it has installed.
pub(crate) struct Handle(Arc<Mutex<Arc<Installed>>>);

impl Handle {
    pub(crate) fn follow(&self, installed: &Arc<Installed>) {
        *lock(&self.0) = installed.clone();
    }
}

struct Runner {
    home: Home,
    store: Store,
    host: String,
    gateway: Arc<Gateway>,
    listening: BTreeSet<SocketAddr>,
    is_allowed: bool,
    /// The releases whose seals the agent has accepted.
    accepted: BTreeMap<(String, Release), Sealed>,
    /// By application: what keeps this host from even trying its newest release.
    obstacles: BTreeMap<String, String>,
    /// The units that are to run: how often each has ended, or why it was not started.
    units: BTreeMap<(String, Release), Outcome<u32>>,
    /// The host may have units besides those, also from before this service began.
    has_leftovers: bool,
    /// By their names in the directory.
    unstored_marks: Vec<(String, Mark)>,
}

pub(crate) fn start(
    home: &Home,
    gateway: Arc<Gateway>,
    installed: &Arc<Installed>,
) -> Outcome<Handle> {
    let mut runner = Runner {
        home: home.clone(),
        store: home.store()?,
        host: installed.host.name.clone(),
        gateway,
        listening: BTreeSet::new(),
        is_allowed: false,
        accepted: BTreeMap::new(),
        obstacles: BTreeMap::new(),
        units: BTreeMap::new(),
        has_leftovers: true,
        unstored_marks: Vec::new(),
    };
    let newest = Arc::new(Mutex::new(installed.clone()));
    let handle = Handle(newest.clone());
    std::thread::spawn(move || runner.run(&newest));
    Ok(handle)
}

impl Runner {
    fn run(&mut self, newest: &Mutex<Arc<Installed>>) {
        let log = LogLimiter::default();
        let mut follow_at = Instant::now();
        loop {
            if Instant::now() >= follow_at {
                let installed = lock(newest).clone();
                if let Err(why) = self.follow(&installed)
                    && let Some(left_out) = log.admit()
                {
                    tracing::warn!(left_out, why, "hosted applications stay as they are");
                }
                follow_at = Instant::now() + FOLLOW_EVERY;
            }
            self.turn();
            let is_idle = lock(&self.gateway.applications).is_empty();
            std::thread::sleep(if is_idle { FOLLOW_EVERY } else { LOOK_EVERY });
        }
    }

    fn follow(&mut self, installed: &Installed) -> Outcome {
        // Another host that is tried on this machine must leave the units alone.
        self.is_allowed = self.home.is_default() && seal::is_allowed();
        self.obstacles.clear();
        let mut names = Vec::new();
        for config in installed.configs.values() {
            for entry in &config.installed.0 {
                if !self.take_section(installed, config, entry) {
                    continue;
                }
                names.push(entry.name.clone());
                self.take_releases(&entry.name)?;
                self.find_hosts(installed, &entry.name)?;
                if let Err(why) = self.listen(config) {
                    self.obstacles.insert(entry.name.clone(), why);
                }
            }
        }
        lock(&self.gateway.applications).retain(|name, _| names.contains(name));
        self.accepted.retain(|(name, _), _| names.contains(name));
        let gone = self.units.extract_if(.., |(name, _), _| !names.contains(name)).count();
        self.has_leftovers |= gone > 0;
        self.turn();
        if self.has_leftovers {
            self.remove_leftovers();
        }
        self.report()
    }

    /// Says whether the application is a hosted one.
    fn take_section(&mut self, installed: &Installed, config: &Config, entry: &Entry) -> bool {
        let Kind::Http(_, server) = &entry.kind else { return false };
        if !server.is_hosted {
            return false;
        }
        let layout = &installed.layout;
        let own_domain = config.registrar.as_ref().and_then(|it| it.domains.first().cloned());
        let settings = Settings {
            secret: server.secret.clone().unwrap_or_default(),
            token: entry.common.token.clone().unwrap_or_default().0,
            domain: entry.common.tenant.clone().or(own_domain).unwrap_or_default(),
            hosts: layout.hosts().flat_map(|host| layout.both_ips(host)).collect(),
        };
        let mut all = lock(&self.gateway.applications);
        let application = all.entry(entry.name.clone()).or_default();
        application.within = server.within;
        if application.settings != settings {
            application.settings = settings;
            let running: Vec<_> = application.processes.keys().copied().collect();
            drop(all);
            for release in running {
                self.start_unit(&entry.name, release);
            }
        }
        true
    }

    fn take_releases(&mut self, name: &str) -> Outcome {
        let stored = if self.is_allowed { releases::of(&self.store, name)? } else { Vec::new() };
        let wanted = stored.iter().find(|it| !it.is_rejected()).map(|it| it.release);
        let mut standings = BTreeMap::new();
        for releases::Stored { release, sealed, standing, .. } in stored {
            let key = (name.to_owned(), release);
            if !self.accepted.contains_key(&key) {
                if let Err(why) = agent::ask::<()>(&Request::Check(sealed.clone())) {
                    if wanted == Some(release) {
                        self.obstacles.insert(name.into(), problem_of(release, &why));
                    }
                    continue;
                }
                self.accepted.insert(key, sealed);
            }
            standings.insert(release, standing);
        }
        self.accepted.retain(|(its, release), _| its != name || standings.contains_key(release));
        self.gateway.give(name, Input::Releases(standings));
        Ok(())
    }

    fn find_hosts(&self, installed: &Installed, name: &str) -> Outcome {
        let mut found = Vec::new();
        for host in installed.layout.hosts().filter(|host| host.name != self.host) {
            let at_host = AtHost::get(&self.store, &host.name)?.unwrap_or_default();
            if at_host.is_allowed
                && let Some(running) = at_host.applications.get(name)
            {
                let is_unwell = running.version.is_none() || running.problem.is_some();
                found.push((is_unwell, host.site != installed.host.site, host.name.clone()));
            }
        }
        found.sort();
        let hosts = found.into_iter().map(|(_, _, host)| host).collect();
        self.gateway.with(name, |application| application.hosts = hosts);
        Ok(())
    }

    fn listen(&mut self, config: &Config) -> Outcome {
        if let Some(address) = hosted::gateway(config)
            && !self.listening.contains(&address)
        {
            self.gateway.listen(address, self.gateway.routes())?;
            self.listening.insert(address);
        }
        let address = SocketAddr::V4(WAY_IN);
        if let Some(admin) = &config.admin
            && self.is_allowed
            && !self.listening.contains(&address)
        {
            let routes = way_in::routes(&self.home, self.gateway.clone(), admin.listen)?;
            self.gateway.runtime.spawn(bounded::serve(self.gateway.bind(address)?, routes));
            self.listening.insert(address);
        }
        Ok(())
    }

    fn turn(&mut self) {
        let names: Vec<_> = lock(&self.gateway.applications).keys().cloned().collect();
        for name in names {
            self.gateway.give(&name, Input::Tick);
            let outputs = self.gateway.with(&name, |application| {
                Vec::from_iter(std::iter::from_fn(|| application.core.poll_output()))
            });
            for output in outputs.unwrap_or_default() {
                self.carry_out(&name, output);
            }
        }
    }

    fn carry_out(&mut self, name: &str, output: Output) {
        match output {
            Output::Start(release) => self.start_unit(name, release),
            Output::Stop(release) => {
                self.gateway.with(name, |application| application.processes.remove(&release));
                self.units.remove(&(name.into(), release));
                self.remove_leftovers();
            }
            Output::Probe(release) => match self.look(name, release) {
                Some(health) => self.gateway.give(name, Input::Probed(release, health)),
                None => {
                    self.gateway.runtime.spawn(probe(self.gateway.clone(), name.into(), release));
                }
            },
            Output::Mark(release, standing, why) => {
                if standing == Standing::Rejected {
                    let version = release.number;
                    tracing::warn!(application = name, version, "a version is rolled back");
                }
                let mark = Mark::now(Some(self.host.clone()), why);
                self.unstored_marks.push((Mark::name(name, release, standing), mark));
            }
        }
    }

    fn start_unit(&mut self, name: &str, release: Release) {
        let key = (name.to_owned(), release);
        let started = releases::code(&self.store, name, release).and_then(|code| {
            let sealed = self.accepted.get(&key).ok_or("it has been removed")?.clone();
            let settings = self.gateway.with(name, |it| it.settings.clone()).unwrap_or_default();
            agent::ask::<u16>(&Request::Start { sealed, code, settings })
        });
        if let Ok(port) = started {
            self.gateway.with(name, |it| it.processes.insert(release, Process::at(port).into()));
        }
        let known_ends = self.units.remove(&key).and_then(Result::ok).unwrap_or(0);
        self.units.insert(key, started.map(|_| known_ends));
    }

    fn remove_leftovers(&mut self) {
        let kept = self.units.keys().map(|(name, release)| Unit::of(name, *release)).collect();
        self.has_leftovers = self.is_allowed && agent::ask::<()>(&Request::Keep(kept)).is_err();
    }

    /// What systemd knows to be wrong with a unit.
    fn look(&mut self, name: &str, release: Release) -> Option<Health> {
        let known_ends = match self.units.get_mut(&(name.into(), release))? {
            Ok(ends) => ends,
            Err(why) => return Some(Health::Absent(why.clone())),
        };
        let request = Request::Look { unit: Unit::of(name, release), known_ends: *known_ends };
        // An application serves on while the agent is away.
        let Some(Life { ends, cause }) = agent::ask::<Option<Life>>(&request).ok()? else {
            return Some(Health::Absent("its unit was stopped".into()));
        };
        *known_ends = ends;
        cause.map(Health::Ended)
    }

    /// Tells the other hosts, and the commands.
    fn report(&mut self) -> Outcome {
        while let Some((name, mark)) = self.unstored_marks.last() {
            mark.put(&self.store, name)?;
            self.unstored_marks.pop();
        }
        let mut own = AtHost { is_allowed: self.is_allowed, ..AtHost::default() };
        for (name, application) in lock(&self.gateway.applications).iter() {
            let failure = application.core.problem().map(|(release, why)| problem_of(release, why));
            let running = Running {
                version: application.core.serving().map(|release| release.number),
                problem: self.obstacles.get(name).cloned().or(failure),
            };
            own.applications.insert(name.clone(), running);
        }
        if AtHost::get(&self.store, &self.host)?.unwrap_or_default() == own {
            return Ok(());
        }
        own.put(&self.store, &self.host)
    }
}

fn problem_of(release: Release, why: &str) -> String {
    format!("version {} does not run: {why}", release.number)
}

async fn probe(gateway: Arc<Gateway>, name: String, release: Release) {
    let found = gateway.with(&name, |application| {
        Some((application.processes.get(&release)?.clone(), application.settings.secret.clone()))
    });
    let mut attempt = Attempt::Unreached;
    if let Some((process, secret)) = found.flatten() {
        let step = Step::probe(&name, &secret);
        attempt = step.judge(&secret, &process.post(&step, PROBE_WITHIN).await);
    }
    let health = match attempt {
        // An application that refuses an unknown event lives all the same.
        Attempt::Taken | Attempt::Failed(_) => Health::Answers,
        Attempt::Postponed => Health::Silent("it asks to be tried later".into()),
        Attempt::Broken(how) => Health::Silent(how),
        Attempt::Unreached => Health::Silent("nothing listens at 127.0.0.1 and PORT".into()),
    };
    gateway.give(&name, Input::Probed(release, health));
}
