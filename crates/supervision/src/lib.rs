//! The decisions of a host's service: which programs run, when one is replaced, and whether the
//! moving address is announced.
//!
//! The shell gives a [`Supervisor`] an [`Input::Tick`] every [`TICK`], and carries out its outputs.
//! This crate knows no process, file or socket, so nothing that hangs can hold a decision up.

pub mod hosted;
pub mod incarnation;
mod life;
mod planned_stop;
mod supervisor;

use std::collections::BTreeSet;
use std::time::Duration;

pub use supervisor::Supervisor;

/// The longest pause between two inputs.
pub const TICK: Duration = Duration::from_millis(100);
/// A probe that has no answer after this time is [`Answer::Silent`] or [`Answer::Busy`].
pub const PROBE_WITHIN: Duration = Duration::from_secs(2);
/// The longest wait for a handover. `TimeoutStopSec` of the unit leaves the programs their time to
/// stop after it.
pub const HANDOVER_MAX: Duration = Duration::from_secs(50);

/// A program that the service runs. Programs that stop together end in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Program {
    /// BIRD, which announces the moving address for as long as it runs.
    Bird,
    /// The balancer, with the tap.
    Edge,
    /// The engine of a site with several hosts.
    Engine,
    /// rtpengine.
    Relay,
    /// The replicas, and in a site with one host also the engine.
    Site,
    /// The tap of a host that has a relay and no edge.
    Tap,
    /// The witness.
    Witness,
}

impl Program {
    /// What the log and the site file call the program.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Bird => "bird",
            Self::Edge => "edge",
            Self::Engine => "engine",
            Self::Relay => "rtpengine",
            Self::Site => "site",
            Self::Tap => "tap",
            Self::Witness => "witness",
        }
    }

    /// The program that has this name.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        use Program::{Bird, Edge, Engine, Relay, Site, Tap, Witness};
        [Bird, Edge, Engine, Relay, Site, Tap, Witness].into_iter().find(|it| it.name() == name)
    }
}

/// What the supervisor is told.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input {
    /// Time has passed.
    Tick,
    /// These programs are to run from now on, but BIRD only while the edge is ready.
    Want(BTreeSet<Program>),
    /// These programs are to end in order, and to start again if they are still wanted.
    Restart(BTreeSet<Program>),
    /// This program is to start again without a handover, because its state cannot be trusted.
    RestartAtOnce(Program),
    /// The process is gone, or could not be started. No answer of that process may follow.
    Ended {
        /// Whose process it was.
        program: Program,
        /// Words that follow the program's name, such as "has ended with signal 9".
        cause: String,
    },
    /// The result of an [`Output::Probe`].
    Probed {
        /// Who was asked.
        program: Program,
        /// What came back.
        answer: Answer,
    },
    /// The result of an [`Output::Drain`].
    Drained(Progress),
    /// The result of an [`Output::HandOver`].
    HandedOver(Progress),
}

/// Which of the programs that can hand their work over are about to stop.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Stopping {
    /// The edge stops.
    pub edge: bool,
    /// The site's process stops.
    pub site: bool,
}

/// How far the calls have got in leaving a program of this host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Progress {
    /// The program still has calls, and the other host is taking them.
    CallsLeave,
    /// The program has no calls, or its calls cannot move.
    NothingToWaitFor,
}

/// What a probe has found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// The program answers. An edge also wants the address, and BIRD also has its session.
    Ready,
    /// The edge wants the address even if the other host goes on announcing it.
    Outbids,
    /// The edge can serve, but wants the address only if no other host announces it.
    Yields,
    /// The program answers, and gives this reason why it is not ready.
    Unready(String),
    /// No answer came, and the process is idle or stopped.
    Silent,
    /// No answer came, but the process computes, or waits for a processor or a disk.
    Busy,
    /// No answer came, and the process has used up its file descriptors.
    Exhausted,
    /// The probe itself has failed for this reason, which is no sign of a hang.
    Unknown(String),
}

/// What the shell is to do. It must not wait for any of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Output {
    /// Start the program. One [`Input::Ended`] follows, sooner or later.
    Start(Program),
    /// Ask the program to end (SIGTERM).
    Stop(Program),
    /// End the program (SIGKILL).
    Kill(Program),
    /// Ask the edge to have calls leave the relay, and the relay whether any are left. One
    /// [`Input::Drained`] follows, unless the relay ends first.
    Drain,
    /// Ask the edge to hand the work of these programs to the other host. One
    /// [`Input::HandedOver`] follows, unless the edge ends first.
    HandOver(Stopping),
    /// Ask the program how it does. One [`Input::Probed`] follows, unless the process ends first.
    Probe {
        /// Whom to ask.
        program: Program,
        /// What an edge is told about its BGP session, if anything is known.
        bgp: Option<Bgp>,
        /// What BIRD is told to announce. Each probe repeats it, so a lost order does no harm.
        route: Route,
    },
}

/// How attractive the announced route is, the best first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Route {
    /// A path that is shorter than any usual one.
    First,
    /// The host's usual AS path.
    Usual,
    /// A path that is longer than any usual one. BIRD starts with it.
    Last,
}

/// The state of the session with the router.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bgp {
    /// The session stands.
    Up,
    /// BIRD has lost the session, or has had time enough to get one.
    Down,
}

/// Something that is wrong now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Problem {
    /// The program has ended for this cause, and its successor has yet to prove itself.
    Ended(Program, String),
    /// The program has not answered for some seconds.
    Silent(Program),
    /// The address is not announced, because the edge is not ready for this reason.
    Withdrawn(String),
    /// The edge is ready, but BIRD has no session.
    NoSession,
}

/// The unplanned ends of one program. They are forgotten an hour after the last one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Crashes {
    /// How often the program has ended or hung after it had begun to answer.
    pub count: u32,
    /// The cause of the last time, in words that follow the program's name.
    pub cause: String,
}
