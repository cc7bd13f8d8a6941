//! Runs the programs of a host, and knows which of them need a restart for the installed files.
//!
//! BIRD runs only while the edge is ready. Its end closes the BGP session, so the router withdraws
//! the moving address at once, also when this service is killed.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io::{BufRead as _, BufReader, Write as _};
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};

use nix::sys::signal::Signal;
use node_config::Config;
use node_config::live::values::Values;

use super::child::Child;
use crate::home::{Home, PROCESSES};
use crate::install::{BIRD, Installed, RTPENGINE};
use crate::layout::is_local;
use crate::{About as _, Outcome};

const PROBE_EVERY: Duration = Duration::from_millis(500);
/// An edge that was not ready for so long loses the address.
const READY_FOR: Duration = Duration::from_secs(2);
/// A process that has just been started would die of SIGHUP, or miss it.
const HEARS_SIGNALS_AFTER: Duration = Duration::from_secs(2);
/// Relative to the working directory, because the path of a socket is short.
const BIRD_SOCKET: &str = "../bird.ctl";

#[derive(Default)]
struct Program {
    child: Child,
    /// What a process of Rehome was started with.
    config: Option<Config>,
    /// The same of another program.
    text: Option<String>,
    is_outdated: bool,
    must_reload: bool,
}

pub(super) struct Supervisor {
    home: Home,
    /// This program, as it was found before an upgrade replaced it.
    own: PathBuf,
    /// They end in this order, so BIRD goes before the edge.
    programs: BTreeMap<&'static str, Program>,
    probe_at: Instant,
    ready_at: Option<Instant>,
    /// Why the moving address cannot come here.
    unannounced: Option<String>,
}

fn text_of<'a>(installed: &'a Installed, name: &str) -> Option<&'a String> {
    match name {
        "rtpengine" => installed.rtpengine.as_ref(),
        "bird" => installed.bird.as_ref(),
        _ => None,
    }
}

impl Supervisor {
    pub(super) fn new(home: &Home) -> Outcome<Self> {
        let (own, probe_at) = (std::env::current_exe().about("this program")?, Instant::now());
        let (programs, ready_at, unannounced) = Default::default();
        Ok(Self { home: home.clone(), own, programs, probe_at, ready_at, unannounced })
    }

    fn words(&self, name: &str) -> Vec<OsString> {
        let (program, arguments, file): (OsString, &[&str], _) = match name {
            "rtpengine" => {
                (name.into(), &["--foreground", "--log-stderr", "--config-file"], RTPENGINE)
            }
            "bird" => (name.into(), &["-f", "-s", BIRD_SOCKET, "-c"], BIRD),
            _ => (self.own.clone().into(), &["serve", "--name", name, "--config"], PROCESSES),
        };
        let arguments = arguments.iter().map(Into::into);
        [program].into_iter().chain(arguments).chain([self.home.path(file).into()]).collect()
    }

    pub(super) fn keep_running(&mut self, installed: &Installed) {
        if self.probe_at <= Instant::now() {
            self.unannounced = self.probe_edge(installed).err();
            self.probe_at = Instant::now() + PROBE_EVERY;
        }
        let mut wanted: Vec<_> = installed.configs.keys().copied().collect();
        wanted.extend(installed.rtpengine.as_ref().map(|_| "rtpengine"));
        wanted.extend(installed.bird.as_ref().and(self.ready_at).map(|_| "bird"));
        self.programs.retain(|name, it| wanted.contains(name) || it.is_outdated && *name != "bird");
        // A new process may need the ports of one that has yet to be restarted.
        let may_add = !self.is_outdated();
        wanted.retain(|name| may_add || *name == "bird" || self.programs.contains_key(name));
        for name in wanted {
            let (words, it) = (self.words(name), self.programs.entry(name).or_default());
            if it.child.keep_running(name, &self.own, &words) {
                (it.config, it.text) =
                    (installed.configs.get(name).cloned(), text_of(installed, name).cloned());
                (it.is_outdated, it.must_reload) = (false, false);
            }
            if it.child.age() > HEARS_SIGNALS_AFTER && std::mem::take(&mut it.must_reload) {
                it.child.signal(Signal::SIGHUP);
            }
        }
    }

    /// Both edges always have the moving address, so either can send from it.
    fn probe_edge(&mut self, Installed { layout, host, bird, .. }: &Installed) -> Outcome {
        let ip = layout.sip(host).ip();
        if layout.address.is_some() && layout.has_edge(host) && !is_local(ip) {
            let words = format!("address replace {ip} dev lo");
            if !Command::new("ip")
                .args(words.split(' '))
                .output()
                .is_ok_and(|it| it.status.success())
            {
                self.ready_at = None;
                return Err(format!("it lacks the moving address: run `sudo ip {words}`"));
            }
        }
        let Some(bgp) = bird.as_ref().and(host.bgp.as_ref()) else { return Ok(()) };
        let edge = layout.processes_of(host)[0].admin;
        if let Err(why) = self.home.get::<serde_json::Value>(edge, "/v1/ready") {
            self.ready_at.take_if(|at| at.elapsed() > READY_FOR);
            let withdrawn = || format!("its edge is not ready, and announces no address: {why}");
            return self.ready_at.map(drop).ok_or_else(withdrawn);
        }
        self.ready_at = Some(Instant::now());
        match is_established() {
            Ok(true) => Ok(()),
            Ok(false) | Err(_) => Err(format!("it has no BGP session with {}", bgp.router)),
        }
    }

    /// Has the processes take the keys that need no restart.
    pub(super) fn reload(&mut self, installed: &Installed) {
        for (name, it) in &mut self.programs {
            it.must_reload = it.config.is_some();
            it.is_outdated = match (&it.config, installed.configs.get(name)) {
                (Some(old), Some(new)) => {
                    Values::of(old).compare(old, new).0.iter().any(|key| key.needs_restart)
                }
                (Some(_), None) => true,
                (None, _) => it.text.as_ref() != text_of(installed, name),
            };
        }
    }

    pub(super) fn has(&self, name: &str) -> bool {
        self.programs.contains_key(name)
    }

    pub(super) fn is_outdated(&self) -> bool {
        self.programs.values().any(|it| it.is_outdated)
    }

    pub(super) fn restart_outdated(&mut self) {
        tracing::info!("processes are restarted for the deployment's file");
        self.programs.retain(|_, it| !it.is_outdated);
    }

    pub(super) fn problems(&self) -> impl Iterator<Item = String> {
        self.programs
            .values()
            .filter_map(|it| it.child.problem.clone())
            .chain(self.unannounced.clone())
    }
}

fn is_established() -> std::io::Result<bool> {
    let mut bird = UnixStream::connect(BIRD_SOCKET)?;
    bird.set_read_timeout(Some(READY_FOR))?;
    bird.write_all(b"show protocols uplink\n")?;
    let lines = BufReader::new(bird).lines().map_while(Result::ok);
    Ok(lines.take_while(|line| !line.starts_with("0000")).any(|line| line.contains("Established")))
}
