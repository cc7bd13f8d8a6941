//! Unlocks that wait for some milliseconds, where a partition has several replicas (decision 54).
//!
//! Each frame wakes a process, so an unlock rides on the next command to its replica. And while a
//! call is set up, the primary's lock is kept for the call's next message, which saves that
//! message a round trip. To a replica both look like a slow engine.

use std::collections::VecDeque;
use std::time::Duration;

use tier_protocol::{Command, PartitionView};
use vocab::{CallKey, Instant, LockToken, PartitionId, ReplicaId, Stamp, ViewNumber};

use crate::input_output::Output;

/// Unlocks of each kind that wait; further ones are sent at once. The lists are searched in full.
const WAITING_MAX: usize = 128;
/// No unlock waits for so long after a sign that other engines want the same calls.
const SHARED_FOR: Duration = Duration::from_secs(10);

#[derive(Clone, Copy)]
struct Unlock {
    to: ReplicaId,
    partition: PartitionId,
    view: ViewNumber,
    key: CallKey,
    token: LockToken,
    due: Instant,
}

/// What was last put under a lock that is kept, and the number under which it was asked for.
pub(crate) type Kept = (Stamp, u64);

/// Each list has the oldest first.
#[derive(Default)]
pub(crate) struct Unlocks {
    riding: Vec<Unlock>,
    kept: Vec<(Unlock, Kept)>,
    shared_until: Instant,
    batch_at: Instant,
}

impl Unlock {
    fn output(self) -> Output {
        let Self { to, partition, view, key, token, due: _ } = self;
        Output::Command { to, partition, command: Command::Unlock { view, key, token } }
    }
}

impl Unlocks {
    #[inline]
    pub(crate) fn is_empty(&self) -> bool {
        self.riding.is_empty() && self.kept.is_empty()
    }

    /// Another engine has worked a call in the middle of its set-up.
    pub(crate) fn note_shared(&mut self, now: Instant) {
        self.shared_until = now + SHARED_FOR;
    }

    pub(crate) fn may_wait(&self, now: Instant) -> bool {
        now >= self.shared_until && self.riding.len().max(self.kept.len()) < WAITING_MAX
    }

    /// When the turns of [`crate::batching`] begin: `wait` after the first of them.
    pub(crate) fn next_batch(&mut self, now: Instant, wait: Duration) -> Instant {
        if self.batch_at <= now {
            self.batch_at = now + wait;
        }
        self.batch_at
    }

    /// Owes each member of the view an unlock.
    pub(crate) fn owe(
        &mut self,
        of: &PartitionView,
        (key, token): (CallKey, LockToken),
        kept: Option<Kept>,
        due: Instant,
    ) {
        for to in of.everybody() {
            let unlock = Unlock { to, partition: of.partition, view: of.number, key, token, due };
            match kept.filter(|_| of.primary() == Some(to)) {
                Some(kept) => self.kept.push((unlock, kept)),
                None => self.riding.push(unlock),
            }
        }
    }

    /// Takes the lock of a call back for another turn, if it is still kept and `fits`.
    pub(crate) fn reclaim(
        &mut self,
        now: Instant,
        key: CallKey,
        fits: impl Fn(Stamp) -> bool,
    ) -> Option<Kept> {
        let is_it =
            |(it, (stamp, _)): &(Unlock, Kept)| it.key == key && now < it.due && fits(*stamp);
        self.kept.iter().position(is_it).map(|at| self.kept.remove(at).1)
    }

    /// Sends what goes before a command about `key` to this replica.
    pub(crate) fn precede(&mut self, to: ReplicaId, key: CallKey, out: &mut VecDeque<Output>) {
        out.extend(self.riding.extract_if(.., |it| it.to == to).map(Unlock::output));
        out.extend(self.kept.extract_if(.., |(it, _)| it.key == key).map(|(it, _)| it.output()));
    }

    /// Sends what is due until then, and all that can ride with it.
    pub(crate) fn send_due(&mut self, until: Instant, out: &mut VecDeque<Output>) {
        if self.wake_at() <= until {
            out.extend(
                self.kept.extract_if(.., |(it, _)| it.due <= until).map(|(it, _)| it.output()),
            );
            out.extend(self.riding.drain(..).map(Unlock::output));
        }
    }

    #[inline]
    pub(crate) fn wake_at(&self) -> Instant {
        let riding = self.riding.first().map_or(Instant::NEVER, |it| it.due);
        self.kept.first().map_or(riding, |(it, _)| riding.min(it.due))
    }
}
