//! A UDP socket that moves many datagrams with one system call.
//!
//! `recvmmsg` fills up to [`BATCH`] datagrams, and `sendmmsg` sends as many. When the send queue is
//! full, a datagram is dropped and counted: UDP may lose datagrams anyway, and SIP repeats them.

mod sender;

use std::io::{self, IoSliceMut};
use std::net::{SocketAddr, SocketAddrV4, SocketAddrV6, UdpSocket};
use std::os::fd::AsRawFd;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use nix::errno::Errno;
use nix::libc::sock_extended_err;
use nix::sys::socket::{
    ControlMessageOwned, MsgFlags, MultiHeaders, SockaddrStorage, recvmmsg, recvmsg, setsockopt,
    sockopt,
};
use tokio::io::Interest;

use super::invite_filter::{self, Lot};
use sender::{Queue, Sender};

/// Datagrams in one system call.
pub(crate) const BATCH: usize = 32;
/// Room for one datagram. It is more than the largest has, because places that are 64 KiB apart
/// would push each other out of the processor's cache.
const SLOT_BYTES: usize = 65_536 + 1_088;
/// Datagrams that wait to be sent.
const QUEUE_MAX: usize = 16_384;
/// A socket that is full, or cannot be watched for lack of descriptors, is looked at so often.
pub(super) const LOOK_EVERY: Duration = Duration::from_millis(1);

/// A second descriptor of the socket, which the runtime watches.
type Watched = tokio::io::unix::AsyncFd<UdpSocket>;

pub(crate) struct Udp {
    socket: UdpSocket,
    watched: Option<Watched>,
    area: Box<[u8]>,
    headers_in: MultiHeaders<SockaddrStorage>,
    sender: Sender,
    queue: Queue,
    /// What the network says of datagrams that it did not deliver is taken from the kernel.
    hears_refusals: bool,
    /// The last flush has left datagrams in the queue.
    is_stuck: bool,
    dropped: Arc<AtomicU64>,
}

impl Udp {
    pub(crate) fn bind(address: SocketAddr, receive_buffer_bytes: usize) -> io::Result<Self> {
        let domain = socket2::Domain::for_address(address);
        let socket = socket2::Socket::new(domain, socket2::Type::DGRAM, None)?;
        // A smaller buffer is no reason to stop.
        let granted = ask_for_buffer(&socket, receive_buffer_bytes)?;
        if granted < receive_buffer_bytes {
            tracing::warn!(
                %address, asked = receive_buffer_bytes, granted,
                "the receive buffer is smaller than `sip.receive_buffer_bytes`: bursts may be \
                 lost; raise the kernel's bound (`sysctl net.core.rmem_max`)"
            );
        }
        socket.set_nonblocking(true)?;
        super::dscp::mark(&socket, address);
        socket.bind(&address.into())?;
        let socket = UdpSocket::from(socket);
        Ok(Self {
            watched: Some(watch(&socket)?),
            socket,
            area: vec![0; BATCH * SLOT_BYTES].into_boxed_slice(),
            headers_in: MultiHeaders::preallocate(BATCH, None),
            sender: Sender::here(),
            queue: Queue::new(),
            hears_refusals: false,
            is_stuck: false,
            dropped: Arc::default(),
        })
    }

    /// From here on [`Self::refusals`] says where nobody listens (ICMP port unreachable).
    pub(crate) fn hear_refusals(&mut self) -> io::Result<()> {
        // An IPv6 socket sends to IPv4 addresses, too, unless it is bound to an address of its own,
        // and hears of those by the option of IPv4.
        setsockopt(&self.socket, sockopt::Ipv4RecvErr, &true)?;
        if self.socket.local_addr()?.is_ipv6() {
            setsockopt(&self.socket, sockopt::Ipv6RecvErr, &true)?;
        }
        self.hears_refusals = true;
        Ok(())
    }

    /// Takes what the network said of earlier datagrams: destinations where nobody listens.
    pub(crate) fn refusals(&mut self, mut take: impl FnMut(SocketAddr)) {
        if !self.hears_refusals {
            return;
        }
        let socket = &self.socket;
        loop {
            // The kernel gives the refused datagram back; of it only the destination matters.
            let outcome = try_io(self.watched.as_ref(), Interest::ERROR, || {
                let (mut payload, mut control) = ([0; 64], nix::cmsg_space!(Refusal));
                let mut slices = [IoSliceMut::new(&mut payload)];
                let flags = MsgFlags::MSG_ERRQUEUE | MsgFlags::MSG_DONTWAIT;
                let fd = socket.as_raw_fd();
                let message =
                    recvmsg::<SockaddrStorage>(fd, &mut slices, Some(&mut control), flags)?;
                let is_refused = message.cmsgs()?.any(|control| match control {
                    ControlMessageOwned::Ipv4RecvErr(error, _)
                    | ControlMessageOwned::Ipv6RecvErr(error, _) => {
                        error.ee_errno == Errno::ECONNREFUSED as u32
                    }
                    _ => false,
                });
                Ok(message.address.as_ref().and_then(to_std).filter(|_| is_refused))
            });
            match outcome {
                Ok(Some(destination)) => take(destination),
                Ok(None) => {}
                Err(_) => return,
            }
        }
    }

    /// Has the kernel drop this share of the initial INVITEs, but none to these numbers.
    pub(crate) fn drop_invites(&self, share: f64, emergency: &[String]) -> io::Result<()> {
        let socket = socket2::SockRef::from(&self.socket);
        let attach = |window, lot| {
            socket.attach_filter(&invite_filter::program(share, emergency, window, lot))
        };
        if share > 0.0 && attach(576, Lot::OfCall).is_ok() {
            return Ok(());
        }
        // `net.core.optmem_max` bounds the old and the new filter together, often to 20 KiB. It is
        // no error that there is no old one.
        drop(socket.detach_filter());
        if share <= 0.0 {
            return Ok(());
        }
        attach(576, Lot::OfCall)
            .or_else(|_| attach(576, Lot::OfRequest))
            .or_else(|_| attach(256, Lot::OfRequest))
    }

    #[cfg(test)]
    pub(crate) fn local_address(&self) -> io::Result<SocketAddr> {
        self.socket.local_addr()
    }

    /// Says whether datagrams are to wake the process. A socket that the runtime watches wakes it
    /// for each one, even if no task waits. All else works in either case.
    pub(crate) fn watch(&mut self, is_watched: bool) {
        if !is_watched {
            self.watched = None;
        } else if self.watched.is_none() {
            self.watched = watch(&self.socket).ok();
        }
    }

    /// Completes when datagrams wait, or when a full kernel buffer may have room again.
    pub(crate) async fn ready(&self) {
        let Some(watched) = self.watched.as_ref().filter(|_| !self.is_stuck) else {
            return tokio::time::sleep(LOOK_EVERY).await;
        };
        let mut interest = Interest::READABLE;
        if self.hears_refusals {
            interest |= Interest::ERROR;
        }
        if let Err(error) = watched.ready(interest).await {
            tracing::warn!(%error, "a UDP socket cannot be waited for");
        }
    }

    /// Takes what waits, at most [`BATCH`] datagrams; says how many it took.
    pub(crate) fn receive(&mut self, mut take: impl FnMut(SocketAddr, Bytes)) -> usize {
        let (socket, area, headers) = (&self.socket, &mut self.area, &mut self.headers_in);
        let mut count = 0;
        let outcome = try_io(self.watched.as_ref(), Interest::READABLE, || {
            let mut slices: Vec<[IoSliceMut<'_>; 1]> =
                area.chunks_exact_mut(SLOT_BYTES).map(|chunk| [IoSliceMut::new(chunk)]).collect();
            let received = recvmmsg(
                socket.as_raw_fd(),
                headers,
                slices.iter_mut(),
                MsgFlags::MSG_DONTWAIT,
                None,
            )?;
            let mut arrived = 0;
            for message in received {
                arrived += 1;
                let source = message.address.as_ref().and_then(to_std);
                let bytes = message.iovs().next().map(Bytes::copy_from_slice);
                if let (Some(source), Some(bytes)) = (source, bytes) {
                    count += 1;
                    take(source, bytes);
                }
            }
            // The socket is empty. To say so saves the call that would find it out.
            if arrived < BATCH { Err(io::ErrorKind::WouldBlock.into()) } else { Ok(()) }
        });
        match outcome {
            Ok(()) => {}
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
            Err(error) => tracing::debug!(%error, "a UDP socket reported an error"),
        }
        count
    }

    /// Queues a datagram for the next [`Self::flush`].
    pub(crate) fn send(&mut self, to: SocketAddr, bytes: Bytes) {
        if self.queue.len() >= QUEUE_MAX {
            self.dropped.fetch_add(1, Ordering::Relaxed);
            return;
        }
        self.queue.push_back((to, bytes));
    }

    /// Datagrams that found the queue full, or that the kernel refused.
    pub(crate) fn dropped(&self) -> u64 {
        self.dropped.load(Ordering::Relaxed)
    }

    /// Gives the queue to the kernel, as far as it takes it.
    pub(crate) fn flush(&mut self) {
        self.sender.flush(&self.socket, &mut self.queue, &self.dropped);
        self.is_stuck = !self.queue.is_empty();
    }

    /// From here on a thread of its own sends the datagrams.
    pub(crate) fn send_apart(&mut self) -> io::Result<()> {
        self.sender = Sender::apart(self.socket.try_clone()?, Arc::clone(&self.dropped))?;
        Ok(())
    }
}

/// A socket that is watched for writing too would wake the process after each send.
#[expect(deprecated, reason = "its successor is `unsafe`, for descriptors that are not owned")]
fn watch(socket: &UdpSocket) -> io::Result<Watched> {
    Watched::with_interest(socket.try_clone()?, Interest::READABLE)
}

/// Makes a system call, unless the runtime knows that it would block.
fn try_io<T>(
    watched: Option<&Watched>,
    interest: Interest,
    call: impl FnOnce() -> io::Result<T>,
) -> io::Result<T> {
    match watched {
        Some(watched) => watched.try_io(interest, |_| call()),
        None => call(),
    }
}

/// Says how many bytes the kernel grants: where its bound is lower, it says nothing of that itself.
fn ask_for_buffer(socket: &socket2::Socket, bytes: usize) -> io::Result<usize> {
    if let Err(error) = socket.set_recv_buffer_size(bytes) {
        tracing::warn!(%error, bytes, "no receive buffer of this size can be asked for");
    }
    // It tells twice of what was asked for, as it needs as much for itself.
    Ok(socket.recv_buffer_size()? / 2)
}

/// Room for one control message of the error queue: the error and who reported it.
type Refusal = (sock_extended_err, SockaddrStorage);

/// A socket of both families names IPv4 peers by mapped addresses (`::ffff:192.0.2.1`). They are
/// known, and compared, by the addresses that they have.
fn to_std(address: &SockaddrStorage) -> Option<SocketAddr> {
    if let Some(v4) = address.as_sockaddr_in() {
        return Some(SocketAddrV4::new(v4.ip(), v4.port()).into());
    }
    let v6 = address.as_sockaddr_in6()?;
    Some(match v6.ip().to_ipv4_mapped() {
        Some(v4) => SocketAddrV4::new(v4, v6.port()).into(),
        None => SocketAddrV6::new(v6.ip(), v6.port(), v6.flowinfo(), v6.scope_id()).into(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn flush_all(udp: &mut Udp) {
        udp.flush();
        while udp.is_stuck {
            udp.ready().await;
            udp.flush();
        }
    }

    /// The destination of the only datagram that was sent.
    async fn next_refusal(udp: &mut Udp) -> SocketAddr {
        let mut refused = Vec::new();
        while refused.is_empty() {
            udp.ready().await;
            udp.receive(|_, _| {});
            udp.refusals(|destination| refused.push(destination));
        }
        assert_eq!(refused.len(), 1, "{refused:?}");
        refused[0]
    }

    #[tokio::test(flavor = "current_thread")]
    async fn many_datagrams_go_and_come() {
        exchange(false).await;
        exchange(true).await;
    }

    async fn exchange(has_thread: bool) {
        let mut one = Udp::bind("127.0.0.1:0".parse().unwrap(), 1 << 20).unwrap();
        if has_thread {
            one.send_apart().unwrap();
        }
        let mut other = Udp::bind("127.0.0.1:0".parse().unwrap(), 1 << 20).unwrap();
        let to = other.local_address().unwrap();
        let texts: Vec<Bytes> = (0..100).map(|n| Bytes::from(format!("datagram {n}"))).collect();
        texts.iter().for_each(|text| one.send(to, text.clone()));
        flush_all(&mut one).await;
        let mut got = Vec::new();
        while got.len() < texts.len() {
            other.ready().await;
            other.receive(|source, bytes| got.push((source, bytes)));
        }
        let from = one.local_address().unwrap();
        assert!(got.iter().all(|(source, _)| *source == from));
        assert_eq!(got.into_iter().map(|(_, bytes)| bytes).collect::<Vec<_>>(), texts);
        assert_eq!(one.dropped(), 0);
    }

    #[tokio::test(flavor = "current_thread")]
    async fn what_came_to_a_socket_that_was_not_watched_is_read_or_wakes_afterwards() {
        let mut udp = Udp::bind("127.0.0.1:0".parse().unwrap(), 1 << 20).unwrap();
        let itself = udp.local_address().unwrap();
        for is_watched_again in [false, true] {
            udp.watch(false);
            udp.send(itself, Bytes::from_static(b"hello"));
            udp.flush();
            assert!(udp.queue.is_empty(), "it leaves without a wait for the runtime");
            udp.watch(is_watched_again);
            while udp.receive(|_, bytes| assert_eq!(bytes, "hello")) == 0 {
                udp.ready().await;
            }
        }
    }

    #[tokio::test(flavor = "current_thread")]
    async fn a_destination_where_nobody_listens_is_told() {
        let mut one = Udp::bind("127.0.0.1:0".parse().unwrap(), 1 << 20).unwrap();
        one.hear_refusals().unwrap();
        let gone = Udp::bind("127.0.0.1:0".parse().unwrap(), 1 << 20).unwrap();
        let nobody = gone.local_address().unwrap();
        drop(gone);
        one.send(nobody, Bytes::from_static(b"hello"));
        flush_all(&mut one).await;
        assert_eq!(next_refusal(&mut one).await, nobody);
    }

    #[tokio::test(flavor = "current_thread")]
    async fn a_socket_of_both_families_knows_peers_of_ipv4_by_their_addresses() {
        let mut one = Udp::bind("[::]:0".parse().unwrap(), 1 << 20).unwrap();
        one.hear_refusals().unwrap();
        let mut other = Udp::bind("127.0.0.1:0".parse().unwrap(), 1 << 20).unwrap();
        let there = other.local_address().unwrap();
        let here = (std::net::Ipv4Addr::LOCALHOST, one.local_address().unwrap().port()).into();
        other.send(here, Bytes::from_static(b"hello"));
        flush_all(&mut other).await;
        let mut from = None;
        while from.is_none() {
            one.ready().await;
            one.receive(|source, _| from = Some(source));
        }
        assert_eq!(from, Some(there));
        drop(other);
        one.send(there, Bytes::from_static(b"are you there?"));
        flush_all(&mut one).await;
        assert_eq!(next_refusal(&mut one).await, there);
    }

    #[test]
    fn a_receive_buffer_that_stays_small_is_noticed() {
        let socket = socket2::Socket::new(socket2::Domain::IPV4, socket2::Type::DGRAM, None);
        let socket = socket.unwrap();
        assert_eq!(ask_for_buffer(&socket, 65_536).unwrap(), 65_536);
        // No kernel grants more than half of what can be asked for.
        let most = i32::MAX as usize;
        assert!((65_536..most).contains(&ask_for_buffer(&socket, most).unwrap()));
    }

    #[tokio::test(flavor = "current_thread")]
    async fn a_datagram_that_the_kernel_refuses_holds_nothing_up() {
        let mut one = Udp::bind("127.0.0.1:0".parse().unwrap(), 1 << 20).unwrap();
        let mut other = Udp::bind("127.0.0.1:0".parse().unwrap(), 1 << 20).unwrap();
        // 65,508 bytes do not fit a UDP datagram over IPv4.
        one.send(other.local_address().unwrap(), Bytes::from(vec![0; 65_508]));
        one.send(other.local_address().unwrap(), Bytes::from_static(b"after"));
        flush_all(&mut one).await;
        let mut got = Vec::new();
        while got.is_empty() {
            other.ready().await;
            other.receive(|_, bytes| got.push(bytes));
        }
        assert_eq!(got, [Bytes::from_static(b"after")]);
        assert_eq!(one.dropped(), 1);
    }
}
