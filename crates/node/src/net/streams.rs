//! The sockets of an edge: listeners, and connections over TCP, TLS, WebSocket and SCTP. A balancer
//! and a node without balancers use the same.
//!
//! [`Sockets`] reports what happens and carries out orders. It knows no SIP: framing, bounds and
//! times are decided by the crate `edge`.

mod fault;
mod handshake;
mod listening;
mod readiness;
mod report;
pub(crate) mod sctp;
mod socket;
mod tcp;
mod websocket;
mod wire;

use std::collections::HashMap;
use std::hash::BuildHasher;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use balancer::Balancer;
use bytes::Bytes;
use edge::{Closing, Edge, SocketEvent, SocketOrder};
use futures_util::{FutureExt, TryFutureExt};
use node_base::log::limiter::LogLimiter;
use node_clients::failure::shortened;
use node_config::Config;
use node_config::sections::listeners::Listener;
use node_tls::sip::Renewed;
use rustls::ClientConfig;
use tokio::sync::Semaphore;
use vocab::{Connection, Instant, Transport};

use crate::net::udp::BATCH;
use fault::Fault;
use handshake::Opening;
use listening::Listening;
use readiness::{Readiness, Who};
use socket::Socket;

/// The target of log lines, which operators have in their filters.
const LOG: &str = "node::streams";

/// Bytes of one read.
const AREA_BYTES: usize = 16 * 1024;
/// How long a connection may take to end in order.
const LINGER_FOR: Duration = Duration::from_secs(2);
/// Connections that may do so at once. A further one gets what its socket takes without waiting.
const LINGERING_MAX: usize = 256;
/// Errors are dealt to so many budgets of the log, so that a frequent one seldom hides another.
const KINDS_OF_LINES: usize = 32;

/// An edge, or a core that has one inside.
pub(crate) trait Core {
    fn number(&mut self) -> Connection;
    fn hear(&mut self, now: Instant, input: edge::Input);
}

impl Core for Edge {
    fn number(&mut self) -> Connection {
        Edge::number(self)
    }
    fn hear(&mut self, now: Instant, input: edge::Input) {
        self.handle_input(now, input);
    }
}

impl Core for Balancer {
    fn number(&mut self) -> Connection {
        Balancer::number(self)
    }
    fn hear(&mut self, now: Instant, input: edge::Input) {
        self.handle_input(now, balancer::Input::Edge(input));
    }
}

pub(crate) struct Sockets {
    bell: Arc<Readiness>,
    listeners: Vec<Listening>,
    sockets: HashMap<Connection, Box<Socket>>,
    /// Connections that were given something to write in this turn.
    unflushed: Vec<Connection>,
    area: Box<[u8]>,
    lingering: Arc<Semaphore>,
    /// The address, the TLS and the keep-alive of connections that are opened from here.
    from: IpAddr,
    tls: Arc<Renewed<ClientConfig>>,
    keep_alive_s: u32,
    connections_max: usize,
    lines: [LogLimiter; KINDS_OF_LINES],
}

impl Sockets {
    /// Binds the listeners, and returns the configuration of their edge as well. `from` is the
    /// address of the edge's UDP socket.
    pub(crate) fn open(config: &Config, from: IpAddr) -> io::Result<(Self, edge::Config)> {
        let bell = Arc::new(Readiness::default());
        let open = |(at, one)| Listening::open(config, one, bell.waker(Who::Listener(at)));
        let listeners = config.listener.iter().enumerate().map(open).collect::<io::Result<_>>()?;
        let random = ring::rand::generate(&ring::rand::SystemRandom::new());
        let random = random.map_err(|_| io::Error::other("the system gives no random numbers"))?;
        let room = tcp::make_room(config)?;
        let edge = edge::Config {
            life: u64::from_le_bytes(random.expose()),
            listeners: config.listener.iter().map(Listener::advertised).collect(),
            t1: Duration::from_millis(config.timers.t1_ms.clamp(1, 60_000)),
            bounds: bounds_within(config, room),
        };
        let sockets = Self {
            bell,
            listeners,
            sockets: HashMap::new(),
            unflushed: Vec::new(),
            area: vec![0; AREA_BYTES].into(),
            lingering: Arc::new(Semaphore::new(LINGERING_MAX.min(room / 4))),
            from,
            tls: Renewed::new(config.connections.files()),
            keep_alive_s: config.connections.keep_alive_s(),
            connections_max: edge.bounds.connections_max,
            lines: Default::default(),
        };
        Ok((sockets, edge))
    }

    /// Then an edge costs nothing but this question.
    fn is_unused(&self) -> bool {
        self.listeners.is_empty() && self.sockets.is_empty()
    }

    /// Completes when [`Self::receive`] has something to do.
    pub(crate) async fn ready(&self) {
        if self.is_unused() { std::future::pending().await } else { self.bell.rung().await }
    }

    /// Tells the core what has happened to some sockets; says to how many.
    pub(crate) fn receive(&mut self, now: Instant, core: &mut impl Core) -> usize {
        // One that has more to read rings again, and waits for the next call.
        let count = if self.is_unused() { 0 } else { self.bell.waiting().min(BATCH) };
        for _ in 0..count {
            match self.bell.next() {
                Some(Who::Listener(listener)) => self.accept(now, listener, core),
                Some(Who::Connection(id)) => self.turn(now, id, core),
                None => {}
            }
        }
        count
    }

    fn accept(&mut self, now: Instant, listener: usize, core: &mut impl Core) {
        for _ in 0..BATCH {
            let Some((addr, opening)) = self.listeners[listener].accept() else { return };
            let id = core.number();
            self.add(id, self.listeners[listener].transport, addr, opening);
            core.hear(now, edge::Input::Socket(id, SocketEvent::Accepted { listener, addr }));
        }
    }

    fn add(&mut self, id: Connection, transport: Transport, addr: SocketAddr, opening: Opening) {
        let waker = self.bell.waker(Who::Connection(id));
        self.sockets.insert(id, Box::new(Socket::new(transport, addr, opening, waker)));
    }

    fn turn(&mut self, now: Instant, id: Connection, core: &mut impl Core) {
        let Some(socket) = self.sockets.get_mut(&id) else { return };
        let mut tell = |event| core.hear(now, edge::Input::Socket(id, event));
        match without_budget(|| socket.turn(&mut self.area, &mut tell)) {
            Ok(()) => {}
            Err(Fault::Gone) => {
                tell(SocketEvent::Closed);
                self.close(id, Closing::Peer, None);
            }
            Err(Fault::Failed(why, error)) => {
                tell(SocketEvent::Failed(why));
                self.close(id, why, Some(shortened(error.as_bytes())));
            }
        }
    }

    /// What is to be written leaves with the next [`Self::flush`].
    pub(crate) fn obey(&mut self, id: Connection, order: SocketOrder) {
        match order {
            SocketOrder::Connect { transport, addr, name } => {
                self.add(id, transport, addr, self.connect(transport, addr, name));
            }
            SocketOrder::Write(bytes) => {
                if self.sockets.get_mut(&id).is_some_and(|socket| socket.queue(bytes)) {
                    self.unflushed.push(id);
                }
            }
            SocketOrder::Close(why) => self.close(id, why, None),
        }
    }

    fn connect(&self, transport: Transport, to: SocketAddr, name: Option<Bytes>) -> Opening {
        let unreachable = |error: io::Error| Fault::Failed(Closing::Unreachable, error.to_string());
        if transport == Transport::Sctp {
            return Box::pin(sctp::connect(self.from, to).map_err(unreachable));
        }
        let tls = transport.is_secure().then(|| self.tls.clone());
        let name = name.map_or(to.ip().to_string(), |name| String::from_utf8_lossy(&name).into());
        let socket = tcp::connect(self.from, to, self.keep_alive_s);
        let opening = async move { handshake::as_client(socket.await?, tls, &name).await };
        Box::pin(opening.map_err(unreachable))
    }

    /// Writes to each connection once a turn. What the core hears of that causes no output.
    pub(crate) fn flush(&mut self, now: Instant, core: &mut impl Core) {
        for id in self.unflushed.drain(..) {
            let Some(socket) = self.sockets.get_mut(&id) else { continue };
            without_budget(|| socket.flush(|event| core.hear(now, edge::Input::Socket(id, event))));
        }
    }

    fn close(&mut self, id: Connection, why: Closing, error: Option<String>) {
        let Some(socket) = self.sockets.remove(&id) else { return };
        let (transport, peer, reason) = (socket.transport, socket.addr, why.name());
        let kind = self.sockets.hasher().hash_one((reason, &error)) as usize % KINDS_OF_LINES;
        tracing::debug!(target: LOG, %transport, %peer, reason, error, "a connection has ended");
        if !matches!(why, Closing::Peer | Closing::Idle | Closing::Leaving)
            && let Some(left_out) = self.lines[kind].admit()
        {
            let (peer, error) = (
                node_base::log::redaction::address(peer),
                error.as_deref().map(node_base::log::redaction::text),
            );
            tracing::warn!(
                target: LOG, %transport, %peer, reason, error, left_out,
                "a connection is given up"
            );
        }
        let Some(closing) = socket.close().filter(|_| why != Closing::SlowReader) else { return };
        match self.lingering.clone().try_acquire_owned() {
            Ok(permit) => {
                tokio::spawn(tokio::time::timeout(LINGER_FOR, closing).map(|_| drop(permit)));
            }
            Err(_) => drop(without_budget(|| closing.now_or_never())),
        }
    }

    /// The process is about to end. The ports close first, so that a phone whose connection ends is
    /// refused here at once and goes to the next edge.
    pub(crate) fn leave(&mut self, now: Instant, core: &mut impl Core) {
        self.listeners.iter_mut().for_each(Listening::close);
        if !self.sockets.is_empty() {
            tracing::info!(
                target: LOG, connections = self.sockets.len(),
                "leaving: connections are closed"
            );
        }
        core.hear(now, edge::Input::Leave);
    }
}

/// The runtime lets a task use only so many sockets before it yields, and then calls all others not
/// ready. The owner bounds its turn itself, and must finish what it writes.
fn without_budget<T>(work: impl FnOnce() -> T) -> T {
    tokio::task::unconstrained(async { work() }).now_or_never().expect("it awaits nothing")
}

/// The configured bounds, lowered to `room` sockets: an edge without a free file could not even
/// accept a connection in order to close an older one.
fn bounds_within(config: &Config, room: usize) -> edge::Bounds {
    let mut bounds = config.connections.bounds();
    if bounds.connections_max + bounds.outward_max > room {
        bounds.outward_max = bounds.outward_max.min(room / 4);
        bounds.connections_max = bounds.connections_max.min(room - bounds.outward_max);
        if !config.listener.is_empty() {
            tracing::warn!(
                target: LOG,
                connections_max = bounds.connections_max,
                outward_max = bounds.outward_max,
                "the limit of open files lowers the bounds of [connections]: raise it with \
                 `LimitNOFILE=` or `ulimit -n`"
            );
        }
    }
    bounds
}
