//! The [`Edge`] itself: its inputs and outputs, and the life of a connection. `reading` has the way
//! of a message inwards, and `sending` the way out.

mod reading;
mod sending;

use std::collections::{BTreeSet, VecDeque};
use std::net::{IpAddr, SocketAddr};
use std::num::NonZeroU64;
use std::time::Duration;

use bytes::Bytes;
use vocab::{Connection, Instant};

use crate::config::Config;
use crate::framing::PING;
use crate::input_output::{Input, Output, Remote, SocketEvent, SocketOrder};
use crate::links::{Aim, Chore, Link, Links, Standing};
use crate::recent::Recent;
use crate::repeats::{Due, Repeats};
use crate::stats::{Closing, Stats};
use crate::written::Written;

/// An edge that leaves closes its connections in so many rounds, so that the handshakes at the
/// other edge are spread. A connection whose message waits for an engine stays until the last one.
const LEAVING_ROUNDS: usize = 100;
const LEAVING_PAUSE: Duration = Duration::from_millis(20);
/// A round closes at least so many, so that a small edge ends at once.
const LEAVING_AT_ONCE: usize = 20;
/// How long a peer that took no connection is not tried again, and a long INVITE may ring.
const REMEMBER_FOR: Duration = Duration::from_secs(300);

/// The connections of one process. See the crate.
#[derive(Debug)]
pub struct Edge {
    config: Config,
    last_number: NonZeroU64,
    links: Links,
    repeats: Repeats,
    written: Written,
    /// Addresses that took no connection.
    unreachable: Recent,
    /// The branches of requests for UDP that left by TCP.
    moved: Recent,
    /// When the next round of leaving is, and how many are left.
    leaving: Option<(Instant, usize)>,
    outputs: VecDeque<Output>,
    stats: Stats,
}

impl Edge {
    /// An edge without connections.
    #[must_use]
    pub fn new(config: Config) -> Self {
        Self {
            last_number: NonZeroU64::MIN.saturating_add(config.life >> 1),
            links: Links::new(config.bounds),
            repeats: Repeats::new(config.t1),
            written: Written::new(64 * config.t1),
            unreachable: Recent::new(REMEMBER_FOR),
            moved: Recent::new(REMEMBER_FOR),
            leaving: None,
            outputs: VecDeque::new(),
            stats: Stats::default(),
            config,
        }
    }

    /// The number for a new connection.
    pub fn number(&mut self) -> Connection {
        self.last_number = self.last_number.saturating_add(1);
        Connection(self.last_number)
    }

    /// Takes one input.
    pub fn handle_input(&mut self, now: Instant, input: Input) {
        match input {
            Input::Socket(id, event) => self.take_event(now, id, event),
            Input::Send(outgoing) => self.send(now, outgoing),
            Input::Taken(id, mark) => self.repeats.end((id, mark.0)),
            Input::Leave => self.leaving = self.leaving.or(Some((now, LEAVING_ROUNDS))),
            Input::Wake => self.wake(now),
        }
    }

    /// The next output. The caller polls until it gets [`Output::WakeAt`].
    pub fn poll_output(&mut self) -> Output {
        self.outputs.pop_front().unwrap_or_else(|| {
            let round = self.leaving.filter(|(_, left)| *left > 0);
            let round_at = round.map_or(Instant::NEVER, |(at, _)| at);
            Output::WakeAt(round_at.min(self.links.next_wake()).min(self.repeats.next_wake()))
        })
    }

    /// The route has changed: what waits for an engine is repeated now, not after its pause.
    pub fn hurry(&mut self, now: Instant) {
        self.repeats.hurry(now);
    }

    /// Closes up to `count` accepted connections, because their address has moved to another edge.
    /// Their phones would otherwise notice that only when they next send.
    pub fn send_away(&mut self, now: Instant, count: usize) {
        let mut ids: Vec<Connection> = self.links.ids().collect();
        ids.retain(|id| self.links.get(*id).is_some_and(|link| link.listener.is_some()));
        for id in ids.into_iter().take(count) {
            self.close(now, id, Closing::Leaving);
        }
    }

    /// Closes all connections with these peers, which have answered nothing for long.
    pub fn close_unanswered(&mut self, now: Instant, peers: &BTreeSet<IpAddr>) {
        if peers.is_empty() {
            return;
        }
        let mut ids: Vec<Connection> = self.links.ids().collect();
        ids.retain(|id| self.links.get(*id).is_some_and(|it| peers.contains(&it.remote.addr.ip())));
        for id in ids {
            self.close(now, id, Closing::Unanswered);
        }
    }

    /// The server that a connection leads to, if the edge has opened it or has granted it an alias.
    #[must_use]
    pub fn aim_of(&self, id: Connection) -> Option<&Aim> {
        self.links.aim_of(id)
    }

    /// Whether a connection still exists.
    #[must_use]
    pub fn has_connection(&self, id: Connection) -> bool {
        self.links.contains(id)
    }

    /// Whether all connections are closed after [`Input::Leave`].
    #[must_use]
    pub fn has_left(&self) -> bool {
        self.leaving.is_some() && self.links.ids().len() == 0
    }

    /// A picture of this edge.
    #[must_use]
    pub fn stats(&self) -> Stats {
        let mut stats = Stats { repeating: self.repeats.count(), ..self.stats.clone() };
        self.links.count_into(&mut stats);
        stats
    }

    fn take_event(&mut self, now: Instant, id: Connection, event: SocketEvent) {
        match (event, self.links.get(id)) {
            (SocketEvent::Accepted { listener, addr }, _) => self.accept(now, id, listener, addr),
            (_, None) => {}
            (SocketEvent::Opened { names }, Some(link)) => {
                (link.open_by, link.names, link.unwritten) = (None, names, 0);
                for outgoing in std::mem::take(&mut link.queue) {
                    self.send_on(now, id, outgoing);
                }
            }
            (SocketEvent::Read(piece), Some(_)) => self.read(now, id, &piece),
            (SocketEvent::Written(bytes), Some(link)) => {
                link.unwritten = link.unwritten.saturating_sub(bytes);
            }
            (SocketEvent::Failed(why), Some(_)) => self.forget(now, id, why),
            (SocketEvent::Closed, Some(link)) => {
                let why = link.failure();
                self.forget(now, id, why);
            }
        }
    }

    fn accept(&mut self, now: Instant, id: Connection, listener: usize, addr: SocketAddr) {
        let transport = self.config.listeners[listener].transport;
        let addr = SocketAddr::new(addr.ip().to_canonical(), addr.port());
        let remote = Remote { transport, addr, connection: Some(id) };
        let within = self.config.bounds.read_within;
        let link = Link::new(now, remote, Some(listener), Standing::Stranger, within);
        let too_many = self.links.add(id, link);
        if let Some((id, why)) = self.leaving.map(|_| (id, Closing::Leaving)).or(too_many) {
            self.close(now, id, why);
        }
    }

    /// Counts bytes as waiting for the peer. If that is too much, the connection is closed.
    fn has_room(&mut self, now: Instant, id: Connection, bytes: usize) -> bool {
        let Some(link) = self.links.get(id) else { return false };
        let share = if link.is(Standing::Stranger) { 16 } else { 1 };
        let has_room = link.unwritten <= self.config.bounds.unwritten_bytes_max / share;
        link.unwritten += bytes;
        if !has_room {
            self.close(now, id, Closing::SlowReader);
        }
        has_room
    }

    fn write(&mut self, now: Instant, id: Connection, bytes: Bytes) {
        if self.has_room(now, id, bytes.len()) {
            self.outputs.push_back(Output::Socket(id, SocketOrder::Write(bytes)));
        }
    }

    fn close(&mut self, now: Instant, id: Connection, why: Closing) {
        if self.links.get(id).is_some() {
            self.outputs.push_back(Output::Socket(id, SocketOrder::Close(why)));
            self.forget(now, id, why);
        }
    }

    fn forget(&mut self, now: Instant, id: Connection, why: Closing) {
        let Some(link) = self.links.remove(id) else { return };
        *self.stats.closed.entry(why).or_default() += 1;
        if why == Closing::Unreachable {
            self.unreachable.insert(now, crate::outline::hash(link.remote.addr));
        }
        link.queue.into_iter().for_each(|outgoing| self.fail(outgoing));
    }

    fn wake(&mut self, now: Instant) {
        while let Some(due) = self.repeats.next_due(now) {
            match due {
                Due::Again(source, bytes) => {
                    self.stats.repeated += 1;
                    self.outputs.push_back(Output::Inbound { source, bytes, is_fresh: false });
                }
                Due::GivenUp => self.stats.given_up += 1,
            }
        }
        while let Some((id, chore)) = self.links.next_due(now) {
            match (chore, self.links.get(id)) {
                (Chore::Close(why), _) => self.close(now, id, why),
                (Chore::Ping, Some(link)) => {
                    link.pinged_at = now;
                    link.framer.forget_pong();
                    self.write(now, id, Bytes::from_static(PING));
                }
                (Chore::Ping, None) => {}
            }
        }
        if let Some((_, left @ 1..)) = self.leaving.filter(|(at, _)| *at <= now) {
            self.leaving = Some((now + LEAVING_PAUSE, left - 1));
            let share = self.links.ids().len().div_ceil(left).max(LEAVING_AT_ONCE);
            let quiet = self.links.ids().filter(|id| left == 1 || !self.repeats.has_any_of(*id));
            for id in quiet.take(share).collect::<Vec<_>>() {
                self.close(now, id, Closing::Leaving);
            }
        }
    }
}
