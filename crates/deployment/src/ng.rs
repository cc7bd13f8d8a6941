//! Gives one command to the rtpengine of this host, in bencode. Nothing is repeated or decoded.

use std::io;
use std::net::{SocketAddr, UdpSocket};

use supervision::PROBE_WITHIN;

/// Returns the beginning of the reply.
pub(crate) fn ask(control: SocketAddr, command: &str) -> io::Result<String> {
    let socket = UdpSocket::bind((control.ip(), 0))?;
    socket.connect(control)?;
    socket.set_read_timeout(Some(PROBE_WITHIN))?;
    // rtpengine answers a known cookie from its cache.
    let cookie = node_base::clock::wall_time().0;
    let port = socket.local_addr()?.port();
    socket.send(format!("service-{cookie}-{port} {command}").as_bytes())?;
    let mut reply = [0; 1_024];
    let length = socket.recv(&mut reply)?;
    Ok(String::from_utf8_lossy(&reply[..length]).into_owned())
}

pub(crate) fn string(text: &str) -> String {
    format!("{}:{text}", text.len())
}
