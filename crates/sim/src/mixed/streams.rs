//! The TCP connections of phones at one balancer. A phone opens one with its first message, and
//! accepts one that the edge opens.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use balancer::{Balancer, Input};
use edge::{SocketEvent, SocketOrder};
use vocab::Connection;

use super::layout::{EDGE, Place};
use super::net::{Datagram, Mail, Net};

#[derive(Default)]
pub(super) struct Streams(BTreeMap<Connection, SocketAddr>);

impl Streams {
    /// A phone has written a message.
    pub(super) fn accept(&mut self, balancer: &mut Balancer, message: Datagram) -> Vec<Input> {
        let known = self.0.iter().find(|(_, phone)| **phone == message.from).map(|(id, _)| *id);
        let id = known.unwrap_or_else(|| balancer.number());
        let mut events = Vec::new();
        if self.0.insert(id, message.from).is_none() {
            events.push(SocketEvent::Accepted { listener: 0, addr: message.from });
            events.push(SocketEvent::Opened { names: Vec::new() });
        }
        events.push(SocketEvent::Read(message.bytes));
        events.into_iter().map(|event| Input::Edge(edge::Input::Socket(id, event))).collect()
    }

    /// Carries out an order of the edge at `here`. `speaker` is the site that it writes for.
    pub(super) fn obey(
        &mut self,
        net: &mut Net,
        (here, speaker): (Place, Option<usize>),
        id: Connection,
        order: SocketOrder,
    ) {
        let event = match (order, self.0.get(&id)) {
            (SocketOrder::Connect { addr, .. }, _)
                if net.truth.are_joined(here, Place::Outside) =>
            {
                self.0.insert(id, addr);
                SocketEvent::Opened { names: Vec::new() }
            }
            (SocketOrder::Write(bytes), Some(&to)) => {
                let written = bytes.len();
                let message = Datagram { from: EDGE, to, bytes, speaker };
                net.carry(here, Place::Outside, Mail::Stream(message));
                SocketEvent::Written(written)
            }
            _ => {
                self.0.remove(&id);
                SocketEvent::Closed
            }
        };
        let input = Input::Edge(edge::Input::Socket(id, event));
        net.give(net.layout.delay(here, Place::Outside), here, Mail::Balancer(Box::new(input)));
    }
}
