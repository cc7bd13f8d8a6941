//! Drives the two edges, as `node` does: each is a [`Balancer`] from its expanded file.

use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::time::Duration;

use balancer::fitness::{self, Announce, Shortfall, Verdict};
use balancer::{Balancer, Input, Output, Policy};
use edge::{SocketEvent, SocketOrder};
use node_config::cores;
use node_config::sections::balancer::Balancer as Section;
use sip_message::Bytes;
use supervision::{Answer, Bgp, Stopping};
use vocab::{Connection, Transport};

use super::beacons::Beacons;
use super::flows::Flows;
use super::net::{Activation, Mail, Net, TO_PHONE};
use super::parties::Far;
use super::plan::{Part, Unit};
use super::planted::Mend;
use super::scenario::FAULTS_FROM;
use crate::mixed::fronts::ORDER_WITHIN;
use crate::mixed::net::Datagram;

/// An edge asks the other one for its policy this often.
const ASK_EVERY: Duration = Duration::from_millis(500);
/// An edge takes its order to the next process when one has been silent for so long.
const ASK_NEXT_AFTER: Duration = Duration::from_millis(250);
/// An edge misses the hung relay of its host after this time.
pub(super) const RELAY_SILENCE_MAX: Duration = Duration::from_secs(1);
/// An edge sends none but the newest of the sites' datagrams again.
const SPOKEN_MAX: usize = 64;

#[derive(Default)]
pub(super) struct Edges {
    running: [Option<Edge>; 2],
    /// The policy on each host's disk.
    kept: [Option<Policy>; 2],
}

struct Edge {
    unit: Unit,
    section: &'static Section,
    balancer: Balancer,
    /// The far end of each connection.
    connections: BTreeMap<Connection, SocketAddr>,
    /// The policy that waits for the disk.
    unwritten: Option<Policy>,
    ask_peer_at: Duration,
    beacons: Beacons,
    relay_heard_at: Duration,
    /// The last datagrams of the sites, each with its site, which is the speaker of its copies too.
    spoken: VecDeque<(Bytes, usize)>,
    /// What the trace has last said of the edge.
    told: (Announce, Option<Shortfall>, Verdict),
}

impl Edges {
    pub(super) fn start(&mut self, net: &mut Net, unit: Unit) {
        let config = net.plan.config(unit);
        let section = config.balancer.as_ref().expect("a checked balancer has its section");
        let mut setting = cores::balancer(config, section);
        setting.edge.life = net.rng.next();
        setting.edge.listeners = config.listener.iter().map(|it| it.advertised()).collect();
        if net.plan.shape.is_tls() {
            // The file names TCP, because TLS would need a certificate, which no core ever reads.
            setting.edge.listeners.iter_mut().for_each(|it| it.transport = Transport::Tls);
        }
        let now = net.clock(unit);
        let mut balancer = Balancer::new(now, setting);
        if let Some(Mend::OfEdges(planted)) = net.bug.map(|bug| bug.mend) {
            balancer.plant(planted);
        }
        if let Some(policy) = self.kept[unit.host].clone() {
            balancer.handle_input(now, Input::SetPolicy(policy));
        }
        net.bind(unit, section.listen);
        net.bind(unit, section.inner);
        net.wake_at(unit, now);
        self.running[unit.host] = Some(Edge {
            unit,
            section,
            balancer,
            connections: BTreeMap::new(),
            unwritten: None,
            ask_peer_at: net.now,
            beacons: Beacons::start(net, unit),
            relay_heard_at: net.now,
            spoken: VecDeque::new(),
            told: (Announce::Nothing, None, Verdict::Together),
        });
    }

    pub(super) fn kill(&mut self, net: &mut Net, flows: &mut Flows, unit: Unit) {
        let Some(edge) = self.running[unit.host].take() else { return };
        for source in edge.connections.into_values() {
            flows.close(net, unit, source);
        }
    }

    /// What an edge that runs answers its service.
    pub(super) fn probe(&mut self, net: &Net, host: usize, bgp: Option<Bgp>) -> Answer {
        let edge = self.running[host].as_mut().expect("the edge runs");
        let stands = bgp.map(|bgp| bgp == Bgp::Up);
        edge.beacons.core.handle_input(net.clock(edge.unit), fitness::Input::Bgp(stands));
        match edge.beacons.core.announcement() {
            Announce::First => Answer::Outbids,
            Announce::Usual => Answer::Ready,
            Announce::Last => Answer::Yields,
            Announce::Nothing => Answer::Unready("no engine serves".into()),
        }
    }

    /// Asks an edge that runs to drain its relay, and returns whether it can.
    pub(super) fn drain_relay(&mut self, net: &Net, host: usize) -> bool {
        let edge = self.running[host].as_mut().expect("the edge runs");
        edge.beacons.core.handle_input(net.clock(edge.unit), fitness::Input::Drain);
        edge.beacons.core.can_drain()
    }

    /// Asks an edge that runs to hand over, and returns whether that is still under way.
    pub(super) fn hand_over(&mut self, net: &Net, host: usize, stopping: Stopping) -> bool {
        let edge = self.running[host].as_mut().expect("the edge runs");
        let stopping = fitness::Stopping { edge: stopping.edge, site: stopping.site };
        edge.beacons.core.handle_input(net.clock(edge.unit), fitness::Input::HandOver(stopping));
        edge.beacons.core.is_handing_over()
    }

    /// The run of the `move` program that an edge wants.
    pub(super) fn wanted_move(&self, host: usize) -> Option<&fitness::Move> {
        self.running[host].as_ref()?.beacons.core.wanted_move()
    }

    pub(super) fn note_moved(&mut self, net: &Net, host: usize, has_succeeded: bool) {
        let edge = self.running[host].as_mut().expect("the edge runs");
        edge.beacons.core.handle_input(net.clock(edge.unit), fitness::Input::Moved(has_succeeded));
    }

    pub(super) fn tick(&mut self, net: &mut Net) {
        for host in 0..self.running.len() {
            let Some(edge) = self.running[host].as_mut().filter(|it| net.runs(it.unit)) else {
                continue;
            };
            if net.damage.is_sound(Part::Disk.at(host)) && edge.unwritten.is_some() {
                self.kept[host] = edge.unwritten.take();
            }
            edge.probe_relay(net);
            edge.note_stance(net);
            if net.now < edge.ask_peer_at {
                continue;
            }
            edge.ask_peer_at = net.now + ASK_EVERY;
            let other = 1 - host;
            if let Some(peer) = &self.running[other]
                && net.runs(peer.unit)
                && net.damage.are_linked(host, other)
            {
                let delay = net.stream_delay(other, host);
                net.give_edge(
                    delay,
                    Part::Edge.at(host),
                    Input::Peer(peer.balancer.policy().clone()),
                );
            }
        }
    }

    pub(super) fn take(&mut self, net: &mut Net, flows: &mut Flows, unit: Unit, mail: Mail) {
        let Some(edge) = &mut self.running[unit.host] else { return };
        let now = net.clock(unit);
        let mut speaker = None;
        match mail {
            Mail::Datagram(it) if edge.beacons.is_beacon(&it) => {
                return edge.beacons.unread.push(it);
            }
            Mail::Datagram(it) if it.to == edge.section.inner => {
                speaker = it.speaker;
                edge.balancer.handle_input(now, Input::Engine { from: it.from, bytes: it.bytes });
            }
            Mail::Datagram(Datagram { from, bytes, .. }) => {
                edge.balancer.handle_input(now, Input::Outside { source: from, bytes });
            }
            Mail::Stream(message) => edge.read(net, message),
            Mail::Balancer(input) => edge.balancer.handle_input(now, *input),
            Mail::AskNext(order) => edge.ask_next(net, order),
            Mail::Wake => {
                edge.balancer.handle_input(now, Input::Wake);
                edge.beacons.turn(net, Some(&mut edge.balancer));
            }
            Mail::Host(_) | Mail::Link(..) | Mail::Dial(_) | Mail::Activate(_) => {
                unreachable!("that is for a site")
            }
        }
        edge.drain(net, flows, speaker);
    }
}

impl Edge {
    fn drain(&mut self, net: &mut Net, flows: &mut Flows, speaker: Option<usize>) {
        let unit = self.unit;
        let Section { listen, inner, .. } = *self.section;
        loop {
            match self.balancer.poll_output() {
                Output::ToEngine { addr, bytes } => {
                    net.send(unit, Datagram { from: inner, to: addr, bytes, speaker: None });
                }
                Output::ToOutside { to, bytes } => {
                    let speaker = self.speaker_of(&bytes, speaker);
                    net.send(unit, Datagram { from: listen, to, bytes, speaker })
                }
                Output::Refuse { to, bytes } => {
                    net.send(unit, Datagram { from: listen, to, bytes, speaker: None })
                }
                Output::Keep(policy) => {
                    let fences = &policy.failover.fences;
                    net.note(format_args!("{unit} routes {:?}, fences {fences:?}", policy.serves));
                    self.unwritten = Some(policy);
                }
                Output::Activate { home, at } => {
                    self.ask_next(net, Activation { by: unit, home, at, asked: 0 })
                }
                Output::Socket(id, order) => {
                    if let SocketOrder::Connect { addr, transport: Transport::Tls, .. } = order
                        && matches!(Far::party_at(addr.ip()), Some(Far::Carrier(_)))
                    {
                        self.connections.insert(id, addr);
                        flows.connect(net, unit, id, addr);
                        continue;
                    }
                    let event = self.obey(net, flows, speaker, id, order);
                    net.give_edge(TO_PHONE, unit, Input::Edge(edge::Input::Socket(id, event)));
                }
                Output::WakeAt(at, _) => return net.wake_at(unit, at.min(self.beacons.wake_at)),
            }
        }
    }

    fn speaker_of(&mut self, datagram: &Bytes, speaker: Option<usize>) -> Option<usize> {
        let Some(site) = speaker else {
            return self.spoken.iter().find(|(bytes, _)| bytes == datagram).map(|(_, site)| *site);
        };
        self.spoken.truncate(SPOKEN_MAX - 1);
        self.spoken.push_front((datagram.clone(), site));
        speaker
    }

    /// Probes the relay of this host. Its tap runs in the edge's own process.
    fn probe_relay(&mut self, net: &Net) {
        let relay = Part::Relay.at(self.unit.host);
        if net.runs(relay) {
            self.relay_heard_at = net.now;
        }
        let answers = net.exists(relay) && net.now < self.relay_heard_at + RELAY_SILENCE_MAX;
        let now = net.clock(self.unit);
        self.beacons.core.handle_input(now, fitness::Input::Relay(answers));
        self.beacons.core.handle_input(now, fitness::Input::Tap(true));
    }

    fn note_stance(&mut self, net: &mut Net) {
        let core = &self.beacons.core;
        let stance = (core.announcement(), core.yields(), core.verdict());
        if stance != self.told {
            self.told = stance;
            let unit = self.unit;
            let (announce, yields, verdict) = stance;
            let misses_parties = matches!(yields, Some(Shortfall::NoSip | Shortfall::NoCarrier));
            assert!(!misses_parties || net.now >= FAULTS_FROM, "{unit} yields without a fault");
            net.note(format_args!(
                "{unit} announces {announce:?}, yields {yields:?}, is {verdict:?}"
            ));
        }
    }

    fn read(&mut self, net: &Net, message: Datagram) {
        let known = self.connections.iter().find(|(_, source)| **source == message.from);
        let id = known.map_or_else(|| self.balancer.number(), |(id, _)| *id);
        let mut tell = |event| {
            let input = Input::Edge(edge::Input::Socket(id, event));
            self.balancer.handle_input(net.clock(self.unit), input);
        };
        if self.connections.insert(id, message.from).is_none() {
            tell(SocketEvent::Accepted { listener: 0, addr: message.from });
            tell(SocketEvent::Opened { names: Vec::new() });
        }
        tell(SocketEvent::Read(message.bytes));
    }

    fn obey(
        &mut self,
        net: &mut Net,
        flows: &mut Flows,
        speaker: Option<usize>,
        id: Connection,
        order: SocketOrder,
    ) -> SocketEvent {
        let Some(&to) = self.connections.get(&id) else { return SocketEvent::Closed };
        if let SocketOrder::Write(bytes) = order {
            let length = bytes.len();
            let message = Datagram { from: self.section.listen, to, bytes, speaker };
            if flows.write_to_party(net, self.unit, message) {
                return SocketEvent::Written(length);
            }
        }
        self.connections.remove(&id);
        flows.close(net, self.unit, to);
        SocketEvent::Closed
    }

    /// Takes an order to the processes of a site in turn, until one does not refuse.
    fn ask_next(&self, net: &mut Net, mut order: Activation) {
        let site = self.section.site.iter().find(|site| site.id == order.at.0);
        let address = site.and_then(|site| site.admin.0.get(order.asked));
        let Some(process) = address.and_then(|address| net.plan.admin_at(*address)) else {
            let input =
                Input::Activation { home: order.home, answer: Err("nobody takes it".into()) };
            return net.give_edge(Duration::ZERO, self.unit, input);
        };
        order.asked += 1;
        let delay = net.stream_delay(self.unit.host, process.host);
        let is_linked = net.damage.are_linked(self.unit.host, process.host);
        if is_linked && net.runs(process) {
            net.give(delay, process, Mail::Activate(order));
        } else if is_linked && !net.exists(process) {
            net.give(2 * delay, self.unit, Mail::AskNext(order));
        } else {
            let is_last = site.is_none_or(|site| order.asked == site.admin.0.len());
            let patience = if is_last { ORDER_WITHIN } else { ASK_NEXT_AFTER };
            net.give(patience, self.unit, Mail::AskNext(order));
        }
    }
}
