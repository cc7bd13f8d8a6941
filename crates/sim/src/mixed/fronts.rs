//! What stands in front of the sites: our balancers with their disks, the witness, or a model of
//! another maker's load balancer.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use balancer::{Balancer, FAILOVER_AFTER, Input, Output, Policy, Timers, Witness, witness};
use sip_message::{Bytes, Limits, parse_datagram};
use vocab::{SiteId, Transport};

use super::layout::{
    EDGE, Front, Layout, Place, WITNESS, engine_address, inner_address, outer_address, place_at,
    site_id, site_of,
};
use super::net::{Datagram, Mail, Net};
use super::streams::Streams;

/// The program waits so long for the answer to an order.
pub(super) const ORDER_WITHIN: Duration = Duration::from_secs(3);
/// The foreign load balancer takes a site out after so many failed checks, two a second.
const CHECKS_MAX: u8 = 4;

#[derive(Default)]
pub(super) struct Fronts {
    balancers: [Option<Balancer>; 2],
    streams: [Streams; 2],
    /// The policy on each balancer's disk.
    kept: [Option<Policy>; 2],
    /// The sites whose calls some balancer routes elsewhere.
    routed_away: [bool; 3],
    witness: Option<Witness>,
    foreign: Foreign,
}

/// It keeps each Call-ID with the site that has used it, as long as that site passes its checks.
#[derive(Default)]
struct Foreign {
    failed_checks: [u8; 3],
    by_call: BTreeMap<Bytes, usize>,
}

impl Fronts {
    pub(super) fn start(&mut self, net: &mut Net, place: Place) {
        let now = net.clock(place);
        match place {
            Place::Balancer(at) if net.layout.front != Front::Foreign => {
                let mut config = balancer_config(&net.layout, net.secret(place));
                config.edge.life = net.rng.next();
                let mut balancer = Balancer::new(now, config);
                net.bug.iter().for_each(|bug| bug.in_balancer(&mut balancer));
                if let Some(policy) = self.kept[at].clone() {
                    balancer.handle_input(now, Input::SetPolicy(policy));
                }
                (self.balancers[at], self.streams[at]) = (Some(balancer), Streams::default());
            }
            Place::Witness => self.witness = Some(Witness::new(now, witness_config(net))),
            _ => self.foreign.by_call.clear(),
        }
        self.take(net, place, Mail::Wake);
    }

    /// A foreign load balancer tries another site when one that is still starting answers 503.
    pub(super) fn note_start(&mut self, site: usize) {
        self.foreign.failed_checks[site] = CHECKS_MAX;
    }

    pub(super) fn take(&mut self, net: &mut Net, place: Place, mail: Mail) {
        match (place, mail) {
            (Place::Balancer(_), Mail::Datagram(datagram))
                if net.layout.front == Front::Foreign =>
            {
                self.foreign.pass_on(net, datagram);
            }
            (Place::Balancer(at), Mail::Datagram(Datagram { from, to, bytes, speaker })) => {
                let input = match to == inner_address(at) {
                    true => Input::Engine { from, bytes },
                    false => Input::Outside { source: from, bytes },
                };
                self.run_balancer(net, at, input, speaker);
            }
            (Place::Balancer(at), Mail::Balancer(input)) => {
                self.run_balancer(net, at, *input, None)
            }
            (Place::Balancer(at), Mail::Stream(message)) => {
                let Some(balancer) = &mut self.balancers[at] else { return };
                for input in self.streams[at].accept(balancer, message) {
                    self.run_balancer(net, at, input, None);
                }
            }
            (Place::Balancer(at), Mail::Reload) => {
                let secret = Box::new(net.secret(place));
                self.run_balancer(net, at, Input::SetSecret(secret), None);
            }
            (Place::Witness, Mail::Reload) => {
                self.witness.iter_mut().for_each(|it| it.set_secret(net.secret(place)));
            }
            (Place::Balancer(at), Mail::Wake) => self.run_balancer(net, at, Input::Wake, None),
            (_, Mail::Datagram(Datagram { bytes, .. })) => {
                self.run_witness(net, witness::Input::Datagram { bytes });
            }
            (Place::Witness, _) => self.run_witness(net, witness::Input::Wake),
            _ => {}
        }
    }

    /// Twice a second, balancers ask their peers, and the foreign one checks the sites.
    pub(super) fn survey(&mut self, net: &mut Net, is_serving: impl Fn(usize) -> bool) {
        if net.layout.front == Front::Foreign {
            for (site, failed) in
                self.foreign.failed_checks[..net.layout.sites].iter_mut().enumerate()
            {
                let answers =
                    net.truth.talk(Place::Balancer(0), Place::Site(site)) && is_serving(site);
                let is_checked = net.truth.runs(Place::Balancer(0));
                *failed = if answers { 0 } else { CHECKS_MAX.min(*failed + u8::from(is_checked)) };
            }
        }
        for at in 0..if net.layout.front == Front::Two { 2 } else { 0 } {
            let (here, there) = (Place::Balancer(at), Place::Balancer(1 - at));
            let peer = self.balancers[1 - at].as_ref().filter(|_| net.truth.talk(here, there));
            if let Some(policy) = peer.map(|peer| peer.policy().clone()) {
                let input = Input::Peer(policy);
                net.give(net.layout.distance, here, Mail::Balancer(Box::new(input)));
            }
        }
    }

    fn run_balancer(&mut self, net: &mut Net, at: usize, input: Input, speaker: Option<usize>) {
        let here = Place::Balancer(at);
        let Some(balancer) = &mut self.balancers[at] else { return };
        balancer.handle_input(net.clock(here), input);
        let mut kept = None;
        loop {
            match balancer.poll_output() {
                Output::Keep(policy) => kept = Some(policy),
                Output::ToEngine { addr, bytes } => to_engine(net, at, addr, bytes),
                Output::ToOutside { to, bytes } => {
                    send(net, here, Datagram { from: EDGE, to, bytes, speaker });
                }
                Output::Refuse { to, bytes } => {
                    send(net, here, Datagram { from: EDGE, to, bytes, speaker: None });
                }
                Output::Activate { home, at: site } => order(net, at, home, site_of(site)),
                Output::Socket(id, order) => self.streams[at].obey(net, (here, speaker), id, order),
                Output::WakeAt(wake_at, _) => break net.wake_at(here, wake_at),
            }
        }
        if let Some(policy) = kept {
            self.keep(net, at, policy);
        }
    }

    fn keep(&mut self, net: &mut Net, at: usize, policy: Policy) {
        let (serves, fences) = (&policy.serves, &policy.failover.fences);
        net.note(format_args!("balancer {} routes {serves:?}, fences {fences:?}", at + 1));
        self.kept[at] = Some(policy);
        for site in 0..net.layout.sites {
            let id = site_id(site);
            let is_away = self.kept.iter().flatten().any(|policy| policy.serves(id) != id);
            match (std::mem::replace(&mut self.routed_away[site], is_away), is_away) {
                (false, true) if net.truth.has_died_lately(site) => {
                    net.report.count("failovers of a dead site");
                }
                (false, true) => net.report.count(super::FALSE_ALARMS),
                (true, false) => net.report.count("routes that went home by themselves"),
                (false, false) | (true, true) => {}
            }
        }
    }

    fn run_witness(&mut self, net: &mut Net, input: witness::Input) {
        let Some(witness) = &mut self.witness else { return };
        witness.handle_input(net.clock(Place::Witness), input);
        loop {
            match witness.poll_output() {
                witness::Output::Send { to, bytes } => {
                    send(net, Place::Witness, Datagram { from: WITNESS, to, bytes, speaker: None });
                }
                witness::Output::WakeAt(at) => return net.wake_at(Place::Witness, at),
            }
        }
    }
}

impl Foreign {
    fn pass_on(&mut self, net: &mut Net, datagram: Datagram) {
        let here = Place::Balancer(0);
        let Ok(message) = parse_datagram(&datagram.bytes, &Limits::default()) else { return };
        let Ok(call) = message.headers().call_id().cloned() else { return };
        let is_up = |site: &usize| self.failed_checks[*site] < CHECKS_MAX;
        if let Some(site) = datagram.speaker {
            self.by_call.entry(call).or_insert(site);
            return send(net, here, Datagram { from: EDGE, ..datagram });
        }
        let layout = net.layout;
        let drawn = call.iter().map(|byte| usize::from(*byte)).sum::<usize>() % layout.sites;
        let first = self.by_call.get(&call).copied();
        let first = first.unwrap_or(if layout.is_all_active { drawn } else { 0 });
        if let Some(site) = (0..layout.sites).map(|step| (first + step) % layout.sites).find(is_up)
        {
            self.by_call.insert(call, site);
            send(net, here, Datagram { to: engine_address(site), ..datagram });
        }
    }
}

fn send(net: &mut Net, from: Place, datagram: Datagram) {
    if let Some(to) = place_at(datagram.to) {
        net.carry(from, to, Mail::Datagram(datagram));
    }
}

fn to_engine(net: &mut Net, at: usize, addr: SocketAddr, bytes: Bytes) {
    let here = Place::Balancer(at);
    let is_closed = |there| net.truth.is_dead(there) && net.truth.are_joined(here, there);
    if net.layout.machines_live && place_at(addr).is_some_and(is_closed) {
        let input = Input::EngineUnreachable { addr };
        return net.give(2 * net.layout.distance, here, Mail::Balancer(Box::new(input)));
    }
    send(net, here, Datagram { from: inner_address(at), to: addr, bytes, speaker: None });
}

/// An order that reaches a paused site is carried out when that goes on, though nobody waits then.
fn order(net: &mut Net, by: usize, home: SiteId, site: usize) {
    let (here, there) = (Place::Balancer(by), Place::Site(site));
    if net.truth.are_joined(here, there) {
        net.carry(here, there, Mail::Activate { by, home });
    }
    if !net.truth.talk(here, there) {
        let input = Input::Activation { home, answer: Err("no answer".into()) };
        net.give(ORDER_WITHIN, here, Mail::Balancer(Box::new(input)));
    }
}

fn balancer_config(layout: &Layout, secret: vocab::TokenSecret) -> balancer::Config {
    let all = || 0..layout.sites;
    let mut policy = Policy::own_calls(all().map(site_id));
    policy.weights = all().map(|site| (site_id(site), layout.weight(site))).collect();
    let engines = all().map(|site| (site_id(site), vec![engine_address(site)])).collect();
    let mut config = balancer::Config::new(engines, secret, policy);
    let listener = edge::Listener { transport: Transport::Tcp, host: None, port: EDGE.port() };
    config.edge.listeners.push(listener);
    config.health.auto_failover = true;
    config.health.orderable = all().map(site_id).collect();
    config.health.backups =
        all().map(|site| (site_id(site), site_id(layout.backup_of(site)))).collect();
    config.with_failover_after(FAILOVER_AFTER)
}

fn witness_config(net: &Net) -> witness::Config {
    let balancers = || 0..net.layout.balancers();
    let target = |site| (site_id(site), balancers().map(outer_address).collect());
    witness::Config {
        name: "w1".into(),
        life: net.lives[Place::Witness.index()],
        listen: WITNESS,
        targets: (0..net.layout.sites).map(target).collect(),
        report_to: balancers().map(inner_address).collect(),
        interval: Timers::of(FAILOVER_AFTER).probe_every,
        timeout: Timers::of(FAILOVER_AFTER).probe_timeout,
        secret: net.secret(Place::Witness),
    }
}
