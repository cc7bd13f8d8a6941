//! Gives datagrams to the kernel in their order: at once, or on a thread of its own, because that
//! system call is a fifth of the work of a call.

use std::collections::VecDeque;
use std::io::{self, IoSlice};
use std::net::{SocketAddr, UdpSocket};
use std::os::fd::AsRawFd;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{SyncSender, TrySendError, sync_channel};

use bytes::Bytes;
use nix::errno::Errno;
use nix::sys::socket::{MsgFlags, MultiHeaders, SockaddrStorage, sendmmsg, sendto};

use super::{BATCH, LOOK_EVERY};

/// Queues of whole turns that wait for the thread.
const TURNS_MAX: usize = 16;

pub(super) type Queue = VecDeque<(SocketAddr, Bytes)>;

pub(super) enum Sender {
    Here(MultiHeaders<SockaddrStorage>),
    Apart(SyncSender<Queue>),
}

impl Sender {
    pub(super) fn here() -> Self {
        Self::Here(MultiHeaders::preallocate(BATCH, None))
    }

    /// The thread ends when this is dropped.
    pub(super) fn apart(socket: UdpSocket, dropped: Arc<AtomicU64>) -> io::Result<Self> {
        let (to, turns) = sync_channel::<Queue>(TURNS_MAX);
        std::thread::Builder::new().name("sender".into()).spawn(move || {
            let mut sender = Self::here();
            for mut queue in turns {
                sender.flush(&socket, &mut queue, &dropped);
                while !queue.is_empty() {
                    std::thread::sleep(LOOK_EVERY);
                    sender.flush(&socket, &mut queue, &dropped);
                }
            }
        })?;
        Ok(Self::Apart(to))
    }

    /// Leaves in `queue` what there is no room for.
    pub(super) fn flush(&mut self, socket: &UdpSocket, queue: &mut Queue, dropped: &AtomicU64) {
        let headers = match self {
            _ if queue.is_empty() => return,
            Self::Here(headers) => headers,
            Self::Apart(thread) => {
                let all = std::mem::replace(queue, Queue::with_capacity(BATCH));
                if let Err(TrySendError::Full(back) | TrySendError::Disconnected(back)) =
                    thread.try_send(all)
                {
                    *queue = back;
                }
                return;
            }
        };
        let mut has_failed = false;
        while !queue.is_empty() {
            match send_batch(socket, headers, queue) {
                Ok(sent) => drop(queue.drain(..sent)),
                Err(Errno::EAGAIN | Errno::ENOBUFS) => return,
                // The first error may be about an earlier datagram (ICMP); a second in a row is
                // about the first of this queue.
                Err(_) if !std::mem::replace(&mut has_failed, true) => continue,
                Err(error) => {
                    dropped.fetch_add(1, Ordering::Relaxed);
                    let to = queue.pop_front().map(|(to, _)| to);
                    tracing::debug!(%error, ?to, "a datagram cannot be sent");
                }
            }
            has_failed = false;
        }
    }
}

fn send_batch(
    socket: &UdpSocket,
    headers: &mut MultiHeaders<SockaddrStorage>,
    queue: &Queue,
) -> nix::Result<usize> {
    let flags = MsgFlags::MSG_DONTWAIT;
    // A single datagram needs no lists, neither here nor in the kernel.
    if let Some((to, bytes)) = queue.front().filter(|_| queue.len() == 1) {
        return sendto(socket.as_raw_fd(), bytes, &SockaddrStorage::from(*to), flags).map(|_| 1);
    }
    let batch = || queue.iter().take(BATCH);
    let slices: Vec<[IoSlice<'_>; 1]> = batch().map(|(_, bytes)| [IoSlice::new(bytes)]).collect();
    let addresses: Vec<_> = batch().map(|(to, _)| Some(SockaddrStorage::from(*to))).collect();
    Ok(sendmmsg(socket.as_raw_fd(), headers, slices.iter(), addresses, [], flags)?.count())
}
