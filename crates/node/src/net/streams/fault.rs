//! Why a connection ends, as its socket sees it.

use std::io::{self, ErrorKind};

use edge::Closing;

#[derive(Debug)]
pub(super) enum Fault {
    /// The other end has closed it, or the network has lost it. The log does not tell of that.
    Gone,
    /// With the reason under which it is counted, and what the log says.
    Failed(Closing, String),
}

impl Fault {
    /// A client that connects and leaves is usually a health check.
    pub(super) fn of_handshake(error: &io::Error) -> Self {
        match error.kind() {
            ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset => Self::Gone,
            _ => Self::Failed(Closing::Handshake, error.to_string()),
        }
    }
}

impl From<io::Error> for Fault {
    fn from(error: io::Error) -> Self {
        // With TLS 1.3 a client learns only after the handshake that its certificate was refused.
        match error.get_ref().and_then(|inner| inner.downcast_ref()) {
            Some(rustls::Error::AlertReceived(_)) => Self::of_handshake(&error),
            Some(_) | None => Self::Gone,
        }
    }
}
