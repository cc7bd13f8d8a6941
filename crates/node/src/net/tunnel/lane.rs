//! The lane: a Unix socket that carries SIP between the edge and the engine of one host.
//!
//! All frames of a turn cross with one system call, each behind its length, and unencrypted. The
//! socket is in the folder that holds the host's secret, and each end requires the other one to
//! run as the owner of that folder.
//!
//! Deliberately absent: any judgement of the other process. Pings and pongs stay in the tunnel, and
//! so does all SIP while the lane is not open (decision 69).

mod outbox;

use std::fs::{self, Permissions};
use std::io::{self, Read, Write};
use std::net::SocketAddr;
use std::os::fd::OwnedFd;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};

use bytes::Bytes;
use nix::sys::socket::{getsockopt, sockopt};
use socket2::{Domain, SockAddr, Socket, Type};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;
use vocab::Instant;

use super::End;
use crate::net::udp::LOOK_EVERY;
use outbox::Outbox;

const FILE: &str = "frames.sock";
const LENGTH_BYTES: usize = size_of::<u16>();
/// The area for reading holds the longest frame.
const AREA_BYTES: usize = LENGTH_BYTES + u16::MAX as usize;
/// An empty frame, by which each end says that it reads the connection.
const GREETING: [u8; LENGTH_BYTES] = [0; LENGTH_BYTES];

/// One end of the lane.
pub(super) struct Lane {
    /// The address by which the cores know the other process.
    pub(super) peer: SocketAddr,
    path: PathBuf,
    owner: u32,
    /// The engine listens, and the edge connects.
    listener: Option<UnixListener>,
    connection: Option<Connection>,
    pub(super) outbox: Outbox,
}

struct Connection {
    stream: UnixStream,
    /// A second descriptor of the stream, which the runtime watches.
    watched: Option<AsyncFd<UnixStream>>,
    /// The other end has greeted, and no write has failed.
    is_open: bool,
    area: Box<[u8]>,
    /// So many bytes of the next frame are in the area.
    filled: usize,
}

impl Lane {
    /// An engine must have bound its UDP port before, which proves that no other one listens here.
    pub(super) fn new(end: End, folder: &Path, peer: SocketAddr) -> io::Result<Self> {
        let path = folder.join(FILE);
        let owner = fs::metadata(folder)?.uid();
        let listener = match end {
            End::Engine => Some(listen(&path)?),
            End::Balancer => None,
        };
        Ok(Self { peer, path, owner, listener, connection: None, outbox: Outbox::default() })
    }

    pub(super) fn is_open(&self) -> bool {
        self.connection.as_ref().is_some_and(|connection| connection.is_open)
    }

    /// Looks for the other process, unless it is connected.
    pub(super) fn connect(&mut self) {
        // What waits for the last connection must be taken back first, as it may be half written.
        if self.connection.is_some() || self.outbox.wake_at() != Instant::NEVER {
            return;
        }
        let stream = match &self.listener {
            Some(listener) => listener.accept().map(|(stream, _)| stream),
            None => dial(&self.path),
        };
        self.connection = stream.and_then(|stream| Connection::greet(stream, self.owner)).ok();
    }

    /// As [`Udp::watch`](crate::net::udp::Udp::watch).
    pub(super) fn watch(&mut self, is_watched: bool) {
        let Some(connection) = &mut self.connection else { return };
        if !is_watched {
            connection.watched = None;
        } else if connection.watched.is_none() {
            connection.watched = watch(&connection.stream).ok();
        }
    }

    /// Completes when [`Self::receive`] may have something to do.
    pub(super) async fn ready(&self) {
        let Some(connection) = &self.connection else { return std::future::pending().await };
        let Some(watched) = &connection.watched else {
            return tokio::time::sleep(LOOK_EVERY).await;
        };
        std::future::poll_fn(|context| watched.poll_read_ready(context).map(drop)).await;
    }

    /// Takes the frames of one read; says how many there were.
    pub(super) fn receive(&mut self, take: impl FnMut(Bytes)) -> usize {
        let Some(connection) = &mut self.connection else { return 0 };
        match connection.read() {
            Ok(1..) => connection.take_frames(take),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => 0,
            Ok(0) | Err(_) => {
                self.connection = None;
                0
            }
        }
    }

    /// Writes what is due. Returns the frames that need the tunnel, because the lane has closed.
    pub(super) fn flush(&mut self, now: Instant) -> Vec<Bytes> {
        if let Some(connection) = &mut self.connection
            && connection.is_open
        {
            if self.outbox.write(now, &mut connection.stream).is_ok() {
                return Vec::new();
            }
            // The last words of the other process are still read, up to the end of the stream.
            connection.is_open = false;
            drop(connection.stream.shutdown(std::net::Shutdown::Both));
        }
        self.outbox.take_unwritten()
    }
}

impl Drop for Lane {
    fn drop(&mut self) {
        if self.listener.is_some() {
            drop(fs::remove_file(&self.path));
        }
    }
}

impl Connection {
    fn greet(mut stream: UnixStream, owner: u32) -> io::Result<Self> {
        if getsockopt(&stream, sockopt::PeerCredentials)?.uid() != owner {
            return Err(io::ErrorKind::PermissionDenied.into());
        }
        stream.set_nonblocking(true)?;
        let watched = Some(watch(&stream)?);
        stream.write_all(&GREETING)?;
        Ok(Self { stream, watched, is_open: false, area: vec![0; AREA_BYTES].into(), filled: 0 })
    }

    fn read(&mut self) -> io::Result<usize> {
        let room = &mut self.area[self.filled..];
        let mut outcome = Err(io::ErrorKind::WouldBlock.into());
        match &self.watched {
            Some(watched) => drop(watched.try_io(Interest::READABLE, |_| {
                outcome = self.stream.read(room);
                // A short read has emptied the socket. Saying so saves a second call.
                let is_full = outcome.as_ref().is_ok_and(|count| *count == room.len());
                if is_full { Ok(()) } else { Err(io::ErrorKind::WouldBlock.into()) }
            })),
            None => outcome = self.stream.read(room),
        }
        let count = outcome?;
        self.filled += count;
        Ok(count)
    }

    fn take_frames(&mut self, mut take: impl FnMut(Bytes)) -> usize {
        let mut rest = &self.area[..self.filled];
        let mut count = 0;
        while let Some((length, after)) = rest.split_first_chunk::<LENGTH_BYTES>()
            && let Some((frame, after)) = after.split_at_checked(u16::from_be_bytes(*length).into())
        {
            if frame.is_empty() {
                self.is_open = true;
            } else {
                take(Bytes::copy_from_slice(frame));
                count += 1;
            }
            rest = after;
        }
        let left = rest.len();
        self.area.copy_within(self.filled - left..self.filled, 0);
        self.filled = left;
        count
    }
}

fn listen(path: &Path) -> io::Result<UnixListener> {
    // A process that was killed has left its socket behind.
    drop(fs::remove_file(path));
    let listener = UnixListener::bind(path)?;
    fs::set_permissions(path, Permissions::from_mode(0o600))?;
    listener.set_nonblocking(true)?;
    Ok(listener)
}

/// The standard library's `connect` could wait for an engine that hangs.
fn dial(path: &Path) -> io::Result<UnixStream> {
    let socket = Socket::new(Domain::UNIX, Type::STREAM.nonblocking(), None)?;
    socket.connect(&SockAddr::unix(path)?)?;
    Ok(OwnedFd::from(socket).into())
}

/// A stream that is watched for writing too would wake the process whenever the other one reads.
#[expect(deprecated, reason = "its successor is `unsafe`, for descriptors that are not owned")]
fn watch(stream: &UnixStream) -> io::Result<AsyncFd<UnixStream>> {
    AsyncFd::with_interest(stream.try_clone()?, Interest::READABLE)
}

#[cfg(test)]
mod tests;
