//! The beginning of a connection to the admin API: TLS where the process has `[tls]`.
//!
//! The handshake runs when the server first reads, in the connection's own task, so a slow client
//! holds up no other. An API that listens on loopback takes plain HTTP too, because nobody can
//! overhear it there, unless its clients must show certificates.

use std::io;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures_util::future::BoxFuture;
use node_base::log::limiter::LogLimiter;
use node_tls::own::{self, Io, Own};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// Time for the first byte and the handshake.
const OPEN_WITHIN: Duration = Duration::from_secs(10);
/// The first byte of a TLS record that holds a handshake.
const HANDSHAKE_RECORD: u8 = 0x16;
const ONLY_HTTPS: &str = r#"{"error":"this address speaks only TLS: begin it with https://"}"#;

/// Connections that were refused for their TLS, or for having none.
pub(super) static REFUSED: AtomicU64 = AtomicU64::new(0);
static REFUSED_LOG: LazyLock<LogLimiter> = LazyLock::new(LogLimiter::default);

/// A connection that may still have to be opened.
pub(super) enum AdminStream {
    Opening(BoxFuture<'static, io::Result<Box<dyn Io>>>),
    Open(Box<dyn Io>),
    Refused,
}

impl AdminStream {
    /// `is_local`: the listener is bound to a loopback address.
    pub(super) fn new(stream: TcpStream, is_local: bool) -> Self {
        let Some(own) = own::get() else { return Self::Open(Box::new(stream)) };
        Self::Opening(Box::pin(async move {
            let opened = tokio::time::timeout(OPEN_WITHIN, open(own, stream, is_local)).await;
            opened.unwrap_or_else(|late| Err(late.into()))
        }))
    }

    /// The stream, once it is open.
    pub(super) fn poll(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<&mut Box<dyn Io>>> {
        if let Self::Opening(opening) = self {
            *self = ready!(opening.as_mut().poll(cx)).map_or(Self::Refused, Self::Open);
        }
        Poll::Ready(match self {
            Self::Open(stream) => Ok(stream),
            Self::Opening(_) | Self::Refused => Err(io::ErrorKind::NotConnected.into()),
        })
    }
}

async fn open(own: &Own, mut stream: TcpStream, is_local: bool) -> io::Result<Box<dyn Io>> {
    let (address, mut first) = (stream.peer_addr()?, [0]);
    // A probe of the port comes and goes without a byte, which is no refusal.
    if stream.peek(&mut first).await? == 0 {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    let refuse = |why: &dyn std::fmt::Display| {
        REFUSED.fetch_add(1, Ordering::Relaxed);
        if let Some(left_out) = REFUSED_LOG.admit() {
            tracing::warn!(%address, left_out, "a connection to the admin API is refused: {why}");
        }
    };
    if first[0] == HANDSHAKE_RECORD {
        stream.set_nodelay(true)?;
        let accepted = own.acceptor()?.accept(stream).await;
        return Ok(Box::new(accepted.inspect_err(|error| refuse(error))?));
    }
    if own.section.allow_plain || is_local && !own.section.admin_mutual {
        return Ok(Box::new(stream));
    }
    refuse(&"it speaks no TLS");
    let answer = format!(
        "HTTP/1.1 400 Bad Request\r\nConnection: close\r\nContent-Type: application/json\r\n\
         Content-Length: {}\r\n\r\n{ONLY_HTTPS}",
        ONLY_HTTPS.len()
    );
    stream.write_all(answer.as_bytes()).await?;
    stream.shutdown().await?;
    // To close with the request unread would reset the connection, and could lose the answer.
    tokio::io::copy(&mut stream.take(super::BODY_BYTES_MAX as u64), &mut tokio::io::sink()).await?;
    Err(io::ErrorKind::InvalidData.into())
}
