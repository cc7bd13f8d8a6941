//! The way from a task that has asked a server back to the main loop.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use futures_util::{FutureExt as _, TryFutureExt as _};
use tokio::sync::mpsc;

/// What services and media report to the engine.
pub enum Report {
    /// A question was answered.
    Replied {
        /// The call that has asked.
        key: vocab::CallKey,
        /// The answer.
        replied: call::Replied,
    },
    /// Something has happened to what the calls with this label depend on.
    Nudge(vocab::Label),
}

/// The sending end of the main loop's channel, whose other events are unknown here.
#[derive(Clone)]
pub struct Reports(Arc<dyn Sink>);

/// The main loop has ended.
#[derive(Debug)]
pub struct Ended;

trait Sink: Send + Sync {
    fn report(&self, report: Report) -> BoxFuture<'_, Result<(), Ended>>;
    fn has_ended(&self) -> bool;
}

impl<E: From<Report> + Send> Sink for mpsc::Sender<E> {
    fn report(&self, report: Report) -> BoxFuture<'_, Result<(), Ended>> {
        self.send(report.into()).map_err(|_| Ended).boxed()
    }

    fn has_ended(&self) -> bool {
        self.is_closed()
    }
}

impl Reports {
    /// Reports go into `events`.
    pub fn to<E: From<Report> + Send + 'static>(events: mpsc::Sender<E>) -> Self {
        Self(Arc::new(events))
    }

    /// Waits for room in the channel. It fails only while the process ends.
    pub async fn send(&self, report: Report) -> Result<(), Ended> {
        self.0.report(report).await
    }

    /// Whether the main loop has ended.
    pub fn is_closed(&self) -> bool {
        self.0.has_ended()
    }
}
