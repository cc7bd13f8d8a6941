//! The questions that are in flight at one port. A repeated question is not sent a second time,
//! their number is limited, and their outcomes are counted.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use admin_api::PortStatus;
use call::QuestionId;

use crate::failure::Verdict;

/// The open questions of one connector, and its counters.
pub struct InFlight {
    max: usize,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    ids: BTreeSet<QuestionId>,
    tells: usize,
    replied: u64,
    rejected: u64,
    silent: u64,
    repeated: u64,
    full: u64,
    slowest: Duration,
    waited: Duration,
}

/// Why a question is dropped.
pub enum Unadmitted {
    /// It is on its way already.
    Repeated,
    /// The limit is reached.
    Full,
}

/// The place of one question, until this is dropped.
pub struct Permit {
    flights: Arc<InFlight>,
    id: QuestionId,
    is_tell: bool,
    began: Instant,
}

impl InFlight {
    /// At most `max` questions may be open.
    pub fn new(max: usize) -> Self {
        Self { max, state: Mutex::default() }
    }

    /// Tells get half of the places at most: those that piled up while a service was away must not
    /// keep out the questions that callers wait for.
    pub fn admit(self: &Arc<Self>, id: QuestionId, is_tell: bool) -> Result<Permit, Unadmitted> {
        let mut state = lock(&self.state);
        if state.ids.contains(&id) {
            state.repeated += 1;
            return Err(Unadmitted::Repeated);
        }
        if state.ids.len() >= self.max || (is_tell && state.tells >= self.max / 2) {
            state.full += 1;
            return Err(Unadmitted::Full);
        }
        state.ids.insert(id);
        state.tells += usize::from(is_tell);
        Ok(Permit { flights: self.clone(), id, is_tell, began: Instant::now() })
    }

    /// The figures of a status.
    pub fn status(&self) -> PortStatus {
        let state = lock(&self.state);
        let ms = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
        let questions = [
            ("replied", state.replied),
            ("rejected", state.rejected),
            ("silent", state.silent),
            ("repeated", state.repeated),
            ("full", state.full),
        ];
        PortStatus {
            in_flight: state.ids.len() as u64,
            questions: questions.map(|(outcome, count)| (outcome.into(), count)).into(),
            slowest_ms: ms(state.slowest),
            waited_ms: ms(state.waited),
            ..PortStatus::default()
        }
    }
}

impl Permit {
    /// Counts what came of the question; `None` is silence.
    pub fn count(&self, verdict: Option<&Verdict>) {
        let mut state = lock(&self.flights.state);
        match verdict {
            Some(Ok(_)) => state.replied += 1,
            Some(Err(_)) => state.rejected += 1,
            None => state.silent += 1,
        }
        if verdict.is_some() {
            let took = self.began.elapsed();
            state.slowest = state.slowest.max(took);
            state.waited += took;
        }
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        let mut state = lock(&self.flights.state);
        state.ids.remove(&self.id);
        state.tells -= usize::from(self.is_tell);
    }
}

fn lock(state: &Mutex<State>) -> MutexGuard<'_, State> {
    state.lock().unwrap_or_else(PoisonError::into_inner)
}
