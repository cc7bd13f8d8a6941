//! Joins the lives of a host's programs: their order, and BIRD's tie to the edge.
//!
//! BIRD runs only while the edge is ready. Its end closes the BGP session, so the router withdraws
//! the moving address at once, also when the service is killed.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use vocab::Instant;

use crate::life::Life;
use crate::planned_stop::PlannedStop;
use crate::{Answer, Bgp, Crashes, Input, Output, Problem, Program, Route};

/// An edge that has been silent for so long loses the address.
const READY_FOR: Duration = Duration::from_secs(2);
/// BIRD connects after a second, and tries again after three more.
const SESSION_WITHIN: Duration = Duration::from_secs(6);
/// A longer pause between two inputs means that the machine stood still, and the programs with it.
const PAUSE_MAX: Duration = Duration::from_millis(500);

/// What the edge has last said about the address.
#[derive(Debug)]
enum Edge {
    Ready { at: Instant, route: Route },
    Unready(String),
}

/// The session with the router.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Session {
    Unwanted,
    Awaited { since: Instant },
    Up,
    Down,
}

/// The decisions of one host's service.
#[derive(Debug)]
pub struct Supervisor {
    last_input_at: Instant,
    /// The time for which the supervisor has been watching. All other times are read from it.
    clock: Instant,
    wanted: BTreeSet<Program>,
    lives: BTreeMap<Program, Life>,
    edge: Edge,
    session: Session,
    planned_stop: Option<PlannedStop>,
    outputs: VecDeque<Output>,
}

impl Supervisor {
    /// A supervisor that wants no program yet.
    #[must_use]
    pub fn new(now: Instant) -> Self {
        Self {
            last_input_at: now,
            clock: now,
            wanted: BTreeSet::new(),
            lives: BTreeMap::new(),
            edge: Edge::Unready("it is starting".into()),
            session: Session::Unwanted,
            planned_stop: None,
            outputs: VecDeque::new(),
        }
    }

    /// Takes one input. Drain [`Self::poll_output`] afterwards.
    pub fn handle_input(&mut self, now: Instant, input: Input) {
        self.clock = self.clock + now.since(self.last_input_at).min(PAUSE_MAX);
        self.last_input_at = now;
        if matches!(input, Input::Want(_) | Input::Restart(_)) {
            let mut stop = self.planned_stop.take().unwrap_or_default();
            stop.hold(self.clock, input, |program| self.stays(program));
            self.planned_stop = Some(stop);
        } else {
            self.apply(input);
        }
        self.advance_planned_stop();
        self.judge_address();
        self.advance();
    }

    fn advance_planned_stop(&mut self) {
        let Some(mut stop) = self.planned_stop.take() else { return };
        stop.review(|program| self.stays(program));
        if !stop.is_over(self.clock) {
            self.outputs.extend(stop.questions(self.clock));
            self.planned_stop = Some(stop);
            return;
        }
        for order in stop.held {
            self.apply(order);
        }
    }

    fn apply(&mut self, input: Input) {
        let now = self.clock;
        match input {
            Input::Tick => {}
            Input::Want(programs) => {
                for program in &programs {
                    self.life(*program);
                }
                self.wanted = programs;
            }
            Input::Restart(programs) => {
                for program in programs {
                    self.life(program).order_restart();
                }
            }
            Input::RestartAtOnce(program) => self.life(program).order_restart(),
            Input::Ended { program, cause } => self.life(program).ended(now, cause),
            Input::Probed { program, answer } => {
                let has_bird = self.wanted.contains(&Program::Bird);
                let kill = self.life(program).probed(now, &answer, has_bird);
                self.outputs.extend(kill);
                match program {
                    Program::Edge => self.edge_said(answer),
                    Program::Bird => self.bird_said(&answer),
                    _ => {}
                }
            }
            Input::Drained(progress) => {
                if let Some(stop) = &mut self.planned_stop {
                    stop.note_drain(now, progress);
                }
            }
            Input::HandedOver(progress) => {
                if let Some(stop) = &mut self.planned_stop {
                    stop.note_handover(now, progress);
                }
            }
        }
    }

    /// The next thing to do.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    /// What is wrong now.
    #[must_use]
    pub fn problems(&self) -> Vec<Problem> {
        let mut all: Vec<_> = self.lives.values().filter_map(|it| it.problem(self.clock)).collect();
        if self.wanted.contains(&Program::Bird) {
            match &self.edge {
                Edge::Unready(why) => all.push(Problem::Withdrawn(why.clone())),
                Edge::Ready { .. } if self.session != Session::Up => all.push(Problem::NoSession),
                Edge::Ready { .. } => {}
            }
        }
        all
    }

    /// The programs that have crashed or hung lately.
    pub fn crashes(&self) -> impl Iterator<Item = (Program, &Crashes)> {
        self.lives.iter().filter_map(|(program, life)| Some((*program, life.crashes(self.clock)?)))
    }

    /// Whether a program is being stopped in order, and still has time to end by itself.
    #[must_use]
    pub fn is_stopping(&self) -> bool {
        self.planned_stop.is_some() || self.lives.values().any(Life::is_stopping)
    }

    fn life(&mut self, program: Program) -> &mut Life {
        self.lives.entry(program).or_insert_with(|| Life::new(program))
    }

    fn stays(&self, program: Program) -> bool {
        self.lives.get(&program).is_some_and(Life::stays)
    }

    /// An edge damps its own verdict, so a refusal counts at once.
    fn edge_said(&mut self, answer: Answer) {
        match (answer, &self.edge) {
            (Answer::Ready, _) => self.edge = Edge::Ready { at: self.clock, route: Route::Usual },
            (Answer::Outbids, _) => self.edge = Edge::Ready { at: self.clock, route: Route::First },
            (Answer::Yields, _) => self.edge = Edge::Ready { at: self.clock, route: Route::Last },
            (Answer::Unready(why), _) | (Answer::Unknown(why), Edge::Unready(_)) => {
                self.edge = Edge::Unready(why);
            }
            (Answer::Silent | Answer::Busy | Answer::Exhausted | Answer::Unknown(_), _) => {}
        }
    }

    fn bird_said(&mut self, answer: &Answer) {
        if !self.life(Program::Bird).stays() {
            return;
        }
        match answer {
            Answer::Ready | Answer::Outbids | Answer::Yields => self.session = Session::Up,
            Answer::Unready(_) | Answer::Silent if self.session == Session::Up => {
                self.session = Session::Down;
            }
            Answer::Unready(_)
            | Answer::Silent
            | Answer::Busy
            | Answer::Exhausted
            | Answer::Unknown(_) => {}
        }
    }

    fn judge_address(&mut self) {
        let now = self.clock;
        if let Edge::Ready { at, .. } = self.edge {
            if !self.life(Program::Edge).stays() {
                self.edge = Edge::Unready("it is starting".into());
            } else if now.since(at) >= READY_FOR {
                self.edge = Edge::Unready("it does not answer".into());
            }
        }
        let announces =
            self.wanted.contains(&Program::Bird) && matches!(self.edge, Edge::Ready { .. });
        let bird_stays = self.life(Program::Bird).stays();
        self.session = match self.session {
            _ if !announces => Session::Unwanted,
            Session::Unwanted => Session::Awaited { since: now },
            Session::Awaited { since } if now.since(since) >= SESSION_WITHIN => Session::Down,
            Session::Up if !bird_stays => Session::Down,
            unchanged => unchanged,
        };
    }

    fn advance(&mut self) {
        let now = self.clock;
        let is_wanted = |program: Program| match program {
            Program::Bird => self.session != Session::Unwanted,
            _ => self.wanted.contains(&program),
        };
        let bgp = match self.session {
            Session::Up => Some(Bgp::Up),
            Session::Down => Some(Bgp::Down),
            Session::Unwanted | Session::Awaited { .. } => None,
        };
        let route = match self.edge {
            Edge::Ready { route, .. } => route,
            Edge::Unready(_) => Route::Last,
        };
        let mut is_one_stopping = false;
        for (program, life) in &mut self.lives {
            if !is_one_stopping && (!is_wanted(*program) || life.must_restart()) {
                self.outputs.extend(life.stop(now));
            }
            self.outputs.extend(life.advance(now, bgp, route));
            is_one_stopping |= life.is_stopping();
        }
        for (program, life) in &mut self.lives {
            // A new process may need the ports of one that is ending. BIRD needs none of them.
            if is_wanted(*program) && (!is_one_stopping || *program == Program::Bird) {
                self.outputs.extend(life.start(now));
            }
        }
    }
}

#[cfg(test)]
mod tests;
