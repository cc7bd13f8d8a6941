//! Drives the processes of the sites, as `node` does: each is a [`Host`] from its expanded file.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use engine::Engine;
use host::{Host, Input, Output, QueueOrder};
use node_config::offices::Catalog;
use node_config::{Config, cores};
use sip_message::Bytes;
use vocab::{EngineId, Instant, ReplicaId, WallTime};

use super::ledger;
use super::links::{Links, Segment};
use super::net::{Activation, Mail, Net};
use super::plan::Unit;
use super::planted::Mend;
use super::relays::Desk;
use super::stores::{Stores, Work};
use crate::mixed::net::Datagram;
use crate::mixed::relays::Farm;
use crate::mixed::setup::Setup;
use crate::mixed::sites::{ask_directory, is_for, sent_for};
use crate::rng::Rng;

struct Process {
    unit: Unit,
    host: Host,
    /// Where the engine takes frames, if the process has one.
    address: Option<SocketAddr>,
    desk: Option<Desk>,
    /// The last opening of the queue.
    opening: u64,
    /// What the trace has last said of its leases.
    leases: Option<engine::Leases>,
}

pub(super) struct Sites {
    processes: BTreeMap<Unit, Box<Process>>,
    pub(super) around: Surroundings,
}

/// What the processes are connected to.
pub(super) struct Surroundings {
    pub(super) links: Links,
    pub(super) stores: Stores,
    pub(super) farm: Farm,
    directory: Setup,
}

impl Sites {
    pub(super) fn new(rng: Rng, directory: Setup) -> Self {
        let around = Surroundings {
            links: Links::default(),
            stores: Stores::new(rng),
            farm: Farm::default(),
            directory,
        };
        Self { processes: BTreeMap::new(), around }
    }

    pub(super) fn start(&mut self, net: &mut Net, unit: Unit) {
        let config = net.plan.config(unit);
        let stores = &mut self.around.stores;
        let start = if config.role.has_tier() { stores.starts.count(unit.host) } else { 0 };
        if config.role.has_engine() {
            stores.feed.reopen(net, unit.host);
        }
        let tier = config.role.has_tier().then(|| {
            let mut gate = cores::gate(config, start);
            gate.boot = net.wall_ms(unit.host);
            let among = config.coordination.is_some().then(|| ReplicaId(unique_id(net, unit)));
            host::TierConfig { replica: cores::replica(config, start, among), gate }
        });
        let id = EngineId(unique_id(net, unit));
        let engine = net.plan.catalogs.get(&unit).map(|catalog| engine_of(catalog, id, start));
        let now = net.clock(unit);
        let mut host =
            Host::new(now, host::Config { site: cores::site(config), start, engine, tier });
        if let Some(Mend::OfReplicas(planted)) = net.bug.map(|bug| bug.mend)
            && let Some(tier) = host.tier_mut()
        {
            tier.replica.plant(planted);
        }
        host.handle_input(
            now,
            Input::Engine(engine::Input::Clock(WallTime(net.wall_ms(unit.host)))),
        );
        if config.role.has_engine() {
            watch_trunks(&mut host, now, config);
        }
        let address = config.sip.as_ref().and_then(|sip| sip.edge.as_ref()).map(|it| it.listen);
        if let Some(address) = address {
            net.bind(unit, address);
        }
        let desk = config.role.has_engine().then(|| Desk::new(net, unit));
        self.processes.insert(
            unit,
            Box::new(Process { unit, host, address, desk, opening: 0, leases: None }),
        );
        self.take(net, unit, Mail::Wake);
    }

    pub(super) fn kill(&mut self, net: &mut Net, unit: Unit) {
        self.processes.remove(&unit);
        self.around.links.bury(net, unit);
        self.around.stores.bury(net.now, unit);
    }

    /// Has the engine of a host read its wall clock again, as the program does each second.
    pub(super) fn tell_time(&self, net: &mut Net, host: usize) {
        for unit in self.processes.keys().filter(|unit| unit.host == host) {
            let time = engine::Input::Clock(WallTime(net.wall_ms(host)));
            net.give_site(Duration::ZERO, *unit, Input::Engine(time));
        }
    }

    pub(super) fn tick(&mut self, net: &mut Net) {
        self.around.links.tick(net);
        self.around.stores.tick(net);
        self.around.stores.feed.tick(net);
        for process in self.processes.values_mut() {
            if let Some(desk) = &mut process.desk
                && net.runs(process.unit)
            {
                desk.probe(net, &mut self.around.farm, &mut process.host);
            }
        }
        self.check_leases(net);
    }

    /// No site may wake the calls of a site that holds its own lease, unless the witness is away.
    fn check_leases(&mut self, net: &mut Net) {
        let mut holders = [[false; 2]; 2];
        for process in self.processes.values_mut() {
            let leases = process.host.voted_leases(net.clock(process.unit));
            if std::mem::replace(&mut process.leases, leases) != leases {
                net.note(format_args!("{} has {leases:?}", process.unit));
            }
            if !net.runs(process.unit) {
                continue;
            }
            let Some(leases) = leases else { continue };
            let site = net.plan.site_of(process.unit.host);
            holders[site][site] |= leases.own;
            holders[1 - site][site] |= leases.copies;
        }
        assert!(!holders.contains(&[true; 2]), "both sites hold one lease at {:?}", net.now);
    }

    pub(super) fn take(&mut self, net: &mut Net, unit: Unit, mail: Mail) {
        let Some(process) = self.processes.get_mut(&unit) else { return };
        let now = net.clock(unit);
        let links = &mut self.around.links;
        match mail {
            Mail::Datagram(Datagram { from, bytes, .. }) => {
                process.host.handle_input(now, Input::Edge { from, bytes });
            }
            Mail::Host(input) => process.host.handle_input(now, *input),
            Mail::Link(number, segment) => {
                if let Some(input) = links.receive(net, unit, number, segment) {
                    process.host.handle_input(now, input);
                }
            }
            Mail::Dial(name) => links.connect(net, unit, name),
            Mail::Activate(order) => process.activate(net, order),
            Mail::Wake => process.host.handle_input(now, Input::Wake),
            Mail::Stream(_) | Mail::Balancer(_) | Mail::AskNext(_) => {
                unreachable!("that is for an edge")
            }
        }
        process.drain(net, &mut self.around);
    }
}

impl Process {
    fn drain(&mut self, net: &mut Net, around: &mut Surroundings) {
        let unit = self.unit;
        let site = net.plan.site_of(unit.host);
        loop {
            let mut author = site;
            let output = self.host.poll_output_seen(|input| {
                if net.inputs_during.contains(&net.now) {
                    net.note(format_args!("{unit} takes {input:?}"));
                    ledger::note_input(net, input);
                }
                author = sent_for(input).unwrap_or(site);
            });
            ledger::note_output(net, &output);
            let Surroundings { links, stores, .. } = around;
            match output {
                Output::Engine(output) => self.obey_engine(net, around, author, output),
                Output::Edge { to, bytes } => self.send_frame(net, site, to, bytes),
                Output::Dial(name, address) => links.dial(net, unit, name, address),
                Output::Close(name) => links.close(net, unit, name),
                Output::HangUp(name) => links.hang_up(net, unit, name),
                Output::Tier(name, frame) => {
                    links.send(net, unit, name, Segment::Tier(frame.into()))
                }
                Output::Site(name, message) => {
                    links.send(net, unit, name, Segment::Site(message.into()))
                }
                Output::Queue(order) => {
                    if let QueueOrder::Open { opening } = order {
                        self.opening = opening;
                    }
                    stores.ask(net, unit, Work::Queue(self.opening, order));
                }
                Output::Store(ask) => stores.ask(net, unit, Work::Map(ask)),
                Output::Disk(ask) => stores.ask(net, unit, Work::Lasting(ask)),
                Output::Database(_) => unreachable!("the file names no database"),
                Output::Expelled => {
                    net.note(format_args!("{unit} is expelled"));
                    let id = ReplicaId(unique_id(net, unit));
                    self.host.handle_input(net.clock(unit), Input::Reborn(id));
                }
                Output::WakeAt(at) => return net.wake_at(unit, at),
            }
        }
    }

    fn obey_engine(
        &mut self,
        net: &mut Net,
        around: &mut Surroundings,
        author: usize,
        output: engine::Output,
    ) {
        let unit = self.unit;
        let now = net.clock(unit);
        if let Some(answer) = ask_directory(&around.directory, &output) {
            return self.host.handle_input(now, Input::Engine(answer));
        }
        match output {
            engine::Output::Transmit { to, name, bytes } => {
                let framed = self.host.edges().and_then(|all| all.frame(now, to, name, bytes));
                if let Some((edge, frame)) = framed {
                    self.send_frame(net, author, edge, frame);
                }
            }
            engine::Output::Ask(question) if is_for(&question, call::media::SERVICE) => {
                let desk = self.desk.as_mut().expect("each engine has relays");
                desk.ask(net, &mut around.farm, question);
            }
            engine::Output::Cdr { account, epoch } => {
                net.note(format_args!("{unit} bills {:?}: {:?}", account.call_id, account.why));
                let work = Work::Cdrs(None, vec![(*account, epoch)], Vec::new());
                if self.host.may_share_syncs() {
                    around.stores.ask_with_shared_sync(net, unit, work);
                } else {
                    around.stores.ask(net, unit, work);
                }
            }
            engine::Output::Events { events, epoch } => {
                let work = Work::Cdrs(None, Vec::new(), vec![(events, epoch)]);
                if self.host.may_share_syncs() {
                    around.stores.ask_with_shared_sync(net, unit, work);
                } else {
                    around.stores.ask_with_next_commit(net, unit, work);
                }
            }
            engine::Output::CdrCopies { batch, cdrs, events } => {
                around.stores.ask_with_shared_sync(
                    net,
                    unit,
                    Work::Cdrs(Some(batch), cdrs, events),
                );
            }
            engine::Output::Notice(notice) if !notice.text.is_empty() => {
                net.note(format_args!("{unit} notes {notice:?}"));
            }
            _ => {}
        }
    }

    fn send_frame(&self, net: &mut Net, author: usize, to: SocketAddr, bytes: Bytes) {
        let from = self.address.expect("only an engine sends frames");
        net.send(self.unit, Datagram { from, to, bytes, speaker: Some(author) });
    }

    fn activate(&mut self, net: &mut Net, order: Activation) {
        let Activation { by, home, .. } = order;
        let request = admin_api::ActivateOrder { site: home.0, force: false };
        let answer = self.host.activate(net.clock(self.unit), request).map(|reply| reply.calls);
        net.note(format_args!("{} is ordered to wake site {home}: {answer:?}", self.unit));
        let delay = net.stream_delay(self.unit.host, by.host);
        match answer {
            Ok(calls) => {
                net.give_edge(delay, by, balancer::Input::Activation { home, answer: Ok(calls) })
            }
            Err(_) => net.give(delay, by, Mail::AskNext(order)),
        }
    }
}

/// The program makes such ids of the time and the process id. Traces show the host in the end.
fn unique_id(net: &Net, unit: Unit) -> u64 {
    (net.now.as_millis() as u64 + 1) * 1_000 + unit.host as u64
}

fn engine_of(catalog: &Catalog, id: EngineId, start: u64) -> host::EngineConfig {
    let core = Engine::new(catalog.engine(id, start, &cores::StirShaken::default()));
    cores::hosted_engine(catalog.file(), id, core)
}

/// Tells a process that starts of the trunks, so that it pings their servers.
fn watch_trunks(host: &mut Host, now: Instant, config: &Config) {
    let mut changed = Vec::new();
    let mut trunks = Vec::new();
    for entry in config.trunks.entries() {
        changed.push(entry.group.clone());
        let trunk = host::Trunk::registering(entry.section.name.clone());
        trunks.push(host::Trunk { registers: entry.section.register, ..trunk });
    }
    host.handle_input(now, Input::Engine(engine::Input::Groups { changed, gone: Vec::new() }));
    host.handle_input(now, Input::Trunks(trunks));
}
