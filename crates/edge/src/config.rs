//! What an edge is told at its start.

use std::time::Duration;

use vocab::Transport;

/// Bytes of the longest message of a connection: with its frame it fits one datagram to an engine.
pub const MESSAGE_BYTES_MAX: usize = 64_000;

/// The configuration of an edge.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    /// A random number, new at each start. Connections are numbered from it.
    pub life: u64,
    /// Where connections are accepted.
    pub listeners: Vec<Listener>,
    /// T1 of RFC 3261: a message is first repeated after this time, and given up after 64 times it.
    pub t1: Duration,
    /// The bounds.
    pub bounds: Bounds,
}

impl Default for Config {
    fn default() -> Self {
        let t1 = Duration::from_millis(500);
        Self { life: 0, listeners: Vec::new(), t1, bounds: Bounds::default() }
    }
}

/// A listener as peers reach it: what Via, Contact and Record-Route name on its connections.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listener {
    /// Its transport.
    pub transport: Transport,
    /// The host as it stands in a URI. `None`: the one that the engines advertise.
    pub host: Option<String>,
    /// The port. With 0 none is named, so that peers read the SRV records of the host.
    pub port: u16,
}

/// The bounds of an edge. A *source* is an IPv4 address or an IPv6 /64. A *stranger* is an accepted
/// connection of which the engines have granted no request but OPTIONS.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bounds {
    /// Accepted connections. Beyond it the oldest stranger is closed, which may be the new one.
    pub connections_max: usize,
    /// The same for one source.
    pub per_source_max: usize,
    /// Strangers. Beyond it the oldest is closed.
    pub strangers_max: usize,
    /// The same for one source.
    pub strangers_per_source_max: usize,
    /// A stranger that sends no message for this long is closed.
    pub stranger_idle: Duration,
    /// Connections that the edge opens. Beyond it a request gets 503.
    pub outward_max: usize,
    /// The time to open one, its handshake included.
    pub connect_within: Duration,
    /// The time for the handshakes of an accepted connection, and from the first to the last byte
    /// of a message.
    pub read_within: Duration,
    /// Bytes of a message, at most [`MESSAGE_BYTES_MAX`]. Beyond it: 513, and the end.
    pub message_bytes_max: usize,
    /// Bytes that wait for a slow reader; a stranger has a sixteenth. Beyond it: the end.
    pub unwritten_bytes_max: usize,
    /// Bytes of messages that are kept to be repeated; strangers are served while less than a
    /// quarter is used. Beyond it a message is passed on once.
    pub repeating_bytes_max: usize,
}

impl Default for Bounds {
    fn default() -> Self {
        Self {
            connections_max: 50_000,
            per_source_max: 2_000,
            strangers_max: 4_000,
            strangers_per_source_max: 250,
            stranger_idle: Duration::from_secs(90),
            outward_max: 1_000,
            connect_within: Duration::from_secs(5),
            read_within: Duration::from_secs(30),
            message_bytes_max: MESSAGE_BYTES_MAX,
            unwritten_bytes_max: 2 << 20,
            repeating_bytes_max: 64 << 20,
        }
    }
}
