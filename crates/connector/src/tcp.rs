//! Connects to whichever address of a host answers first (RFC 8305 §5). Nothing is cached.

use std::io;
use std::net::SocketAddr;

use tokio::net::{TcpStream, ToSocketAddrs, lookup_host};

use crate::staggered::first_success;

/// A connection without Nagle's delay. The caller sets the time limit.
pub async fn connect(host: impl ToSocketAddrs) -> io::Result<TcpStream> {
    let attempts = lookup_host(host).await?.map(TcpStream::connect::<SocketAddr>).collect();
    let stream = first_success(attempts, io::Error::other("the name has no address")).await?;
    stream.set_nodelay(true)?;
    Ok(stream)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_second_address_is_reached_when_the_first_refuses() {
        let deaf = tokio::net::TcpSocket::new_v4().unwrap();
        deaf.bind(([127, 0, 0, 1], 0).into()).unwrap();
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let both = [deaf.local_addr().unwrap(), listener.local_addr().unwrap()];
        assert_eq!(connect(&both[..]).await.unwrap().peer_addr().unwrap(), both[1]);
    }
}
