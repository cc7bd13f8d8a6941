//! What the bench's callers and its callee share: a socket that is polled, and SIP read as text.
//!
//! They read only the forms that the two servers write.

use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::time::Duration;

use nix::sys::socket::{setsockopt, sockopt};

/// RFC 3261 §17.1.1.1, §17.1.2.2.
pub(crate) const T1: Duration = Duration::from_millis(500);
pub(crate) const T2: Duration = Duration::from_secs(4);

/// The end of a message with an offer or an answer.
pub(super) fn with_body() -> String {
    let body = "v=0\r\no=- 53655765 2353687637 IN IP4 127.0.0.1\r\ns=-\r\nc=IN IP4 127.0.0.1\r\n\
                t=0 0\r\nm=audio 6000 RTP/AVP 8\r\na=rtpmap:8 PCMA/8000\r\n";
    format!("Content-Type: application/sdp\r\nContent-Length: {}\r\n\r\n{body}", body.len())
}

/// The end of any other message.
pub(crate) const NO_BODY: &str = "Content-Length: 0\r\n\r\n";
pub(super) const ALLOW: &str = "Allow: INVITE, ACK, CANCEL, BYE, OPTIONS, UPDATE\r\n";

/// A socket on which nobody sleeps. A server pays for waking the receiver of a datagram on its own
/// machine, and would not for one across a network.
pub(super) fn socket() -> Result<(UdpSocket, SocketAddr), String> {
    let open = || {
        let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0))?;
        socket.set_nonblocking(true)?;
        setsockopt(&socket, sockopt::RcvBuf, &(4 << 20))?;
        socket.local_addr().map(|at| (socket, at))
    };
    open().map_err(|error| format!("a socket for the load: {error}"))
}

/// The next message that waits.
pub(super) fn receive<'a>(socket: &UdpSocket, buffer: &'a mut [u8]) -> Option<&'a str> {
    let length = socket.recv(buffer).ok()?;
    Some(str::from_utf8(&buffer[..length]).unwrap_or_default())
}

/// A datagram that the kernel does not take is lost, and repeated like any other.
pub(super) fn send(socket: &UdpSocket, message: &str, to: SocketAddr) {
    let _ = socket.send_to(message.as_bytes(), to);
}

/// The values of the lines that begin with `name`, which has its colon.
pub(crate) fn values<'a>(message: &'a str, name: &'a str) -> impl Iterator<Item = &'a str> {
    let head = message.lines().take_while(|line| !line.is_empty());
    head.filter_map(move |line| line.strip_prefix(name)).map(str::trim)
}

/// The first of them, or nothing.
pub(crate) fn value<'a>(message: &'a str, name: &'a str) -> &'a str {
    values(message, name).next().unwrap_or_default()
}
