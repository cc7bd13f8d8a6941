//! Sizes that pass any link between two data centres.
//!
//! A VPN may drop long packets without a word, and a filter of ports drops IP fragments. So packets
//! between the processes stay within the 1,280 bytes that every link of IPv6 carries (RFC 8200, 5).

use std::net::SocketAddr;
use std::os::fd::AsFd;

use nix::sys::socket::{setsockopt, sockopt};

/// The payload of a UDP datagram, behind the headers of IPv6 and UDP.
pub const DATAGRAM_BYTES: usize = 1_232;
/// The payload of a TCP segment, behind the headers of IPv6 and TCP.
const SEGMENT_BYTES: u32 = 1_220;

/// Bounds the segments of all connections that a listener accepts, in both directions.
pub fn clamp(listener: &impl AsFd, address: SocketAddr) {
    if !address.ip().is_loopback()
        && let Err(error) = setsockopt(listener, sockopt::TcpMaxSeg, &SEGMENT_BYTES)
    {
        tracing::warn!(%address, %error, "the size of TCP segments cannot be bounded");
    }
}

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, TcpStream};

    use nix::sys::socket::getsockopt;

    use super::*;

    #[test]
    fn both_ends_of_an_accepted_connection_send_short_segments() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        clamp(&listener, "192.0.2.1:9100".parse().unwrap());
        let client = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        for end in [listener.accept().unwrap().0, client] {
            assert!(getsockopt(&end, sockopt::TcpMaxSeg).unwrap() <= SEGMENT_BYTES);
        }
    }
}
