//! A background task of the tap. The order that starts it waits until it has begun or failed.

use std::sync::{Mutex, MutexGuard, PoisonError};

use call::media::order::Done;
use node_clients::failure::Failure;
use tokio::sync::watch;
use tokio::task::AbortHandle;

/// What an order comes to.
pub(super) type Outcome = Result<Done, Failure>;
/// Where work says how it stands; `None` while orders are to wait.
pub(super) type Report = watch::Sender<Option<Outcome>>;

/// Work that ends when this is dropped.
pub(super) struct Running {
    task: AbortHandle,
    report: watch::Receiver<Option<Outcome>>,
}

impl Running {
    pub(super) fn start<F>(work: impl FnOnce(Report) -> F) -> Self
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let (sender, report) = watch::channel(None);
        Self { task: tokio::spawn(work(sender)).abort_handle(), report }
    }

    pub(super) fn is_over(&self) -> bool {
        self.task.is_finished()
    }

    pub(super) fn has_failed(&self) -> bool {
        matches!(*self.report.borrow(), Some(Err(_)))
    }

    pub(super) fn has_news(&self) -> bool {
        self.report.borrow().has_changed()
    }

    pub(super) fn take_news(&mut self) -> Option<Outcome> {
        self.report.borrow_and_update().clone()
    }

    pub(super) fn outcome(&self) -> impl Future<Output = Outcome> + use<> {
        let mut report = self.report.clone();
        async move {
            let said = report.wait_for(Option::is_some).await.ok().and_then(|said| said.clone());
            said.unwrap_or_else(|| Err(Failure::Silent("another order has ended it".into())))
        }
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// What the tap keeps behind locks is valid after each statement, so also after a panic.
pub(super) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
