//! The SIP transport of an engine: it sends and receives on its own sockets, or in frames that it
//! exchanges with balancers.

use std::net::SocketAddr;

use balancer::Shedding;
use bytes::Bytes;
use call::Peer;
use host::{Edges, EngineCore, Host};
use vocab::{Instant, Mark};

use crate::net::flood_filter::FloodFilter;
use crate::net::local_edge::LocalEdge;
use crate::net::tunnel::Tunnels;
use crate::net::udp::Udp;

pub(crate) struct SipTransport {
    udp: Udp,
    filter: FloodFilter,
    /// `None` behind balancers.
    edge: Option<Box<LocalEdge>>,
    /// `None` without balancers.
    pub(crate) tunnels: Option<Tunnels>,
}

impl SipTransport {
    pub(crate) fn direct(udp: Udp, edge: LocalEdge) -> Self {
        Self { udp, filter: FloodFilter::default(), edge: Some(Box::new(edge)), tunnels: None }
    }

    pub(crate) fn behind(udp: Udp, tunnels: Tunnels) -> Self {
        Self { udp, filter: FloodFilter::default(), edge: None, tunnels: Some(tunnels) }
    }

    pub(crate) async fn ready(&self) {
        let streams = async {
            match (&self.edge, &self.tunnels) {
                (Some(edge), _) => edge.ready().await,
                (None, Some(tunnels)) => tunnels.ready().await,
                (None, None) => std::future::pending().await,
            }
        };
        tokio::select! {
            biased;
            () = self.udp.ready() => {}
            () = streams => {}
        }
    }

    /// When [`Self::flush`] has frames to write.
    pub(crate) fn wake_at(&self) -> Instant {
        self.tunnels.as_ref().map_or(Instant::NEVER, Tunnels::wake_at)
    }

    /// As [`Udp::watch`].
    pub(crate) fn watch(&mut self, is_watched: bool) {
        self.udp.watch(is_watched);
        if let Some(tunnels) = &mut self.tunnels {
            tunnels.watch(is_watched);
        }
    }

    /// As [`Udp::send_apart`].
    pub(crate) fn send_apart(&mut self) -> std::io::Result<()> {
        self.udp.send_apart()
    }

    /// Has the kernel drop new calls where they arrive: at this socket, or at the balancers.
    pub(crate) fn shed(&mut self, host: &mut Host<impl EngineCore>, shedding: Option<Shedding>) {
        match self.edge {
            Some(_) => self.filter.set(shedding, [&self.udp]),
            None => host.note_shedding(shedding),
        }
    }

    /// The edge in this process, if no balancers are in front.
    pub(crate) fn own_edge(&self) -> Option<&LocalEdge> {
        self.edge.as_deref()
    }

    /// This process is about to end.
    pub(crate) fn leave(&mut self, now: Instant) {
        if let Some(edge) = &mut self.edge {
            edge.leave(now);
        }
    }

    pub(crate) fn flush(&mut self, now: Instant) {
        if let Some(edge) = &mut self.edge {
            edge.flush(now);
        }
        match &mut self.tunnels {
            Some(tunnels) => tunnels.flush(now, &mut self.udp),
            None => self.udp.flush(),
        }
    }

    pub(crate) fn dropped(&self) -> u64 {
        self.udp.dropped()
    }

    /// From here on [`Self::refusals`] says where nobody listens. Behind a balancer nobody does: it
    /// is the balancer's socket that hears of it.
    pub(crate) fn hear_refusals(&mut self) -> std::io::Result<()> {
        match self.edge {
            Some(_) => self.udp.hear_refusals(),
            None => Ok(()),
        }
    }

    /// Takes what the network said of earlier datagrams: destinations where nobody listens.
    pub(crate) fn refusals(&mut self, take: impl FnMut(SocketAddr)) {
        self.udp.refusals(take);
    }

    /// Takes what waits; says how many datagrams it took. `host` opens the frames of balancers.
    pub(crate) fn receive(
        &mut self,
        now: Instant,
        host: &mut Host<impl EngineCore>,
        mut take: impl FnMut(engine::Input),
    ) -> usize {
        let Some(edge) = &mut self.edge else {
            let unframe = |from, frame| host.unframe(now, from, &frame, &mut take);
            return self.tunnels.as_mut().map_or(0, |it| it.receive(now, &mut self.udp, unframe));
        };
        let datagrams = self.udp.receive(|source, bytes| {
            take(engine::Input::Datagram { source: source.into(), bytes, offered_by: None });
        });
        datagrams + edge.receive(now, &mut self.udp, take)
    }

    /// Sends a SIP message outside. `name` is the host name that its address was found by.
    pub(crate) fn transmit(
        &mut self,
        now: Instant,
        edges: Option<&Edges>,
        to: Peer,
        name: Option<Bytes>,
        bytes: Bytes,
    ) {
        if let Some(edge) = &mut self.edge {
            edge.transmit(now, &mut self.udp, to, name, bytes);
        } else if let Some((to, frame)) = edges.and_then(|all| all.frame(now, to, name, bytes)) {
            self.send_frame(now, to, frame);
        }
    }

    /// Sends a frame to a balancer.
    pub(crate) fn send_frame(&mut self, now: Instant, to: SocketAddr, frame: Bytes) {
        if let Some(tunnels) = &mut self.tunnels {
            tunnels.send(now, &mut self.udp, to, frame);
        }
    }

    /// Tells the edge of a connection that a message need not be repeated.
    pub(crate) fn taken(&mut self, now: Instant, edges: Option<&Edges>, source: Peer, mark: Mark) {
        if let (Some(edge), Some(id)) = (&mut self.edge, source.connection()) {
            edge.hear(now, &mut self.udp, edge::Input::Taken(id, mark));
        } else if let Some((to, frame)) = edges.and_then(|all| all.taken(now, source, mark)) {
            self.send_frame(now, to, frame);
        }
    }
}
