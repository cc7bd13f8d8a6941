//! The engines whose links are up, which get work in turn, and the dictionary that each of them can
//! read.

use std::collections::BTreeMap;
use std::ops::Bound;

use vocab::EngineId;

/// The newest dictionary of batches that an engine reads.
#[derive(Debug)]
struct Reads {
    dictionary: u16,
}

#[derive(Debug, Default)]
pub(super) struct Roster {
    engines: BTreeMap<EngineId, Reads>,
    last: Option<EngineId>,
}

impl Roster {
    pub(super) fn add(&mut self, engine: EngineId, dictionary: u16) {
        self.engines.insert(engine, Reads { dictionary });
    }

    pub(super) fn remove(&mut self, engine: EngineId) {
        self.engines.remove(&engine);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.engines.is_empty()
    }

    pub(super) fn all(&self) -> Vec<EngineId> {
        self.engines.keys().copied().collect()
    }

    /// The newest dictionary that every engine reads; 0 without engines.
    pub(super) fn all_read(&self) -> u16 {
        self.engines.values().map(|reads| reads.dictionary).min().unwrap_or(0)
    }

    /// The next engine in turn that `is_free` and reads `dictionary`. If no engine reads it, any
    /// free engine is chosen. That engine sets the batch aside for inspection, so that it does not
    /// block the queue.
    pub(super) fn next(
        &mut self,
        dictionary: u16,
        is_free: impl Fn(EngineId) -> bool,
    ) -> Option<EngineId> {
        let is_read = self.engines.values().any(|newest| newest.dictionary >= dictionary);
        let from = self.last.map_or(Bound::Unbounded, Bound::Excluded);
        let after = self.engines.range((from, Bound::Unbounded));
        let mut in_turn = after.chain(&self.engines);
        let (engine, _) = in_turn.find(|(engine, newest)| {
            is_free(**engine) && (!is_read || newest.dictionary >= dictionary)
        })?;
        self.last = Some(*engine);
        self.last
    }
}
