//! The connections between the edges and the phones and carriers.
//!
//! A phone is behind NAT, so no edge can connect to it. A party learns that its connection is gone
//! from the kernel of a killed edge, or when a host that does not know the connection gets a packet
//! of it. It then connects again, and sends there what was not acknowledged. A carrier also accepts
//! connections, and sends its responses on those.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use edge::SocketEvent;
use vocab::Connection;

use super::net::{Event, Mail, Net, TO_PHONE};
use super::parties::Far;
use super::plan::{Part, Unit};
use crate::mixed::net::Datagram;

/// The handshakes of TCP and TLS take so many packets in a row.
const HANDSHAKE_PACKETS: u32 = 4;
/// A party gives a message up with its transaction, if it could not connect for so long.
const GIVEN_UP_AFTER: Duration = Duration::from_secs(32);

/// Names a connection of a party.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Way {
    /// The party's own address.
    party: SocketAddr,
    /// The host at whose own address the connection ends; `None` for the moving address.
    host: Option<usize>,
    /// The edge has opened the connection.
    is_outward: bool,
}

#[derive(Default)]
struct Flow {
    /// The edge at the other end, and its life then.
    far: Option<(Unit, u64)>,
    /// The edge has closed the connection during a cut, so the party has got no reset yet.
    is_closed: bool,
    /// The party's port, as the edge sees it.
    port: u16,
    /// The messages that no host has acknowledged, and when each was written.
    to_edge: Vec<(Duration, Datagram)>,
    to_party: Vec<Datagram>,
    /// When the last segment arrives. No later one overtakes it.
    arrives_at: Duration,
}

#[derive(Default)]
pub(super) struct Flows {
    all: BTreeMap<Way, Flow>,
    /// The connections that edges are opening, each with the start count of its edge.
    opening: Vec<(Unit, u64, Connection, SocketAddr)>,
    /// The connections of edges on which carriers have got requests, by the branch of each.
    asked_on: BTreeMap<Vec<u8>, Way>,
    /// How many ports the parties have used.
    ports: u16,
}

impl Way {
    fn far(self) -> Far {
        Far::party_at(self.party.ip()).expect("only parties have connections")
    }

    /// The host that gets the party's packets.
    fn leads_to(self, net: &Net) -> Option<usize> {
        self.host.or(net.holder)
    }

    fn is_open_at(self, net: &Net, host: usize) -> bool {
        net.damage.carries_tcp(Part::Line.at(host), self.far())
    }
}

/// An edge connects from its host's own address, even if it serves a moving one.
fn outward_way(edge: Unit, party: SocketAddr) -> Way {
    Way { party, host: Some(edge.host), is_outward: true }
}

/// The branch of the first Via of a message.
fn branch_of(message: &[u8]) -> Vec<u8> {
    let text = String::from_utf8_lossy(message);
    let rest = text.split_once("branch=").map_or("", |(_, rest)| rest);
    rest.split([';', '\r']).next().unwrap_or_default().into()
}

impl Flows {
    pub(super) fn write_to_edge(&mut self, net: &mut Net, message: Datagram) {
        let host = net.plan.way_to(message.to.ip()).map(|way| way.host);
        let own = Way { party: message.from, host, is_outward: false };
        let mut way = own;
        if message.bytes.starts_with(b"SIP/")
            && let Some(asked_on) = self.asked_on.get(&branch_of(&message.bytes))
            && self.all.contains_key(asked_on)
        {
            way = *asked_on;
        }
        self.all.entry(way).or_default().to_edge.push((net.now, message));
        self.flush(net, way);
    }

    /// Returns `false` if the party resets the connection, because it has left that one.
    pub(super) fn write_to_party(&mut self, net: &mut Net, edge: Unit, message: Datagram) -> bool {
        let Some((way, flow)) = self.behind(edge, message.to) else {
            return !net.plan.shape.has_two_addresses() && net.holder != Some(edge.host);
        };
        let branch = branch_of(&message.bytes);
        flow.to_party.push(Datagram { to: way.party, ..message });
        if way.is_outward {
            self.asked_on.insert(branch, way);
        }
        self.flush(net, way);
        true
    }

    /// An edge begins to open a connection to a carrier.
    pub(super) fn connect(&mut self, net: &mut Net, edge: Unit, id: Connection, to: SocketAddr) {
        self.opening.push((edge, net.life(edge), id, to));
        self.open(net);
    }

    /// An edge, or its kernel, closes the connection that comes from `source`.
    pub(super) fn close(&mut self, net: &mut Net, edge: Unit, source: SocketAddr) {
        self.opening.retain(|(by, _, _, to)| (*by, *to) != (edge, source));
        let Some((way, flow)) = self.behind(edge, source) else { return };
        flow.is_closed = true;
        flow.to_party.clear();
        if way.is_open_at(net, edge.host) {
            self.reset(net, way);
        }
    }

    /// A carrier gives up a request for which it has got no connection.
    pub(super) fn take_back(&mut self, request: &Datagram) {
        for flow in self.all.values_mut().filter(|flow| flow.far.is_none()) {
            flow.to_edge.retain(|(_, message)| message.bytes != request.bytes);
        }
    }

    pub(super) fn tick(&mut self, net: &mut Net) {
        self.open(net);
        let waiting = self.all.iter().filter(|(_, it)| it.to_edge.len() + it.to_party.len() > 0);
        for way in waiting.map(|(way, _)| *way).collect::<Vec<_>>() {
            self.flush(net, way);
        }
    }

    /// The host at which a phone's only connection ends, if nothing that is written there reaches
    /// the phone.
    pub(super) fn dead_end(&self, net: &Net, phone: SocketAddr) -> Option<usize> {
        let flow = self.all.get(&Way { party: phone, host: None, is_outward: false })?;
        let (edge, start_count) = flow.far?;
        let works = net.runs(edge)
            && !flow.is_closed
            && net.life(edge) == start_count
            && net.holder == Some(edge.host)
            && net.damage.connects(Part::Line.at(edge.host), Far::Phones);
        (!works).then_some(edge.host)
    }

    fn behind(&mut self, edge: Unit, source: SocketAddr) -> Option<(Way, &mut Flow)> {
        let (way, flow) = self.all.iter_mut().find(|(way, flow)| {
            SocketAddr::new(way.party.ip(), flow.port) == source
                && flow.far.is_some_and(|(far, _)| far == edge)
        })?;
        Some((*way, flow))
    }

    /// Completes the handshakes of those connections whose packets pass.
    fn open(&mut self, net: &mut Net) {
        for (edge, life, id, to) in std::mem::take(&mut self.opening) {
            let way = outward_way(edge, to);
            if !way.is_open_at(net, edge.host) {
                self.opening.push((edge, life, id, to));
            } else if net.life(edge) == life {
                self.reset(net, way);
                let flow = Flow { far: Some((edge, life)), port: to.port(), ..Flow::default() };
                self.all.insert(way, flow);
                let opened = edge::Input::Socket(id, SocketEvent::Opened { names: Vec::new() });
                net.give_edge(HANDSHAKE_PACKETS * TO_PHONE, edge, balancer::Input::Edge(opened));
            }
        }
    }

    fn flush(&mut self, net: &mut Net, way: Way) {
        let Some(flow) = self.all.get_mut(&way) else { return };
        let has_delivered = flow.deliver(net, way);
        let Some(host) = way.leads_to(net) else { return };
        flow.to_edge.retain(|(at, _)| flow.far.is_some() || net.now < *at + GIVEN_UP_AFTER);
        if flow.to_edge.is_empty() && !has_delivered || !way.is_open_at(net, host) {
            return;
        }
        let edge = Part::Edge.at(host);
        let listener = net.exists(edge).then(|| (edge, net.life(edge)));
        if flow.is_closed || flow.far.is_some() && flow.far != listener {
            self.reset(net, way);
        }
        if listener.is_none() {
            return;
        }
        let Some(flow) = self.all.get_mut(&way) else { return };
        if flow.far.is_none() {
            flow.far = listener;
            self.ports += 1;
            flow.port = 40_000 + self.ports;
        }
        for (_, message) in std::mem::take(&mut flow.to_edge) {
            let after = flow.next_arrival(net, way, host) - net.now;
            let from = SocketAddr::new(way.party.ip(), flow.port);
            net.give(after, edge, Mail::Stream(Datagram { from, ..message }));
        }
    }

    /// The party learns that its connection is gone. What was not acknowledged goes onto its next
    /// one, except for what it has given up, and for a REGISTER, which the phone writes anew.
    fn reset(&mut self, net: &mut Net, way: Way) {
        let Some(Flow { mut to_edge, .. }) = self.all.remove(&way) else { return };
        to_edge.retain(|(at, message)| {
            net.now < *at + GIVEN_UP_AFTER && !message.bytes.starts_with(b"REGISTER ")
        });
        let host = if net.plan.shape.has_two_addresses() { way.host } else { None };
        let own = Way { party: way.party, host, is_outward: false };
        self.all.entry(own).or_default().to_edge.extend(to_edge);
        net.at(net.now + 2 * TO_PHONE, Event::Reset(way.party));
    }
}

impl Flow {
    /// Takes the edge's messages to the party, and returns whether its kernel acknowledges any.
    fn deliver(&mut self, net: &mut Net, way: Way) -> bool {
        let Some((edge, life)) = self.far else { return false };
        let can_send = net.life(edge) == life && net.exists(edge) && way.is_open_at(net, edge.host);
        if !can_send || self.to_party.is_empty() {
            return false;
        }
        for message in std::mem::take(&mut self.to_party) {
            let at = self.next_arrival(net, way, edge.host);
            net.at(at, Event::AtPhone(message));
        }
        true
    }

    fn next_arrival(&mut self, net: &mut Net, way: Way, host: usize) -> Duration {
        let delay = TO_PHONE + net.repairs(Part::Line.at(host), way.far());
        self.arrives_at = self.arrives_at.max(net.now + delay);
        self.arrives_at
    }
}
