//! Lets the work of moving records yield to the requests that the process serves (decision 71).
//!
//! An engine in the replica's own process gives each record back within the same turn, so no bound
//! on open locks holds that work back. It is cut into slices, and messages are read between two.
//!
//! Deliberately absent: a slice of nothing. Records move also in an overload that does not end.

use std::time::Duration;

use vocab::Instant;

/// What waits in a process that has both a replica and its engine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Congestion {
    /// The process keeps up with its work.
    Clear,
    /// SIP messages wait, because they are many or because turns take long.
    Messages,
    /// Orders queue for a living relay.
    Relay,
}

impl Congestion {
    /// The records of one slice, and the least time between the beginnings of two slices.
    fn slice(self) -> (usize, Duration) {
        match self {
            Self::Clear => (32, Duration::from_millis(1)),
            Self::Messages => (4, Duration::from_millis(1)),
            Self::Relay => (1, Duration::from_millis(20)),
        }
    }
}

/// Counts the records that are woken, nudged or given back in the present slice.
#[derive(Debug, Default)]
pub(crate) struct Throttle {
    /// `None` where the engines are other processes, whose open locks slow the work down.
    congestion: Option<Congestion>,
    began_at: Instant,
    moved: usize,
}

impl Throttle {
    pub(crate) fn congestion(&self) -> Option<Congestion> {
        self.congestion
    }

    /// Returns whether the congestion has changed.
    pub(crate) fn note(&mut self, congestion: Congestion) -> bool {
        self.congestion.replace(congestion) != Some(congestion)
    }

    /// When the next record may move.
    pub(crate) fn opens_at(&self) -> Instant {
        match self.congestion.map(Congestion::slice) {
            Some((records, period)) if self.moved >= records => self.began_at + period,
            Some(_) | None => Instant(0),
        }
    }

    pub(crate) fn count_move(&mut self, now: Instant) {
        let Some((_, period)) = self.congestion.map(Congestion::slice) else { return };
        if now >= self.began_at + period {
            self.began_at = now;
            self.moved = 0;
        }
        self.moved += 1;
    }
}
