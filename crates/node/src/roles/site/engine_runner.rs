//! Where the engine of a process runs: in the owner's turn, or on a thread of its own if it calls
//! code of an author, which may block (`docs/decisions/0024-an-engine-that-can-be-left-behind.md`).

mod clocked;
mod mailbox;
mod threaded;

use std::io;
use std::time::Duration;

use engine::{Engine, Input, Output, Refusals, Stats};
use interface::host::{Deployed, Runs};
use node_base::clock::Clock;
use vocab::Instant;

use crate::roles::site::callbacks::Callbacks;
use clocked::Clocked;
use threaded::Apart;

/// For how long a callback may run, unless configured.
const CALLBACK_MAX: Duration = Duration::from_secs(10);

/// An engine, which is driven in the same way wherever it runs.
pub(crate) enum EngineCore {
    Inline(Box<Clocked>),
    Apart(Box<Apart>),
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
    ) -> io::Result<Self> {
        if has_authors_code(&config.setting) {
            let limit = callback_max.unwrap_or(CALLBACK_MAX);
            return Ok(Self::Apart(Box::new(Apart::start(clock, config, callbacks, limit)?)));
        }
        let watch = callbacks.stopwatch();
        config.setting.update(|it| it.watch = Some(watch.clone()));
        Ok(Self::Inline(Box::new(Clocked::new(Engine::new(config)))))
    }

    pub(crate) fn handle_input(&mut self, now: Instant, input: Input) {
        match self {
            Self::Inline(clocked) => clocked.handle_input(now, input),
            Self::Apart(apart) => apart.handle_input(now, input),
        }
    }

    pub(crate) fn poll_output(&mut self) -> Output {
        match self {
            Self::Inline(clocked) => clocked.engine.poll_output(),
            Self::Apart(apart) => apart.poll_output(),
        }
    }

    /// The owner's turn is over: a thread begins with what it was given.
    pub(crate) fn flush(&self) {
        if let Self::Apart(apart) = self {
            apart.mailbox().wake_engine();
        }
    }

    /// Whether a thread has left outputs, which [`Input::Wake`] fetches.
    pub(crate) fn has_outputs(&self) -> bool {
        matches!(self, Self::Apart(apart) if apart.mailbox().has_outputs())
    }

    /// Completes when that may be so.
    pub(crate) async fn ready(&self) {
        match self {
            Self::Inline(_) => std::future::pending().await,
            Self::Apart(apart) => apart.mailbox().ready().await,
        }
    }

    pub(crate) fn stats(&self) -> Stats {
        match self {
            Self::Inline(clocked) => clocked.engine.stats(),
            Self::Apart(apart) => apart.stats(),
        }
    }

    pub(crate) fn refusals(&self) -> Refusals {
        match self {
            Self::Inline(clocked) => clocked.engine.refusals().clone(),
            Self::Apart(apart) => apart.mailbox().counters().1,
        }
    }
}
