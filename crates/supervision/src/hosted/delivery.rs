//! The way of one step: who is asked in turn, and whose answer the call gets.
//!
//! A step may run more than once, so the shell also asks the next target while one is slow.

use std::collections::{BTreeMap, VecDeque};

use super::{Input, Release};

/// Who can take a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Target {
    /// A release at this host.
    Here(Release),
    /// Whatever release serves at another host.
    OtherHost,
}

/// What came of asking a target.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Attempt {
    /// It has taken the step.
    Taken,
    /// It wants to be asked again later.
    Postponed,
    /// Its handler has failed with these words. This answer would end the call.
    Failed(String),
    /// It got the step, and has crashed, hung or given no valid answer.
    Broken(String),
    /// The step did not reach the application.
    Unreached,
}

/// One step on its way.
#[derive(Debug)]
pub struct Delivery {
    untried: VecDeque<Target>,
    /// The only target whose failure may end the call, since any other may run an older version.
    first: Option<Target>,
    standby: Option<Target>,
    attempts: BTreeMap<Target, Attempt>,
    is_of_stranger: bool,
}

impl Delivery {
    pub(super) fn by(targets: impl Into<VecDeque<Target>>) -> Self {
        let untried = targets.into();
        Self {
            first: untried.front().copied(),
            untried,
            standby: None,
            attempts: BTreeMap::new(),
            is_of_stranger: false,
        }
    }

    pub(super) fn on_trial(release: Release, standby: Release) -> Self {
        let standby = Target::Here(standby);
        let plain = Self::by([Target::Here(release), standby, Target::OtherHost]);
        Self { standby: Some(standby), ..plain }
    }

    /// The step is an HTTP request. Its sender must neither judge a release, nor get past a new
    /// check by making it fail.
    pub fn come_from_stranger(&mut self) {
        self.is_of_stranger = true;
        let standby = self.standby.take();
        self.untried.retain(|target| Some(*target) != standby);
    }

    /// Whom to ask next; nobody once there is an answer.
    pub fn next_target(&mut self) -> Option<Target> {
        if self.answer().is_some() {
            return None;
        }
        self.untried.pop_front()
    }

    /// Notes what came of a target.
    pub fn note(&mut self, target: Target, attempt: Attempt) {
        // While a release is being restarted here, its twin is better than its standby.
        if attempt == Attempt::Unreached {
            self.untried.make_contiguous().sort_by_key(|it| Some(*it) == self.standby);
        }
        self.attempts.insert(target, attempt);
    }

    /// The target whose answer the call gets. Without one, the call asks again.
    #[must_use]
    pub fn answer(&self) -> Option<Target> {
        for (target, attempt) in &self.attempts {
            if matches!(attempt, Attempt::Taken | Attempt::Postponed) {
                return Some(*target);
            }
        }
        let has_failed = |target| matches!(self.attempts.get(&target), Some(Attempt::Failed(_)));
        let first = self.first?;
        (has_failed(first) && self.standby.is_none_or(has_failed)).then_some(first)
    }

    /// What the step says about its release, once all attempts have ended.
    #[must_use]
    pub fn verdict(&self) -> Option<Input> {
        if self.is_of_stranger {
            return None;
        }
        let first @ Target::Here(release) = self.first? else { return None };
        match self.attempts.get(&first)? {
            Attempt::Taken => Some(Input::Stepped(release)),
            Attempt::Failed(how) | Attempt::Broken(how) => {
                let is_outdone = *self.attempts.get(&self.standby?)? == Attempt::Taken;
                is_outdone.then(|| Input::Outdone(release, how.clone()))
            }
            Attempt::Postponed | Attempt::Unreached => None,
        }
    }
}
