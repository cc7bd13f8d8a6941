//! TLS to PostgreSQL, for a URL with `sslmode=require`: the driver's hooks around rustls.
//!
//! Unlike with libpq, the server's certificate and name are always verified. Deliberately absent:
//! channel binding (RFC 5929), which adds nothing to a verified server.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};

use futures_util::future::BoxFuture;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_postgres::Socket;
use tokio_postgres::config::SslMode;
use tokio_postgres::tls::{ChannelBinding, MakeTlsConnect, TlsConnect, TlsStream};

/// The driver's default, `prefer`, is plain here: an upgrade must not begin to refuse a server for
/// a certificate that nobody has asked for.
pub fn mode(url: &tokio_postgres::Config) -> SslMode {
    match url.get_ssl_mode() {
        SslMode::Disable | SslMode::Prefer => SslMode::Disable,
        _ => SslMode::Require,
    }
}

/// The name that the server's certificate must have. `None`: the host that the driver connects to.
pub struct Verified(pub Option<String>);

impl MakeTlsConnect<Socket> for Verified {
    type Stream = Secured;
    type TlsConnect = Handshake;
    type Error = io::Error;

    fn make_tls_connect(&mut self, host: &str) -> io::Result<Handshake> {
        Ok(Handshake(self.0.clone().unwrap_or_else(|| host.to_owned())))
    }
}

/// With the server of this name.
pub struct Handshake(String);

impl TlsConnect<Socket> for Handshake {
    type Stream = Secured;
    type Error = io::Error;
    type Future = BoxFuture<'static, io::Result<Secured>>;

    fn connect(self, socket: Socket) -> Self::Future {
        Box::pin(async move { node_tls::own::secure(&self.0, socket).await.map(Secured) })
    }
}

/// A connection inside TLS.
pub struct Secured(tokio_rustls::client::TlsStream<Socket>);

impl TlsStream for Secured {
    fn channel_binding(&self) -> ChannelBinding {
        ChannelBinding::none()
    }
}

impl AsyncRead for Secured {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_read(cx, buf)
    }
}

impl AsyncWrite for Secured {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(cx)
    }
}
