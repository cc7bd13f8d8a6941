//! A table that cannot grow beyond a bound: it forgets the half that was written longest ago.
//!
//! Its keys are hashes under the site's secret, so that nobody outside can make two keys collide.

use hashbrown::HashMap;

pub(crate) struct Recent<V> {
    young: HashMap<u64, V>,
    old: HashMap<u64, V>,
    /// So many entries are always remembered, and at most twice as many.
    least: usize,
}

impl<V> Recent<V> {
    pub(crate) fn new(least: usize) -> Self {
        Self { young: HashMap::new(), old: HashMap::new(), least }
    }

    pub(crate) fn get(&self, key: u64) -> Option<&V> {
        self.young.get(&key).or_else(|| self.old.get(&key))
    }

    pub(crate) fn take(&mut self, key: u64) -> Option<V> {
        let old = self.old.remove(&key);
        self.young.remove(&key).or(old)
    }

    pub(crate) fn put(&mut self, key: u64, value: V) {
        if self.is_full() {
            self.forget_old();
        }
        self.young.insert(key, value);
    }

    /// Whether the next [`Self::put`] forgets the older half.
    pub(crate) fn is_full(&self) -> bool {
        self.young.len() >= self.least
    }

    pub(crate) fn forget_old(&mut self) {
        // A large table that had to grow again would hold up the calls each time that it doubles.
        let young = HashMap::with_capacity(self.young.len());
        self.old = std::mem::replace(&mut self.young, young);
    }
}
