//! The scenario that a seed draws for two sites, of many machines each or with one replica each.
//!
//! The faults of one site happen at either site. Also, whole sites die and come back, the links
//! between them break, their queues misbehave, and operators steer calls, at times wrongly. A
//! site's only replica fails only together with its whole site, because every call would be lost
//! with it. In that size, copies at the other site are lost unnoticed instead, for a sweep to find.

use std::time::Duration;

use sip_message::Method;
use tier_protocol::Return;
use vocab::SiteId;

use crate::agent::{Answer, Manner};
use crate::network::Weather;
use crate::rng::Rng;
use crate::scenario::{
    Action, AtPut, Party, SPILLING_SESSION, SWEEPS_LATE, Scenario, Shard, Sizes, ms,
};
use crate::site::SESSION;

/// Calls of the longest run of two wide sites, and of two sites with one replica each.
const CALLS_MAX: [u64; 2] = [10, 12];
/// Where copies are lost: calls are refreshed when all faults are over.
const LONG_SESSION: Duration = Duration::from_secs(240);
/// Sweeps are slow by default, and a run is short.
const SWEEP_EVERY: Duration = Duration::from_secs(8);

type Kind = fn(&mut Scenario, &mut Rng);

/// What may happen to one site of many machines, and to its gate most of all.
const OF_ONE: [Kind; 9] = [
    Scenario::draw_replica_loss,
    Scenario::draw_death_at_put,
    Scenario::draw_pause,
    Scenario::draw_engine_loss,
    Scenario::draw_cut,
    Scenario::draw_flapping,
    Scenario::draw_store_away,
    Scenario::draw_slow,
    Scenario::draw_deposed_primary,
];

/// What may happen to two of them.
const OF_TWO: [Kind; 6] = [
    Scenario::draw_site_loss,
    Scenario::draw_sites_cut,
    Scenario::draw_gatekeeper_fault,
    Scenario::draw_queue_fault,
    Scenario::draw_steering,
    Scenario::draw_stray,
];

/// What may happen to the engines of a site with one replica.
const OF_ENGINES: [Kind; 4] = [
    Scenario::draw_engine_loss,
    Scenario::draw_engine_pause,
    Scenario::draw_engine_death_at_put,
    Scenario::draw_slow_engine,
];

/// What may happen to two sites with one replica each.
const OF_TWO_SINGLE: [Kind; 6] = [
    Scenario::draw_site_loss,
    Scenario::draw_sites_cut,
    Scenario::draw_queue_fault,
    Scenario::draw_steering,
    Scenario::draw_stray,
    Scenario::draw_lost_copies,
];

impl Scenario {
    /// The scenario of a seed of two sites of many machines.
    #[must_use]
    pub(crate) fn draw_wide(rng: &mut Rng) -> Self {
        let sizes = Self::draw_sizes(rng);
        let mut scenario = Self::of_sizes(sizes, Weather::draw(rng));
        scenario.draw_calls(rng, CALLS_MAX[0]);
        let chance = rng.below(250);
        let chances = [chance, 100 + rng.below(350)];
        scenario.draw_kinds(rng, [&OF_ONE, &OF_TWO], chances);
        scenario.in_order();
        scenario
    }

    /// The scenario of a seed of two sites with one replica each.
    #[must_use]
    pub(crate) fn draw_sites(rng: &mut Rng) -> Self {
        let sizes = Sizes {
            engines: 1 + usize::from(rng.chance(750)),
            partitions: 1,
            replicas: 1,
            session: SESSION,
            is_early: true,
            sweep_every: SWEEP_EVERY,
            ..Self::draw_sizes(rng)
        };
        let mut scenario = Self::of_sizes(sizes, Weather::draw(rng));
        scenario.draw_calls(rng, CALLS_MAX[1]);
        let chances = [250 + rng.below(400), 150 + rng.below(400)];
        scenario.draw_kinds(rng, [&OF_ENGINES, &OF_TWO_SINGLE], chances);
        scenario.in_order();
        scenario
    }

    fn draw_calls(&mut self, rng: &mut Rng, most: u64) {
        for _ in 0..2 + rng.below(most - 1) {
            self.draw_call(rng, 30_000, 50_000);
        }
    }

    /// Each kind of fault happens with the chance of its group: a run of one kind finds what many
    /// kinds at once would hide.
    fn draw_kinds(&mut self, rng: &mut Rng, groups: [&[Kind]; 2], chances: [u64; 2]) {
        for (kinds, chance) in groups.into_iter().zip(chances) {
            for kind in kinds {
                if rng.chance(chance) {
                    for _ in 0..1 + rng.below(2) {
                        kind(self, rng);
                    }
                }
            }
        }
    }

    fn draw_sizes(rng: &mut Rng) -> Sizes {
        Sizes {
            sites: 2,
            engines: 2,
            partitions: 1 + u16::from(rng.chance(400)),
            replicas: 2 + u16::from(rng.chance(150)),
            copy_page_max: 1 + usize::try_from(rng.below(6)).unwrap_or(0),
            copy_per_s: [10, 1_000][usize::from(rng.chance(700))],
            muted_max: 16_384,
            late_news: [0, 200, 700][usize::try_from(rng.below(3)).unwrap_or(0)],
            session: if rng.chance(500) { SESSION } else { SPILLING_SESSION },
            spill: None,
            inbox_batches_max: if rng.chance(150) { 1 } else { 100_000 },
            queue_batches_max: if rng.chance(150) { 2 } else { 100_000 },
            is_early: rng.chance(300),
            is_acknowledged: rng.clone().fork().chance(500),
            sweep_every: SWEEPS_LATE,
            is_skewed: true,
            fast: None,
        }
    }

    /// A call that is answered at once; its number.
    pub(super) fn plain_call(&mut self, rng: &mut Rng, begins: u64) -> usize {
        let call = self.calls.len();
        let answer = Answer::After(ms(rng.below(500)));
        let caller = Manner { answer: Answer::Never, allows_update: rng.chance(500) };
        self.calls.push((caller, Manner { answer, allows_update: rng.chance(500) }));
        self.add(begins, Action::Call(call));
        call
    }

    /// A request inside a call, of whichever party.
    pub(super) fn ask(&mut self, rng: &mut Rng, at: u64, call: usize) {
        let party = if rng.chance(500) { Party::Caller } else { Party::Callee };
        let method = if rng.chance(500) { Method::Invite } else { Method::Info };
        self.add(at, Action::Ask(call, party, method));
    }

    /// The partition whose primary keeps a site's gate.
    fn gatekeeper(&self, rng: &mut Rng) -> Shard {
        (self.site(rng), 0)
    }

    /// A site dies, and comes back with nothing; perhaps it dies again on the way home.
    fn draw_site_loss(&mut self, rng: &mut Rng) {
        // With both sites down a call is lost, whoever has it.
        if self.loses_a_site() {
            return;
        }
        let lost = self.site(rng);
        let other = SiteId(3 - lost.0);
        let at = 6_000 + rng.below(30_000);
        let routed = at + 100 + rng.below(4_000);
        self.faults += 4;
        if self.sizes.has_fixed_views() && rng.chance(500) {
            let puts = 1 + rng.below(12);
            self.add(at - 1_500, Action::AtPut(puts, AtPut::Site(lost)));
        }
        // Whatever the puts were, it is dead by then.
        self.add(at, Action::KillSite(lost));
        self.add(routed, Action::Route(lost, other));
        if rng.chance(300) {
            self.add(routed + 3_000 + rng.below(2_000), Action::ActivateAll(lost));
        }
        let mut back = routed + 2_000 + rng.below(20_000);
        self.add(back, Action::StartSite(lost));
        if rng.chance(300) {
            let again = back + 500 + rng.below(6_000);
            self.add(again, Action::KillSite(lost));
            back = again + 2_000 + rng.below(8_000);
            self.add(back, Action::StartSite(lost));
        }
        self.add(back + 3_000 + rng.below(8_000), Action::Route(lost, lost));
        if rng.chance(200) {
            self.add(back + rng.below(6_000), Action::KillPrimary((other, 0), ms(2_000)));
        }
    }

    /// An engine stands still. A site's only one may not do so for longer than a session waits for
    /// its refresh.
    fn draw_engine_pause(&mut self, rng: &mut Rng) {
        let (at, site) = (Self::when(rng), self.site(rng));
        let longest = if self.sizes.engines > 1 { 14_000 } else { 2_500 };
        let (node, for_) = (self.engine(rng, site), ms(200 + rng.below(longest)));
        self.add(at, Action::Pause(node, for_));
    }

    /// What one of two engines sends to the replica takes longer than the lease of a lock: another
    /// engine has the lock by then.
    fn draw_slow_engine(&mut self, rng: &mut Rng) {
        if self.sizes.engines == 1 {
            return;
        }
        let (at, site) = (Self::when(rng), self.site(rng));
        let (engine, state) = (self.engine(rng, site), self.state(rng, site));
        let (way, for_) = (ms(3_500 + rng.below(2_500)), ms(500 + rng.below(10_000)));
        self.add(at, Action::Slow(engine, state, way, for_));
    }

    fn draw_engine_death_at_put(&mut self, rng: &mut Rng) {
        for _ in 0..1 + rng.below(3) {
            let what = [AtPut::EngineBefore, AtPut::EngineAfter][usize::from(rng.chance(800))];
            self.add(Self::when(rng), Action::AtPut(1 + rng.below(8), what));
        }
    }

    /// Copies are lost, and no process notices. Sessions are long, so that no refresh has the calls
    /// cross again: a sweep has to, before the site of the calls dies.
    fn draw_lost_copies(&mut self, rng: &mut Rng) {
        self.sizes.session = LONG_SESSION;
        // An old batch that comes again would bring back a call that was lost at both sites, and
        // nothing would end it: a copy of which its home knows nothing is left alone (decision 13).
        self.steps.retain(|(_, action)| !matches!(action, Action::QueueAgain(..)));
        let backup = self.site(rng);
        let home = SiteId(3 - backup.0);
        let lost = 8_000 + rng.below(14_000);
        for site in [backup, backup, home] {
            self.add(lost + rng.below(1_000), Action::LoseCopies(site));
        }
        if !self.loses_a_site() && rng.chance(500) {
            let at = lost + 32_000 + rng.below(6_000);
            self.lose_site(rng, home, at);
        }
    }

    /// Whether a site dies: another loss may take a call wherever it is.
    fn loses_a_site(&self) -> bool {
        self.steps.iter().any(|(_, action)| matches!(action, Action::KillSite(_)))
    }

    /// A site dies, and its calls go to the other one until it is back.
    fn lose_site(&mut self, rng: &mut Rng, site: SiteId, at: u64) {
        self.add(at, Action::KillSite(site));
        self.add(at + 500, Action::Route(site, SiteId(3 - site.0)));
        self.add(at + 3_000 + rng.below(10_000), Action::StartSite(site));
        self.add(at + 15_000 + rng.below(8_000), Action::Route(site, site));
    }

    fn draw_sites_cut(&mut self, rng: &mut Rng) {
        let mut at = Self::when(rng);
        let one = self.site(rng);
        let other = SiteId(3 - one.0);
        let is_both = rng.chance(600);
        let longest = if rng.chance(500) { 3_000 } else { 25_000 };
        for _ in 0..1 + rng.below(3) {
            let for_ = ms(100 + rng.below(longest));
            self.add(at, Action::CutSites(one, other, for_));
            if is_both {
                self.add(at, Action::CutSites(other, one, for_));
            }
            at += 500 + rng.below(longest);
        }
        if rng.chance(200) {
            // Each is told that the other is gone.
            self.add(at, Action::ActivateAll(one));
            self.add(at, Action::ActivateAll(other));
        }
    }

    /// The process that keeps a gate dies, stands still, or is left out and does not hear of it.
    fn draw_gatekeeper_fault(&mut self, rng: &mut Rng) {
        let (at, gatekeeper) = (Self::when(rng), self.gatekeeper(rng));
        self.faults += 1;
        let for_ = ms(500 + rng.below(9_000));
        match rng.below(4) {
            0 => self.add(at, Action::KillPrimary(gatekeeper, for_)),
            1 => self.add(at, Action::PausePrimary(gatekeeper, for_)),
            2 => self.add(at, Action::IsolatePrimary(gatekeeper, ms(3_000 + rng.below(12_000)))),
            _ => self.draw_deposed_gatekeeper(rng, at, gatekeeper),
        }
    }

    /// A gatekeeper is left out and does not hear of it. Calls begin without it, and their requests
    /// come to the other site, which asks it for them.
    fn draw_deposed_gatekeeper(&mut self, rng: &mut Rng, at: u64, gatekeeper: Shard) {
        let (home, other) = (gatekeeper.0, SiteId(3 - gatekeeper.0.0));
        self.add(at, Action::IsolatePrimary(gatekeeper, ms(9_000 + rng.below(6_000))));
        let astray = at + 3_700;
        for _ in 0..4 {
            let begins = at + 1_700 + rng.below(1_500);
            let call = self.plain_call(rng, begins);
            for _ in 0..3 {
                let later = rng.below(4_000);
                self.ask(rng, astray + 50 + later, call);
            }
        }
        self.add(astray, Action::Route(home, other));
        self.add(astray + 5_000 + rng.below(3_000), Action::Route(home, home));
    }

    fn draw_queue_fault(&mut self, rng: &mut Rng) {
        let (at, site) = (Self::when(rng), self.site(rng));
        let longest = if rng.chance(600) { 4_000 } else { 20_000 };
        let for_ = ms(100 + rng.below(longest));
        match rng.below(4) {
            0 => self.add(at, Action::QueueAway(site, for_)),
            1 => self.add(at, Action::QueueSlow(site, for_)),
            _ => self.add(at, Action::QueueAgain(site, 1 + rng.below(12))),
        }
    }

    /// What operators order of calls that live: to go elsewhere, to stay, to go home after all.
    fn draw_steering(&mut self, rng: &mut Rng) {
        let (at, site) = (Self::when(rng), self.site(rng));
        if rng.chance(600) {
            self.add(at, Action::Evacuate(site, true));
            if rng.chance(200) {
                // Both at once: each wants none of the other's.
                self.add(at + rng.below(3_000), Action::Evacuate(SiteId(3 - site.0), true));
            }
            self.add(at + 500 + rng.below(25_000), Action::Evacuate(site, false));
            if self.sizes.has_fixed_views() && !self.loses_a_site() && rng.chance(600) {
                // The site that calls leave dies meanwhile, or the one that they go to.
                let (lost, at) = (self.site(rng), at + rng.below(8_000));
                self.lose_site(rng, lost, at);
            }
            return;
        }
        let stop = if rng.chance(500) { Return::Paused } else { Return::Aborted };
        self.add(at, Action::Return(site, stop));
        self.add(at + 500 + rng.below(10_000), Action::Return(site, Return::Runs));
    }

    /// Calls are routed to a site that is not their home, for a while or back and forth.
    fn draw_stray(&mut self, rng: &mut Rng) {
        let (mut at, home) = (Self::when(rng), self.site(rng));
        let other = SiteId(3 - home.0);
        for _ in 0..1 + rng.below(4) {
            self.add(at, Action::Route(home, other));
            at += 300 + rng.below(8_000);
            self.add(at, Action::Route(home, home));
            at += 300 + rng.below(8_000);
        }
    }
}
