//! Serves HTTP to hosted code, which must not use up the descriptors or the memory of the service.
//!
//! A connection carries one request and has a deadline, so no client keeps its place for ever.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use axum::Router;
use axum::body::Bytes;
use axum::extract::DefaultBodyLimit;
use axum::http::header;
use axum::response::Response;
use axum::serve::Listener;
use node_base::log::limiter::LogLimiter;
use tokio::io::{DuplexStream, copy_bidirectional};
use tokio::net::TcpListener;
use tokio::sync::OwnedSemaphorePermit;
use tokio::task::JoinSet;
use tokio::time::timeout;

/// Each takes a connection of the engine's admin API, which has twice as many.
const CONNECTIONS_MAX: usize = 64;
const CONNECTED_MAX: Duration = Duration::from_secs(60);
/// This is above what an engine takes, which then says so itself.
const REQUEST_BYTES_MAX: usize = 64 << 10;
const BUFFER_BYTES: usize = 64 << 10;

pub(super) async fn serve(listener: TcpListener, routes: Router) -> io::Result<()> {
    let close = |response: Response| async { ([(header::CONNECTION, "close")], response) };
    let routes = routes
        .layer(DefaultBodyLimit::max(REQUEST_BYTES_MAX))
        .layer(axum::middleware::map_response(close));
    axum::serve(Bounded::new(listener, CONNECTED_MAX), routes).await
}

struct Bounded {
    listener: TcpListener,
    connected_max: Duration,
    connections: JoinSet<()>,
    full_log: LogLimiter,
}

impl Bounded {
    fn new(listener: TcpListener, connected_max: Duration) -> Self {
        Self {
            listener,
            connected_max,
            connections: JoinSet::new(),
            full_log: LogLimiter::default(),
        }
    }
}

impl Listener for Bounded {
    type Io = DuplexStream;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (DuplexStream, SocketAddr) {
        while self.connections.try_join_next().is_some() {}
        if self.connections.len() >= CONNECTIONS_MAX {
            if self.full_log.admit().is_some() {
                tracing::warn!("all connections to REHOME_ADMIN are taken, so further ones wait");
            }
            self.connections.join_next().await;
        }
        let (mut stream, from) = Listener::accept(&mut self.listener).await;
        drop(stream.set_nodelay(true));
        let (mut near, far) = tokio::io::duplex(BUFFER_BYTES);
        let within = self.connected_max;
        self.connections.spawn(async move {
            drop(timeout(within, copy_bidirectional(&mut stream, &mut near)).await);
        });
        (far, from)
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.listener.local_addr()
    }
}

/// The body keeps its place for as long as it is in memory, however slowly the client reads.
pub(super) fn holding(body: Bytes, place: Option<OwnedSemaphorePermit>) -> Bytes {
    Bytes::from_owner(Held { body, _place: place })
}

struct Held {
    body: Bytes,
    _place: Option<OwnedSemaphorePermit>,
}

impl AsRef<[u8]> for Held {
    fn as_ref(&self) -> &[u8] {
        &self.body
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Instant;

    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::TcpStream;
    use tokio::sync::Semaphore;

    use super::*;

    #[tokio::test]
    async fn a_connection_too_many_waits_until_an_idle_one_is_closed() {
        let within = Duration::from_millis(300);
        let mut bounded = Bounded::new(TcpListener::bind("127.0.0.1:0").await.unwrap(), within);
        let began = Instant::now();
        let mut open = Vec::new();
        for _ in 0..=CONNECTIONS_MAX {
            let client = TcpStream::connect(bounded.local_addr().unwrap()).await.unwrap();
            open.push((client, bounded.accept().await));
        }
        assert!(began.elapsed() >= within);
        assert!(open[0].0.read_u8().await.is_err());
    }

    #[tokio::test]
    async fn a_large_answer_keeps_its_place_until_it_is_read() {
        let places = Arc::new(Semaphore::new(1));
        let of_server = places.clone();
        let answer = move || async move {
            holding(vec![0; 48 << 20].into(), of_server.try_acquire_owned().ok())
        };
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        tokio::spawn(serve(listener, Router::new().fallback(answer)));
        client.write_all(b"GET / HTTP/1.1\r\nHost: a\r\n\r\n").await.unwrap();
        client.read_exact(&mut [0; 1_024]).await.unwrap();
        assert_eq!(places.available_permits(), 0);
        let rest = tokio::io::copy(&mut client, &mut tokio::io::sink()).await.unwrap();
        assert!(rest + 1_024 > 48 << 20);
        assert_eq!(places.available_permits(), 1);
    }
}
