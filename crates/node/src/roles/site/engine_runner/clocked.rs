//! An engine that is told the time of day: before its first input, and once a second while it
//! works.

use std::time::Duration;

use engine::{Engine, Input};
use node_base::clock::wall_time;
use vocab::Instant;

use super::replaced;

const TELL_EVERY: Duration = Duration::from_secs(1);

pub(crate) struct Clocked {
    pub(super) engine: Engine,
    tell_at: Instant,
}

impl Clocked {
    pub(super) fn new(engine: Engine) -> Self {
        Self { engine, tell_at: Instant::default() }
    }

    pub(super) fn handle_input(&mut self, now: Instant, input: Input) {
        if now >= self.tell_at {
            self.tell_at = now + TELL_EVERY;
            self.engine.handle_input(now, Input::Clock(wall_time()));
        }
        let replaced = replaced::applications(&self.engine, &input);
        self.engine.handle_input(now, input);
        replaced::free_apart(replaced);
    }
}
