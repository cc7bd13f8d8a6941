//! Decides which findings of the tasks are reported to the owner: each change once, and nothing
//! after a newer one.
//!
//! Pure: findings in, messages out. The document is known at a revision of the whole store, and a
//! finding of an older moment, however late it comes, changes nothing.

use std::sync::Arc;

use bytes::Bytes;
use tokio::sync::Notify;

use super::{CasOutcome, Current, ReadOutcome, Stored, Told};

/// What a task found out.
#[derive(Debug)]
pub(super) enum Finding {
    /// A linearizable read, by the poll: the store answers.
    Polled(Current),
    /// The same, by the watch before it begins.
    Begun(Current),
    /// Changes of the document, as the watch hears of them.
    Changed(Vec<Current>),
    /// An answer to a read.
    Read { ask: u64, read: Option<Current> },
    /// An answer to a compare-and-set; `Lost` and `Written` say what the document is.
    Cas { ask: u64, outcome: CasOutcome, bytes: Bytes },
    /// The poll had no answer from any endpoint.
    Away { why: String },
}

/// ```text
/// Unknown ──Away──► Away ◄──Away── Back
///    └─────Polled────┴──Polled──────►┘   (each arrow is told)
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Health {
    Unknown,
    Away,
    Back,
}

#[derive(Debug)]
pub(super) struct Reporter {
    /// Notified when the watch missed something that the poll found, and did not tell it by the
    /// next poll.
    is_lagging: Arc<Notify>,
    health: Health,
    /// The newest that is known, which is told already. `None` until something is.
    document: Option<Current>,
    /// A poll told what the watch had not.
    is_watch_behind: bool,
}

impl Reporter {
    pub(super) fn new(is_lagging: Arc<Notify>) -> Self {
        Self { is_lagging, health: Health::Unknown, document: None, is_watch_behind: false }
    }

    pub(super) fn take(&mut self, finding: Finding) -> Vec<Told> {
        let mut told = Vec::new();
        match finding {
            Finding::Polled(current) => {
                self.note_health(Health::Back, String::new(), &mut told);
                let before = told.len();
                self.note(current, &mut told);
                if self.is_watch_behind {
                    self.is_lagging.notify_one();
                }
                self.is_watch_behind = !self.is_watch_behind && told.len() > before;
            }
            Finding::Begun(current) => {
                self.is_watch_behind = false;
                self.note(current, &mut told);
            }
            Finding::Changed(changes) => {
                self.is_watch_behind = false;
                for current in changes {
                    self.note(current, &mut told);
                }
            }
            Finding::Read { ask, read } => {
                let outcome = match read {
                    Some(current) => ReadOutcome::Current(self.note(current, &mut told)),
                    None => ReadOutcome::Away,
                };
                told.push(Told::ReadAnswer { ask, outcome });
            }
            Finding::Cas { ask, outcome, bytes } => {
                let outcome = self.note_cas(outcome, bytes, &mut told);
                told.push(Told::CasAnswer { ask, outcome });
            }
            Finding::Away { why } => self.note_health(Health::Away, why, &mut told),
        }
        told
    }

    fn note_health(&mut self, health: Health, why: String, told: &mut Vec<Told>) {
        if self.health == health {
            return;
        }
        self.health = health;
        if health == Health::Back {
            tracing::info!("the coordination store answers");
            told.push(Told::Back);
        } else {
            tracing::warn!(%why, "the coordination store is away");
            told.push(Told::Away { why });
        }
    }

    fn note_cas(&mut self, outcome: CasOutcome, bytes: Bytes, told: &mut Vec<Told>) -> CasOutcome {
        match outcome {
            CasOutcome::Written { revision } => {
                let stored = Some(Stored { revision, bytes });
                self.note(Current { store_revision: revision, stored }, told);
                CasOutcome::Written { revision }
            }
            CasOutcome::Lost(current) => CasOutcome::Lost(self.note(current, told)),
            CasOutcome::Away { may_have_happened } => CasOutcome::Away { may_have_happened },
        }
    }

    /// Takes `current` if it is newer, tells it if it differs, and gives the newest that is known.
    fn note(&mut self, current: Current, told: &mut Vec<Told>) -> Current {
        match &mut self.document {
            Some(known) if known.store_revision >= current.store_revision => known.clone(),
            Some(known) if known.stored == current.stored => {
                known.store_revision = current.store_revision;
                current
            }
            Some(_) | None => {
                self.document = Some(current.clone());
                told.push(Told::Document(current.clone()));
                current
            }
        }
    }
}

#[cfg(test)]
mod tests;
