//! The loop of a run: it takes events in the order of time, and starts, stops and ends processes.

use std::collections::BTreeMap;
use std::time::Duration;

use supervision::{Answer, Program, Progress, Stopping, TICK};

use super::calls::Call;
use super::edges::Edges;
use super::ledger::{self, Work};
use super::net::{Event, Mail, Net, Process};
use super::office;
use super::phones::Phones;
use super::plan::{Part, Unit};
use super::provider::Provider;
use super::routers::Routers;
use super::scenario::{Fault, Harm, Scenario};
use super::services::{Order, Service};
use super::sites::Sites;
use super::tap::Tap;
use super::witness::Witness;
use crate::mixed::Outcome;
use crate::mixed::faults::OPENING;
use crate::mixed::relays::Death;

/// The sockets of a hung process keep so many datagrams.
const BUFFER: usize = 4_096;
/// A host that starves stands still so often, and for so long.
const STALL_EVERY_MS: u128 = 2_000;
const STALL_MS: u128 = 1_200;
/// The run goes on for so long after its last call, so that the bills are written.
const BILLED_WITHIN: Duration = Duration::from_secs(1);
/// A disk goes back to this time, at which the first calls stand.
const SNAPSHOT_AT: Duration = Duration::from_secs(10);
const CLOCK_ERROR_MS: i64 = 3_600_000;

/// A call that is not over so long after the last fault never will be.
const OVER_WITHIN: Duration = Duration::from_mins(10);

pub(super) struct World {
    net: Net,
    phones: Phones,
    sites: Sites,
    edges: Edges,
    witness: Option<Witness>,
    /// The taps of further hosts, by their hosts.
    taps: BTreeMap<usize, Tap>,
    routers: Routers,
    provider: Provider,
    services: Vec<Service>,
    /// What waits for each hung process.
    waiting: BTreeMap<Unit, Vec<Mail>>,
    gives_up_at: Duration,
}

impl World {
    pub(super) fn new(mut net: Net, scenario: &Scenario, calls: Vec<Call>) -> Self {
        for episode in &scenario.episodes {
            if episode.fault == Fault::WITNESS_AWAY {
                net.at(OPENING, Event::LoseWitness);
                continue;
            }
            if episode.fault == Fault::NO_MADDR {
                continue;
            }
            if episode.fault.harm == Harm::Reverts {
                net.at(SNAPSHOT_AT, Event::Snapshot(episode.fault.unit.host));
            }
            net.at(episode.begins_at(), Event::Begin(episode.fault));
            net.at(episode.ends_at(), Event::End(episode.fault));
        }
        let phase = net.rng.between_us(0, 100_000);
        net.at(phase, Event::Tick);
        let directory = office::directory(calls.len());
        let hosts = 0..net.plan.hosts.len();
        Self {
            services: hosts
                .map(|host| Service::new(host, net.rng.between_us(0, 300_000)))
                .collect(),
            phones: Phones::new(&mut net, calls, scenario.has(Fault::NO_MADDR)),
            sites: Sites::new(net.rng.fork(), directory),
            edges: Edges::default(),
            witness: None,
            taps: BTreeMap::new(),
            routers: Routers::new(),
            provider: Provider::default(),
            waiting: BTreeMap::new(),
            gives_up_at: scenario.mended_at() + OVER_WITHIN,
            net,
        }
    }

    pub(super) fn run(mut self) -> Outcome {
        let mut ends_at = BILLED_WITHIN;
        while self.net.now < ends_at.min(self.gives_up_at)
            && let Some(event) = self.net.next()
        {
            match event {
                Event::Arrive(process, life, mail) => self.arrive(process, life, mail),
                Event::AtPhone(datagram) => self.phones.hear(&mut self.net, datagram),
                Event::Reset(phone) => self.phones.reset(&mut self.net, phone),
                Event::NextAddress(number, carrier) => {
                    self.phones.try_next_address(&mut self.net, number, carrier);
                }
                Event::WakeCall(number) => self.phones.wake(&mut self.net, number),
                Event::Start(process) => self.start(process),
                Event::Begin(fault) => self.begin(fault),
                Event::End(fault) => self.end(fault),
                Event::Snapshot(host) => self.sites.around.stores.take_snapshot(&self.net, host),
                Event::LoseWitness => self.lose_witness(),
                Event::Tick => {
                    self.tick();
                    if !self.phones.are_done() {
                        ends_at = self.net.now + BILLED_WITHIN;
                    }
                }
            }
        }
        let stores = self.sites.around.stores;
        let (legs, holes) = stores.feed.finish(&mut self.net);
        self.phones.audit(&mut self.net, legs);
        let mut complaints = self.phones.finish(&mut self.net, &stores.cdrs);
        complaints.extend(holes);
        complaints.extend(self.provider.complaints);
        let Net { mut report, trace, now, .. } = self.net;
        report.lasted = now;
        Outcome { complaints, report, trace, messages: 0, stories: Vec::new() }
    }

    fn tick(&mut self) {
        self.net.at(self.net.now + TICK, Event::Tick);
        self.net.is_in_stall = self.net.now.as_millis() % STALL_EVERY_MS < STALL_MS;
        self.resume();
        for host in 0..self.services.len() {
            self.supervise(host);
        }
        if self.net.plan.shape.has_bgp() {
            self.routers.tick(&mut self.net);
        } else {
            self.provider.tick(&mut self.net, &mut self.edges);
        }
        self.phones.press_keys(&mut self.net, &mut self.sites.around.farm);
        self.sites.tick(&mut self.net);
        self.edges.tick(&mut self.net);
        for tap in self.taps.values_mut() {
            tap.tick(&mut self.net);
        }
        self.phones.survey(&mut self.net, &self.sites.around.farm);
    }

    fn supervise(&mut self, host: usize) {
        let starts = &mut self.sites.around.stores.starts;
        if self.net.runs(Part::Service.at(host)) && starts.review(&self.net, host) {
            self.net.report.count("sites that started again with a higher count");
            self.services[host].restart_site(&self.net);
        }
        let Self { net, edges, routers, services, .. } = self;
        let orders = services[host].tick(net, |probe| match probe.program {
            Program::Edge => edges.probe(net, host, probe.bgp),
            Program::Bird => {
                let has_session = routers.announce(host, probe.route);
                if has_session { Answer::Ready } else { Answer::Unready("no session".into()) }
            }
            _ => Answer::Ready,
        });
        for order in orders {
            match order {
                Order::Start(process) if process.part == Part::Service => self.start(process),
                Order::Start(process) => {
                    // A start takes a part of a tick, so that no two processes keep step.
                    let at = self.net.now + self.net.rng.between_us(0, 99_000);
                    self.net.at(at, Event::Start(process));
                }
                Order::Stop(process) if self.net.runs(process) => self.kill(process),
                Order::Stop(_) => {}
                Order::Drain => self.drain(host),
                Order::HandOver(stopping) => self.hand_over(host, stopping),
                Order::Kill(process) => {
                    self.net.report.count("hung processes that were replaced");
                    self.kill(process);
                }
            }
        }
    }

    fn drain(&mut self, host: usize) {
        let net = &self.net;
        let has_sessions = self.sites.around.farm.has_sessions(net.now, host);
        let can_drain = match self.taps.get_mut(&host) {
            Some(tap) => tap.drain_relay(net),
            None => net.runs(Part::Edge.at(host)) && self.edges.drain_relay(net, host),
        };
        let progress = if can_drain && has_sessions {
            Progress::CallsLeave
        } else {
            Progress::NothingToWaitFor
        };
        self.services[host].note_drain(net, progress);
    }

    fn hand_over(&mut self, host: usize, stopping: Stopping) {
        let net = &self.net;
        let progress = if net.runs(Part::Edge.at(host)) && self.edges.hand_over(net, host, stopping)
        {
            Progress::CallsLeave
        } else {
            Progress::NothingToWaitFor
        };
        self.services[host].note_handover(net, progress);
    }

    fn lose_witness(&mut self) {
        let unit = Fault::WITNESS_AWAY.unit;
        self.net.damage.begin(Fault { unit, harm: Harm::Dies });
        self.kill(Part::Service.at(unit.host));
    }

    fn begin(&mut self, fault: Fault) {
        let Fault { unit, harm } = fault;
        self.net.note(format_args!("FAULT begins: {fault}"));
        self.net.report.count("faults");
        match harm {
            Harm::Ahead => return self.set_clock(unit.host, CLOCK_ERROR_MS),
            Harm::Behind => return self.set_clock(unit.host, -CLOCK_ERROR_MS),
            _ => self.net.damage.begin(fault),
        }
        match harm {
            Harm::Reverts => {
                self.kill(Part::Service.at(unit.host));
                self.sites.around.stores.revert(&self.net, unit.host);
            }
            Harm::Dies if unit.part == Part::Host => self.kill(Part::Service.at(unit.host)),
            Harm::Dies => self.kill(unit),
            Harm::Hangs => self.net.processes[unit.index()].is_hung = true,
            Harm::Stops => self.services[unit.host].stop(&self.net),
            Harm::Cut
            | Harm::Deaf
            | Harm::Mute
            | Harm::Stutters
            | Harm::Blackhole
            | Harm::Lossy
            | Harm::Starves
            | Harm::Away
            | Harm::IgnoreMaddr
            | Harm::Ahead
            | Harm::Behind
            | Harm::Full => {}
        }
        self.phones.judge.note_fault(&self.net, fault);
        self.phones.survey(&mut self.net, &self.sites.around.farm);
    }

    fn end(&mut self, fault: Fault) {
        self.net.note(format_args!("FAULT ends: {fault}"));
        if matches!(fault.harm, Harm::Ahead | Harm::Behind) {
            return self.set_clock(fault.unit.host, 0);
        }
        self.net.damage.end(fault);
        if fault.harm == Harm::Hangs && !self.net.damage.has(fault.unit, Harm::Hangs) {
            self.net.processes[fault.unit.index()].is_hung = false;
        }
        self.resume();
    }

    fn set_clock(&mut self, host: usize, error_ms: i64) {
        self.net.clock_errors_ms[host] = error_ms;
        self.sites.tell_time(&mut self.net, host);
    }

    /// Gives the processes that run again what has waited for them.
    fn resume(&mut self) {
        let resumed: Vec<_> =
            self.waiting.extract_if(.., |process, _| self.net.runs(*process)).collect();
        for (process, waiting) in resumed {
            // A process that goes on may look at its clock first, or at its sockets.
            if self.net.rng.chance(500) {
                self.deliver(process, Mail::Wake);
            }
            for mail in waiting {
                self.deliver(process, mail);
            }
        }
    }

    fn start(&mut self, process: Unit) {
        let net = &mut self.net;
        // A site's process has to count its start on the disk.
        let lacks_disk =
            process.part == Part::Site && !net.damage.is_sound(Part::Disk.at(process.host));
        let service = Part::Service.at(process.host);
        let is_orphan = process != service && !net.exists(service);
        if lacks_disk || is_orphan || net.damage.has(process, Harm::Dies) {
            return;
        }
        net.note(format_args!("{process} starts"));
        net.processes[process.index()] =
            Process { life: net.life(process) + 1, exists: true, ..Process::default() };
        match process.part {
            Part::Service => {
                self.sites.around.stores.prepare_start(net, process.host);
                self.services[process.host].start(net);
            }
            Part::Edge => self.edges.start(net, process),
            Part::Tap => drop(self.taps.insert(process.host, Tap::start(net, process))),
            Part::Witness => self.witness = Some(Witness::start(net, process)),
            Part::Site | Part::Engine => self.sites.start(net, process),
            _ => {}
        }
    }

    fn kill(&mut self, process: Unit) {
        let net = &mut self.net;
        if !std::mem::take(&mut net.processes[process.index()].exists) {
            return;
        }
        net.note(format_args!("{process} ends"));
        self.waiting.remove(&process);
        let host = process.host;
        match process.part {
            Part::Service => {
                for child in self.services[host].bury(net.now) {
                    self.kill(child);
                }
            }
            Part::Edge => self.edges.kill(net, &mut self.phones.flows, process),
            Part::Engine => self.sites.kill(net, process),
            Part::Site => {
                self.sites.kill(net, process);
                self.phones.note_end(net, host);
            }
            Part::Relay => {
                if self.sites.around.farm.has_sessions(net.now, host) {
                    net.report.count("relays that ended under calls");
                }
                let death = Death { relay: host, during: net.now..net.now, is_closed: false };
                self.sites.around.farm.deaths.push(death);
            }
            Part::Bird => self.routers.bury(net, host),
            _ => {}
        }
    }

    fn arrive(&mut self, process: Unit, life: u64, mail: Mail) {
        let state = self.net.processes[process.index()];
        let is_stale = matches!(mail, Mail::Wake) && state.wake_at != Some(self.net.now);
        if !state.exists || state.life != life || is_stale {
            return;
        }
        if self.net.runs(process) {
            return self.deliver(process, mail);
        }
        let waiting = self.waiting.entry(process).or_default();
        if waiting.len() < BUFFER || !matches!(mail, Mail::Datagram(_)) {
            waiting.push(mail);
        }
    }

    fn deliver(&mut self, process: Unit, mail: Mail) {
        let net = &mut self.net;
        if matches!(mail, Mail::Wake) {
            net.processes[process.index()].wake_at = None;
        }
        if matches!(process.part, Part::Site | Part::Edge) {
            ledger::note(net, Work::WakeUps, 1);
        }
        match (process.part, &mut self.witness) {
            (Part::Edge, _) => self.edges.take(net, &mut self.phones.flows, process, mail),
            (Part::Tap, _) => self.taps.get_mut(&process.host).expect("it runs").take(mail),
            (Part::Witness, Some(witness)) => witness.take(net, mail),
            _ => self.sites.take(net, process, mail),
        }
    }
}
