//! The scenario in which all sites lose their memory, in every order and several times in a row.
//!
//! Between the faults, households register, move, subscribe and leave. After each fault they check
//! that the sites have exactly what was acknowledged. Nothing is excused.

use std::ops::Range;
use std::time::Duration;

use super::actor::Cast;
use super::faults::{Episode, Fault, OPENING, Script};
use super::household::{CHECK_TAKES, Household, Step};
use super::layout::{Front, Layout, Place};
use super::net::Net;
use super::world::Simulation;
use super::{Bug, Outcome, watchers};
use crate::rng::Rng;

const HOUSEHOLDS: usize = 8;
/// Longer than a site waits for a silent one, and than its balancer needs to trust it then.
const ALONE_AFTER_S: u64 = 40;

/// The faults, and what the households do between them.
pub(super) struct Plan {
    pub(super) script: Script,
    steps: Vec<(Duration, Step)>,
    at: Duration,
    died_at: [Duration; 3],
}

impl Plan {
    pub(super) fn draw(rng: &mut Rng, layout: &mut Layout) -> Self {
        (layout.front, layout.has_witness, layout.loss) = (Front::One, true, 0);
        let script = Script { story: "blackouts", episodes: Vec::new(), closing: OPENING };
        let mut plan = Self { script, steps: Vec::new(), at: OPENING, died_at: Default::default() };
        plan.then(Step::Begin);
        for _ in 0..=rng.below(3) {
            plan.then(Step::Change);
            let first = rng.below(2) as usize;
            match if layout.sites == 2 { rng.below(7) } else { 0 } {
                0 => plan.together(rng, layout.sites),
                kind => plan.apart(rng, kind, (first, 1 - first)),
            }
            plan.wait_s(rng.pick(&[6, 6, ALONE_AFTER_S]));
            plan.then(Step::Check);
        }
        if layout.sites == 2 {
            plan.behind_a_cut(plan.script.episodes.len() % 2);
        }
        plan
    }

    /// Phones leave during a cut, and a site dies before the other one has heard of that.
    fn behind_a_cut(&mut self, site: usize) {
        self.wait_s(ALONE_AFTER_S);
        let (from, one, other) = (self.at, Place::Site(0), Place::Site(1));
        self.wait_s(6);
        self.then(Step::Leave);
        self.kill(site);
        self.wait_s(6);
        let fault = Fault::Cut(vec![(one, other), (other, one)]);
        self.script.episodes.push(Episode { fault, from, until: self.at });
        self.start(site);
        self.wait_s(6);
        self.then(Step::Check);
    }

    /// All sites die at once, and perhaps again while they read their disks.
    fn together(&mut self, rng: &mut Rng, sites: usize) {
        for _ in 0..=rng.below(3) {
            (0..sites).for_each(|site| self.kill(site));
            self.wait_s(rng.pick(&[1, 70]));
            let first = rng.below(sites as u64) as usize;
            for site in 0..sites {
                self.start((first + site) % sites);
                self.at += rng.between_us(0, 1_500_000);
            }
        }
    }

    fn apart(&mut self, rng: &mut Rng, kind: u64, (old, new): (usize, usize)) {
        self.kill(old);
        if kind > 1 {
            self.wait_s(6);
            self.then(Step::Change);
        }
        if kind < 5 {
            self.kill(new);
            self.wait_s(rng.pick(&[1, 70]));
        }
        match kind {
            // The site with the newest disk serves alone, and the other one returns beside it.
            1 | 2 => {
                self.start(new);
                self.wait_s(ALONE_AFTER_S);
                self.then(Step::Check);
                self.then(Step::Change);
                self.start(old);
            }
            // The site with the old disk starts first, and may serve alone before the other starts.
            3 | 4 => {
                self.start(old);
                self.wait_s(if kind == 3 { rng.below(10) } else { ALONE_AFTER_S });
                if kind == 4 {
                    self.then(Step::Renew);
                }
                self.start(new);
            }
            5 => self.start(old),
            // The second site is restarted before the first one is refilled.
            _ => {
                self.start(old);
                self.at += rng.between_us(0, 1_500_000);
                self.kill(new);
                self.wait_s(1);
                self.start(new);
            }
        }
    }

    fn kill(&mut self, site: usize) {
        self.died_at[site] = self.at;
    }

    fn start(&mut self, site: usize) {
        let fault = Fault::Dead(vec![Place::Site(site)]);
        self.script.episodes.push(Episode { fault, from: self.died_at[site], until: self.at });
    }

    fn wait_s(&mut self, seconds: u64) {
        self.at += Duration::from_secs(seconds);
    }

    fn then(&mut self, step: Step) {
        self.steps.extend([(self.at, step), (self.at + CHECK_TAKES, Step::Judge)]);
        self.at += CHECK_TAKES;
    }
}

pub(super) fn run(seed: u64, bug: Option<Bug>, shown: Option<Range<Duration>>) -> Outcome {
    let mut rng = Rng::new(seed);
    let mut layout = Layout::draw(&mut rng);
    let (Plan { script, steps, .. }, mut draws) = (Plan::draw(&mut rng, &mut layout), rng.fork());
    let mut cast = Cast::new(&mut draws, &layout, &script);
    cast.setup.saves = true;
    watchers::deploy(&mut cast);
    (0..HOUSEHOLDS).for_each(|_| cast.add(|cast, seat| Household::new(cast, seat, &steps)));
    Simulation::new(Net::new(rng, layout, bug, shown), cast.setup, cast.actors, &script).run()
}
