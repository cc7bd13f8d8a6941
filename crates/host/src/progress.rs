//! How far a whole site is with what it was ordered: the sum of what its partitions tell.

use std::collections::{BTreeMap, BTreeSet};

use admin_api::{Evacuation, Retarget, ReturnStatus, SitesReply, SweepStatus};
use tier_protocol::partition::Sweep;
use tier_protocol::{Census, Progress, Return};
use vocab::{Instant, SiteId};

use crate::engine_side::EngineCore;
use crate::host::Host;
use crate::orders::Refusal;
use crate::tier::Tier;

/// A whole site's progress.
#[derive(Debug, Default)]
pub struct Whole {
    /// Records that live here.
    pub active: u64,
    /// Those of them with which nothing is lost: probes, and what is over for every site.
    pub(crate) over: u64,
    /// The sum of the partitions' censuses.
    census: Census,
    /// Copies that have yet to be sent again.
    pub refills: u64,
    /// Calls of other homes that live here.
    pub moved: BTreeMap<SiteId, u64>,
    /// Copies that are kept for each site.
    pub dormant: BTreeMap<SiteId, u64>,
    /// Copies that an order has yet to reach.
    pub ordered: BTreeMap<SiteId, u64>,
    /// Calls whose newest state each site lacks.
    pub at_risk: BTreeMap<SiteId, u64>,
    pub(crate) swept: BTreeMap<SiteId, SweepStatus>,
    /// Homes whose calls some partition is waking by order.
    pub activating: BTreeSet<SiteId>,
    /// Homes whose copies some partition is forgetting.
    pub deleting: BTreeSet<SiteId>,
    /// Partitions of which it is the sum.
    pub told: u64,
}

impl Whole {
    /// The records that would have to move if the site were to stop.
    pub(crate) fn living(&self) -> u64 {
        self.active.saturating_sub(self.over)
    }

    /// `None` unless each of the partitions has told its own.
    fn census(&self, partitions: u64) -> Option<Census> {
        (self.told >= partitions).then_some(self.census)
    }

    fn add(&mut self, one: Progress) {
        let Progress {
            active,
            moved,
            refills,
            dormant,
            ordered,
            at_risk,
            backed_up_at: _,
            swept,
            heard: _,
            activating,
            deleting,
            census,
            over,
            load: _,
            returned: _,
        } = one;
        self.census = self.census.plus(census.unwrap_or_default());
        self.over += over;
        self.activating.extend(activating);
        self.deleting.extend(deleting);
        for (site, sweep) in swept {
            add_sweep(self.swept.entry(site).or_default(), &sweep);
        }
        self.told += 1;
        self.active += active;
        self.refills += refills;
        for (sum, counts) in [
            (&mut self.moved, moved),
            (&mut self.dormant, dormant),
            (&mut self.ordered, ordered),
            (&mut self.at_risk, at_risk),
        ] {
            for (site, calls) in counts {
                *sum.entry(site).or_default() += calls;
            }
        }
    }
}

/// Adds what one partition told. The sweep that ended first is the one that is spoken of.
fn add_sweep(sum: &mut SweepStatus, one: &Sweep) {
    let Sweep { slots_left, done, found, repaired, unanswered, ended_ms } = *one;
    sum.slots_left += u64::from(slots_left);
    sum.done += done;
    sum.found += found;
    sum.repaired += repaired;
    sum.unanswered += unanswered;
    let ended = (done > 0).then_some(ended_ms);
    sum.ended_ms_ago = sum.ended_ms_ago.max(ended);
}

/// The calls of one site among those of all.
#[must_use]
pub fn of_site(counts: &BTreeMap<SiteId, u64>, site: SiteId) -> u64 {
    counts.get(&site).copied().unwrap_or(0)
}

/// The word of the admin API for it.
#[must_use]
pub fn state_of(returning: Return) -> &'static str {
    match returning {
        Return::Runs => "runs",
        Return::Paused => "paused",
        Return::Aborted => "aborted",
    }
}

/// Numbers by site, as the admin API has them.
#[must_use]
pub fn by_number(counts: &BTreeMap<SiteId, u64>) -> BTreeMap<u16, u64> {
    counts.iter().map(|(site, calls)| (site.0, *calls)).collect()
}

impl Tier {
    /// Of all partitions of the site: of a process among several as they told its gate.
    #[must_use]
    pub fn progress(&self, now: Instant) -> Whole {
        let mut whole = Whole::default();
        if self.is_shared() {
            self.gate.stats(now).progress.into_values().for_each(|one| whole.add(one));
        } else {
            whole.add(self.replica.progress());
        }
        whole
    }
}

impl<E: EngineCore> Host<E> {
    /// What is steered, and how far it is.
    ///
    /// # Errors
    /// In a process without a tier.
    pub fn steered(&self, now: Instant) -> Result<SitesReply, Refusal> {
        let tier = self.state()?;
        let (gate, whole) = (tier.gate.stats(now), tier.progress(now));
        let steering = gate.steering;
        let evacuation = steering.evacuate_to.map(|to| Evacuation {
            to: to.0,
            left: whole.living(),
            wanted: gate.wanting.contains(&to),
        });
        let retarget = steering.backup_to.map(|to| Retarget {
            to: to.0,
            at_risk: of_site(&whole.at_risk, to),
            complete: gate.is_backed_up,
        });
        let returning = ReturnStatus {
            state: state_of(steering.returning).into(),
            keyset_awaited: gate.keyset_awaited.iter().map(|site| site.0).collect(),
            keyset_told: gate.keyset_fetched,
            refill_left: whole.refills,
            hand_back_left: by_number(&whole.moved),
        };
        let (partitions, partitions_told) = (gate.partitions, whole.told);
        let sweeps = whole.swept.iter().map(|(site, sweep)| (site.0, *sweep)).collect();
        let own = whole.census(partitions).map(|census| (self.site.here, census));
        let censuses = tier.loads.censuses().chain(own);
        Ok(SitesReply {
            census: censuses.map(|(site, it)| (site.0, census(it))).collect(),
            takeovers: tier.loads.takeovers(),
            evacuation,
            returning,
            retarget,
            sweeps,
            led_by: gate.primaries.iter().map(|replica| replica.0).collect(),
            partitions,
            partitions_told,
            ..SitesReply::default()
        })
    }
}

/// Records by phase, as the admin API has them.
#[must_use]
pub fn census(census: Census) -> admin_api::Census {
    let Census { talking, ringing, registered, lingering, probes } = census;
    admin_api::Census { talking, ringing, registered, lingering, probes }
}
