//! The edge of a node without balancers: the same core and sockets as in a balancer, joined to the
//! engine of this process by function calls.

use std::io;
use std::net::SocketAddr;

use bytes::Bytes;
use edge::{Edge, Input, Outgoing, Output};
use node_config::Config;
use vocab::{Instant, Peer};

use crate::net::streams::Sockets;
use crate::net::udp::Udp;

pub(crate) struct LocalEdge {
    core: Edge,
    sockets: Sockets,
    /// What flows call this edge.
    listen: SocketAddr,
    ours: Bytes,
    /// What the engine has yet to hear.
    inbound: Vec<engine::Input>,
    wake_at: Instant,
}

impl LocalEdge {
    pub(crate) fn open(config: &Config, listen: SocketAddr) -> io::Result<Self> {
        let (sockets, edge) = Sockets::open(config, listen.ip())?;
        let (core, ours) = (Edge::new(edge), node_config::cores::ours(config));
        Ok(Self { core, sockets, listen, ours, inbound: Vec::new(), wake_at: Instant::NEVER })
    }

    /// Completes when [`Self::receive`] has something to do.
    pub(crate) async fn ready(&self) {
        if self.inbound.is_empty() {
            self.sockets.ready().await;
        }
    }

    pub(crate) fn wake_at(&self) -> Instant {
        self.wake_at
    }

    /// Takes what waits; says of how many sockets.
    pub(crate) fn receive(
        &mut self,
        now: Instant,
        udp: &mut Udp,
        take: impl FnMut(engine::Input),
    ) -> usize {
        let count = self.sockets.receive(now, &mut self.core);
        if self.wake_at <= now {
            self.hear(now, udp, Input::Wake);
        } else if count > 0 {
            self.drain(udp);
        }
        self.inbound.drain(..).for_each(take);
        count
    }

    pub(crate) fn transmit(
        &mut self,
        now: Instant,
        udp: &mut Udp,
        to: Peer,
        name: Option<Bytes>,
        bytes: Bytes,
    ) {
        if !to.transport.is_stream() && !self.core.wants(&bytes) {
            return udp.send(to.addr, bytes);
        }
        let outgoing = Outgoing { to: to.into(), name, ours: self.ours.clone(), bytes };
        self.hear(now, udp, Input::Send(outgoing));
    }

    pub(crate) fn hear(&mut self, now: Instant, udp: &mut Udp, input: Input) {
        self.core.handle_input(now, input);
        self.drain(udp);
    }

    fn drain(&mut self, udp: &mut Udp) {
        self.wake_at = loop {
            match self.core.poll_output() {
                Output::Inbound { source, bytes, .. } => {
                    let source = source.by(self.listen);
                    self.inbound.push(engine::Input::Datagram { source, bytes, offered_by: None });
                }
                Output::Socket(id, order) => self.sockets.obey(id, order),
                Output::Datagram { to, bytes } => udp.send(to, bytes),
                Output::WakeAt(at) => break at,
            }
        };
    }

    pub(crate) fn flush(&mut self, now: Instant) {
        self.sockets.flush(now, &mut self.core);
    }

    pub(crate) fn leave(&mut self, now: Instant) {
        self.sockets.leave(now, &mut self.core);
        self.wake_at = now;
    }

    pub(crate) fn has_left(&self) -> bool {
        self.core.has_left()
    }

    pub(crate) fn report(&self, status: &mut admin_api::StatusReply) {
        self.sockets.report(&self.core, status);
    }
}
