//! A whole server with an author's own applications in it.

use std::fmt;
use std::process::ExitCode;
use std::sync::Arc;

use interface::Application;
use node_config::sections::applications::Compiled;

use crate::command_line;

/// Begins a program that has all commands of `rehome`, and no application of its own yet.
pub fn program() -> Program {
    Program { compiled: Compiled::default() }
}

/// A server that is being put together; see [`program()`].
#[must_use = "a program does nothing until `run` is called"]
pub struct Program {
    compiled: Compiled,
}

impl Program {
    /// Adds an application, which is made from `[application.NAME]` by `serve` and by `check`.
    ///
    /// A new request passes the applications in the order in which they were added, unless
    /// `applications.order` gives another one.
    pub fn with<A: Application>(mut self) -> Self {
        self.compiled.add::<A>();
        self
    }

    /// Adds an application that is written on [`servlet`].
    ///
    /// A request that has passed all other applications goes to the servlet whose `session_key`
    /// names its call, or else to the first servlet, which takes the place of `[b2bua]`.
    pub fn with_servlet(mut self, servlet: impl servlet::Application + 'static) -> Self {
        self.compiled.add_servlet(Arc::new(servlet));
        self
    }

    /// Adds an event package, in place of any other one with its name. `[notifier]` serves it, and
    /// so can an application that takes SUBSCRIBE.
    pub fn with_package(mut self, package: impl interface::Package) -> Self {
        self.compiled.add_package(Arc::new(package));
        self
    }

    /// Reads the command line and does what it says. Call it from a plain `main`, not within an
    /// async runtime: it makes its own.
    ///
    /// `serve` logs to the standard error stream as `RUST_LOG` says, unless a global subscriber of
    /// [`tracing`] has been set.
    #[must_use = "return it from `main`, so that a failure is seen"]
    pub fn run(self) -> ExitCode {
        command_line::run(&self.compiled)
    }
}

impl fmt::Debug for Program {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Program").field(&self.compiled.names().collect::<Vec<_>>()).finish()
    }
}
