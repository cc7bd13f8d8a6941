//! Runs the programs of a host as the crate `supervision` decides, and knows which of them need a
//! restart for the installed files.
//!
//! The service's first thread calls [`Supervisor::turn`], and the thread that follows the directory
//! calls the rest. Neither waits for a disk or a child while it holds the lock between them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use nix::sys::signal::Signal;
use node_base::clock::Clock;
use node_config::live::values::Values;
use node_stores::directory::unstored::Outbox;
use supervision::{Input, Output, Problem, Program};

use super::child::{Child, Question};
use super::kernel::Kernel;
use super::probe::{self, Probe};
use crate::entries::Crash;
use crate::home::{Home, PROCESSES};
use crate::install::{BIRD, Installed, RTPENGINE};
use crate::{About as _, Outcome};

pub(super) struct Supervisor {
    home: Home,
    /// This program, as it was found before an upgrade replaced it.
    own: PathBuf,
    /// The way to the process that has the engine.
    pub(super) unstored: Arc<Outbox>,
    clients: probe::Clients,
    shared: Mutex<Shared>,
}

struct Shared {
    clock: Clock,
    core: supervision::Supervisor,
    /// The programs of the installed files.
    planned: BTreeSet<Program>,
    /// The programs that are kept running. They differ from `planned` until a restart.
    wanted: BTreeSet<Program>,
    /// What the next process of each program that was ever planned is started with.
    next: BTreeMap<Program, (Arc<Installed>, Probe)>,
    processes: BTreeMap<Program, Process>,
    is_ending: bool,
    kernel: Kernel,
}

struct Process {
    child: Child,
    started_with: Arc<Installed>,
    freshness: Freshness,
}

/// Whether processes run with the installed files.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Freshness {
    Current,
    Outdated,
    Restarting,
}

impl Supervisor {
    pub(super) fn new(home: &Home) -> Outcome<Self> {
        let own = std::env::current_exe().about("this program")?;
        let clock = Clock::start();
        let shared = Shared {
            clock,
            core: supervision::Supervisor::new(clock.now()),
            planned: BTreeSet::new(),
            wanted: BTreeSet::new(),
            next: BTreeMap::new(),
            processes: BTreeMap::new(),
            is_ending: false,
            kernel: Kernel::of_environment(),
        };
        let unstored = Arc::new(Outbox::new().about("a pair of sockets")?);
        Ok(Self {
            home: home.clone(),
            own,
            unstored,
            clients: Arc::default(),
            shared: Mutex::new(shared),
        })
    }

    fn lock(&self) -> MutexGuard<'_, Shared> {
        self.shared.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Gives the core the news of the children, and does what it says.
    pub(super) fn turn(&self) {
        let mut shared = self.lock();
        shared.give(Input::Tick);
        loop {
            while let Some(output) = shared.core.poll_output() {
                self.carry_out(&mut shared, output);
            }
            let Some(news) = shared.processes.values_mut().find_map(|it| it.child.poll()) else {
                return;
            };
            if let Input::Ended { program, cause } = &news {
                tracing::info!("`{}` {cause}", program.name());
                shared.processes.remove(program);
            }
            shared.give(news);
        }
    }

    fn carry_out(&self, shared: &mut Shared, output: Output) {
        match output {
            Output::Start(program) => {
                let (started_with, probe) = shared.next[&program].clone();
                let mut command = self.command(program, &started_with);
                if program == Program::Relay && !started_with.host.rtpengine.contains_key("table") {
                    command.args(shared.kernel.argument(std::time::Instant::now()));
                }
                let child = Child::start(program, command, probe);
                let process = Process { child, started_with, freshness: Freshness::Current };
                shared.processes.insert(program, process);
            }
            Output::Stop(program) => shared.child(program).end(Signal::SIGTERM),
            Output::Kill(program) => {
                tracing::warn!("`{}` does not respond, and is killed", program.name());
                shared.child(program).end(Signal::SIGKILL);
            }
            Output::Probe { program, bgp, route } => {
                shared.child(program).ask(Question::Probe(bgp, route))
            }
            Output::Drain => shared.child(Program::Relay).ask(Question::Drain),
            Output::HandOver(stopping) => {
                shared.child(Program::Edge).ask(Question::HandOver(stopping));
            }
        }
    }

    fn command(&self, program: Program, installed: &Installed) -> Command {
        let mut command = Command::new(&self.own);
        command.args(["child", "--"]).stdin(Stdio::null());
        // The service leaves that folder while it checks a merged file.
        command.current_dir(self.home.path(crate::home::FILES));
        if installed.configs.get(program.name()).is_some_and(|it| it.role.has_engine())
            && let Err(error) = self.unstored.lead_to(&mut command)
        {
            tracing::warn!(%error, "the engine will hear of users only through the disk");
        }
        match program {
            Program::Relay => command
                .args(["rtpengine", "--foreground", "--log-stderr", "--config-file"])
                .arg(self.home.path(RTPENGINE)),
            Program::Bird => command
                .args(["bird", "-f", "-s"])
                .arg(probe::bird_socket())
                .arg("-c")
                .arg(self.home.path(BIRD)),
            Program::Edge | Program::Engine | Program::Site | Program::Tap | Program::Witness => {
                command
                    .arg(&self.own)
                    .args(["serve", "--name", program.name(), "--config"])
                    .arg(self.home.path(PROCESSES))
            }
        };
        command
    }

    /// Ends all programs in order, for good.
    pub(super) fn end_all(&self) {
        let mut shared = self.lock();
        shared.is_ending = true;
        shared.want();
        drop(shared);
        while self.lock().core.is_stopping() {
            self.turn();
            std::thread::park_timeout(supervision::TICK);
        }
    }

    /// Starts later processes with these files. Running ones take the keys that need no restart.
    pub(super) fn reload(&self, installed: &Arc<Installed>) -> Outcome {
        let probes = Probe::all(&self.home, installed, &self.clients)?;
        let mut shared = self.lock();
        shared.planned = probes.iter().map(|(program, _)| *program).collect();
        for (program, probe) in probes {
            shared.next.insert(program, (installed.clone(), probe));
        }
        let running = shared.processes.iter();
        let running: Vec<_> = running.map(|(it, run)| (*it, run.started_with.clone())).collect();
        drop(shared);
        for (program, old) in running {
            let freshness = freshness(program, &old, installed);
            if let Some(process) = self.lock().processes.get_mut(&program)
                && Arc::ptr_eq(&process.started_with, &old)
                && process.freshness != Freshness::Restarting
            {
                process.freshness = freshness;
                if old.configs.contains_key(program.name()) {
                    process.child.reload();
                }
            }
        }
        Ok(())
    }

    /// Has the programs of the installed files run, as far as no restart is in the way.
    pub(super) fn keep_running(&self) {
        self.lock().want();
    }

    pub(super) fn has(&self, name: &str) -> bool {
        self.lock().wanted.iter().any(|program| program.name() == name)
    }

    pub(super) fn freshness(&self) -> Freshness {
        self.lock().processes.values().map(|it| it.freshness).max().unwrap_or(Freshness::Current)
    }

    pub(super) fn restart_outdated(&self) {
        tracing::info!("processes are restarted for the deployment's file");
        let mut shared = self.lock();
        let outdated = shared.outdated();
        for process in shared.processes.values_mut() {
            if process.freshness == Freshness::Outdated {
                process.freshness = Freshness::Restarting;
            }
        }
        shared.give(Input::Restart(outdated));
        shared.want();
    }

    pub(super) fn restart_site(&self) {
        self.lock().give(Input::RestartAtOnce(Program::Site));
    }

    pub(super) fn problems(&self, installed: &Installed) -> Vec<String> {
        let router = installed.host.bgp.as_ref().map(|bgp| bgp.router.to_string());
        let router = router.unwrap_or_default();
        let problems = self.lock().core.problems();
        let told = problems.into_iter().map(|problem| match problem {
            Problem::Ended(program, cause) => format!("`{}` {cause}", program.name()),
            Problem::Silent(program) => format!("`{}` does not answer", program.name()),
            Problem::Withdrawn(why) => {
                format!("its edge is not ready, and announces no address: {why}")
            }
            Problem::NoSession => format!("it has no BGP session with {router}"),
        });
        told.chain(probe::missing_address(installed)).collect()
    }

    pub(super) fn crashes(&self) -> Vec<Crash> {
        let shared = self.lock();
        let told = shared.core.crashes().map(|(program, crashes)| Crash {
            program: program.name().into(),
            count: crashes.count,
            cause: crashes.cause.clone(),
        });
        told.collect()
    }
}

impl Shared {
    fn give(&mut self, input: Input) {
        self.core.handle_input(self.clock.now(), input);
    }

    fn child(&mut self, program: Program) -> &mut Child {
        let process = self.processes.get_mut(&program);
        &mut process.expect("the core's outputs are drained before it hears of an end").child
    }

    fn outdated(&self) -> BTreeSet<Program> {
        let outdated = self.processes.iter().filter(|(_, it)| it.freshness == Freshness::Outdated);
        outdated.map(|(program, _)| *program).collect()
    }

    fn want(&mut self) {
        let outdated = self.outdated();
        let mut wanted = self.planned.clone();
        if self.is_ending {
            wanted.clear();
        } else if !outdated.is_empty() {
            // A new process may need the ports of one that has yet to be restarted.
            wanted.retain(|it| *it == Program::Bird || self.wanted.contains(it));
            wanted.extend(outdated.into_iter().filter(|it| *it != Program::Bird));
        }
        if wanted != self.wanted {
            self.wanted.clone_from(&wanted);
            self.give(Input::Want(wanted));
        }
    }
}

fn freshness(program: Program, old: &Installed, new: &Installed) -> Freshness {
    let name = program.name();
    let is_outdated = match (program, old.configs.get(name), new.configs.get(name)) {
        (Program::Relay, ..) => old.rtpengine != new.rtpengine,
        (Program::Bird, ..) => old.bird != new.bird,
        (_, Some(old), Some(new)) => {
            Values::of(old).compare(old, new).0.iter().any(|key| key.needs_restart)
        }
        _ => true,
    };
    if is_outdated { Freshness::Outdated } else { Freshness::Current }
}
