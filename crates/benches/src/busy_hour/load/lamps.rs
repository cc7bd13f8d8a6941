//! What the lamp of each BLF key shows, and the check that it follows the calls of its colleague.
//!
//! A lamp is on or off; ringing and talking are not told apart.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use super::agenda::Agenda;
use super::tally::Tally;
use crate::busy_hour::provider::User;

/// The time in which a lamp must follow. It is shorter than the four seconds between two calls of
/// one user, so that a change is never taken for that of the next call.
const FOLLOWS_WITHIN: Duration = Duration::from_secs(3);

/// A change in the calls of a user.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Change {
    Dialled,
    HungUp,
}

struct Lamp {
    /// The state in the last NOTIFY, or `None` while the key has no subscription that was notified.
    is_on: Option<bool>,
    went_on_at: Option<Instant>,
    went_off_at: Option<Instant>,
}

#[derive(Default)]
struct Colleague {
    /// The indexes of the lamps that watch this user.
    lamps: Vec<usize>,
    calls: u32,
    /// The last time at which these lamps had to change.
    changed_at: Option<Instant>,
}

#[derive(Default)]
pub(crate) struct Lamps {
    all: Vec<Lamp>,
    colleagues: BTreeMap<User, Colleague>,
    /// The changes that lamps must have followed, each at the end of its time for that.
    checks: Agenda<(User, Change)>,
}

impl Lamps {
    pub(super) fn add(&mut self, colleague: User) {
        self.colleagues.entry(colleague).or_default().lamps.push(self.all.len());
        self.all.push(Lamp { is_on: None, went_on_at: None, went_off_at: None });
    }

    pub(super) fn show(&mut self, index: usize, is_on: bool, now: Instant) {
        let lamp = &mut self.all[index];
        if lamp.is_on == Some(is_on) {
            return;
        }
        lamp.is_on = Some(is_on);
        if is_on {
            lamp.went_on_at = Some(now);
        } else {
            lamp.went_off_at = Some(now);
        }
    }

    pub(super) fn forget(&mut self, index: usize) {
        self.all[index].is_on = None;
    }

    /// Only the first call of a user turns the lamps on, and only the last one turns them off.
    pub(super) fn expect(&mut self, user: User, change: Change, now: Instant) {
        let colleague = self.colleagues.entry(user).or_default();
        let was_busy = colleague.calls > 0;
        match change {
            Change::Dialled => colleague.calls += 1,
            Change::HungUp => colleague.calls -= 1,
        }
        let is_busy = colleague.calls > 0;
        if is_busy == was_busy || colleague.lamps.is_empty() {
            return;
        }
        colleague.changed_at = Some(now);
        self.checks.add(now + FOLLOWS_WITHIN, (user, change));
    }

    /// Counts the delay of each lamp whose time is over, or a fault if it has not followed.
    pub(super) fn check(&mut self, now: Instant, tally: &mut Tally) {
        while let Some((deadline, (user, change))) = self.checks.take_due(now) {
            let changed_at = deadline - FOLLOWS_WITHIN;
            for &index in &self.colleagues[&user].lamps {
                let lamp = &self.all[index];
                let (followed_at, fault) = match change {
                    Change::Dialled => (lamp.went_on_at, "a lamp did not go on with a call"),
                    Change::HungUp => (lamp.went_off_at, "a lamp did not go off after a call"),
                };
                match followed_at {
                    Some(at) if at >= changed_at => {
                        tally.lamp_ms.push((at - changed_at).as_secs_f64() * 1e3);
                    }
                    _ => tally.fault(fault),
                }
            }
        }
    }

    pub(crate) fn are_notified(&self) -> bool {
        self.all.iter().all(|lamp| lamp.is_on.is_some())
    }

    /// The number of lamps that show the truth, or still have time to follow a change.
    pub(crate) fn count_right(&self, now: Instant) -> u64 {
        let mut right = 0;
        for colleague in self.colleagues.values() {
            let is_busy = colleague.calls > 0;
            let has_time = colleague.changed_at.is_some_and(|at| now < at + FOLLOWS_WITHIN);
            for &index in &colleague.lamps {
                let Some(is_on) = self.all[index].is_on else { continue };
                if is_on == is_busy || has_time {
                    right += 1;
                }
            }
        }
        right
    }
}

#[cfg(test)]
mod tests;
