//! SIP over SCTP (RFC 4168), on one-to-one sockets (RFC 6458 §4). They listen, connect and close
//! like those of TCP, so the runtime's types for TCP hold them.
//!
//! **Deviation** from RFC 4168 §5.1: messages leave in order on stream 0, not unordered, so that a
//! CANCEL never overtakes its INVITE. Messages of all streams are read. Deliberately absent: TLS
//! over SCTP, and a choice among the machine's addresses other than one or all.

use std::io::{self, ErrorKind};
use std::net::{IpAddr, SocketAddr};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use nix::libc;
use nix::sys::socket::setsockopt;
use nix::sys::socket::sockopt::SetBool;
use socket2::{Domain, Protocol, Socket, Type};
use tokio::io::AsyncWrite;
use tokio::net::{TcpListener, TcpSocket, TcpStream};

use super::fault::Fault;
use super::handshake::Opened;
use super::tcp;
use super::wire::{Io, Unsent, Wire};

/// What is said where the kernel makes no such socket, and what to do then.
pub(crate) const MISSING: &str = "this kernel has no SCTP";
pub(crate) const REMEDY: &str =
    "run `modprobe sctp` as root, or use a kernel that has this module, such as Debian's";

/// Without this option, a short message waits until the one before it is acknowledged.
#[derive(Clone, Copy)]
struct NoDelay;
nix::setsockopt_impl!(NoDelay, libc::IPPROTO_SCTP, libc::SCTP_NODELAY, bool, SetBool);

/// A socket for addresses like this one. The error is `Unsupported` where the kernel lacks SCTP.
pub(crate) fn socket(address: SocketAddr) -> io::Result<TcpSocket> {
    let protocol = Some(Protocol::from(libc::IPPROTO_SCTP));
    let made = Socket::new(Domain::for_address(address), Type::STREAM, protocol);
    let socket = made.map_err(|error| match error.raw_os_error() {
        Some(libc::EPROTONOSUPPORT | libc::ESOCKTNOSUPPORT) => {
            io::Error::new(ErrorKind::Unsupported, format!("{MISSING}: {REMEDY}"))
        }
        _ => error,
    })?;
    socket.set_nonblocking(true)?;
    setsockopt(&socket, NoDelay, &true)?;
    let socket = TcpSocket::from_std_stream(socket.into());
    socket.set_send_buffer_size(tcp::SEND_BUFFER_BYTES)?;
    Ok(socket)
}

pub(super) fn listen(address: SocketAddr, is_only_v6: bool) -> io::Result<TcpListener> {
    tcp::listen_with(socket(address)?, address, is_only_v6)
}

pub(super) async fn connect(from: IpAddr, to: SocketAddr) -> io::Result<Opened> {
    tcp::connect_with(socket(to)?, from, to).await.map(opened)
}

pub(super) fn opened(socket: TcpStream) -> Opened {
    (Box::new(Association(socket)), Vec::new())
}

/// Unlike TCP, SCTP keeps the bounds between messages, in both directions.
struct Association(TcpStream);

impl Wire for Association {
    /// A read ends with its message, although others may wait. `poll_read` would conclude from such
    /// a short read that the socket is empty, and leave them there until a further one comes.
    fn read(&mut self, cx: &mut Context<'_>, area: &mut [u8]) -> Poll<Result<Bytes, Fault>> {
        loop {
            ready!(self.0.poll_read_ready(cx))?;
            return Poll::Ready(match self.0.try_read(area) {
                Ok(0) => Err(Fault::Gone),
                Ok(read) => Ok(Bytes::copy_from_slice(&area[..read])),
                Err(error) if error.kind() == ErrorKind::WouldBlock => continue,
                Err(error) => Err(error.into()),
            });
        }
    }

    /// Each SIP message gets a write of its own, because peers take what they read for one message.
    fn write(&mut self, cx: &mut Context<'_>, unsent: &mut Unsent) -> Poll<Result<(), Fault>> {
        while let Some(message) = unsent.first() {
            match ready!(Pin::new(&mut self.0).poll_write(cx, message))? {
                0 => return Poll::Ready(Err(Fault::Gone)),
                written => unsent.advance(written),
            }
        }
        Poll::Ready(Ok(()))
    }

    fn io(&mut self) -> &mut dyn Io {
        &mut self.0
    }
}
