//! The coordination store of a site's state tier: one document in etcd.
//!
//! The document is opaque bytes under one key; it changes by compare-and-set on its revision alone.
//! This module only carries the document: what it says, and who is in a view, is decided by the
//! replicas.
//!
//! ```text
//! owner ── Command ──► answer ──┐
//!                    poll ────┼── Finding ──► teller ── Told ──► owner
//!                    watch ───┘
//! ```
//!
//! Every [`Told`] goes through one task, so that no document is reported after a newer one. The
//! watch makes changes known fast. The poll, a linearizable read of everything after each timeout,
//! makes them certain: it finds what the watch missed, and notices that the store is away.

mod etcd;
mod reporter;

use std::path::PathBuf;
use std::time::Duration;

use bytes::Bytes;
use node_config::Config;
use node_config::secrets::Secret;
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use reporter::{Finding, Reporter};

/// Orders that may wait. An owner has one of each sort under way, so that more are a mistake.
const ORDERS_MAX: usize = 64;
/// Findings that may wait for the owner to listen; the watch and the poll stop at it.
const FINDINGS_MAX: usize = 64;

/// What the owner wants of the store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Command {
    /// Reads the document, linearizably. `ask` comes back with the answer.
    Read {
        /// Names this command.
        ask: u64,
    },
    /// Writes `bytes` if the document's revision is `expected`; 0 stands for "there is none".
    CompareAndSet {
        /// Names this command.
        ask: u64,
        /// The revision that was read.
        expected: u64,
        /// The new document.
        bytes: Bytes,
    },
}

/// What the store says. An answer comes after the document that it knows of.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Told {
    /// The document changed, by whomever; the first one is told at the start, whether or not there
    /// is one.
    /// Versions between two that are told may be left out; none comes after a newer one.
    Document(Current),
    /// Answers [`Command::Read`].
    ReadAnswer {
        /// The command's number.
        ask: u64,
        /// What was read.
        outcome: ReadOutcome,
    },
    /// Answers [`Command::CompareAndSet`].
    CasAnswer {
        /// The command's number.
        ask: u64,
        /// Whether it was written.
        outcome: CasOutcome,
    },
    /// The store stopped answering, or did not from the start. Told once, until `Back`.
    Away {
        /// The error, for the log.
        why: String,
    },
    /// The store answers. Told once, until `Away`.
    Back,
}

/// The document at a moment of the store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Current {
    /// The revision of the whole store at which the document was so. It never falls.
    pub store_revision: u64,
    /// Absent until somebody writes it.
    pub stored: Option<Stored>,
}

/// A document.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stored {
    /// The revision of the store that this document was written at.
    pub revision: u64,
    /// The document.
    pub bytes: Bytes,
}

/// What became of a read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReadOutcome {
    /// At least as new as the document was when the read was ordered.
    Current(Current),
    /// No endpoint answered in time.
    Away,
}

/// What became of a compare-and-set.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CasOutcome {
    /// The document is ours, at this revision.
    Written {
        /// The new revision.
        revision: u64,
    },
    /// The document had another revision: nothing was written.
    Lost(Current),
    /// No answer. With `may_have_happened` it may be written, even after this is told: a later
    /// document or read says whether.
    Away {
        /// The write may have reached the store.
        may_have_happened: bool,
    },
}

/// How etcd is reached.
#[derive(Clone, Debug)]
pub struct EtcdSetting {
    /// `http://host:port` or `https://host:port`, tried in turn.
    pub endpoints: Vec<String>,
    /// The document's key is `<prefix>/map`.
    pub prefix: String,
    /// For one request to one endpoint, connecting included.
    pub timeout: Duration,
    /// User and password.
    pub credentials: Option<(String, Secret)>,
    /// Where the password is read again before each log-in.
    pub password_file: Option<PathBuf>,
}

impl EtcdSetting {
    /// What `[coordination]` says; `None` without that section.
    pub fn of(config: &Config) -> Option<Self> {
        let section = config.coordination.as_ref()?;
        Some(Self {
            endpoints: section.endpoints.clone(),
            prefix: section.prefix_of(config.site.id),
            timeout: Duration::from_millis(section.timeout_ms),
            credentials: section.user.clone().zip(section.password.clone()),
            password_file: section.password_file.clone(),
        })
    }
}

/// The way to the store.
#[derive(Debug)]
pub struct Coordination {
    orders: mpsc::Sender<Command>,
    /// Ends with this.
    _tasks: JoinSet<()>,
}

impl Coordination {
    /// Starts to watch. What the store says goes to `events`; while that is full, nothing more is
    /// read.
    pub fn start<E: From<Told> + Send + 'static>(
        setting: EtcdSetting,
        events: mpsc::Sender<E>,
    ) -> Self {
        let (orders, inbox) = mpsc::channel(ORDERS_MAX);
        let (findings, found) = mpsc::channel(FINDINGS_MAX);
        let mut tasks = JoinSet::new();
        let is_lagging = etcd::start(&mut tasks, setting, inbox, findings);
        tasks.spawn(tell(Reporter::new(is_lagging), found, events));
        Self { orders, _tasks: tasks }
    }

    /// Gives an order; gives it back when too many wait. It is answered unless this is dropped.
    pub fn order(&self, order: Command) -> Result<(), Command> {
        self.orders.try_send(order).map_err(|error| match error {
            mpsc::error::TrySendError::Full(order) | mpsc::error::TrySendError::Closed(order) => {
                order
            }
        })
    }
}

async fn tell<E: From<Told>>(
    mut teller: Reporter,
    mut found: mpsc::Receiver<Finding>,
    events: mpsc::Sender<E>,
) {
    while let Some(finding) = found.recv().await {
        for told in teller.take(finding) {
            if events.send(told.into()).await.is_err() {
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests;
