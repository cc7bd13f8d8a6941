//! The durable queue of batches from other sites, at the site that receives them.
//!
//! A batch is acknowledged to its sender when the queue has stored it durably. Then the batch
//! survives a `kill -9`, and a power failure as far as the disk of the queue does. The queue
//! decides nothing: the gate decides where each batch goes and when it is removed.
//!
//! ```text
//! open ─► Loaded: what is held, once, before anything else is answered
//!         Found: what another process appended since, on a server that several reach
//! Append ─► Appended or Refused, one of them, once
//! Remove, SetAside ─► carried out as soon as the queue can; no answer
//! ```
//!
//! The owner never waits here. When the server or the disk of the queue is away, the owner gets
//! `Away`. Appends are refused then, and removals are kept until the queue is `Back`. At the start,
//! `Loaded` comes late in that case, and the process serves without the queue. `Damaged` means that
//! the queue read something else than it had written; it comes after `Loaded`.

mod nats;
mod sqlite;

use std::io;
use std::path::PathBuf;

use node_config::Config;
use site_gate::QueuedBatch;
use tokio::sync::mpsc;
use vocab::SiteId;

pub use nats::log_in;

/// What the gate wants of the queue.
#[derive(Debug)]
pub enum Command {
    /// Stores a batch durably.
    Append(QueuedBatch),
    /// Of a row that was loaded or appended, as is the next one.
    Remove(u64),
    /// Moves the batch of this row out of the queue, and keeps it.
    SetAside(u64),
}

/// What the queue says.
#[derive(Debug, PartialEq, Eq)]
pub enum Answer {
    /// All that is held, in its order. Rows that were appended in this life of the process are
    /// above these.
    Loaded(Vec<QueuedBatch>),
    /// The same of what another process has appended since, and was told to be held: one that kept
    /// the site's gate before this one and had not heard that it does no more.
    Found(Vec<QueuedBatch>),
    /// The batch of this row is durable.
    Appended(u64),
    /// It is not held, or will not be for long: the sender has it, and sends it again.
    Refused(u64),
    /// The queue cannot be used since now, or for another reason than was told before.
    Away {
        /// The error, for the log.
        why: String,
    },
    /// The queue works again.
    Back,
    /// What was found to be damaged, and is replaced by what is known to be good.
    Damaged(Damage),
    /// Another life of the server answers than before: the one before may have held less on its
    /// disk than it had acknowledged.
    Restarted,
}

/// A file that is not, or may not be, what was written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Damage {
    /// What was found.
    pub why: String,
    /// Batches that are gone; `None` when that cannot be told.
    pub lost: Option<u64>,
    /// Where the file is kept.
    pub kept: Option<PathBuf>,
}

/// An answer, and which opening of the queue it is of. Who keeps the site's gate again opens the
/// queue again, and gives its rows again: an answer of before is none of the rows of now.
#[derive(Debug, PartialEq, Eq)]
pub struct Told {
    /// Which opening of the queue speaks.
    pub opening: u64,
    /// What it says.
    pub answer: Answer,
}

/// Which queue, and its bounds.
#[derive(Clone, Debug)]
pub struct Settings {
    pub(crate) site: SiteId,
    pub(crate) place: Location,
    /// Payload bytes and batches that the gate lets be held; the gate sees to it. A server has
    /// them too, as others may write to it.
    pub(crate) bytes_max: usize,
    pub(crate) batches_max: usize,
}

/// Where the batches are.
#[derive(Clone, Debug)]
pub(crate) enum Location {
    /// A file of this process alone.
    Sqlite(PathBuf),
    /// Streams on a server.
    Nats(Box<nats::Server>),
}

impl Settings {
    /// What the configuration says; `None` for a process that keeps no calls.
    pub fn of(config: &Config) -> Option<Self> {
        let data_dir = config.site.data_dir.as_ref().filter(|_| config.role.has_tier())?;
        let place = match &config.queue {
            Some(queue) => Location::Nats(Box::new(nats::Server::of(queue))),
            None => Location::Sqlite(data_dir.join("queue.sqlite")),
        };
        let bounds = node_config::cores::gate(config, 1);
        Some(Self {
            site: node_config::cores::here(config),
            place,
            bytes_max: bounds.inbox_bytes_max,
            batches_max: bounds.inbox_batches_max,
        })
    }

    /// Messages for a log and for what cannot be opened.
    pub fn named(&self) -> String {
        match &self.place {
            Location::Sqlite(file) => format!("the queue {}", file.display()),
            Location::Nats(server) => format!("the queue at {}", server.urls.join(", ")),
        }
    }
}

/// The way to the queue's thread.
#[derive(Debug)]
pub struct Queue(Backend);

/// The bound of either is the gate's: one append and one end for each batch of the inbox. The
/// owner must never wait here, as the thread may be waiting for the owner.
#[derive(Debug)]
enum Backend {
    Sqlite(std::sync::mpsc::Sender<Command>),
    Nats(mpsc::UnboundedSender<Command>),
}

impl Queue {
    /// Opens the queue and starts the thread that uses it. Neither a server nor a disk is waited
    /// for: the queue is `Away` until it is there.
    ///
    /// The thread ends when this is dropped and every append is answered.
    pub fn open<E>(settings: &Settings, opening: u64, answers: mpsc::Sender<E>) -> io::Result<Self>
    where
        E: From<Told> + Send + 'static,
    {
        let answers = Answers { opening, owner: answers };
        Ok(Self(match &settings.place {
            Location::Sqlite(file) => Backend::Sqlite(sqlite::open(file, answers)?),
            Location::Nats(server) => Backend::Nats(nats::open(server, settings, answers)?),
        }))
    }

    /// Hands a command to the backend, and never waits.
    pub fn order(&self, order: Command) {
        let is_sent = match &self.0 {
            Backend::Sqlite(orders) => orders.send(order).is_ok(),
            Backend::Nats(orders) => orders.send(order).is_ok(),
        };
        if !is_sent {
            tracing::error!("the queue's thread is gone; batches of other sites are not taken");
        }
    }
}

/// Where the thread tells its answers.
#[derive(Debug)]
struct Answers<E> {
    opening: u64,
    owner: mpsc::Sender<E>,
}

impl<E: From<Told>> Answers<E> {
    fn told(&self, answer: Answer) -> E {
        Told { opening: self.opening, answer }.into()
    }
}

#[cfg(test)]
mod tests;
