//! One connection from its first packet to its end. It reports what happens as events of an edge.

use std::net::SocketAddr;
use std::task::{Context, Poll, Waker};

use bytes::Bytes;
use edge::SocketEvent;
use vocab::Transport;

use super::fault::Fault;
use super::handshake::Opening;
use super::wire::{self, Unsent, Wire};

/// Reads from one connection before the others have their turn.
const READS_AT_ONCE: usize = 2;

pub(super) struct Socket {
    pub(super) transport: Transport,
    pub(super) addr: SocketAddr,
    state: State,
    unsent: Unsent,
    /// Writing has failed. What the peer sent before is still read.
    is_broken: bool,
    waker: Waker,
}

enum State {
    Opening(Opening),
    Open(Box<dyn Wire>),
}

impl Socket {
    pub(super) fn new(
        transport: Transport,
        addr: SocketAddr,
        opening: Opening,
        waker: Waker,
    ) -> Self {
        let (state, unsent) = (State::Opening(opening), Unsent::default());
        Self { transport, addr, state, unsent, is_broken: false, waker }
    }

    /// Does what can be done without waiting. After a fault it must not be called again.
    pub(super) fn turn(
        &mut self,
        area: &mut [u8],
        mut tell: impl FnMut(SocketEvent),
    ) -> Result<(), Fault> {
        if let State::Opening(opening) = &mut self.state
            && let Poll::Ready(opened) =
                opening.as_mut().poll(&mut Context::from_waker(&self.waker))
        {
            let (wire, names) = opened?;
            self.state = State::Open(wire);
            tell(SocketEvent::Opened { names });
        }
        self.flush(&mut tell);
        let State::Open(wire) = &mut self.state else { return Ok(()) };
        for _ in 0..READS_AT_ONCE {
            match wire.read(&mut Context::from_waker(&self.waker), area)? {
                Poll::Ready(piece) => tell(SocketEvent::Read(piece)),
                Poll::Pending if self.is_broken => return Err(Fault::Gone),
                Poll::Pending => return Ok(()),
            }
        }
        self.waker.wake_by_ref();
        Ok(())
    }

    /// Says whether nothing waited before it. Otherwise a flush is due already.
    pub(super) fn queue(&mut self, message: Bytes) -> bool {
        let is_first = self.unsent.bytes() == 0;
        self.unsent.push(message);
        is_first
    }

    pub(super) fn flush(&mut self, mut tell: impl FnMut(SocketEvent)) {
        let State::Open(wire) = &mut self.state else { return };
        let before = self.unsent.bytes();
        let written = wire.write(&mut Context::from_waker(&self.waker), &mut self.unsent);
        if matches!(written, Poll::Ready(Err(_))) {
            self.is_broken = true;
            self.waker.wake_by_ref();
        }
        if self.unsent.bytes() < before {
            tell(SocketEvent::Written(before - self.unsent.bytes()));
        }
    }

    /// What is left to do for an orderly end, if the connection was open.
    pub(super) fn close(self) -> Option<impl Future<Output = Result<(), Fault>> + Send> {
        match self.state {
            State::Opening(_) => None,
            State::Open(wire) => Some(wire::close(wire, self.unsent)),
        }
    }
}
