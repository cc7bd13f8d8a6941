//! Which engine holds which lock, as replicas granted them: evidence that no two engines hold the
//! same lock.

use std::collections::BTreeMap;
use std::time::Duration;

use vocab::{CallKey, EngineId, Instant, LockToken, ReplicaId};

/// A lock's lease, as long as the replica's default.
pub(crate) const LEASE: Duration = Duration::from_secs(3);

/// A grant as the replica gave it.
#[derive(Clone, Copy, Debug)]
struct Holder {
    engine: EngineId,
    token: LockToken,
    since: Instant,
}

/// The locks of all replicas.
#[derive(Debug)]
pub(crate) struct Holders {
    /// For how long a lock holds whose holder says nothing.
    pub(crate) lease: Duration,
    holders: BTreeMap<(ReplicaId, CallKey), Holder>,
    /// A lock was granted while another engine had it: the one before, and the new one.
    pub(crate) two: Vec<(Instant, ReplicaId, CallKey, EngineId, EngineId)>,
}

impl Default for Holders {
    fn default() -> Self {
        Self { lease: LEASE, holders: BTreeMap::new(), two: Vec::new() }
    }
}

impl Holders {
    pub(crate) fn granted(
        &mut self,
        now: Instant,
        slot: (ReplicaId, CallKey),
        engine: EngineId,
        token: LockToken,
    ) {
        if let Some(holder) = self.holders.get(&slot)
            && holder.token != token
            && holder.since + self.lease > now
        {
            self.two.push((now, slot.0, slot.1, holder.engine, engine));
        }
        self.holders.insert(slot, Holder { engine, token, since: now });
    }

    /// A message under the lock starts its lease anew, unless the lease was over already.
    pub(crate) fn prolong(&mut self, now: Instant, slot: (ReplicaId, CallKey), token: LockToken) {
        if let Some(holder) = self.holders.get_mut(&slot)
            && holder.token == token
            && holder.since + self.lease > now
        {
            holder.since = now;
        }
    }

    pub(crate) fn let_go(&mut self, slot: (ReplicaId, CallKey), token: LockToken) {
        if self.holders.get(&slot).is_some_and(|holder| holder.token == token) {
            self.holders.remove(&slot);
        }
    }

    /// Whatever lock there was is over.
    pub(crate) fn remove(&mut self, slot: (ReplicaId, CallKey)) {
        self.holders.remove(&slot);
    }

    /// A replica notices that an engine is gone.
    pub(crate) fn engine_gone(&mut self, replica: ReplicaId, engine: EngineId) {
        self.holders.retain(|(at, _), holder| *at != replica || holder.engine != engine);
    }

    /// A replica is no more, and nothing that it granted.
    pub(crate) fn replica_gone(&mut self, replica: ReplicaId) {
        self.holders.retain(|(at, _), _| *at != replica);
    }
}
