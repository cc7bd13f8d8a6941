//! The network between sites: how long a message takes, and which directions are cut.

use std::collections::BTreeMap;
use std::time::Duration;

use vocab::{Instant, SiteId};

use crate::event::Event;
use crate::roles::Seen;
use crate::world::World;

/// Shortest way of a message, microseconds.
const WAY_MIN: u64 = 5_000;
/// A packet that is lost comes again after this, microseconds.
const AGAIN: (u64, u64) = (200_000, 900_000);

/// A gate takes a site that says nothing for so long for gone, less a greeting.
const NOT_HEARD: Duration = Duration::from_millis(1_400);

/// The ways between sites.
#[derive(Debug, Default)]
pub(crate) struct Wan {
    cut: BTreeMap<(SiteId, SiteId), (Instant, u64)>,
    pub(crate) cuts: u64,
    /// When the sites did not hear each other last.
    pub(crate) apart_at: Instant,
    /// Batches that left a site.
    pub(crate) batches: u64,
}

impl Wan {
    pub(crate) fn cut_since(&self, way: (SiteId, SiteId)) -> Option<Instant> {
        self.cut.get(&way).map(|(since, _)| *since)
    }
}

impl World {
    /// Notes whether the sites hear each other.
    pub(crate) fn wan_tick(&mut self) {
        if self.sizes.sites > 1 && !self.seen().see_each_other(crate::process::HERE) {
            self.wan.apart_at = self.now;
        }
    }

    /// The shortest and the longest way of the next message, microseconds.
    pub(crate) fn wan_way(&mut self) -> (u64, u64) {
        let weather = self.outside.network.weather;
        let way = (WAY_MIN, (weather.wan_ms * 1_000).max(WAY_MIN));
        if self.rng.chance(weather.lost) { (way.0 + AGAIN.0, way.1 + AGAIN.1) } else { way }
    }

    /// Nothing passes from one site to another, for a while or until it is healed.
    pub(crate) fn cut_wan(&mut self, from: SiteId, to: SiteId, for_: Option<Duration>) {
        self.trace.note(self.now, format_args!("site {from} -> site {to} is cut for {for_:?}"));
        self.wan.cuts += 1;
        let number = self.wan.cuts;
        let cut = self.wan.cut.entry((from, to)).or_insert((self.now, number));
        cut.1 = number;
        if let Some(for_) = for_ {
            self.agenda.add(self.now + for_, Event::WanHeal { from, to, cut: number });
        }
    }

    /// Heals a way, unless it was cut again since.
    pub(crate) fn heal_wan(&mut self, from: SiteId, to: SiteId, cut: Option<u64>) {
        let Some((_, number)) = self.wan.cut.get(&(from, to)) else { return };
        if cut.is_some_and(|cut| cut != *number) {
            return;
        }
        self.wan.cut.remove(&(from, to));
        self.trace.note(self.now, format_args!("site {from} -> site {to} is healed"));
        self.carry_waiting();
    }
}

impl Seen<'_> {
    /// Whether a site takes another one for alive, as far as the link between them decides it.
    pub(crate) fn hears_site(&self, site: SiteId, other: SiteId) -> bool {
        let is_silent = |way: (SiteId, SiteId)| {
            let cut = self.wan.cut.get(&way);
            cut.is_some_and(|(since, _)| self.now.since(*since) >= NOT_HEARD)
        };
        let mut gates = self.places.iter().filter(|place| place.site == site);
        gates.any(|place| {
            place.process.as_ref().is_some_and(|one| one.tier().link_to(other).is_some())
        }) && !is_silent((other, site))
            && !is_silent((site, other))
    }

    /// Whether a site and the other one hear each other.
    pub(crate) fn see_each_other(&self, site: SiteId) -> bool {
        let other = self.sizes.other(site);
        other.is_some_and(|other| self.hears_site(site, other) && self.hears_site(other, site))
    }
}
