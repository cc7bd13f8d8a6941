//! Judges whether a site is dead, from the reports of several observers, and what to do then.
//!
//! ```text
//!             somebody misses it            all miss it, for `dead_after`
//!   Healthy ─────────────────────► Suspected ────────────────────────────► Dead
//!      ▲ ▲                             │                                  │   ▲
//!      │ └── all hear it, `dead_after` ┘           somebody hears it again│   │all miss it,
//!      │                                                                  ▼   │`dead_after`
//!      └───────────── all hear it, for `healthy_after` ───────────────── Recovering
//! ```
//! At the balancer's start each site is `Suspected`, until all hear it for the first time.
//! A site that comes and goes faster than `dead_after` stays `Suspected` or `Recovering`, so that
//! the judgement does not change each time. *All miss it* requires this balancer and at least one
//! other observer, of any kind. One observer that hears the site proves that it lives. So a cut
//! link between two sites is no death: the balancer still hears the engines of both.
//!
//! What follows from a death is in `takeover`.

mod activation;
mod advice;
mod evidence;
mod reach;
mod takeover;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use vocab::{Instant, SiteId};

use crate::{Planted, Policy, RouteOrder, SiteReport, Timers};
pub use advice::{Advice, Step};
use evidence::{Evidence, Observers};
pub use evidence::{Kind, Observed, Observer};
use takeover::History;

/// A balancer asks its peers for their policy twice in this time.
const PEER_HEARD_WITHIN: Duration = Duration::from_secs(1);

/// What the judge is told at its start.
#[derive(Clone, Debug)]
pub struct Config {
    /// Home to the site that keeps its copies and would serve its calls.
    pub backups: BTreeMap<SiteId, SiteId>,
    /// Sites that can be ordered to wake calls.
    pub orderable: BTreeSet<SiteId>,
    /// A site that all miss for so long is dead.
    pub dead_after: Duration,
    /// A site that was dead and that all hear for so long is healthy.
    pub healthy_after: Duration,
    /// Act upon a death, and undo that when the site is back. Without it, only advise.
    pub auto_failover: bool,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            backups: BTreeMap::new(),
            orderable: BTreeSet::new(),
            dead_after: Timers::DEFAULT.dead_after,
            healthy_after: Timers::DEFAULT.healthy_after,
            auto_failover: false,
        }
    }
}

/// What comes in.
#[derive(Clone, Debug)]
pub enum Input {
    /// An observer says whether a site answers it.
    Observed {
        /// Who.
        observer: Observer,
        /// Of whom.
        site: SiteId,
        /// Whether it answers.
        answers: bool,
        /// How long this is worth anything without being said again.
        valid_for: Duration,
    },
    /// A site that serves has answered a ping.
    Reported {
        /// The site.
        site: SiteId,
        /// Other sites, and whether it hears each.
        peers: Vec<(SiteId, bool)>,
        /// How long that is worth anything without being said again.
        valid_for: Duration,
        /// What the site reports of itself; `None` until its engine has heard from its gate.
        report: Option<SiteReport>,
    },
    /// The policy in force is another.
    Policy(Policy),
    /// Whether other balancers may have a newer policy: this one has restarted or stood still, or
    /// has just heard one of them.
    MayBeOutdated(bool),
    /// The sites that phones may be using through the other edge; `None` if nobody can tell.
    ServedElsewhere(Option<Vec<SiteId>>),
    /// An operator changes the policy.
    Order(RouteOrder),
    /// What became of [`Output::Activate`]: calls it is about, or why not.
    Activation {
        /// The dead site.
        home: SiteId,
        /// The answer.
        answer: Result<u64, String>,
    },
    /// The moment of [`Output::WakeAt`] has come.
    Wake,
}

/// What goes out.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::large_enum_variant, reason = "outputs are rare, and are taken at once")]
pub enum Output {
    /// Put this policy in force.
    SetPolicy(Policy),
    /// Order `at` to wake the calls that it keeps for `home`.
    Activate {
        /// The dead site.
        home: SiteId,
        /// Who keeps its copies.
        at: SiteId,
    },
    /// Nothing more to do before this moment, unless something comes in.
    WakeAt(Instant),
}

/// How a site is judged, by the name of its state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    /// Waits for somebody to miss it.
    Healthy,
    /// Waits for all to miss it for long enough, or for all to hear it.
    Suspected,
    /// Waits for somebody to hear it.
    Dead,
    /// Was dead; waits for all to hear it for long enough, or for all to miss it again.
    Recovering,
}

/// For how long the observers have agreed, while a state waits for that.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Agreed {
    missed_since: Option<Instant>,
    heard_since: Option<Instant>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Healthy,
    Suspected(Agreed),
    Dead,
    Recovering(Agreed),
}

#[derive(Debug)]
struct Site {
    state: State,
    since: Instant,
    /// It has been suspected since the balancer's start, and so is not known to come and go.
    is_new: bool,
    observers: Observers,
    /// What it last said of itself.
    report: Option<SiteReport>,
    history: History,
}

/// A site as it is judged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SiteHealth {
    /// The site.
    pub site: SiteId,
    /// The judgement.
    pub standing: Standing,
    /// For how long.
    pub since: Duration,
    /// Its call traffic is dropped until it has merged with the site that has its calls.
    pub is_fenced: bool,
    /// Who says what.
    pub observers: Vec<Observed>,
    /// What is done about it, or should be.
    pub advice: Option<Advice>,
}

/// Judges the sites of one balancer. See the module.
#[derive(Debug)]
pub struct Judge {
    config: Config,
    sites: BTreeMap<SiteId, Site>,
    ids: Vec<SiteId>,
    policy: Policy,
    /// The shares in new calls at the start, which are those of the configuration.
    first_weights: BTreeMap<SiteId, u32>,
    /// Sites whose calls were routed away, until they have them and their new calls again.
    away: BTreeSet<SiteId>,
    takeovers: u64,
    /// Until then a takeover in the policy may have been undone by another balancer.
    outdated_until: Instant,
    /// The last [`Input::ServedElsewhere`].
    served_elsewhere: Option<Vec<SiteId>>,
    planted: Option<Planted>,
    outputs: VecDeque<Output>,
    /// The moment of the last input.
    judged_at: Instant,
}

impl Judge {
    /// A judge that has heard of no site yet: each is suspected until all hear it.
    #[must_use]
    pub fn new(
        now: Instant,
        config: Config,
        sites: impl IntoIterator<Item = SiteId>,
        policy: Policy,
    ) -> Self {
        let begun = || Site {
            state: State::Suspected(Agreed::default()),
            since: now,
            is_new: true,
            observers: Observers::default(),
            report: None,
            history: History::default(),
        };
        let ids: Vec<SiteId> = sites.into_iter().collect();
        let sites = ids.iter().map(|site| (*site, begun())).collect();
        let mut judge = Self {
            config,
            sites,
            ids,
            first_weights: policy.weights.clone(),
            policy,
            away: BTreeSet::new(),
            takeovers: 0,
            outdated_until: now,
            served_elsewhere: None,
            planted: None,
            outputs: VecDeque::new(),
            judged_at: now,
        };
        judge.note_away();
        judge
    }

    /// Takes one input.
    pub fn handle_input(&mut self, now: Instant, input: Input) {
        match input {
            Input::Observed { observer, site, answers, valid_for } => {
                self.observe(now, observer, site, answers, valid_for);
            }
            Input::Reported { site: of, peers, valid_for, report } => {
                for (site, answers) in peers {
                    self.observe(now, Observer::Peer(of), site, answers, valid_for);
                }
                if let Some(site) = self.sites.get_mut(&of) {
                    site.report = report;
                }
            }
            Input::Policy(policy) => {
                self.policy = policy;
                self.note_away();
            }
            Input::MayBeOutdated(true) => self.outdated_until = now + PEER_HEARD_WITHIN,
            Input::MayBeOutdated(false) => self.outdated_until = now,
            Input::ServedElsewhere(sites) => self.served_elsewhere = sites,
            Input::Order(order) => self.obey(order),
            Input::Activation { home, answer } => self.note_answer(now, home, answer),
            Input::Wake => {}
        }
        self.judged_at = now;
        for site in self.sites.values_mut() {
            site.judge(now, &self.config);
        }
        self.act(now);
    }

    /// The next output. The caller polls until it gets [`Output::WakeAt`].
    pub fn poll_output(&mut self) -> Output {
        if let Some(output) = self.outputs.pop_front() {
            return output;
        }
        let sites = self
            .sites
            .values()
            .flat_map(|site| [site.wake_at(self.judged_at, &self.config), site.history.wake_at()]);
        Output::WakeAt(sites.flatten().min().unwrap_or(Instant::NEVER))
    }

    /// Every site as it is judged.
    #[must_use]
    pub fn picture(&self, now: Instant) -> Vec<SiteHealth> {
        let of = |(&id, site): (&SiteId, &Site)| SiteHealth {
            site: id,
            standing: site.standing(),
            since: now.since(site.since),
            is_fenced: self.policy.is_fenced(id),
            observers: site.observers.picture(now),
            advice: advice::of(self, now, id),
        };
        self.sites.iter().map(of).collect()
    }

    pub(crate) fn standing(&self, site: SiteId) -> Option<Standing> {
        self.sites.get(&site).map(Site::standing)
    }

    /// How often a site was given up.
    pub(crate) fn takeovers(&self) -> u64 {
        self.takeovers
    }

    pub(crate) fn enable_auto_failover(&mut self) {
        self.config.auto_failover = true;
    }

    pub(crate) fn plant(&mut self, planted: Planted) {
        self.planted = Some(planted);
    }

    fn observe(
        &mut self,
        now: Instant,
        observer: Observer,
        site: SiteId,
        answers: bool,
        valid_for: Duration,
    ) {
        if let Some(site) = self.sites.get_mut(&site) {
            // A report that has run out meanwhile breaks the agreement, even if it is now renewed:
            // a balancer that stood still has not missed the site all that time.
            site.judge(now, &self.config);
            site.observers.note(now, observer, answers, valid_for);
        }
    }

    fn obey(&mut self, order: RouteOrder) {
        let homes = order.serves.iter().filter(|(home, by)| home == by).map(|(home, _)| *home);
        let dead: Vec<SiteId> =
            homes.filter(|home| self.standing(*home) == Some(Standing::Dead)).collect();
        self.policy.obey(order);
        self.policy.failover.overruled.extend(dead);
        self.note_away();
        self.outputs.push_back(Output::SetPolicy(self.policy.clone()));
    }

    fn note_away(&mut self) {
        let routed = self.policy.serves.iter().filter(|(home, by)| home != by);
        let all = routed.map(|(home, _)| home).chain(&self.away).copied();
        self.away = all.filter(|home| !advice::is_back(self, *home)).collect();
    }
}

impl Site {
    fn standing(&self) -> Standing {
        match self.state {
            State::Healthy => Standing::Healthy,
            State::Suspected(_) => Standing::Suspected,
            State::Dead => Standing::Dead,
            State::Recovering(_) => Standing::Recovering,
        }
    }

    /// A state that waits for agreement to last is looked at when it would have.
    fn judge(&mut self, now: Instant, config: &Config) {
        let evidence = self.observers.evidence(now);
        let (dead_after, healthy_after) = (config.dead_after, config.healthy_after);
        let next = match self.state {
            State::Healthy => match evidence {
                Evidence::Heard | Evidence::Nothing => State::Healthy,
                Evidence::Missed | Evidence::Unconfirmed | Evidence::Divided => {
                    State::Suspected(Agreed::default().noting(now, evidence))
                }
            },
            State::Suspected(agreed) => {
                let agreed = agreed.noting(now, evidence);
                if is_over(agreed.missed_since, dead_after, now) {
                    State::Dead
                } else if is_over(agreed.heard_since, dead_after, now)
                    || self.is_new && evidence == Evidence::Heard
                {
                    State::Healthy
                } else {
                    State::Suspected(agreed)
                }
            }
            State::Dead => match evidence {
                Evidence::Missed | Evidence::Unconfirmed | Evidence::Nothing => State::Dead,
                Evidence::Heard | Evidence::Divided => {
                    State::Recovering(Agreed::default().noting(now, evidence))
                }
            },
            State::Recovering(agreed) => {
                // Its death was confirmed once: to be dead again wants no second observer.
                let agreed = match evidence {
                    Evidence::Unconfirmed => agreed.noting(now, Evidence::Missed),
                    Evidence::Missed | Evidence::Heard | Evidence::Divided | Evidence::Nothing => {
                        agreed.noting(now, evidence)
                    }
                };
                if is_over(agreed.missed_since, dead_after, now) {
                    State::Dead
                } else if is_over(agreed.heard_since, healthy_after, now) {
                    State::Healthy
                } else {
                    State::Recovering(agreed)
                }
            }
        };
        let before = self.standing();
        self.state = next;
        if self.standing() != before {
            (self.since, self.is_new) = (now, false);
        }
    }

    fn wake_at(&self, now: Instant, config: &Config) -> Option<Instant> {
        let silence = self.observers.next_silence(now);
        let (agreed, healthy_after) = match self.state {
            State::Suspected(agreed) => (agreed, config.dead_after),
            State::Recovering(agreed) => (agreed, config.healthy_after),
            State::Healthy | State::Dead => return silence,
        };
        let dead = agreed.missed_since.map(|since| since + config.dead_after);
        let healthy = agreed.heard_since.map(|since| since + healthy_after);
        [dead, healthy, silence].into_iter().flatten().min()
    }
}

impl Agreed {
    fn noting(self, now: Instant, evidence: Evidence) -> Self {
        let going_on = |since: Option<Instant>, holds: bool| holds.then(|| since.unwrap_or(now));
        Self {
            missed_since: going_on(self.missed_since, evidence == Evidence::Missed),
            heard_since: going_on(self.heard_since, evidence == Evidence::Heard),
        }
    }
}

fn is_over(since: Option<Instant>, span: Duration, now: Instant) -> bool {
    since.is_some_and(|since| now >= since + span)
}

#[cfg(test)]
mod tests;
