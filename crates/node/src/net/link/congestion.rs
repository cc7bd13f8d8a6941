//! Keeps BBR off the links, where a machine has it as its TCP congestion control.
//!
//! BBR paces a link at the rate that it has seen, and shrinks its window to four segments every ten
//! seconds. Both hold up the small batches for which calls wait. The choice is made before the
//! handshake, because a connection that began with BBR stays paced.

use std::io;
use std::net::SocketAddr;
use std::os::fd::AsFd;

use nix::sys::socket::sockopt::TcpCongestion;
use nix::sys::socket::{getsockopt, setsockopt};
use tokio::net::{TcpSocket, TcpStream};

/// A process without privileges may be refused CUBIC, but never Reno.
const UNPACED: [&str; 2] = ["cubic", "reno"];

/// The connections of a listener inherit the choice.
pub(super) fn avoid_bbr(socket: &impl AsFd) {
    if has_bbr(socket) && !UNPACED.iter().any(|name| choose(socket, name)) {
        tracing::debug!("the link keeps BBR as its congestion control");
    }
}

pub(super) async fn connect(address: SocketAddr) -> io::Result<TcpStream> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    avoid_bbr(&socket);
    socket.connect(address).await
}

fn has_bbr(socket: &impl AsFd) -> bool {
    getsockopt(socket, TcpCongestion).is_ok_and(|it| it.as_encoded_bytes().starts_with(b"bbr"))
}

fn choose(socket: &impl AsFd, name: &str) -> bool {
    setsockopt(socket, TcpCongestion, &name.into()).is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn neither_end_of_a_link_has_bbr() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        assert!(choose(&listener, "bbr"), "this needs root, and the kernel module tcp_bbr");
        assert!(has_bbr(&listener));
        avoid_bbr(&listener);
        let dialled = connect(listener.local_addr().unwrap()).await.unwrap();
        let (accepted, _) = listener.accept().await.unwrap();
        assert!(!has_bbr(&dialled) && !has_bbr(&accepted));
    }
}
