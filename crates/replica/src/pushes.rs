//! The order and the rate in which a primary hands watchers to engines, which notify them.
//!
//! A push is a cursor over the watchers of one resource, or over all watchers. Pushes take turns to
//! fill a short queue, so one busy lamp does not wait behind a million set-top boxes. A push at
//! first skips the watchers that are in the database, so that an unreachable database delays no
//! other watcher.
//!
//! Nothing here is replicated: a new primary goes through all watchers once.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Bound;

use vocab::{CallKey, Instant, SiteId};

use crate::calls::Calls;
use crate::calls::watchers::{Seat, Watcher};
use crate::pace::Pacer;

/// Watchers that pushes put into the line ahead of their turn.
const AHEAD: usize = 64;
/// Beyond this length, as when a whole site wakes, watchers are left to a push of their resource.
const LINE_MAX: usize = 4 * AHEAD;

/// The resource of a push; `None` for all.
type Scope = Option<u64>;

/// Which watchers a push is at.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Pass {
    InMemory,
    Spilled,
}

#[derive(Debug, Default)]
struct Push {
    cursor: Option<Seat>,
    /// A newer version has come, so the push runs again. It first goes on to its end, or the last
    /// watchers of a resource that keeps changing would never be notified.
    goes_again: bool,
    has_passed_spilled: bool,
}

/// The pushes of one pass.
#[derive(Debug, Default)]
struct Round {
    pushes: BTreeMap<Scope, Push>,
    last: Scope,
}

impl Round {
    fn begin(&mut self, scope: Scope) {
        let push = self.pushes.entry(scope).or_default();
        push.goes_again = push.cursor.is_some();
    }

    fn next(&mut self) -> Option<(Scope, &mut Push)> {
        let behind = self.pushes.range((Bound::Excluded(self.last), Bound::Unbounded));
        self.last = *behind.chain(&self.pushes).next()?.0;
        Some((self.last, self.pushes.get_mut(&self.last)?))
    }
}

/// The watchers that are about to be notified.
#[derive(Debug)]
pub(crate) struct Pushes {
    rounds: [Round; 2],
    /// Each at most once: `lined` has the same keys.
    line: VecDeque<CallKey>,
    lined: BTreeSet<CallKey>,
    /// Watchers whose last turn achieved nothing, by the time of their next try.
    later: BTreeSet<(Instant, CallKey)>,
    /// The silent homes whose dormant watchers are notified from here.
    homes: Vec<SiteId>,
    pacer: Pacer,
}

impl Pushes {
    pub(crate) fn new(per_s: u32) -> Self {
        Self {
            rounds: Default::default(),
            line: VecDeque::new(),
            lined: BTreeSet::new(),
            later: BTreeSet::new(),
            homes: Vec::new(),
            pacer: Pacer::new(per_s),
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.rounds.iter().map(|round| round.pushes.len()).sum()
    }

    pub(crate) fn begin(&mut self, scope: Scope) {
        self.rounds[Pass::InMemory as usize].begin(scope);
    }

    /// These are the silent homes that are routed here.
    pub(crate) fn stand_in_for(&mut self, homes: Vec<SiteId>) {
        if homes.iter().any(|home| !self.homes.contains(home)) {
            self.begin(None);
        }
        self.homes = homes;
    }

    /// Whether this site has something to tell the watcher.
    pub(crate) fn is_due(&self, calls: &Calls, (resource, watcher): (u64, Watcher)) -> bool {
        watcher.sleeps_for().is_none_or(|home| self.homes.contains(&home))
            && watcher.lacks(calls.watchers().newest(resource))
    }

    /// A call is free: its lock has ended, or it came from the database or from another site.
    pub(crate) fn look_at(&mut self, calls: &Calls, key: CallKey) {
        let due = calls.watchers().watcher(key).filter(|it| self.is_due(calls, *it));
        let Some((resource, watcher)) = due else { return };
        let push = self.rounds[Pass::InMemory as usize].pushes.get(&Some(resource));
        let comes_by = push.is_some_and(|it| it.goes_again || it.cursor < Some((resource, key)));
        if watcher.wants() || !comes_by && self.line.len() < LINE_MAX {
            self.line_up(key);
        } else if !comes_by {
            self.begin(Some(resource));
        }
    }

    pub(crate) fn line_up(&mut self, key: CallKey) {
        if self.lined.insert(key) {
            self.line.push_back(key);
        }
    }

    pub(crate) fn put_off(&mut self, key: CallKey, until: Instant) {
        self.later.insert((until, key));
    }

    pub(crate) fn may_step(&self, pass: Pass) -> bool {
        self.line.len() < AHEAD && !self.rounds[pass as usize].pushes.is_empty()
    }

    /// Advances the next push by one watcher, and returns that watcher if it must be notified.
    pub(crate) fn step(&mut self, calls: &Calls, pass: Pass) -> Option<CallKey> {
        let round = &mut self.rounds[pass as usize];
        let (scope, push) = round.next()?;
        let Some(((resource, key), watcher)) = calls.watchers().next(scope, push.cursor) else {
            let over = round.pushes.remove(&scope)?;
            if over.goes_again {
                round.begin(scope);
            }
            if over.has_passed_spilled {
                self.rounds[Pass::Spilled as usize].begin(scope);
            }
            return None;
        };
        push.cursor = Some((resource, key));
        if !self.is_due(calls, (resource, watcher)) {
            return None;
        }
        if pass == Pass::InMemory && calls.is_spilled(key) {
            self.rounds[pass as usize].pushes.get_mut(&scope)?.has_passed_spilled = true;
            return None;
        }
        Some(key)
    }

    /// The watcher whose turn has come.
    pub(crate) fn next(&mut self, now: Instant) -> Option<CallKey> {
        while self.line.len() <= AHEAD
            && self.later.first().is_some_and(|(at, _)| *at <= now)
            && let Some((_, key)) = self.later.pop_first()
        {
            self.line_up(key);
        }
        self.line.front()?;
        let key = self.pacer.take(now).then(|| self.line.pop_front())??;
        self.lined.take(&key)
    }

    /// When that is.
    pub(crate) fn next_wake(&self, now: Instant) -> Option<Instant> {
        match self.line.is_empty() {
            true => self.later.first().map(|(at, _)| *at),
            false => Some(self.pacer.wake_at(now)),
        }
    }
}
