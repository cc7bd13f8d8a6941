//! How a command learns the admin token of a process on its own machine.
//!
//! Beside its admin API, a process listens on a Unix socket whose name contains the API's address.
//! It writes its token to clients that run as its own account or as root, and closes the
//! connection. The socket is in Linux's abstract namespace (see unix(7)). It therefore needs no
//! writable folder, belongs to the same network namespace as the address, and disappears with the
//! process, so no stale token can be sent to the next owner of the port.

use std::io::{self, Read as _};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::os::linux::net::SocketAddrExt as _;
use std::os::unix::net::{SocketAddr as UnixAddr, UnixStream};
use std::time::Duration;

/// The most that is read from a socket. The admin API takes no longer header.
const TOKEN_BYTES_MAX: u64 = 16 * 1024;

/// The socket of the process whose `admin.listen` is `listen`.
pub fn socket_address(listen: SocketAddr) -> io::Result<UnixAddr> {
    UnixAddr::from_abstract_name(format!("rehome/admin-token/{listen}"))
}

/// Asks the process that serves the admin API at `address` for its token.
///
/// Returns `None` if no such process runs on this machine, or if it refuses this account.
///
/// # Errors
/// When the process does not answer within `timeout`.
pub fn fetch(address: SocketAddr, timeout: Duration) -> io::Result<Option<String>> {
    let Some(stream) = connect(address).or_else(|| connect_to_wildcard(address)) else {
        return Ok(None);
    };
    stream.set_read_timeout(Some(timeout))?;
    let mut token = String::new();
    match stream.take(TOKEN_BYTES_MAX).read_to_string(&mut token) {
        Ok(_) if token.is_empty() || token.contains(char::is_control) => Ok(None),
        Ok(_) => Ok(Some(token)),
        Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
            Err(io::ErrorKind::TimedOut.into())
        }
        Err(error) => Err(error),
    }
}

fn connect(listen: SocketAddr) -> Option<UnixStream> {
    UnixStream::connect_addr(&socket_address(listen).ok()?).ok()
}

/// Finds a process that listens on all addresses of this machine. Its token must not go to the
/// same port of another machine.
fn connect_to_wildcard(address: SocketAddr) -> Option<UnixStream> {
    if !is_on_this_machine(address) {
        return None;
    }
    let all_v4 = SocketAddr::from((Ipv4Addr::UNSPECIFIED, address.port()));
    let all_v6 = SocketAddr::from((Ipv6Addr::UNSPECIFIED, address.port()));
    if address.is_ipv6() {
        return connect(all_v6);
    }
    connect(all_v4).or_else(|| ipv6_listeners_take_ipv4().then(|| connect(all_v6))?)
}

/// The kernel reaches an address of this machine from that same address. Connecting a UDP socket
/// only chooses the route, and sends nothing.
fn is_on_this_machine(address: SocketAddr) -> bool {
    if address.ip().is_loopback() {
        return true;
    }
    let any: IpAddr = match address {
        SocketAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        SocketAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    };
    let source = UdpSocket::bind((any, 0)).and_then(|socket| {
        socket.connect(address)?;
        socket.local_addr()
    });
    source.is_ok_and(|source| source.ip() == address.ip())
}

fn ipv6_listeners_take_ipv4() -> bool {
    std::fs::read_to_string("/proc/sys/net/ipv6/bindv6only").is_ok_and(|text| text.trim() == "0")
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;
    use std::net::TcpListener;
    use std::os::unix::net::UnixListener;

    use super::*;

    const TIMEOUT: Duration = Duration::from_secs(10);

    /// Offers a token for `ip` and a free port, which stays reserved while the listener lives.
    fn offer(ip: Ipv4Addr) -> (u16, TcpListener) {
        let reserved = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = reserved.local_addr().unwrap().port();
        let socket = UnixListener::bind_addr(&socket_address((ip, port).into()).unwrap()).unwrap();
        std::thread::spawn(move || {
            for stream in socket.incoming() {
                stream.unwrap().write_all(b"the-token").unwrap();
            }
        });
        (port, reserved)
    }

    fn token_for(ip: [u8; 4], port: u16) -> Option<String> {
        fetch((ip, port).into(), TIMEOUT).unwrap()
    }

    #[test]
    fn a_token_is_found_only_for_the_address_of_its_process() {
        let (port, _reserved) = offer(Ipv4Addr::LOCALHOST);
        assert_eq!(token_for([127, 0, 0, 1], port).as_deref(), Some("the-token"));
        assert_eq!(token_for([127, 0, 0, 2], port), None);
    }

    #[test]
    fn the_token_of_a_wildcard_listener_is_not_found_for_another_machine() {
        let (port, _reserved) = offer(Ipv4Addr::UNSPECIFIED);
        assert_eq!(token_for([127, 0, 0, 2], port).as_deref(), Some("the-token"));
        assert_eq!(token_for([192, 0, 2, 1], port), None);
    }
}
