//! Tells a service manager how the process does, by the protocol of sd_notify(3): lines of text in
//! datagrams to the socket that `NOTIFY_SOCKET` names. Without that variable it does nothing.

use std::ffi::OsStr;
use std::io;
use std::os::linux::net::SocketAddrExt as _;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::net::{SocketAddr, UnixDatagram};

/// The way to the service manager, if there is one.
#[derive(Default)]
pub struct Manager(Option<(UnixDatagram, SocketAddr)>);

impl Manager {
    /// The manager that has started this process.
    pub fn of_environment() -> Self {
        let Some(name) = std::env::var_os("NOTIFY_SOCKET") else { return Self::default() };
        let way = open(&name).inspect_err(|error| {
            tracing::warn!(?name, %error, "NOTIFY_SOCKET cannot be used");
        });
        Self(way.ok())
    }

    /// Sends lines such as `READY=1`, and never waits.
    pub fn tell(&self, lines: &str) {
        if let Some((socket, address)) = &self.0
            && let Err(error) = socket.send_to_addr(lines.as_bytes(), address)
        {
            tracing::warn!(%error, lines, "the service manager cannot be told");
        }
    }
}

fn open(name: &OsStr) -> io::Result<(UnixDatagram, SocketAddr)> {
    let address = match name.as_bytes().strip_prefix(b"@") {
        Some(name) => SocketAddr::from_abstract_name(name)?,
        None => SocketAddr::from_pathname(name)?,
    };
    let socket = UnixDatagram::unbound()?;
    // A manager that does not read must hold no call up.
    socket.set_nonblocking(true)?;
    Ok((socket, address))
}
