//! Holds the planned end of programs back until the other host has taken their work over.
//!
//! Calls leave a relay, and an edge or a site hands its part over, only while all three still run.
//! So no program ends before the last of these waits is over.

use std::time::Duration;

use vocab::Instant;

use crate::{HANDOVER_MAX, Input, Output, Program, Progress, Stopping, TICK};

/// The longest wait for calls to leave the relay. A call that has not moved by then cannot move.
const DRAIN_MAX: Duration = Duration::from_secs(8);
/// A call deletes its old session first, and needs this time for its two re-INVITEs.
const LAST_MOVE_TAKES: Duration = Duration::from_secs(1);

/// The orders that would end a program, and what they wait for.
#[derive(Debug, Default)]
pub(crate) struct PlannedStop {
    /// The orders that wait, the oldest first.
    pub(crate) held: Vec<Input>,
    /// The wait for the calls to leave the relay.
    drain: Option<Wait>,
    has_seen_calls: bool,
    /// The wait for the edge and the site to hand over.
    handover: Option<Wait>,
    /// The edge's last answer was that the handover of `stopping` is complete.
    has_handed_over: bool,
    stopping: Stopping,
}

#[derive(Debug)]
struct Wait {
    ends_at: Instant,
    /// When the next question is due, which is never while one is under way.
    ask_at: Instant,
}

impl Wait {
    fn new(now: Instant, longest: Duration) -> Self {
        Self { ends_at: now + longest, ask_at: now }
    }

    fn take_question(&mut self, now: Instant) -> bool {
        let is_due = now >= self.ask_at;
        if is_due {
            self.ask_at = Instant::NEVER;
        }
        is_due
    }
}

impl PlannedStop {
    /// Takes an order. `runs` says whether a program runs and is not being stopped yet.
    pub(crate) fn hold(&mut self, now: Instant, order: Input, runs: impl Fn(Program) -> bool) {
        let ends = |program| runs(program) && would_end(&order, program);
        if ends(Program::Relay) {
            self.drain.get_or_insert(Wait::new(now, DRAIN_MAX));
        }
        if ends(Program::Edge) || ends(Program::Site) {
            self.stopping.edge |= ends(Program::Edge);
            self.stopping.site |= ends(Program::Site);
            self.has_handed_over = false;
            self.handover.get_or_insert(Wait::new(now, HANDOVER_MAX));
        }
        self.held.push(order);
    }

    pub(crate) fn note_drain(&mut self, now: Instant, progress: Progress) {
        let Some(drain) = &mut self.drain else { return };
        drain.ask_at = now + TICK;
        match progress {
            Progress::CallsLeave => self.has_seen_calls = true,
            Progress::NothingToWaitFor if self.has_seen_calls => {
                drain.ends_at = drain.ends_at.min(now + LAST_MOVE_TAKES);
            }
            Progress::NothingToWaitFor => drain.ends_at = drain.ends_at.min(now),
        }
    }

    pub(crate) fn note_handover(&mut self, now: Instant, progress: Progress) {
        let Some(handover) = &mut self.handover else { return };
        handover.ask_at = now + TICK;
        self.has_handed_over = progress == Progress::NothingToWaitFor;
    }

    /// Gives up each wait for which a program is missing.
    pub(crate) fn review(&mut self, runs: impl Fn(Program) -> bool) {
        let can_tell_sites = runs(Program::Edge) || runs(Program::Tap);
        if !can_tell_sites || !runs(Program::Relay) {
            self.drain = None;
        }
        if !runs(Program::Edge) {
            self.handover = None;
        }
    }

    /// The questions that are due. Each goes on until both waits are over, because an edge forgets
    /// a request that is not repeated, and would then use the relay or take calls again.
    pub(crate) fn questions(&mut self, now: Instant) -> Vec<Output> {
        let mut questions = Vec::new();
        if self.drain.as_mut().is_some_and(|drain| drain.take_question(now)) {
            questions.push(Output::Drain);
        }
        if self.handover.as_mut().is_some_and(|handover| handover.take_question(now)) {
            questions.push(Output::HandOver(self.stopping));
        }
        questions
    }

    pub(crate) fn is_over(&self, now: Instant) -> bool {
        let has_ended = |wait: &Option<Wait>| wait.as_ref().is_none_or(|it| now >= it.ends_at);
        has_ended(&self.drain) && (self.has_handed_over || has_ended(&self.handover))
    }
}

fn would_end(order: &Input, program: Program) -> bool {
    match order {
        Input::Want(programs) => !programs.contains(&program),
        Input::Restart(programs) => programs.contains(&program),
        _ => false,
    }
}
