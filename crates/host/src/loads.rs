//! Adds up the load of the site: engines and primaries report to the gatekeeper, which sends the
//! sum to the other sites.
//!
//! If a process reports no load, its site has no sum, and it is not judged whether a takeover by or
//! of that site would fit.

mod takeover;

use std::collections::{BTreeMap, BTreeSet};

use admin_api::Takeover;
use site_gate::GateInput;
use tier_protocol::frame::TierFrame;
use tier_protocol::{Load, Share, SiteMessage};
use vocab::{EngineId, Instant, SiteId};

use crate::LOG;
use crate::host::Host;
use crate::tier::Tier;
pub use takeover::CORE;

/// What another site has said is forgotten after so many measurements.
const HEARD_FOR: u32 = 10;

/// What a state process has heard of loads.
#[derive(Debug, Default)]
pub struct Loads {
    /// Of this process.
    pub(crate) own: Option<Load>,
    /// Of the linked engines of other processes.
    engines: BTreeMap<EngineId, Option<Load>>,
    /// Of this site and of others, with the measurements that have been made since.
    sites: BTreeMap<SiteId, (Load, u32)>,
    /// The homes of which the log has said that they could not be carried.
    short: BTreeSet<u16>,
}

impl Loads {
    /// Follows the engines and sites that come and go, as the gate hears of them.
    pub(crate) fn note(&mut self, input: &GateInput, own_engine: Option<EngineId>) {
        match input {
            GateInput::EngineUp { engine, .. } if Some(engine.in_pool().0) != own_engine => {
                self.engines.insert(*engine, None);
            }
            GateInput::EngineDown { engine } => drop(self.engines.remove(engine)),
            GateInput::LinkDown { site } => drop(self.sites.remove(site)),
            _ => {}
        }
    }

    pub(crate) fn hear_engine(&mut self, engine: EngineId, load: Load) {
        if let Some(known) = self.engines.get_mut(&engine) {
            *known = Some(load);
        }
    }

    pub(crate) fn hear(&mut self, site: SiteId, load: Load) {
        self.sites.insert(site, (load, 0));
    }

    /// The records of the sites that have told them, by phase.
    pub(crate) fn censuses(&self) -> impl Iterator<Item = (SiteId, tier_protocol::Census)> {
        self.sites.iter().map(|(site, (load, _))| (*site, load.census))
    }

    /// For each site whose copies are kept by another one: whether that could carry it.
    #[must_use]
    pub fn takeovers(&self) -> Vec<Takeover> {
        let judged = self.sites.iter().filter_map(|(home, (load, _))| {
            let by = load.backup_to?;
            Some(takeover::judge((*home, load), (by, &self.sites.get(&by)?.0)))
        });
        judged.collect()
    }

    fn log(&mut self) {
        for Takeover { home, by, fits, needs, .. } in self.takeovers() {
            if fits && self.short.remove(&home) {
                tracing::info!(
                    target: LOG,
                    home,
                    by,
                    "the backup site could carry the load of the home again"
                );
            } else if !fits && self.short.insert(home) {
                let short = needs.iter().filter(|need| !need.is_met()).map(|need| &*need.of);
                let short_of = short.collect::<Vec<_>>().join(", ");
                tracing::warn!(target: LOG, home,
                    by,
                    short_of,
                    "the backup site could not carry the load of the home: see `rehome sites`"
                );
            }
        }
    }
}

impl Tier {
    /// The sum of the site's engines and primaries; `None` unless all of them have told their load.
    fn load_of_site(&self, now: Instant) -> Option<Load> {
        let mut loads: Vec<Load> = self.loads.engines.values().cloned().collect::<Option<_>>()?;
        if !self.is_shared() {
            loads.push(self.loads.own.clone()?);
            return Some(takeover::sum(&loads));
        }
        let gate = self.gate.stats(now);
        let told: Vec<Load> = gate.progress.into_values().flat_map(|it| it.load).collect();
        let is_whole = !told.is_empty() && told.len() as u64 == gate.partitions;
        loads.extend(told);
        is_whole.then(|| takeover::sum(&loads))
    }
}

impl<E> Host<E> {
    /// Tells a measurement of this process to whom it concerns.
    pub(crate) fn take_load(&mut self, now: Instant, mut load: Load) {
        // The cores of a process take turns on one thread, unless its driver has measured several.
        let is_pooled = load.engines.room > 0;
        let thread =
            if is_pooled { load.primaries } else { Share { used: load.cpu.used, room: CORE } };
        if self.engine.is_some() && !is_pooled {
            load.engines = thread;
        }
        let Some(tier) = &mut self.tier else {
            if let Some(uplinks) = self.engine.as_ref().and_then(|side| side.uplinks.as_ref()) {
                uplinks.tell_all(&TierFrame::Load { load }, &mut self.pending);
            }
            return;
        };
        let Load { records, record_bytes, active, dormant, census, .. } = tier.replica.load();
        let own = Load { primaries: thread, records, record_bytes, active, dormant, ..load };
        tier.loads.own = Some(Load { census, ..own });
        tier.loads.sites.retain(|_, (_, age)| {
            *age += 1;
            *age < HEARD_FOR
        });
        if let Some(load) = tier.keeps_gate().then(|| tier.load_of_site(now)).flatten() {
            let load = Load { backup_to: tier.backup_to(now), ..load };
            for peer in self.site.peers.keys() {
                tier.sites.send(*peer, SiteMessage::Load { load: load.clone() }, &mut self.pending);
            }
            tier.loads.hear(self.site.here, load);
            tier.loads.log();
        }
    }
}
