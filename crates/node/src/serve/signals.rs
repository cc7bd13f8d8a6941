//! The signals of a process. SIGTERM and SIGINT end it; the others never do.

use std::io;

use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::mpsc;

/// A signal that ends the process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Ending {
    /// A service manager or `kill` sends it.
    Terminate,
    /// Ctrl-C sends it. Who presses that does not want to wait for calls.
    Interrupt,
}

impl Ending {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Terminate => "SIGTERM",
            Self::Interrupt => "SIGINT",
        }
    }
}

/// Keeps SIGHUP, SIGUSR1 and SIGUSR2 from ending the process, from now on.
/// [`serve()`](super::serve)
/// does that too, but a large configuration takes a while to read before it.
///
/// # Errors
/// When the process has no file descriptors left.
pub fn survive_signals() -> io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
    let _within = runtime.enter();
    // A handler of tokio stays for the life of the process.
    HARMLESS.into_iter().try_for_each(|(kind, _)| signal(kind).map(drop))
}

/// A terminal that closes sends the first, and scripts that rotate logs send any of them.
const HARMLESS: [(SignalKind, &str); 3] = [
    (SignalKind::hangup(), "SIGHUP"),
    (SignalKind::user_defined1(), "SIGUSR1"),
    (SignalKind::user_defined2(), "SIGUSR2"),
];

/// Listens in tasks of its own, so that an owner that never waits still finds the signals.
pub(super) fn listen() -> io::Result<mpsc::Receiver<Ending>> {
    // The second one ends the process at once, so a third one need not be kept.
    let (sender, endings) = mpsc::channel(2);
    for (kind, ending) in
        [(SignalKind::terminate(), Ending::Terminate), (SignalKind::interrupt(), Ending::Interrupt)]
    {
        let (mut signals, sender) = (signal(kind)?, sender.clone());
        tokio::spawn(async move {
            while signals.recv().await.is_some() && sender.send(ending).await.is_ok() {}
        });
    }
    for (kind, name) in HARMLESS {
        let mut signals = signal(kind)?;
        tokio::spawn(async move {
            while signals.recv().await.is_some() {
                tracing::info!(
                    signal = %name,
                    "the configuration and users are read again now, and certificates and \
                     passwords before their next use"
                );
                node_base::files::reread::order();
            }
        });
    }
    Ok(endings)
}
