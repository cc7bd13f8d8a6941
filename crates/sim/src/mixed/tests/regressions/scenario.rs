//! A run that is written out: its layout, its faults and its parties. All times are in seconds.

use std::ops::Range;
use std::time::Duration;

use super::parties::Party;
use crate::mixed::actor::Cast;
use crate::mixed::faults::{Episode, FOR_GOOD, Fault, Script};
use crate::mixed::layout::{Front, Layout, Place};
use crate::mixed::net::Net;
use crate::mixed::world::Simulation;
use crate::mixed::{Billing, Outcome};
use crate::rng::Rng;

pub(super) const SITE_1: Place = Place::Site(0);
pub(super) const SITE_2: Place = Place::Site(1);
pub(super) const SITE_3: Place = Place::Site(2);
pub(super) const BALANCER_1: Place = Place::Balancer(0);
pub(super) const BALANCER_2: Place = Place::Balancer(1);
pub(super) const CENTRE_1: &[Place] = &[SITE_1, BALANCER_1];
pub(super) const BEYOND_CENTRE_1: &[Place] =
    &[SITE_2, SITE_3, BALANCER_2, Place::Witness, Place::Outside];
/// A fault that lasts until this time is never mended.
pub(super) const EVER: f64 = FOR_GOOD.as_secs_f64();

pub(super) struct Scenario {
    layout: Layout,
    episodes: Vec<Episode>,
    parties: Vec<Party>,
}

impl Scenario {
    /// Begins with two sites that are 10 ms apart. Only site 1 takes new calls.
    pub(super) fn behind(front: Front) -> Self {
        let layout = Layout {
            front,
            has_witness: false,
            sites: 2,
            is_all_active: false,
            distance: Duration::from_millis(10),
            loss: 0,
            buffer: 4_096,
            machines_live: false,
            is_acknowledged: true,
        };
        Self { layout, episodes: Vec::new(), parties: Vec::new() }
    }

    pub(super) fn witness(mut self) -> Self {
        self.layout.has_witness = true;
        self
    }

    pub(super) fn three_sites(mut self) -> Self {
        self.layout.sites = 3;
        self
    }

    /// Sets the protection level `steady`, at which no message waits for the backup site.
    pub(super) fn steady(mut self) -> Self {
        self.layout.is_acknowledged = false;
        self
    }

    /// Adds a party. The trace calls the first one `#0`.
    pub(super) fn with(mut self, party: impl Into<Party>) -> Self {
        self.parties.push(party.into());
        self
    }

    pub(super) fn dead(self, place: Place, during: Range<f64>) -> Self {
        self.fault(Fault::Dead(vec![place]), during)
    }

    pub(super) fn paused(self, place: Place, during: Range<f64>) -> Self {
        self.fault(Fault::Paused(place), during)
    }

    pub(super) fn cut(self, here: &[Place], there: &[Place], during: Range<f64>) -> Self {
        self.fault(Fault::Cut([ways(here, there), ways(there, here)].concat()), during)
    }

    pub(super) fn cut_one_way(self, from: &[Place], to: &[Place], during: Range<f64>) -> Self {
        self.fault(Fault::Cut(ways(from, to)), during)
    }

    fn fault(mut self, fault: Fault, during: Range<f64>) -> Self {
        let from = Duration::from_secs_f64(during.start);
        let until = Duration::from_secs_f64(during.end);
        self.episodes.push(Episode { fault, from, until });
        self
    }

    /// Runs the scenario with disks and bills. The trace has every input of the sites' cores.
    pub(super) fn run(self) -> Outcome {
        let Self { layout, episodes, parties } = self;
        let script = Script { story: "a regression", episodes, closing: FOR_GOOD };
        let mut rng = Rng::new(0);
        let mut cast = Cast::new(&mut rng, &layout, &script);
        cast.setup.saves = true;
        let level = if layout.is_acknowledged { Billing::Acknowledged } else { Billing::Steady };
        cast.setup.billing = Some(level);
        for party in parties {
            party.join(&mut cast);
        }
        let Cast { setup, actors, .. } = cast;
        let net = Net::new(rng, layout, None, Some(Duration::ZERO..FOR_GOOD));
        Simulation::new(net, setup, actors, &script).run()
    }
}

fn ways(from: &[Place], to: &[Place]) -> Vec<(Place, Place)> {
    let mut ways = Vec::new();
    for sender in from {
        ways.extend(to.iter().map(|receiver| (*sender, *receiver)));
    }
    ways
}
