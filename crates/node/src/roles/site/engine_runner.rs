//! Where the engines of a process run: one in the owner's turn, or each on a thread of its own.
//! That is so with `limits.threads` (decision 53), and with code of an author, which may block
//! (decision 24).

mod clocked;
mod mailbox;
mod replaced;
mod threaded;

use std::io;
use std::ops::AddAssign;
use std::sync::Arc;
use std::time::Duration;

use engine::{Engine, Input, Output, Refusals, Stats};
use host::{EngineCore as _, Pool};
use interface::host::{Deployed, Runs};
use node_base::clock::Clock;
use tokio::sync::Notify;
use vocab::Instant;

use crate::roles::site::callbacks::Callbacks;
use clocked::Clocked;
use threaded::Apart;

/// For how long a callback may run, unless configured.
const CALLBACK_MAX: Duration = Duration::from_secs(10);

/// An engine, which is driven in the same way wherever it runs.
pub(crate) enum EngineCore {
    Inline(Box<Clocked>),
    /// With what its threads wake the owner by.
    Apart(Box<Pool<Apart>>, Arc<Notify>),
}

fn has_authors_code(setting: &call::Setting) -> bool {
    let is_built_in = |name: &str| name == "redirect" || name.starts_with("rehome.");
    let is_authors = |it: &Deployed| matches!(it.runs, Runs::Here(_)) && !is_built_in(&it.name);
    !setting.servlets.is_empty() || setting.chain.iter().chain(&setting.retired).any(is_authors)
}

impl EngineCore {
    pub(crate) fn start(
        clock: Clock,
        mut config: engine::Config,
        callbacks: &Callbacks,
        callback_max: Option<Duration>,
        engine_threads: usize,
    ) -> io::Result<Self> {
        if engine_threads > 0 || has_authors_code(&config.setting) {
            let limit = callback_max.unwrap_or(CALLBACK_MAX);
            let owner = Arc::default();
            let start = |config| Apart::start(clock, config, (callbacks, limit), &owner);
            return Ok(Self::Apart(Box::new(Pool::new(&config, engine_threads, start)?), owner));
        }
        let watch = callbacks.stopwatch();
        config.setting.update(|it| it.watch = Some(watch.clone()));
        Ok(Self::Inline(Box::new(Clocked::new(Engine::new(config)))))
    }

    pub(crate) fn handle_input(&mut self, now: Instant, input: Input) {
        match self {
            Self::Inline(clocked) => clocked.handle_input(now, input),
            Self::Apart(pool, _) => pool.handle_input(now, input),
        }
    }

    pub(crate) fn poll_output(&mut self) -> Output {
        match self {
            Self::Inline(clocked) => clocked.engine.poll_output(),
            Self::Apart(pool, _) => pool.poll_output(),
        }
    }

    /// The owner's turn is over: a thread begins with what it was given.
    pub(crate) fn flush(&self) {
        if let Self::Apart(pool, _) = self {
            pool.iter().for_each(|apart| apart.mailbox().wake_engine());
        }
    }

    /// Whether a thread has left outputs, which [`Input::Wake`] fetches.
    pub(crate) fn has_outputs(&self) -> bool {
        matches!(self, Self::Apart(pool, _) if pool.has_outputs())
    }

    /// Completes when that may be so.
    pub(crate) async fn ready(&self) {
        match self {
            Self::Inline(_) => std::future::pending().await,
            Self::Apart(_, owner) => owner.notified().await,
        }
    }

    pub(crate) fn stats(&self) -> Stats {
        match self {
            Self::Inline(clocked) => clocked.engine.stats(),
            Self::Apart(pool, _) => sum(pool.iter().map(Apart::stats)),
        }
    }

    pub(crate) fn refusals(&self) -> Refusals {
        match self {
            Self::Inline(clocked) => clocked.engine.refusals().clone(),
            Self::Apart(pool, _) => sum(pool.iter().map(|apart| apart.mailbox().counters().1)),
        }
    }
}

fn sum<T: AddAssign + Default>(parts: impl Iterator<Item = T>) -> T {
    let mut sum = T::default();
    parts.for_each(|part| sum += part);
    sum
}
