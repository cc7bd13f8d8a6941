//! What stays in memory of a call whose record is in the database: 80 bytes, and an entry in the
//! order of deadlines.
//!
//! There is one ordered map of calls for each [`Place`], so that listing them by key, by home or by
//! origin needs no further sets. Each pair of other sites is a possible place, but few places are
//! ever used.

use std::collections::{BTreeMap, BTreeSet, btree_map};
use std::ops::Bound;

use tier_protocol::{Census, CopiedState, Phase};
use vocab::{CallKey, Epoch, Instant, LockToken, SiteId, Stamp, Version, ViewNumber};

use crate::calls::call::Place;
use crate::calls::census::{counts_as, is_call};
use crate::values::Parts;

/// No site has this number.
const NO_SITE: SiteId = SiteId(0);

/// No call is put so often that its version needs more bits.
const VERSION_BITS: u32 = 61;

/// One spilled call. The fields of its stamp are stored separately, because a `Stamp` would add
/// padding.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Spilled {
    epoch_n: u64,
    token_view: u64,
    token_counter: u64,
    /// Above [`VERSION_BITS`] are the bits of its state for which `facts` has no room.
    version: u64,
    /// The comparison's digest of the record.
    digest: u64,
    /// When it is to be handed; `NEVER` for not at all.
    due_at: Instant,
    from_n: u64,
    home: SiteId,
    origin: SiteId,
    from_site: SiteId,
    facts: u16,
}

impl Spilled {
    pub(crate) fn new(parts: &Parts) -> Self {
        let Parts { stamp, digest, due_at, origin, activated_from, state } = *parts;
        let from = activated_from.unwrap_or(Epoch { n: 0, site: NO_SITE });
        Self {
            epoch_n: stamp.epoch.n,
            token_view: stamp.token.view.0,
            token_counter: stamp.token.counter,
            version: stamp.version.0 | u64::from(state.bits() >> u16::BITS) << VERSION_BITS,
            digest,
            due_at: due_at.unwrap_or(Instant::NEVER),
            from_n: from.n,
            home: stamp.epoch.site,
            origin,
            from_site: from.site,
            facts: state.bits() as u16,
        }
    }

    pub(crate) fn parts(&self) -> Parts {
        Parts {
            stamp: self.stamp(),
            digest: self.digest,
            due_at: self.due_at(),
            origin: self.origin,
            activated_from: self.activated_from(),
            state: self.state(),
        }
    }

    pub(crate) fn digest(&self) -> u64 {
        self.digest
    }

    pub(crate) fn origin(&self) -> SiteId {
        self.origin
    }

    pub(crate) fn stamp(&self) -> Stamp {
        let epoch = Epoch { n: self.epoch_n, site: self.home };
        let token = LockToken { view: ViewNumber(self.token_view), counter: self.token_counter };
        Stamp { epoch, token, version: Version(self.version & ((1 << VERSION_BITS) - 1)) }
    }

    pub(crate) fn state(&self) -> CopiedState {
        let above = (self.version >> VERSION_BITS) as u32;
        CopiedState::of_bits(above << u16::BITS | u32::from(self.facts))
    }

    /// The phase in which the census counts the call; `None` unless it is active here.
    pub(crate) fn counts_as(&self) -> Option<Phase> {
        let state = self.state();
        (!state.is_dormant).then(|| counts_as(state.phase, state.has_ended))
    }

    pub(crate) fn due_at(&self) -> Option<Instant> {
        (self.due_at != Instant::NEVER).then_some(self.due_at)
    }

    pub(crate) fn activated_from(&self) -> Option<Epoch> {
        let from = Epoch { n: self.from_n, site: self.from_site };
        (from.site != NO_SITE).then_some(from)
    }

    /// Where a call in memory would be listed.
    fn place(&self, here: SiteId) -> Place {
        if self.state().is_dormant {
            return Place::Dormant { home: self.home, is_call: is_call(self.state().phase) };
        }
        let elsewhere = |site: SiteId| (site != here && site != NO_SITE).then_some(site);
        Place::Active { origin: elsewhere(self.origin), from: elsewhere(self.from_site) }
    }
}

/// All calls whose records are in the database.
#[derive(Debug, Default)]
pub(crate) struct Table {
    places: BTreeMap<Place, BTreeMap<CallKey, Spilled>>,
    due: BTreeSet<(Instant, CallKey)>,
    len: usize,
    census: Census,
}

impl Table {
    pub(crate) fn census(&self) -> Census {
        self.census
    }

    pub(crate) fn len(&self) -> usize {
        self.len
    }

    pub(crate) fn get(&self, key: CallKey) -> Option<&Spilled> {
        self.places.values().find_map(|calls| calls.get(&key))
    }

    pub(crate) fn insert(&mut self, here: SiteId, key: CallKey, spilled: Spilled) {
        self.remove(key);
        if let Some(at) = spilled.due_at() {
            self.due.insert((at, key));
        }
        self.places.entry(spilled.place(here)).or_default().insert(key, spilled);
        self.len += 1;
        self.census.replace(None, spilled.counts_as());
    }

    pub(crate) fn remove(&mut self, key: CallKey) -> Option<Spilled> {
        let (place, spilled) = self
            .places
            .iter_mut()
            .find_map(|(place, calls)| Some((*place, calls.remove(&key)?)))?;
        if self.places.get(&place).is_some_and(BTreeMap::is_empty) {
            self.places.remove(&place);
        }
        self.due.remove(&(spilled.due_at, key));
        self.len -= 1;
        self.census.replace(spilled.counts_as(), None);
        Some(spilled)
    }

    /// The call that is due first. It stays; see [`Self::take_due`].
    pub(crate) fn first_due(&self) -> Option<(Instant, CallKey)> {
        self.due.first().copied()
    }

    /// Takes the call out of the queue of those that are due, and keeps its time.
    pub(crate) fn take_due(&mut self, at: Instant, key: CallKey) {
        self.due.remove(&(at, key));
    }

    pub(crate) fn set_due(&mut self, key: CallKey, at: Instant) {
        if let Some(spilled) = self.places.values_mut().find_map(|calls| calls.get_mut(&key)) {
            self.due.remove(&(spilled.due_at, key));
            spilled.due_at = at;
            self.due.insert((at, key));
        }
    }

    /// By rising key, those after `cursor` whose place is `wanted`.
    fn after(
        &self,
        cursor: Option<CallKey>,
        wanted: impl Fn(&Place) -> bool,
    ) -> impl Iterator<Item = CallKey> {
        let from = cursor.map_or(Bound::Unbounded, Bound::Excluded);
        let places = self.places.iter().filter(move |(place, _)| wanted(place));
        Merged::new(places.map(move |(_, calls)| calls.range((from, Bound::Unbounded))))
    }

    pub(crate) fn keys_after(&self, cursor: Option<CallKey>) -> impl Iterator<Item = CallKey> {
        self.after(cursor, |_| true)
    }

    pub(crate) fn dormant_after(
        &self,
        of: SiteId,
        cursor: Option<CallKey>,
    ) -> impl Iterator<Item = CallKey> {
        self.after(cursor, move |place| is_dormant_of(place, of))
    }

    pub(crate) fn moved_after(
        &self,
        of: SiteId,
        cursor: Option<CallKey>,
    ) -> impl Iterator<Item = CallKey> {
        self.after(cursor, move |place| is_moved_from(place, of))
    }

    fn count(&self, wanted: impl Fn(&Place) -> bool) -> usize {
        let places = self.places.iter().filter(|(place, _)| wanted(place));
        places.map(|(_, calls)| calls.len()).sum()
    }

    pub(crate) fn active_len(&self) -> usize {
        self.len - self.dormant_by_home().map(|(_, count)| count).sum::<usize>()
    }

    pub(crate) fn dormant_len(&self, of: SiteId) -> usize {
        self.count(|place| is_dormant_of(place, of))
    }

    pub(crate) fn dormant_calls_len(&self, of: SiteId) -> usize {
        self.count(|place| *place == Place::Dormant { home: of, is_call: true })
    }

    pub(crate) fn moved_len(&self, of: SiteId) -> usize {
        self.count(|place| is_moved_from(place, of))
    }

    /// A home may come twice: with its calls, and with its other records.
    pub(crate) fn dormant_by_home(&self) -> impl Iterator<Item = (SiteId, usize)> {
        self.places.iter().filter_map(|(place, calls)| match place {
            Place::Dormant { home, is_call: _ } => Some((*home, calls.len())),
            Place::Active { .. } | Place::Beginning | Place::Stub { .. } => None,
        })
    }
}

fn is_dormant_of(place: &Place, of: SiteId) -> bool {
    matches!(place, Place::Dormant { home, .. } if *home == of)
}

fn is_moved_from(place: &Place, of: SiteId) -> bool {
    match place {
        Place::Active { origin, from } => [origin, from].contains(&&Some(of)),
        Place::Dormant { .. } | Place::Beginning | Place::Stub { .. } => false,
    }
}

/// Merges sorted sequences of keys. Each entry holds the next key of a sequence, and its rest.
struct Merged<'a>(Vec<(CallKey, Run<'a>)>);

type Run<'a> = btree_map::Range<'a, CallKey, Spilled>;

impl<'a> Merged<'a> {
    fn new(runs: impl Iterator<Item = Run<'a>>) -> Self {
        let first = |mut run: Run<'a>| run.next().map(|(key, _)| (*key, run));
        Self(runs.filter_map(first).collect())
    }
}

impl Iterator for Merged<'_> {
    type Item = CallKey;

    fn next(&mut self) -> Option<CallKey> {
        let index = (0..self.0.len()).min_by_key(|index| self.0[*index].0)?;
        let (first, run) = &mut self.0[index];
        let key = *first;
        match run.next() {
            Some((next, _)) => *first = *next,
            None => {
                drop(self.0.swap_remove(index));
            }
        }
        Some(key)
    }
}

#[cfg(test)]
mod tests;
