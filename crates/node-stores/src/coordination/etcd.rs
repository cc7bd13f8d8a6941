//! The store in etcd, through its JSON gateway (`/v3/...`, etcd 3.4 and newer), so that the build
//! needs no `protoc`. An endpoint with `https://` is spoken to inside TLS.
//!
//! Three tasks: `answer` for the owner's orders, `poll` reads the document again and again, `watch`
//! hears of changes at once. The last two begin again by themselves, with a pause of 50 ms that
//! doubles up to 1 s.

mod client;
mod http;
mod json;

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Notify, mpsc};
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::reporter::Finding;
use super::{CasOutcome, Command, EtcdSetting};
use client::Client;
use http::Failure;

const BACK_OFF_MIN: Duration = Duration::from_millis(50);
const BACK_OFF_MAX: Duration = Duration::from_secs(1);

/// Starts the tasks. The watch begins anew whenever it is notified that it misses changes.
pub(super) fn start(
    tasks: &mut JoinSet<()>,
    setting: EtcdSetting,
    inbox: mpsc::Receiver<Command>,
    findings: mpsc::Sender<Finding>,
) -> Arc<Notify> {
    let is_lagging = Arc::new(Notify::new());
    let every = setting.timeout;
    let client = Client::new(setting);
    tasks.spawn(answer(client.clone(), inbox, findings.clone()));
    tasks.spawn(poll(client.clone(), every, findings.clone()));
    tasks.spawn(watch(client, Arc::clone(&is_lagging), findings));
    is_lagging
}

/// The pause before the next try.
struct BackOff(Duration);

impl BackOff {
    fn new() -> Self {
        Self(BACK_OFF_MIN)
    }

    async fn pause(&mut self) {
        tokio::time::sleep(self.0).await;
        self.0 = (self.0 * 2).min(BACK_OFF_MAX);
    }
}

/// One order after the other, in the order in which they were given.
async fn answer(
    client: Client,
    mut inbox: mpsc::Receiver<Command>,
    findings: mpsc::Sender<Finding>,
) {
    while let Some(order) = inbox.recv().await {
        let finding = match order {
            Command::Read { ask } => {
                let read = client.document().await;
                note_failure("read", read.as_ref().err());
                Finding::Read { ask, read: read.ok() }
            }
            Command::CompareAndSet { ask, expected, bytes } => {
                let outcome = client.compare_and_set(expected, &bytes).await;
                note_failure("written", outcome.as_ref().err());
                let outcome = outcome.unwrap_or_else(|failure| CasOutcome::Away {
                    may_have_happened: failure.may_have_happened(),
                });
                Finding::Cas { ask, outcome, bytes }
            }
        };
        if findings.send(finding).await.is_err() {
            return;
        }
    }
}

fn note_failure(what: &str, failure: Option<&Failure>) {
    if let Some(failure) = failure {
        tracing::warn!(%failure, "the coordination document cannot be {what}");
    }
}

/// Reads the document again and again.
async fn poll(client: Client, every: Duration, findings: mpsc::Sender<Finding>) {
    let mut back_off = BackOff::new();
    loop {
        match client.document().await {
            Ok(document) => {
                back_off = BackOff::new();
                if findings.send(Finding::Polled(document)).await.is_err() {
                    return;
                }
                tokio::time::sleep(every).await;
            }
            Err(failure) => {
                if findings.send(Finding::Away { why: failure.to_string() }).await.is_err() {
                    return;
                }
                back_off.pause().await;
            }
        }
    }
}

/// Watches for ever.
async fn watch(client: Client, is_lagging: Arc<Notify>, findings: mpsc::Sender<Finding>) {
    let mut back_off = BackOff::new();
    loop {
        let began_at = Instant::now();
        match watch_once(&client, &is_lagging, &findings).await {
            Ok(Gone) => return,
            Err(failure) => tracing::debug!(%failure, "the coordination store is watched anew"),
        }
        if began_at.elapsed() > BACK_OFF_MAX {
            back_off = BackOff::new();
        }
        back_off.pause().await;
    }
}

/// The owner is.
struct Gone;

/// Reads the document and hears of what follows, until the watch breaks. What was compacted away
/// before the watch began is in the read.
async fn watch_once(
    client: &Client,
    is_lagging: &Notify,
    findings: &mpsc::Sender<Finding>,
) -> Result<Gone, Failure> {
    let document = client.document().await?;
    let from = document.store_revision + 1;
    let mut watching = client.watch(from).await?;
    if findings.send(Finding::Begun(document)).await.is_err() {
        return Ok(Gone);
    }
    loop {
        let changes = tokio::select! {
            changes = watching.next() => changes?,
            () = is_lagging.notified() => {
                client.prefer_another();
                return Err(Failure::Unanswered("the watch missed a change".into()));
            }
        };
        if !changes.is_empty() && findings.send(Finding::Changed(changes)).await.is_err() {
            return Ok(Gone);
        }
    }
}

#[cfg(test)]
mod tests;
