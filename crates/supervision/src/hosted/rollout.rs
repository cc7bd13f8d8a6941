//! Starts, judges and stops the releases of one application.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use vocab::Instant;

use super::delivery::{Delivery, Target};
use super::{Health, Input, Output, Release, Standing};

const ANSWER_WITHIN: Duration = Duration::from_secs(60);
const HUNG_AFTER: Duration = Duration::from_secs(30);
const STARTED_AFTER: Duration = Duration::from_secs(60);
/// A release is proven by so many steps and so much time, or by the longer time alone.
const PROVEN_STEPS: u32 = 100;
const PROVEN_AFTER: Duration = Duration::from_mins(10);
const PROVEN_IDLE_AFTER: Duration = Duration::from_hours(7 * 24);
/// A release that gets no more steps has this long to finish those that it has.
const DRAIN_FOR: Duration = Duration::from_secs(30);
const PROBE_EVERY: Duration = Duration::from_secs(3);
const PROBE_A_START_EVERY: Duration = Duration::from_millis(300);

/// One application at one host.
#[derive(Debug, Default)]
pub struct Rollout {
    releases: BTreeMap<Release, Standing>,
    units: BTreeMap<Release, Unit>,
    outputs: VecDeque<Output>,
}

#[derive(Debug)]
struct Unit {
    phase: Phase,
    has_answered: bool,
    /// When silence counts as a hang. The first probe sets it, because unpacking may take long.
    answer_by: Option<Instant>,
    /// `None` while a probe is under way.
    probe_at: Option<Instant>,
    needed_at: Instant,
    steps: u32,
}

#[derive(Debug, PartialEq, Eq)]
enum Phase {
    Starting,
    /// One probe without an answer is a doubt, and the second takes the unit out of the route.
    Up {
        since: Instant,
        is_doubted: bool,
    },
    Down {
        why: String,
    },
}

impl Rollout {
    /// Takes an input. The outputs are to be drained afterwards.
    pub fn handle_input(&mut self, now: Instant, input: Input) {
        match input {
            Input::Tick => {}
            Input::Releases(mut releases) => {
                // A mark of this host counts before it is stored.
                for (release, standing) in &mut releases {
                    *standing = self.standing(*release).max(*standing);
                }
                self.releases = releases;
            }
            Input::Probed(release, health) => self.on_probed(now, release, health),
            Input::Stepped(release) => {
                if let Some(unit) = self.units.get_mut(&release) {
                    unit.steps = unit.steps.saturating_add(1);
                    unit.note_answer(now);
                }
            }
            Input::Outdone(release, how) => {
                if self.standing(release) < Standing::Proven {
                    let why = format!("it has failed a step that the version before took: {how}");
                    self.mark(release, Standing::Rejected, why);
                }
            }
        }
        self.promote(now);
        self.start_and_stop(now);
        for (release, unit) in &mut self.units {
            if unit.probe_at.take_if(|at| *at <= now).is_some() {
                self.outputs.push_back(Output::Probe(*release));
            }
        }
    }

    /// The next thing to do.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    /// The release that takes steps at this host.
    #[must_use]
    pub fn serving(&self) -> Option<Release> {
        self.answering().first().copied()
    }

    /// The wanted release and why it does not run, unless it runs or is still starting.
    #[must_use]
    pub fn problem(&self) -> Option<(Release, &str)> {
        let wanted = self.wanted()?;
        match &self.units.get(&wanted)?.phase {
            Phase::Down { why } => Some((wanted, why)),
            Phase::Starting | Phase::Up { .. } => None,
        }
    }

    /// The way of one step.
    #[must_use]
    pub fn delivery(&self) -> Delivery {
        let Some(wanted) = self.wanted() else { return Delivery::by([Target::OtherHost]) };
        if self.is_up(wanted) {
            let standby = self.standby().and_then(|it| Some((it, &self.units.get(&it)?.phase)));
            return match standby {
                Some((standby, Phase::Up { .. } | Phase::Starting)) => {
                    Delivery::on_trial(wanted, standby)
                }
                Some((_, Phase::Down { .. })) | None => {
                    Delivery::by([Target::Here(wanted), Target::OtherHost])
                }
            };
        }
        let Some(other) = self.serving() else { return Delivery::by([Target::OtherHost]) };
        // Calls may have the state of a release that runs elsewhere, which is then the better one.
        if self.standing(wanted) == Standing::Fresh && self.standing(other) != Standing::Rejected {
            Delivery::by([Target::Here(other), Target::OtherHost])
        } else {
            Delivery::by([Target::OtherHost, Target::Here(other)])
        }
    }

    fn standing(&self, release: Release) -> Standing {
        self.releases.get(&release).copied().unwrap_or(Standing::Fresh)
    }

    /// The releases that are not rejected, the newest first.
    fn candidates(&self) -> impl Iterator<Item = Release> {
        let all = self.releases.iter().rev();
        all.filter(|(_, standing)| **standing != Standing::Rejected).map(|(release, _)| *release)
    }

    fn wanted(&self) -> Option<Release> {
        self.candidates().next()
    }

    fn standby(&self) -> Option<Release> {
        if self.standing(self.wanted()?) == Standing::Proven {
            return None;
        }
        self.candidates().nth(1)
    }

    fn is_up(&self, release: Release) -> bool {
        self.units.get(&release).is_some_and(|unit| matches!(unit.phase, Phase::Up { .. }))
    }

    /// The releases that could take a step, the best first. A rejected one is better than none.
    fn answering(&self) -> Vec<Release> {
        if self.wanted().is_none() {
            return Vec::new();
        }
        let mut all: Vec<_> = self.units.keys().rev().copied().collect();
        all.retain(|release| self.is_up(*release));
        all.sort_by_key(|release| self.candidates().all(|other| other != *release));
        all
    }

    fn mark(&mut self, release: Release, standing: Standing, why: String) {
        if let Some(known) = self.releases.get_mut(&release)
            && *known < standing
        {
            *known = standing;
            self.outputs.push_back(Output::Mark(release, standing, why));
        }
    }

    fn on_probed(&mut self, now: Instant, release: Release, health: Health) {
        let Some(unit) = self.units.get_mut(&release) else { return };
        let is_starting = unit.phase == Phase::Starting;
        unit.probe_at = Some(now + if is_starting { PROBE_A_START_EVERY } else { PROBE_EVERY });
        let answer_by = *unit.answer_by.get_or_insert(now + ANSWER_WITHIN);
        match health {
            Health::Answers => unit.note_answer(now),
            Health::Silent(why) if now >= answer_by => {
                self.fail(release, format!("it does not answer: {why}"));
                if self.standing(release) != Standing::Rejected {
                    self.outputs.extend([Output::Stop(release), Output::Start(release)]);
                }
            }
            Health::Silent(why) => match &mut unit.phase {
                Phase::Up { is_doubted: true, .. } => {
                    unit.phase = Phase::Down { why: format!("it does not answer: {why}") };
                }
                Phase::Up { is_doubted, .. } => *is_doubted = true,
                Phase::Starting | Phase::Down { .. } => {}
            },
            Health::Ended(why) => self.fail(release, why),
            Health::Absent(why) => {
                unit.note_failure(why);
                self.outputs.push_back(Output::Start(release));
            }
        }
    }

    fn fail(&mut self, release: Release, why: String) {
        let has_way_back = self.candidates().any(|other| other < release);
        let Some(unit) = self.units.get_mut(&release) else { return };
        unit.note_failure(why.clone());
        // An only release that works at times is better than none.
        let is_dispensable = has_way_back || !unit.has_answered;
        if is_dispensable && self.standing(release) == Standing::Fresh {
            self.mark(release, Standing::Rejected, why);
        }
    }

    fn promote(&mut self, now: Instant) {
        let mut marks = Vec::new();
        for (release, unit) in &self.units {
            let Phase::Up { since, is_doubted: false } = unit.phase else { continue };
            let age = now.since(since);
            if (age >= PROVEN_AFTER && unit.steps >= PROVEN_STEPS) || age >= PROVEN_IDLE_AFTER {
                marks.push((*release, Standing::Proven));
            } else if age >= STARTED_AFTER {
                marks.push((*release, Standing::Started));
            }
        }
        for (release, standing) in marks {
            self.mark(release, standing, String::new());
        }
    }

    fn start_and_stop(&mut self, now: Instant) {
        let needed = [self.wanted(), self.standby(), self.serving()];
        for release in needed.into_iter().flatten() {
            let unit = self.units.entry(release).or_insert_with(|| {
                self.outputs.push_back(Output::Start(release));
                Unit::starting(now)
            });
            unit.needed_at = now;
        }
        self.units.retain(|release, unit| {
            let drains = matches!(unit.phase, Phase::Up { .. }) && now < unit.needed_at + DRAIN_FOR;
            let stays = drains || needed.contains(&Some(*release));
            if !stays {
                self.outputs.push_back(Output::Stop(*release));
            }
            stays
        });
    }
}

impl Unit {
    fn starting(now: Instant) -> Self {
        Self {
            phase: Phase::Starting,
            has_answered: false,
            answer_by: None,
            probe_at: Some(now),
            needed_at: now,
            steps: 0,
        }
    }

    fn note_answer(&mut self, now: Instant) {
        let since = match self.phase {
            Phase::Up { since, .. } => since,
            Phase::Starting | Phase::Down { .. } => now,
        };
        self.phase = Phase::Up { since, is_doubted: false };
        self.has_answered = true;
        self.answer_by = Some(now + HUNG_AFTER);
    }

    fn note_failure(&mut self, why: String) {
        self.phase = Phase::Down { why };
        self.answer_by = None;
    }
}
