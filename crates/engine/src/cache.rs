//! The decoded calls that this engine has stored last, so that their next turn need not decode
//! them.
//!
//! An entry is used only if its stamp is the one that the replica holds. So nobody has to tell the
//! cache about changes, and an entry can be dropped at any moment. A call is not in the cache while
//! a turn works on it.

use std::cell::RefCell;
use std::collections::VecDeque;

use call::Call;
use hashbrown::HashMap;
use tier_protocol::RecordHeader;
use vocab::{CallKey, Stamp};

/// With more uses than this for each call, those that are passed over are dropped.
const USES_PER_CALL: usize = 4;

/// A call, decoded, and the header of its record.
#[derive(Clone, Debug)]
pub(crate) struct Cached {
    pub(crate) header: Box<RecordHeader>,
    pub(crate) call: Box<Call>,
}

/// A call from the cache that is stepped itself, without a copy. If that work fails, the call is
/// gone, and its record is asked for.
#[derive(Debug)]
pub(crate) struct Lent {
    pub(crate) header: Box<RecordHeader>,
    pub(crate) call: RefCell<Option<Box<Call>>>,
}

impl From<Cached> for Lent {
    fn from(Cached { header, call }: Cached) -> Self {
        Self { header, call: RefCell::new(Some(call)) }
    }
}

/// The calls last worked; the one not used for longest makes room.
#[derive(Debug)]
pub(crate) struct Cache {
    /// Each with the number of its last use.
    calls: HashMap<CallKey, (u64, Cached)>,
    /// Uses, the oldest first. Those that are not the last one of their call are passed over.
    by_use: VecDeque<(u64, CallKey)>,
    uses: u64,
    calls_max: usize,
}

impl Cache {
    pub(crate) fn new(calls_max: usize) -> Self {
        Self { calls: HashMap::new(), by_use: VecDeque::new(), uses: 0, calls_max }
    }

    pub(crate) fn insert(&mut self, key: CallKey, cached: Cached) {
        self.uses += 1;
        self.by_use.push_back((self.uses, key));
        let Self { calls, by_use, uses, calls_max } = self;
        calls.insert(key, (*uses, cached));
        while calls.len() > *calls_max
            && let Some((used, oldest)) = by_use.pop_front()
        {
            if calls.get(&oldest).is_some_and(|(last, _)| *last == used) {
                calls.remove(&oldest);
            }
        }
        if by_use.len() > USES_PER_CALL * (calls.len() + 1) {
            by_use.retain(|(used, key)| calls.get(key).is_some_and(|(last, _)| last == used));
        }
    }

    /// Takes the call out: it comes back when its next state is stored.
    pub(crate) fn take(&mut self, key: CallKey, stamp: Stamp) -> Option<Cached> {
        self.remove(key).filter(|cached| cached.header.stamp == stamp)
    }

    pub(crate) fn get(&self, key: CallKey) -> Option<&Cached> {
        self.calls.get(&key).map(|(_, cached)| cached)
    }

    /// The stamp of what is kept of a call.
    pub(crate) fn stamp(&self, key: CallKey) -> Option<Stamp> {
        self.calls.get(&key).map(|(_, cached)| cached.header.stamp)
    }

    pub(crate) fn remove(&mut self, key: CallKey) -> Option<Cached> {
        self.calls.remove(&key).map(|(_, cached)| cached)
    }

    pub(crate) fn clear(&mut self) {
        *self = Self::new(self.calls_max);
    }

    pub(crate) fn len(&self) -> usize {
        self.calls.len()
    }

    /// Drops the calls whose deadline had come at `by`. Any engine may be handed a due call,
    /// and the others never hear that it has changed or ended there.
    pub(crate) fn drop_overdue(&mut self, by: vocab::Instant) {
        let is_overdue = |call: &Call| call.next_deadline().is_some_and(|deadline| deadline <= by);
        self.calls.retain(|_, (_, cached)| !is_overdue(&cached.call));
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use vocab::{Epoch, Instant, LockToken, SiteId, Version};

    use super::*;

    #[test]
    fn the_call_not_used_for_longest_makes_room() {
        let mut cache = Cache::new(2);
        cache.insert(key(1), cached(1, 1));
        cache.insert(key(2), cached(2, 1));
        cache.insert(key(1), cached(1, 2));
        cache.insert(key(3), cached(3, 1));
        assert_eq!(cache.len(), 2);
        assert_eq!(cache.stamp(key(1)), Some(stamp(2)));
        assert_eq!(cache.stamp(key(2)), None);
        (3..100).for_each(|version| cache.insert(key(1), cached(1, version)));
        assert!(cache.by_use.len() <= 3 * USES_PER_CALL, "old uses are dropped");
        cache.insert(key(4), cached(4, 1));
        assert_eq!((cache.stamp(key(1)), cache.stamp(key(3))), (Some(stamp(99)), None));
    }

    #[test]
    fn another_stamp_is_another_call() {
        let mut cache = Cache::new(2);
        cache.insert(key(1), cached(1, 1));
        assert!(cache.take(key(1), stamp(2)).is_none());
        assert_eq!(cache.len(), 0, "what is old is of no use");
    }

    #[test]
    fn no_room_keeps_nothing() {
        let mut cache = Cache::new(0);
        cache.insert(key(1), cached(1, 1));
        assert_eq!(cache.len(), 0);
    }

    fn key(number: u8) -> CallKey {
        CallKey([number; 16])
    }

    fn stamp(version: u64) -> Stamp {
        Stamp {
            epoch: Epoch::of_start(SiteId(1), 1),
            token: LockToken::default(),
            version: Version(version),
        }
    }

    fn cached(number: u8, version: u64) -> Cached {
        let header = RecordHeader {
            key: key(number),
            stamp: stamp(version),
            origin: SiteId(1),
            backup: None,
            schema: 1,
            age: Duration::ZERO,
            deadline: None,
            crossing_deadline: None,
            hints: Vec::new(),
            crossed: Vec::new(),
            labels: Box::default(),
            newer: tier_protocol::Newer::default(),
        };
        let call = Call::begin(key(number), 0, Instant(0));
        Cached { header: Box::new(header), call: Box::new(call) }
    }
}
