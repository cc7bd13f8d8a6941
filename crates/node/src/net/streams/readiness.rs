//! Tells the owner of many sockets which of them are ready. So a connection needs no task and no
//! channel, and an idle one costs no time.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Wake, Waker};

use tokio::sync::Notify;
use vocab::Connection;

/// A socket.
#[derive(Clone, Copy, Debug)]
pub(super) enum Who {
    /// By its place in the configuration.
    Listener(usize),
    Connection(Connection),
}

#[derive(Default)]
pub(super) struct Readiness {
    /// Each socket is here once at most.
    rung: Mutex<VecDeque<Arc<Cord>>>,
    owner: Notify,
}

struct Cord {
    who: Who,
    is_pulled: AtomicBool,
    bell: std::sync::Weak<Readiness>,
}

impl Wake for Cord {
    fn wake(self: Arc<Self>) {
        if !self.is_pulled.swap(true, Ordering::AcqRel)
            && let Some(bell) = self.bell.upgrade()
        {
            bell.queue().push_back(self);
            bell.owner.notify_one();
        }
    }
}

impl Readiness {
    /// The waker of a new socket. It has rung, so that the socket is looked at a first time.
    pub(super) fn waker(self: &Arc<Self>, who: Who) -> Waker {
        let cord = Cord { who, is_pulled: AtomicBool::new(false), bell: Arc::downgrade(self) };
        let waker = Waker::from(Arc::new(cord));
        waker.wake_by_ref();
        waker
    }

    /// Completes when [`Self::next`] has a socket.
    pub(super) async fn rung(&self) {
        while self.waiting() == 0 {
            self.owner.notified().await;
        }
    }

    pub(super) fn waiting(&self) -> usize {
        self.queue().len()
    }

    /// The socket that has waited longest.
    pub(super) fn next(&self) -> Option<Who> {
        let cord = self.queue().pop_front()?;
        cord.is_pulled.swap(false, Ordering::AcqRel);
        Some(cord.who)
    }

    fn queue(&self) -> MutexGuard<'_, VecDeque<Arc<Cord>>> {
        self.rung.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
