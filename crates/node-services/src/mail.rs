//! Voicemail by e-mail (decision 65).
//!
//! ```text
//! the feed ─► each engine ─► the outbox, in the storage ─► whoever has the turn ─► SMTP
//! ```
//!
//! Deliberately absent: exactly once. A host that dies between the server's answer and its own
//! mark leaves the mail to be sent again, with the same Message-ID.

mod courier;
mod letter;
mod outbox;
mod session;
mod smtp;

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use admin_api::call_event::CallEvent;
use admin_api::{PortAddress, PortStatus};
use node_base::clock::wall_time;
use node_clients::failure::Failure;
use node_config::Config;
use node_config::sections::mail::Mail;
use node_stores::events::{EventStore, Reader};
use node_stores::objects::Storage;
use tokio::sync::{Notify, mpsc, oneshot};

use crate::lock;
use courier::Courier;
use letter::Letter;
use outbox::Outbox;
pub use smtp::MailError;

/// The kind of the mailer's [`PortStatus`].
pub const KIND: &str = "mail";
/// The address in that status whose trouble is with single mails, and not with the server.
pub const RECIPIENTS: &str = "recipients";

/// A host that was away first gets the marks of the mails that the other one has sent.
const CATCHES_UP: Duration = Duration::from_secs(15);
/// An edge that passes the request for a test on waits a little longer.
const TEST_WITHIN: Duration = Duration::from_secs(6);

/// The mailer of one process.
pub struct Mailer {
    config: Arc<Config>,
    outbox: Outbox,
    has_news: Notify,
    figures: Mutex<Figures>,
}

#[derive(Default)]
struct Figures {
    waiting: u64,
    sent: u64,
    refused: u64,
    failed: u64,
    /// Why no mail leaves.
    trouble: Option<String>,
    /// Why one of the mails that wait was refused.
    refusal: Option<String>,
}

impl Mailer {
    /// Follows the feed from now on; `None` without a storage. `[mail]` may come and go while the
    /// process runs.
    pub fn start(config: &Config, events: &EventStore) -> Result<Option<Arc<Self>>, String> {
        let Some(mailer) = Self::open(config)? else { return Ok(None) };
        let reader = events.reader(KIND, "message_left");
        let (sender, mut batches) = mpsc::channel(1);
        let thread = std::thread::Builder::new().name(KIND.into());
        thread.spawn(move || read_feed(reader, &sender)).map_err(|error| error.to_string())?;
        let taker = mailer.clone();
        tokio::spawn(async move {
            while let Some(Batch { events, stored }) = batches.recv().await {
                for event in &events {
                    taker.take(event).await;
                }
                stored.send(()).ok();
            }
        });
        tokio::spawn(mailer.clone().run());
        Ok(Some(mailer))
    }

    fn open(config: &Config) -> Result<Option<Arc<Self>>, String> {
        let Some(storage) = Storage::of(config)? else { return Ok(None) };
        Ok(Some(Arc::new(Self {
            config: Arc::new(config.clone()),
            outbox: Outbox::new(storage, &node_stores::users::random_password()?),
            has_news: Notify::new(),
            figures: Mutex::default(),
        })))
    }

    fn section(&self) -> Option<Mail> {
        self.config.with_current(|config| config.mail.clone())
    }

    /// Puts the mail for an event into the outbox. It waits for as long as the storage fails.
    async fn take(&self, event: &CallEvent) {
        let Some(letter) = Letter::of(event) else { return };
        // The mark of an older mail may be gone.
        while self.section().is_some() && !letter.is_overdue() {
            let Err(why) = self.outbox.add(&letter).await else {
                return self.has_news.notify_one();
            };
            self.note_trouble(&why);
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    }

    /// Sends what is in the outbox, for as long as the process runs.
    async fn run(self: Arc<Self>) {
        if !self.config.stands_alone() {
            tokio::time::sleep(CATCHES_UP).await;
        }
        let began = Instant::now();
        let mut courier = Courier::new(self.clone());
        loop {
            courier.round(began.elapsed()).await;
            // Two hosts that have given way to each other must not meet again.
            let jitter = Duration::from_millis(u64::from(began.elapsed().subsec_micros() % 500));
            let is_idle = lock(&self.figures).waiting == 0;
            let pause = Duration::from_secs(if is_idle { 30 } else { 1 }) + jitter;
            let _either = tokio::time::timeout(pause, self.has_news.notified()).await;
        }
    }

    fn note_trouble(&self, why: &Failure) {
        let mut figures = lock(&self.figures);
        figures.failed += 1;
        if figures.trouble.replace(why.to_string()).is_none() {
            let why = node_base::log::redaction::text(&why.to_string());
            tracing::warn!(why, "mail cannot be sent now, and waits");
        }
    }

    /// How the mailer does; `None` without `[mail]`.
    pub fn status(&self) -> Option<PortStatus> {
        let server = self.section()?.server;
        let figures = lock(&self.figures);
        let outcomes =
            [("replied", figures.sent), ("rejected", figures.refused), ("silent", figures.failed)];
        let address = |url, trouble| PortAddress { url, trouble, ..PortAddress::default() };
        Some(PortStatus {
            kind: KIND.into(),
            name: "smtp".into(),
            in_flight: figures.waiting,
            questions: outcomes.map(|(outcome, count)| (outcome.into(), count)).into(),
            addresses: vec![
                address(server, figures.trouble.clone()),
                address(RECIPIENTS.into(), figures.refusal.clone()),
            ],
            ..PortStatus::default()
        })
    }
}

/// Events of the feed, and who waits until the outbox has their mails.
struct Batch {
    events: Vec<CallEvent>,
    stored: oneshot::Sender<()>,
}

/// The place in the feed moves on only behind the mails that are in the outbox.
fn read_feed(mut reader: Reader, batches: &mpsc::Sender<Batch>) {
    while !batches.is_closed() {
        // A store that fails has an alarm of its own.
        let Ok(events) = reader.next(Duration::from_secs(60)) else {
            std::thread::sleep(Duration::from_secs(1));
            continue;
        };
        let (stored, wait) = oneshot::channel();
        if batches.blocking_send(Batch { events, stored }).is_ok() && wait.blocking_recv().is_ok() {
            let _read_again_after_a_restart = reader.commit();
        }
    }
}

/// Sends a test mail at once, and returns what the server has answered.
pub async fn send_test(mail: Mail, to: String) -> Result<String, MailError> {
    let sent = smtp::send(mail, move |mail| letter::test(mail, &to, wall_time().0));
    let late = |_| Err(MailError::Server(Failure::late(TEST_WITHIN).to_string()));
    tokio::time::timeout(TEST_WITHIN, sent).await.unwrap_or_else(late)
}

#[cfg(test)]
mod tests;
