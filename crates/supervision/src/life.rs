//! The life of one program, which knows nothing of the others.
//!
//! ```text
//!   Absent ── start ──► Running ── stop ──► Stopping
//!     ▲                  │   │ hangs           │   │ does not end
//!     │                  │   └─────► Killed ◄──┼───┘
//!     └────── ended ─────┴─────────────┴───────┘
//! ```

use std::time::Duration;

use vocab::Instant;

use crate::{Answer, Bgp, Crashes, Output, Problem, Program, Route};

/// The least time between two starts.
const RESTART_AFTER: Duration = Duration::from_secs(1);
/// A program that has run for so long has got over its last end.
const STEADY_AFTER: Duration = Duration::from_secs(3);
/// Silence is told to the operator after this time.
const TELL_AFTER: Duration = Duration::from_secs(5);
/// A silent program hangs when it has been idle for so long. Its calls have moved long before.
const HANGS_AFTER: Duration = Duration::from_secs(20);
/// The time of a program that is busy, or that waits for a server while it starts.
const PATIENCE: Duration = Duration::from_secs(120);
const STOP_WITHIN: Duration = Duration::from_secs(5);
/// BIRD attracts calls until it has ended.
const BIRD_STOP_WITHIN: Duration = Duration::from_millis(500);
const PROBE_EVERY: Duration = Duration::from_secs(1);
/// The answers of the edge and of BIRD move the address.
const ADDRESS_PROBE_EVERY: Duration = Duration::from_millis(200);
const REMEMBER_FOR: Duration = Duration::from_secs(3_600);

#[derive(Debug)]
enum Phase {
    Absent,
    Running(Run),
    Stopping { kill_at: Instant },
    Killed,
}

#[derive(Debug)]
struct Run {
    started_at: Instant,
    /// The last answer. A program without one is still starting.
    heard_at: Option<Instant>,
    /// The last sign that the process does anything.
    active_at: Instant,
    /// When the next probe is due, which is never while one is under way.
    probe_at: Instant,
    must_restart: bool,
}

impl Run {
    fn hangs(&self, now: Instant) -> bool {
        let idle = now.since(self.active_at);
        match self.heard_at {
            Some(heard_at) => idle >= HANGS_AFTER || now.since(heard_at) >= PATIENCE,
            None => idle >= PATIENCE,
        }
    }

    fn is_silent(&self, now: Instant) -> bool {
        match self.heard_at {
            Some(heard_at) => now.since(heard_at) >= TELL_AFTER,
            None => now.since(self.started_at) >= HANGS_AFTER,
        }
    }
}

#[derive(Debug)]
pub(crate) struct Life {
    program: Program,
    phase: Phase,
    may_start_at: Instant,
    /// The first cause of a series of ends. Each later cause would be a change to replicate.
    failure: Option<String>,
    crashes: Option<Crashes>,
    crashed_at: Instant,
}

impl Life {
    pub(crate) fn new(program: Program) -> Self {
        Self {
            program,
            phase: Phase::Absent,
            may_start_at: Instant(0),
            failure: None,
            crashes: None,
            crashed_at: Instant(0),
        }
    }

    pub(crate) fn start(&mut self, now: Instant) -> Option<Output> {
        if !self.is_absent() || now < self.may_start_at {
            return None;
        }
        self.may_start_at = now + RESTART_AFTER;
        self.phase = Phase::Running(Run {
            started_at: now,
            heard_at: None,
            active_at: now,
            probe_at: now + ADDRESS_PROBE_EVERY,
            must_restart: false,
        });
        Some(Output::Start(self.program))
    }

    pub(crate) fn stop(&mut self, now: Instant) -> Option<Output> {
        self.failure = None;
        let Phase::Running(_) = self.phase else { return None };
        let grace = if self.program == Program::Bird { BIRD_STOP_WITHIN } else { STOP_WITHIN };
        self.phase = Phase::Stopping { kill_at: now + grace };
        Some(Output::Stop(self.program))
    }

    pub(crate) fn order_restart(&mut self) {
        if let Phase::Running(run) = &mut self.phase {
            run.must_restart = true;
        }
    }

    pub(crate) fn ended(&mut self, now: Instant, cause: String) {
        self.fail(now, cause);
        self.phase = Phase::Absent;
    }

    /// Only a probe's result kills, so a probe that never returns harms nobody.
    pub(crate) fn probed(
        &mut self,
        now: Instant,
        answer: &Answer,
        has_bird: bool,
    ) -> Option<Output> {
        let Phase::Running(run) = &mut self.phase else { return None };
        let moves_address = has_bird && matches!(self.program, Program::Edge | Program::Bird);
        run.probe_at = now + if moves_address { ADDRESS_PROBE_EVERY } else { PROBE_EVERY };
        match answer {
            Answer::Ready | Answer::Outbids | Answer::Yields | Answer::Unready(_) => {
                run.heard_at = Some(now);
                run.active_at = now;
            }
            Answer::Unknown(_) => {
                run.heard_at = run.heard_at.and(Some(now));
                run.active_at = now;
            }
            Answer::Busy => run.active_at = now,
            Answer::Silent | Answer::Exhausted => {}
        }
        // A process without descriptors still attracts calls, and can give them no relay.
        let cause = if *answer == Answer::Exhausted && run.is_silent(now) {
            "has run out of open files (`LimitNOFILE=`), and was killed"
        } else if run.hangs(now) {
            "has hung, and was killed"
        } else {
            return None;
        };
        self.fail(now, cause.into());
        self.phase = Phase::Killed;
        Some(Output::Kill(self.program))
    }

    /// Notes the end of a running program. One that cannot even start has not crashed.
    fn fail(&mut self, now: Instant, cause: String) {
        let Phase::Running(run) = &self.phase else { return };
        if run.heard_at.is_some() {
            let earlier = self.crashes(now).map_or(0, |crashes| crashes.count);
            self.crashes = Some(Crashes { count: earlier.saturating_add(1), cause: cause.clone() });
            self.crashed_at = now;
        }
        self.failure.get_or_insert(cause);
    }

    /// Does what the time has made due.
    pub(crate) fn advance(
        &mut self,
        now: Instant,
        bgp: Option<Bgp>,
        route: Route,
    ) -> Option<Output> {
        match &mut self.phase {
            Phase::Running(run) if now >= run.probe_at => {
                if run.heard_at.is_some() && now.since(run.started_at) >= STEADY_AFTER {
                    self.failure = None;
                }
                run.probe_at = Instant::NEVER;
                Some(Output::Probe { program: self.program, bgp, route })
            }
            Phase::Stopping { kill_at } if now >= *kill_at => {
                self.phase = Phase::Killed;
                Some(Output::Kill(self.program))
            }
            Phase::Absent | Phase::Running(_) | Phase::Stopping { .. } | Phase::Killed => None,
        }
    }

    pub(crate) fn is_absent(&self) -> bool {
        matches!(self.phase, Phase::Absent)
    }

    pub(crate) fn is_stopping(&self) -> bool {
        matches!(self.phase, Phase::Stopping { .. })
    }

    pub(crate) fn must_restart(&self) -> bool {
        matches!(&self.phase, Phase::Running(run) if run.must_restart)
    }

    /// Whether the program runs, and is not about to be restarted.
    pub(crate) fn stays(&self) -> bool {
        matches!(&self.phase, Phase::Running(run) if !run.must_restart)
    }

    pub(crate) fn problem(&self, now: Instant) -> Option<Problem> {
        if let Some(cause) = &self.failure {
            return Some(Problem::Ended(self.program, cause.clone()));
        }
        let is_silent = match &self.phase {
            Phase::Running(run) => run.is_silent(now),
            Phase::Killed => true,
            Phase::Absent | Phase::Stopping { .. } => false,
        };
        is_silent.then_some(Problem::Silent(self.program))
    }

    pub(crate) fn crashes(&self, now: Instant) -> Option<&Crashes> {
        if now.since(self.crashed_at) >= REMEMBER_FOR {
            return None;
        }
        self.crashes.as_ref()
    }
}
