//! Makes alarms of the console's findings: each is raised once, has a number, and is cleared once.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};

use admin_api::{Finding, Overview, SiteOverview};
use tokio::sync::Notify;

/// Findings that are followed. They come with the worst first, and further ones wait for room.
const ALARMS_MAX: usize = 256;
/// Notifications that wait for the daemon. The oldest gives way to a further one.
const NOTICES_MAX: usize = 256;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Alarm {
    /// Counts from 1 in each life of the process.
    pub(super) number: u32,
    pub(super) finding: Finding,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Notice {
    /// The alarms of an earlier life of the process are void.
    Started,
    /// Also sent, with the same number, when the level of an alarm changes.
    Raised(Alarm),
    Cleared(Alarm),
}

/// A finding is known by its title. It must be there at two looks in a row to be raised, and be
/// absent from two to be cleared, so that a moment's trouble wakes nobody.
#[derive(Debug)]
pub(super) struct Alarms {
    /// Each with whether the last look missed it.
    raised: Vec<(Alarm, bool)>,
    /// The titles that the last look found for the first time.
    new: Vec<String>,
    last_number: u32,
    notices: VecDeque<Notice>,
    /// Notifications that gave way.
    pub(super) dropped: u64,
    /// Findings of the last look for which there was no room.
    pub(super) left_out: usize,
    /// The sites as the last look saw them.
    pub(super) sites: Vec<SiteOverview>,
}

impl Default for Alarms {
    fn default() -> Self {
        Self {
            raised: Vec::new(),
            new: Vec::new(),
            last_number: 0,
            notices: [Notice::Started].into(),
            dropped: 0,
            left_out: 0,
            sites: Vec::new(),
        }
    }
}

impl Alarms {
    pub(super) fn raised(&self) -> impl Iterator<Item = &Alarm> {
        self.raised.iter().map(|(alarm, _)| alarm)
    }

    fn look(&mut self, mut findings: Vec<Finding>) {
        let mut notices = Vec::new();
        self.raised.retain_mut(|(alarm, was_missed)| {
            let Some(at) = findings.iter().position(|it| it.title == alarm.finding.title) else {
                notices.extend(was_missed.then(|| Notice::Cleared(alarm.clone())));
                return !std::mem::replace(was_missed, true);
            };
            let before = std::mem::replace(&mut alarm.finding, findings.remove(at));
            if before.level != alarm.finding.level {
                notices.push(Notice::Raised(alarm.clone()));
            }
            *was_missed = false;
            true
        });
        let room = ALARMS_MAX - self.raised.len();
        self.left_out = findings.len().saturating_sub(room);
        let seen_before = std::mem::take(&mut self.new);
        for finding in findings.into_iter().take(room) {
            if !seen_before.contains(&finding.title) {
                self.new.push(finding.title);
                continue;
            }
            self.last_number = self.last_number.checked_add(1).unwrap_or(1);
            let alarm = Alarm { number: self.last_number, finding };
            notices.push(Notice::Raised(alarm.clone()));
            self.raised.push((alarm, false));
        }
        self.notices.extend(notices);
        self.keep_bound();
    }

    pub(super) fn next_notice(&mut self) -> Option<Notice> {
        self.notices.pop_front()
    }

    /// The daemon has not taken this one, so it is the first for the next session.
    pub(super) fn put_back(&mut self, notice: Notice) {
        self.notices.push_front(notice);
        self.keep_bound();
    }

    fn keep_bound(&mut self) {
        while self.notices.len() > NOTICES_MAX {
            self.notices.pop_front();
            self.dropped += 1;
        }
    }
}

/// The alarms, between the task that looks for them and the one that speaks with the daemon.
#[derive(Default)]
pub(super) struct Watched {
    alarms: Mutex<Alarms>,
    pub(super) has_notices: Notify,
}

impl Watched {
    pub(super) fn alarms(&self) -> MutexGuard<'_, Alarms> {
        self.alarms.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn take(&self, overview: Overview) {
        let mut alarms = self.alarms();
        alarms.sites = overview.sites;
        alarms.look(overview.findings);
        if !alarms.notices.is_empty() {
            self.has_notices.notify_one();
        }
    }
}

#[cfg(test)]
mod tests;
