//! A billing system that keeps one cursor, and asks another host each time.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use admin_api::call_event::{CallEvent, Happened, TrunkLeg};

use crate::deployment::world::World;
use crate::harness::netns::{self, Host};
use crate::harness::program::{self, Ran};

const ASK_EVERY: Duration = Duration::from_secs(1);

pub(super) struct Reader {
    /// The thread ends when this closes.
    switch: Sender<()>,
    thread: JoinHandle<()>,
    runs: Receiver<Ran>,
    /// The event that counts for each id.
    best: BTreeMap<String, CallEvent>,
    pub(super) repeated: usize,
    /// What the command has said of events that are gone.
    pub(super) gaps: Vec<String>,
}

struct Place {
    host: Host,
    home: PathBuf,
    program: PathBuf,
}

impl Reader {
    pub(super) fn start(world: &World<'_>) -> Self {
        let places = world.hosts.each_ref().map(|machine| Place {
            host: machine.host.clone(),
            home: machine.home.clone(),
            program: machine.program.clone(),
        });
        let cursor = world.stage.path("billing.cursor");
        let (switch, switched) = mpsc::channel();
        let (ran, runs) = mpsc::channel();
        let thread = thread::spawn(move || {
            for place in places.iter().cycle() {
                if switched.recv_timeout(ASK_EVERY) != Err(RecvTimeoutError::Timeout) {
                    return;
                }
                drop(ran.send(place.ask(&cursor)));
            }
        });
        Self { switch, thread, runs, best: BTreeMap::new(), repeated: 0, gaps: Vec::new() }
    }

    /// The legs that it has read by now.
    pub(super) fn legs(&mut self) -> Vec<&TrunkLeg> {
        for ran in self.runs.try_iter() {
            self.gaps
                .extend(ran.err.lines().filter(|it| it.contains("too late")).map(String::from));
            // A command that dies with its host may leave half a line, but no cursor behind it.
            for event in ran.out.lines().flat_map(serde_json::from_str::<CallEvent>) {
                let known = self.best.get(&event.id);
                self.repeated += usize::from(known.is_some());
                if known.is_none_or(|known| known.rank < event.rank) {
                    self.best.insert(event.id.clone(), event);
                }
            }
        }
        let legs = self.best.values().filter_map(|event| match &event.what {
            Happened::TrunkLeg(leg) => Some(&**leg),
            _ => None,
        });
        legs.collect()
    }

    pub(super) fn stop(self) {
        drop(self.switch);
        self.thread.join().expect("the reader does not panic");
    }
}

impl Place {
    fn ask(&self, cursor: &Path) -> Ran {
        let mut command = Command::new(&self.program);
        command
            .args(["legs", "--json", "--cursor-file"])
            .arg(cursor)
            .env("REHOME_HOME", &self.home);
        netns::on(Some(&self.host), || program::run(&mut command))
    }
}
