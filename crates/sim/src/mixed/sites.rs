//! The machines of the sites: each runs one [`Host`], and has a disk that outlives it.

use std::collections::BTreeMap;
use std::time::Duration;

use call::{Peer, Question, Replied, Whom};
use host::{CoreInput, Input, Output, QueueNews, QueueOrder};
use sip_message::Bytes;
use site_gate::QueuedBatch;
use tier_protocol::{GateMessage, Telling};
use vocab::{SiteId, WallTime};

use super::layout::{Front, Place, engine_address, place_at, site_of};
use super::links::Links;
use super::net::{Datagram, Mail, Net};
use super::relays::Desk;
use super::setup::Process as Host;
use super::setup::Setup;

/// How long a disk takes to sync.
pub(super) const SYNC: Duration = Duration::from_millis(2);
/// How long the DNS takes.
const LOOK_UP: Duration = Duration::from_millis(20);
/// What the wall clock shows when a run begins, in milliseconds.
pub(super) const EPOCH_MS: u64 = 1_800_000_000_000;

#[derive(Default)]
struct Machine {
    host: Option<Host>,
    relays: Option<Desk>,
    /// Each batch with the time at which it was written.
    queue: BTreeMap<u64, (Duration, QueuedBatch)>,
    opening: u64,
}

pub(super) struct Sites {
    pub(super) setup: Setup,
    pub(super) links: Links,
    machines: [Machine; 3],
    pub(super) switches: super::switches::Directories,
    disks: [super::disk::Disk; 3],
}

impl Sites {
    pub(super) fn new(setup: Setup) -> Self {
        Self {
            setup,
            links: Links::default(),
            machines: Default::default(),
            switches: super::switches::Directories::new(),
            disks: Default::default(),
        }
    }

    pub(super) fn start(&mut self, net: &mut Net, site: usize) {
        let now = net.clock(Place::Site(site));
        let mut host = Host::new(now, self.setup.host(net, site));
        net.bug.iter().for_each(|bug| bug.in_host(&mut host));
        let wall = WallTime(EPOCH_MS + net.now.as_millis() as u64);
        host.handle_input(now, Input::Engine(engine::Input::Clock(wall)));
        host.handle_input(now, self.setup.trunks());
        self.machines[site].host = Some(host);
        self.machines[site].relays = self.setup.relays.clone().map(|it| Desk::new(net, site, it));
        self.drain(net, site);
    }

    pub(super) fn kill(&mut self, net: &mut Net, site: usize) {
        self.machines[site].host = None;
        self.switches.kill(site);
        self.disks[site].end_write(net.now);
        self.links.bury(net, site);
        net.bills.note_kill(net.now, site);
    }

    /// Each process that runs probes its relays.
    pub(super) fn probe_relays(&mut self, net: &mut Net) {
        for (site, machine) in self.machines.iter_mut().enumerate() {
            if let Some(desk) =
                machine.relays.as_mut().filter(|_| net.truth.runs(Place::Site(site)))
            {
                desk.probe(net);
            }
        }
    }

    pub(super) fn is_serving(&self, site: usize) -> bool {
        self.machines[site].host.as_ref().is_some_and(Host::is_serving)
    }

    pub(super) fn take(&mut self, net: &mut Net, site: usize, mail: Mail) {
        let now = net.clock(Place::Site(site));
        let Some(host) = &mut self.machines[site].host else { return };
        match mail {
            Mail::Datagram(Datagram { from, bytes, .. }) if net.layout.front == Front::Foreign => {
                let input =
                    engine::Input::Datagram { source: from.into(), bytes, offered_by: None };
                host.handle_input(now, Input::Engine(input));
            }
            Mail::Datagram(Datagram { from, bytes, .. }) => {
                host.handle_input(now, Input::Edge { from, bytes });
            }
            Mail::Host(input) => host.handle_input(now, *input),
            Mail::Synced(batch, cdrs) => {
                net.bills.files[site].extend(cdrs);
                host.handle_input(now, Input::Engine(engine::Input::CdrCopiesWritten { batch }));
            }
            Mail::Reload => {
                let config = Box::new(self.setup.engine(net, site));
                let rules = config.admission.iter().flat_map(|all| &all.tenants);
                let mut tenants = Vec::new();
                for (domain, rules) in rules {
                    let setting = &config.setting.tenants[domain];
                    let rules = admission::Config::clone(rules);
                    tenants.push(engine::Tenant {
                        domain: domain.clone(),
                        office: Some((setting.clone(), rules)),
                    });
                }
                host.handle_input(now, Input::Engine(engine::Input::Changed(config)));
                host.handle_input(now, Input::Engine(engine::Input::Tenants(tenants)));
            }
            Mail::Wake => host.handle_input(now, Input::Wake),
            Mail::Dial(to) => return self.links.connect(net, site, to),
            Mail::Activate { by, home } => activate(net, host, (site, by), home),
            Mail::Stream(_) | Mail::Balancer(_) | Mail::Question(..) | Mail::Heard(..) => {}
        }
        self.drain(net, site);
    }

    fn drain(&mut self, net: &mut Net, site: usize) {
        let here = Place::Site(site);
        let Machine { host: Some(host), relays, queue, opening } = &mut self.machines[site] else {
            return;
        };
        // A process that is frozen here has the rest of its outputs left when it goes on.
        while !net.is_blow_due() {
            let mut author = site;
            let output = host.poll_output_seen(|input| {
                net.note_input(here, input);
                author = sent_for(input).unwrap_or(site);
            });
            net.messages += u64::from(site == 0 && is_message(&output));
            match output {
                Output::Engine(engine::Output::Transmit { to, bytes, .. }) => {
                    transmit(net, (site, author), host, to, bytes);
                }
                Output::Engine(engine::Output::Ask(order))
                    if is_for(&order, call::media::SERVICE) =>
                {
                    relays.as_mut().expect("only a site with relays orders").ask(net, order);
                }
                Output::Engine(engine::Output::Ask(question))
                    if is_for(&question, interface::SWITCHES) =>
                {
                    self.switches.ask(net, site, &question);
                }
                Output::Engine(output) => {
                    if let Some(input) = obey_engine(net, site, &self.setup, output) {
                        host.handle_input(net.clock(here), Input::Engine(input));
                    }
                }
                Output::Edge { to, bytes } => to_balancer(net, (site, site), to, bytes),
                Output::Dial(link, _) => self.links.dial(net, site, link),
                Output::Close(link) => self.links.close(net, site, link, true),
                Output::HangUp(link) => self.links.close(net, site, link, false),
                Output::Site(link, message) => self.links.send(net, site, link, message),
                Output::Queue(order) => {
                    if let Some(news) = obey_queue(net.now, queue, opening, order) {
                        let input = Input::Queue { opening: *opening, news };
                        net.give(SYNC, here, Mail::Host(Box::new(input)));
                    }
                }
                Output::Disk(ask) => self.disks[site].ask(net, site, ask),
                Output::WakeAt(at) => return net.wake_at(here, at),
                output => unreachable!("a site of one process without a database said {output:?}"),
            }
        }
    }
}

/// Whether it is a message of a call, unlike heartbeats and the answers to probes.
fn is_message(output: &Output) -> bool {
    match output {
        Output::Engine(engine::Output::Transmit { to, .. }) => {
            place_at(to.addr) == Some(Place::Outside)
        }
        Output::Engine(engine::Output::Ask(_) | engine::Output::Heard { .. }) => true,
        output => matches!(output, Output::Site(_, tier_protocol::SiteMessage::Batch { .. })),
    }
}

fn activate(net: &mut Net, host: &mut Host, (site, by): (usize, usize), home: SiteId) {
    let order = admin_api::ActivateOrder { site: home.0, force: false };
    let answer = host.activate(net.clock(Place::Site(site)), order);
    let answer = answer.map(|reply| reply.calls).map_err(|refusal| format!("{refusal:?}"));
    net.note(format_args!("site {} is ordered to wake site {}: {answer:?}", site + 1, home.0));
    let input = balancer::Input::Activation { home, answer };
    net.give(net.layout.distance, Place::Balancer(by), Mail::Balancer(Box::new(input)));
}

pub(super) fn obey_queue(
    now: Duration,
    queue: &mut BTreeMap<u64, (Duration, QueuedBatch)>,
    opening: &mut u64,
    order: QueueOrder,
) -> Option<QueueNews> {
    match order {
        QueueOrder::Open { opening: number } => {
            *opening = number;
            let aged = |(at, batch)| QueuedBatch { waited: now.saturating_sub(at), ..batch };
            Some(QueueNews::Loaded(queue.values().cloned().map(aged).collect()))
        }
        QueueOrder::Append(batch) => {
            let row = batch.row;
            queue.insert(row, (now, batch));
            Some(QueueNews::Appended(row))
        }
        QueueOrder::Remove(row) | QueueOrder::SetAside(row) => queue.remove(&row).and(None),
        QueueOrder::Close => None,
    }
}

/// Carries an output out. Returns what the process answers itself.
fn obey_engine(
    net: &mut Net,
    site: usize,
    setup: &Setup,
    output: engine::Output,
) -> Option<engine::Input> {
    if let Some(answer) = ask_directory(setup, &output) {
        return Some(answer);
    }
    let here = Place::Site(site);
    match output {
        engine::Output::LookUp { query, .. } => {
            net.give(LOOK_UP, here, Mail::Host(Box::new(Input::Engine(setup.find(query)))));
        }
        engine::Output::Cdr { account, epoch } => net.bills.files[site].push((*account, epoch)),
        engine::Output::Events { events, epoch } => setup.note_events(&events, epoch),
        engine::Output::Ask(question) if is_for(&question, interface::STORAGE) => {
            // Each mailbox is empty.
            let replied = Replied { id: question.id, result: Ok("{}".into()), affinity: None };
            return Some(engine::Input::Replied { key: question.key, replied });
        }
        engine::Output::CdrCopies { batch, cdrs, events } => {
            for (events, epoch) in events {
                setup.note_events(&events, epoch);
            }
            net.give(SYNC, here, Mail::Synced(batch, cdrs))
        }
        engine::Output::Ask(question) if net.truth.are_joined(here, Place::Outside) => {
            net.carry(here, Place::Outside, Mail::Question(site, question));
        }
        engine::Output::Heard { ticket, heard } => {
            net.carry(here, Place::Outside, Mail::Heard(site, ticket, heard));
        }
        engine::Output::Notice(notice) if !notice.text.is_empty() => {
            net.note(format_args!("{here} notes {notice:?}"))
        }
        _ => {}
    }
    None
}

/// The answer of the directory of users, if the output asks that.
pub(super) fn ask_directory(setup: &Setup, output: &engine::Output) -> Option<engine::Input> {
    match output {
        engine::Output::Verify(login) => {
            let user = setup.who_is(&login.name).filter(|_| !setup.denies_logins);
            let valid = user.map(|user| user.hashes.clone()).unwrap_or_default();
            Some(engine::Input::Verified(login.clone(), valid))
        }
        engine::Output::WhoIs(name) => {
            let user = setup.who_is(name);
            Some(engine::Input::Is(name.clone(), user))
        }
        engine::Output::Ask(question) if is_for(question, interface::USERS) => {
            let body = serde_json::from_slice(&question.body).unwrap_or_default();
            let replied = Replied {
                id: question.id,
                result: Ok(setup.describe(&body).to_string().into()),
                affinity: None,
            };
            Some(engine::Input::Replied { key: question.key, replied })
        }
        _ => None,
    }
}

pub(super) fn is_for(question: &Question, name: &str) -> bool {
    matches!(&question.whom, Whom::Service { service, .. } if service == name)
}

/// The site for which this input has a message sent.
pub(super) fn sent_for(input: &CoreInput) -> Option<usize> {
    let (CoreInput::Engine(input) | CoreInput::Pooled(_, input)) = input else { return None };
    let engine::Input::Gate(GateMessage::Forwarded { from, message }) = input else {
        return None;
    };
    matches!(message.telling.as_deref(), Some(Telling::Send { .. })).then(|| site_of(*from))
}

fn transmit(net: &mut Net, (site, author): (usize, usize), host: &Host, to: Peer, bytes: Bytes) {
    let here = Place::Site(site);
    if net.bug.is_some_and(|bug| bug.swallows(site, to, &bytes)) {
        return;
    }
    let Some(edges) = host.edges() else {
        let datagram =
            Datagram { from: engine_address(site), to: to.addr, bytes, speaker: Some(site) };
        return net.carry(here, Place::Balancer(0), Mail::Datagram(datagram));
    };
    if let Some((balancer, frame)) = edges.frame(net.clock(here), to, None, bytes) {
        to_balancer(net, (site, author), balancer, frame);
    }
}

fn to_balancer(
    net: &mut Net,
    (site, author): (usize, usize),
    to: std::net::SocketAddr,
    bytes: Bytes,
) {
    let datagram = Datagram { from: engine_address(site), to, bytes, speaker: Some(author) };
    if let Some(balancer) = place_at(to) {
        net.carry(Place::Site(site), balancer, Mail::Datagram(datagram));
    }
}
