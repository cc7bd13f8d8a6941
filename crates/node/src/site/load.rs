//! Measures the load of this process, and adds up the load of the site: engines and primaries
//! report to the gatekeeper, which sends the sum to the other sites.
//!
//! If a process reports no load, as with an older release, its site has no sum, and it is not
//! judged whether a takeover by or of that site would fit.

mod takeover;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use admin_api::Takeover;
use site_gate::GateInput;
use tier_protocol::frame::TierFrame;
use tier_protocol::{Load, Share, SiteMessage};
use vocab::{EngineId, Instant, SiteId};

use super::{Site, TierShell};
use crate::process::{self, Machine};
use takeover::CORE;

const MEASURE_EVERY: Duration = Duration::from_secs(1);
/// CPU time and the pace of calls are averages over so many measurements.
const SAMPLES: usize = 30;
/// What another site has said is forgotten after so many measurements.
const HEARD_FOR: u32 = 10;

/// The measurements of this process.
#[derive(Debug, Default)]
pub(super) struct Meter {
    machine: Option<Machine>,
    /// When, the CPU time so far, and the calls so far; the oldest first.
    samples: VecDeque<(Instant, Duration, u64)>,
    wake_at: Instant,
}

/// What a state process has heard of loads.
#[derive(Debug, Default)]
pub(crate) struct Loads {
    /// Of this process.
    pub(super) own: Option<Load>,
    /// Of the linked engines of other processes.
    engines: BTreeMap<EngineId, Option<Load>>,
    /// Of this site and of others, with the measurements that have been made since.
    sites: BTreeMap<SiteId, (Load, u32)>,
    /// The homes of which the log has said that they could not be carried.
    short: BTreeSet<u16>,
}

impl Meter {
    pub(super) fn wake_at(&self) -> Instant {
        self.wake_at
    }

    /// What the process uses. `calls`: those that its engine has set up so far.
    fn measure(&mut self, now: Instant, calls: u64) -> Load {
        let machine = *self.machine.get_or_insert_with(Machine::read);
        let cpu = process::cpu_time().unwrap_or_default();
        if self.samples.len() > SAMPLES {
            self.samples.pop_front();
        }
        self.samples.push_back((now, cpu, calls));
        let (since, cpu_before, calls_before) = self.samples[0];
        let passed_ms = (now.since(since).as_millis() as u64).max(1);
        let used = cpu.saturating_sub(cpu_before).as_micros() as u64 / passed_ms;
        let resident = process::resident_bytes();
        Load {
            machine: machine.id,
            cpu: Share { used, room: machine.cores * CORE },
            memory: Share { used: resident, room: resident + machine.free_bytes(resident) },
            calls_per_hour: calls.saturating_sub(calls_before) * 3_600_000 / passed_ms,
            ..Load::default()
        }
    }
}

impl Loads {
    /// Follows the engines and sites that come and go, as the gate hears of them.
    pub(super) fn note(&mut self, input: &GateInput, own_engine: Option<EngineId>) {
        match input {
            GateInput::EngineUp { engine, .. } if Some(*engine) != own_engine => {
                self.engines.insert(*engine, None);
            }
            GateInput::EngineDown { engine } => drop(self.engines.remove(engine)),
            GateInput::LinkDown { site } => drop(self.sites.remove(site)),
            _ => {}
        }
    }

    pub(super) fn hear_engine(&mut self, engine: EngineId, load: Load) {
        if let Some(known) = self.engines.get_mut(&engine) {
            *known = Some(load);
        }
    }

    pub(super) fn hear(&mut self, site: SiteId, load: Load) {
        self.sites.insert(site, (load, 0));
    }

    /// The records of the sites that have told them, by phase.
    pub(super) fn censuses(&self) -> impl Iterator<Item = (SiteId, tier_protocol::Census)> {
        self.sites.iter().map(|(site, (load, _))| (*site, load.census))
    }

    /// For each site whose copies are kept by another one: whether that could carry it.
    pub(crate) fn takeovers(&self) -> Vec<Takeover> {
        let judged = self.sites.iter().filter_map(|(home, (load, _))| {
            let by = load.backup_to?;
            Some(takeover::judge((*home, load), (by, &self.sites.get(&by)?.0)))
        });
        judged.collect()
    }

    fn log(&mut self) {
        for Takeover { home, by, fits, needs, .. } in self.takeovers() {
            if fits && self.short.remove(&home) {
                tracing::info!(home, by, "the backup site could carry the load of the home again");
            } else if !fits && self.short.insert(home) {
                let short = needs.iter().filter(|need| !need.is_met()).map(|need| &*need.of);
                let short_of = short.collect::<Vec<_>>().join(", ");
                tracing::warn!(
                    home,
                    by,
                    short_of,
                    "the backup site could not carry the load of the home: see `rehome sites`"
                );
            }
        }
    }
}

impl TierShell {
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

impl Site {
    /// Measures, and tells whom it concerns, when it is time to.
    pub(super) fn measure(&mut self, now: Instant) {
        if self.meter.wake_at > now {
            return;
        }
        if self.uplinks.is_none() && self.config.sites.is_none() {
            self.meter.wake_at = Instant::NEVER;
            return;
        }
        self.meter.wake_at = now + MEASURE_EVERY;
        let answers = self.engine.as_ref().map(|shell| shell.core.stats().answers);
        let calls = answers.map(|answers| answers.by_time().map(|(_, calls)| calls).sum());
        let mut load = self.meter.measure(now, calls.unwrap_or(0));
        // The cores of a process take turns on one thread.
        let thread = Share { used: load.cpu.used, room: CORE };
        if calls.is_some() {
            load.engines = thread;
        }
        let Some(shell) = &mut self.tier else {
            let frame = TierFrame::Load { load };
            return self.uplinks.iter_mut().for_each(|uplinks| uplinks.tell_all(&frame));
        };
        let Load { records, record_bytes, active, dormant, census, .. } = shell.replica.load();
        let own = Load { primaries: thread, records, record_bytes, active, dormant, ..load };
        shell.loads.own = Some(Load { census, ..own });
        shell.loads.sites.retain(|_, (_, age)| {
            *age += 1;
            *age < HEARD_FOR
        });
        if let Some(load) = shell.keeps_gate().then(|| shell.load_of_site(now)).flatten() {
            let load = Load { backup_to: shell.backup_to(&self.config, now).map(SiteId), ..load };
            for peer in self.config.sites.iter().flat_map(|sites| &sites.peer) {
                shell.sites.send(SiteId(peer.id), SiteMessage::Load { load: load.clone() });
            }
            shell.loads.hear(SiteId(self.config.site.id), load);
            shell.loads.log();
        }
    }
}
