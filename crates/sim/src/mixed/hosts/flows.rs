//! The TCP connections of phones to the moving address.
//!
//! A phone is behind NAT, so no edge can connect to it. It learns that its connection is gone from
//! the kernel of a killed edge, or when a host that does not know the connection gets a packet of
//! it. It then connects again, and sends there what was not acknowledged.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use super::net::{Event, Mail, Net, TO_PHONE};
use super::parties::Far;
use super::plan::{Part, Unit};
use crate::mixed::net::Datagram;

#[derive(Default)]
struct Flow {
    /// The edge that has accepted the connection, and its life then.
    far: Option<(Unit, u64)>,
    /// The port that the NAT has given to the connection.
    port: u16,
    to_edge: Vec<Datagram>,
    to_phone: Vec<Datagram>,
    /// When the last segment arrives. No later one overtakes it.
    arrives_at: Duration,
}

/// The connection of each phone that has written, by the phone's own address.
#[derive(Default)]
pub(super) struct Flows(BTreeMap<SocketAddr, Flow>);

impl Flows {
    pub(super) fn write_to_edge(&mut self, net: &mut Net, message: Datagram) {
        let phone = message.from;
        let flow = self.0.entry(phone).or_default();
        flow.to_edge.push(message);
        flow.flush(net, phone);
    }

    /// Returns `false` if the phone resets the connection, because it has left that one.
    pub(super) fn write_to_phone(&mut self, net: &mut Net, edge: Unit, message: Datagram) -> bool {
        let Some((phone, flow)) = self.behind(message.to) else {
            return net.holder != Some(edge.host);
        };
        flow.to_phone.push(Datagram { to: phone, ..message });
        flow.flush(net, phone);
        true
    }

    /// An edge, or its kernel, closes the connection that comes from `source`.
    pub(super) fn close(&mut self, net: &mut Net, edge: Unit, source: SocketAddr) {
        if net.damage.carries_tcp(Part::Line.at(edge.host), Far::Phones)
            && let Some((phone, flow)) = self.behind(source)
        {
            flow.reset(net, phone);
        }
    }

    pub(super) fn tick(&mut self, net: &mut Net) {
        for (phone, flow) in &mut self.0 {
            flow.flush(net, *phone);
        }
    }

    /// The host at which a phone's connection ends, if nothing that is written there reaches it.
    pub(super) fn dead_end(&self, net: &Net, phone: SocketAddr) -> Option<usize> {
        let (edge, life) = self.0.get(&phone)?.far?;
        let works = net.runs(edge)
            && net.life(edge) == life
            && net.holder == Some(edge.host)
            && net.damage.connects(Part::Line.at(edge.host), Far::Phones);
        (!works).then_some(edge.host)
    }

    fn behind(&mut self, source: SocketAddr) -> Option<(SocketAddr, &mut Flow)> {
        let (phone, flow) = self.0.iter_mut().find(|(phone, _)| phone.ip() == source.ip())?;
        (flow.far.is_some() && flow.port == source.port()).then_some((*phone, flow))
    }
}

impl Flow {
    fn flush(&mut self, net: &mut Net, phone: SocketAddr) {
        let mut sends_packet = !self.to_edge.is_empty();
        if let Some((edge, life)) = self.far
            && net.life(edge) == life
            && net.exists(edge)
            && net.damage.carries_tcp(Part::Line.at(edge.host), Far::Phones)
        {
            for message in std::mem::take(&mut self.to_phone) {
                let at = self.next_arrival(net, edge.host);
                net.at(at, Event::AtPhone(message));
                // The phone's kernel acknowledges the message.
                sends_packet = true;
            }
        }
        let Some(host) = net.holder else { return };
        if !sends_packet || !net.damage.carries_tcp(Part::Line.at(host), Far::Phones) {
            return;
        }
        let edge = Part::Edge.at(host);
        let listener = net.exists(edge).then(|| (edge, net.life(edge)));
        if self.far.is_some() && self.far != listener {
            self.reset(net, phone);
        }
        if listener.is_none() {
            return;
        }
        if self.far.is_none() {
            self.far = listener;
            self.port = self.port.max(40_000) + 1;
        }
        for message in std::mem::take(&mut self.to_edge) {
            let after = self.next_arrival(net, host) - net.now;
            let from = SocketAddr::new(phone.ip(), self.port);
            net.give(after, edge, Mail::Stream(Datagram { from, ..message }));
        }
    }

    fn next_arrival(&mut self, net: &mut Net, host: usize) -> Duration {
        let delay = TO_PHONE + net.repairs(Part::Line.at(host), Far::Phones);
        self.arrives_at = self.arrives_at.max(net.now + delay);
        self.arrives_at
    }

    fn reset(&mut self, net: &mut Net, phone: SocketAddr) {
        self.far = None;
        self.to_phone.clear();
        // The phone registers anew, in place of a REGISTER that was under way.
        self.to_edge.retain(|message| !message.bytes.starts_with(b"REGISTER "));
        net.at(net.now + 2 * TO_PHONE, Event::Reset(phone));
    }
}
