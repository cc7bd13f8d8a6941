//! The stores of a state process: its queue, its database and the coordination store. This module
//! carries out what the host orders, and translates their answers.

use std::io;

use host::{QueueNews, QueueOrder};
use node_stores::database::Database;
use node_stores::queue::{Command, Queue};
use tokio::sync::mpsc;

use super::coordination::Store;
use crate::event::Event;

pub(crate) struct Stores {
    /// Of a site of several processes: while this one keeps the gate.
    queue: Option<Queue>,
    settings: node_stores::queue::Settings,
    answers: mpsc::Sender<Event>,
    /// Why the queue could not be opened.
    pub(super) not_opened: Option<io::Error>,
    /// Why the queue cannot be used, while it cannot.
    pub(crate) queue_away: Option<String>,
    pub(crate) queue_damage: QueueDamage,
    /// Where calls go that are steady for long.
    pub(crate) database: Option<Database>,
    /// Where the replica saves its lasting records.
    pub(crate) lasting: Option<node_stores::lasting::LastingFile>,
    /// Of a state process among several.
    pub(crate) coordination: Option<Store>,
}

/// What of the queue was found to be damaged since the process started.
#[derive(Debug, Default)]
pub(crate) struct QueueDamage {
    pub(crate) times: u64,
    /// Batches that are known to be gone.
    pub(crate) lost: u64,
    /// The last time, in words.
    pub(crate) last: Option<String>,
}

impl QueueDamage {
    fn note(&mut self, damage: node_stores::queue::Damage) {
        let node_stores::queue::Damage { why, lost, kept } = damage;
        self.times += 1;
        self.lost += lost.unwrap_or(0);
        let lost = match lost {
            Some(0) => "nothing is lost".to_owned(),
            Some(lost) => format!("{lost} batches are lost"),
            None => "batches may be lost".to_owned(),
        };
        let kept = kept.map(|kept| format!("; it is kept as {}", kept.display()));
        self.last = Some(format!("{why}: {lost}{}", kept.unwrap_or_default()));
    }
}

impl Stores {
    pub(crate) fn new(
        settings: node_stores::queue::Settings,
        answers: mpsc::Sender<Event>,
    ) -> Self {
        Self {
            queue: None,
            settings,
            answers,
            not_opened: None,
            queue_away: None,
            queue_damage: QueueDamage::default(),
            database: None,
            lasting: None,
            coordination: None,
        }
    }

    /// Whether the coordination store does not answer.
    pub(crate) fn is_store_away(&self) -> bool {
        self.coordination.as_ref().is_some_and(Store::is_away)
    }

    pub(super) fn order_queue(&mut self, order: QueueOrder) {
        let order = match order {
            QueueOrder::Open { opening } => return self.open_queue(opening),
            QueueOrder::Close => return (self.queue, self.queue_away) = (None, None),
            QueueOrder::Append(batch) => Command::Append(batch),
            QueueOrder::Remove(row) => Command::Remove(row),
            QueueOrder::SetAside(row) => Command::SetAside(row),
        };
        if let Some(queue) = &self.queue {
            queue.order(order);
        }
    }

    fn open_queue(&mut self, opening: u64) {
        match Queue::open(&self.settings, opening, self.answers.clone()) {
            Ok(queue) => self.queue = Some(queue),
            Err(error) => {
                let error = io::Error::other(format!("{}: {error}", self.settings.named()));
                // A process that is alone does not start, and says why.
                if self.coordination.is_some() {
                    tracing::error!(%error, "the queue cannot be opened");
                } else {
                    self.not_opened = Some(error);
                }
            }
        }
    }

    /// What the host hears of an answer of the queue that it uses.
    pub(super) fn take_queue(&mut self, answer: node_stores::queue::Answer) -> Option<QueueNews> {
        match answer {
            node_stores::queue::Answer::Loaded(held) | node_stores::queue::Answer::Found(held) => {
                return Some(QueueNews::Loaded(held));
            }
            node_stores::queue::Answer::Appended(row) => return Some(QueueNews::Appended(row)),
            node_stores::queue::Answer::Refused(row) => return Some(QueueNews::Refused(row)),
            node_stores::queue::Answer::Away { why } => self.queue_away = Some(why),
            node_stores::queue::Answer::Back => self.queue_away = None,
            node_stores::queue::Answer::Damaged(damage) => {
                self.queue_damage.note(damage);
                return Some(QueueNews::MayHaveLost);
            }
            node_stores::queue::Answer::Restarted => return Some(QueueNews::MayHaveLost),
        }
        None
    }
}
