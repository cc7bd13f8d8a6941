//! What the kernel is asked for: listening and connected TCP sockets, and enough open files.

use std::io;
use std::net::{IpAddr, SocketAddr};

use nix::sys::socket::{setsockopt, sockopt};
use tokio::net::{TcpListener, TcpSocket, TcpStream};

use crate::net::dscp;

/// Connections that the kernel holds until they are accepted. When another edge dies, all of its
/// phones come at once.
const BACKLOG: u32 = 4_096;
/// Without a bound, the kernel keeps megabytes for each peer that does not read.
pub(super) const SEND_BUFFER_BYTES: u32 = 128 * 1024;
/// A peer that answers none of so many probes, with so many seconds between them, is gone.
const PROBES: u32 = 3;
const PROBE_EVERY_S: u32 = 10;
/// Open files that are left for links, databases, the admin API and connections that are closing.
const OTHER_FILES: usize = 1_024;

/// `is_only_v6`: another listener has the same port for IPv4. Otherwise `[::]` takes both.
pub(super) fn listen(
    address: SocketAddr,
    is_only_v6: bool,
    keep_alive_s: u32,
) -> io::Result<TcpListener> {
    listen_with(socket(address, keep_alive_s)?, address, is_only_v6)
}

/// Accepted sockets inherit the options of `socket`.
pub(super) fn listen_with(
    socket: TcpSocket,
    address: SocketAddr,
    is_only_v6: bool,
) -> io::Result<TcpListener> {
    socket.set_reuseaddr(true)?;
    if address.is_ipv6() {
        setsockopt(&socket, sockopt::Ipv6V6Only, &is_only_v6)?;
    }
    dscp::mark(&socket, address);
    socket.bind(address)?;
    socket.listen(BACKLOG)
}

pub(super) async fn connect(
    from: IpAddr,
    to: SocketAddr,
    keep_alive_s: u32,
) -> io::Result<TcpStream> {
    connect_with(socket(to, keep_alive_s)?, from, to).await
}

/// Connects from the address that datagrams come from, since that is the one which carriers know.
pub(super) async fn connect_with(
    socket: TcpSocket,
    from: IpAddr,
    to: SocketAddr,
) -> io::Result<TcpStream> {
    if !from.is_unspecified() && from.is_ipv4() == to.is_ipv4() {
        socket.bind((from, 0).into())?;
    }
    dscp::mark(&socket, to);
    socket.connect(to).await
}

fn socket(address: SocketAddr, keep_alive_s: u32) -> io::Result<TcpSocket> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    socket.set_nodelay(true)?;
    socket.set_send_buffer_size(SEND_BUFFER_BYTES)?;
    // Otherwise the kernel goes on sending after the close, and can deliver a stale INVITE.
    setsockopt(&socket, sockopt::Linger, &nix::libc::linger { l_onoff: 1, l_linger: 0 })?;
    socket.set_keepalive(true)?;
    setsockopt(&socket, sockopt::TcpKeepIdle, &keep_alive_s)?;
    setsockopt(&socket, sockopt::TcpKeepInterval, &PROBE_EVERY_S)?;
    // This also ends a connection whose peer takes or acknowledges nothing of what is written.
    let silent_ms = (keep_alive_s + PROBES * PROBE_EVERY_S) * 1_000;
    setsockopt(&socket, sockopt::TcpUserTimeout, &silent_ms)?;
    Ok(socket)
}

/// Raises the limit of open files as far as a process may. Returns for how many connections it has
/// room.
pub(super) fn make_room(config: &node_config::Config) -> io::Result<usize> {
    let files = node_base::usage::raise_files_max()?;
    let of_tap = config.tap.as_ref().map_or(0, |tap| tap.files_within(files));
    Ok(files - OTHER_FILES.saturating_add(of_tap).min(files / 2))
}
