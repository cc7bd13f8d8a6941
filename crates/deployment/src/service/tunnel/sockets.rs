//! The sockets that stand for those of another host's engines, at the relay's end of a tunnel.
//!
//! A socket serves only one route, so that a late reply never takes the place of another engine's.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::net::{SocketAddr, UdpSocket};
use std::os::fd::{AsFd as _, BorrowedFd};
use std::time::{Duration, Instant};

use crate::layout::Relay;

/// Orders that wait for their reply, each on a socket. The engine repeats one that finds no room.
const WAITING_MAX: usize = 512;
/// So many sockets are kept for their next order. The one that was idle longest is closed.
const IDLE_MAX: usize = 32;

/// Whether a datagram is for the tap, and the socket of the engine that it is from or for.
pub(super) type Route = (bool, SocketAddr);

pub(super) struct Sockets {
    relay: Relay,
    waiting: BTreeMap<Route, (UdpSocket, Instant)>,
    /// The socket that was used last comes first.
    idle: VecDeque<(Route, UdpSocket)>,
}

impl Sockets {
    pub(super) fn new(relay: Relay) -> Self {
        Self { relay, waiting: BTreeMap::new(), idle: VecDeque::new() }
    }

    pub(super) fn has_room_for(&self, route: Route) -> bool {
        self.waiting.len() < WAITING_MAX || self.waiting.contains_key(&route)
    }

    /// Passes an order on to the relay or its tap.
    pub(super) fn ask(&mut self, route: Route, order: &[u8]) -> io::Result<()> {
        let (is_tap, _) = route;
        let socket = self.socket_for(route)?;
        drop(socket.send_to(order, if is_tap { self.relay.tap } else { self.relay.control }));
        self.waiting.insert(route, (socket, Instant::now()));
        Ok(())
    }

    fn socket_for(&mut self, route: Route) -> io::Result<UdpSocket> {
        if let Some((socket, _)) = self.waiting.remove(&route) {
            return Ok(socket);
        }
        let place = self.idle.iter().position(|(its, _)| *its == route);
        if let Some((_, socket)) = place.and_then(|place| self.idle.remove(place)) {
            // An order that was repeated has had two replies, of which one was taken.
            while socket.recv(&mut [0]).is_ok() {}
            return Ok(socket);
        }
        let socket = UdpSocket::bind((self.relay.control.ip(), 0))?;
        socket.set_nonblocking(true)?;
        Ok(socket)
    }

    /// The sockets that wait for a reply.
    pub(super) fn waiting(&self) -> Vec<BorrowedFd<'_>> {
        self.waiting.values().map(|(socket, _)| socket.as_fd()).collect()
    }

    /// Takes out those of [`Self::waiting`] that are `ready`.
    pub(super) fn take_answered(&mut self, ready: &[bool]) -> Vec<(Route, UdpSocket)> {
        let mut ready = ready.iter();
        let answered = self.waiting.extract_if(.., |_, _| ready.next() == Some(&true));
        answered.map(|(route, (socket, _))| (route, socket)).collect()
    }

    /// Keeps a socket for the next order of its route. An engine asks a tap only once by each.
    pub(super) fn keep(&mut self, route: Route, socket: UdpSocket) {
        let (is_tap, _) = route;
        if !is_tap {
            self.idle.push_front((route, socket));
            self.idle.truncate(IDLE_MAX);
        }
    }

    /// Gives up the orders that have waited for so long.
    pub(super) fn close_older_than(&mut self, age: Duration) {
        self.waiting.retain(|_, (_, asked_at)| asked_at.elapsed() < age);
    }
}

#[cfg(test)]
mod tests;
