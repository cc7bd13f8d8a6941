//! A listener with a limited number of open connections; further ones wait in the kernel.
//!
//! Idle connections are closed, because the connection pools of clients such as web servers would
//! otherwise use up the limit for ever.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use axum::serve::Listener;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpListener;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, Sleep, sleep};

use super::stream::AdminStream;
use crate::seldom::Seldom;

/// Connections open at a time.
const CONNECTIONS_MAX: usize = 128;
/// A connection without a byte in either direction is closed after this. No answer takes as long.
const IDLE_MAX: Duration = Duration::from_secs(30);
/// After an accept that failed (out of descriptors, most likely).
const PAUSE: Duration = Duration::from_secs(1);

pub(super) struct Bounded {
    listener: TcpListener,
    room: Arc<Semaphore>,
    idle_max: Duration,
    full_log: Seldom,
}

impl Bounded {
    pub(super) fn new(listener: TcpListener) -> Self {
        let room = Arc::new(Semaphore::new(CONNECTIONS_MAX));
        Self { listener, room, idle_max: IDLE_MAX, full_log: Seldom::default() }
    }
}

impl Listener for Bounded {
    type Io = Counted;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (Counted, SocketAddr) {
        if self.room.available_permits() == 0 && self.full_log.admit().is_some() {
            tracing::warn!(
                "all {CONNECTIONS_MAX} connections of the admin API are taken, so further ones \
                 wait: make the connection pools of its clients smaller"
            );
        }
        loop {
            let Ok(permit) = self.room.clone().acquire_owned().await else {
                // The semaphore is never closed; waiting for ever would be the answer if it were.
                std::future::pending::<()>().await;
                continue;
            };
            match self.listener.accept().await {
                Ok((stream, peer)) => {
                    let is_local = self.listener.local_addr().is_ok_and(|at| at.ip().is_loopback());
                    let stream = AdminStream::new(stream, is_local);
                    let (idle_max, idle) = (self.idle_max, Box::pin(sleep(self.idle_max)));
                    return (Counted { stream, idle_max, idle, _permit: permit }, peer);
                }
                Err(error) => {
                    tracing::warn!(%error, "an admin connection cannot be taken");
                    sleep(PAUSE).await;
                }
            }
        }
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.listener.local_addr()
    }
}

/// A connection that gives its place back when it ends.
pub(super) struct Counted {
    stream: AdminStream,
    idle_max: Duration,
    idle: Pin<Box<Sleep>>,
    _permit: OwnedSemaphorePermit,
}

impl Counted {
    /// Turns a read or a write that has waited for too long into an error.
    fn unless_idle<T>(
        &mut self,
        cx: &mut Context<'_>,
        polled: Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        if polled.is_pending() {
            return self.idle.as_mut().poll(cx).map(|()| Err(io::ErrorKind::TimedOut.into()));
        }
        self.idle.as_mut().reset(Instant::now() + self.idle_max);
        polled
    }
}

impl AsyncRead for Counted {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let polled = Pin::new(ready!(self.stream.poll(cx))?).poll_read(cx, buf);
        self.unless_idle(cx, polled)
    }
}

impl AsyncWrite for Counted {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let polled = Pin::new(ready!(self.stream.poll(cx))?).poll_write(cx, bytes);
        self.unless_idle(cx, polled)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(ready!(self.stream.poll(cx))?).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(ready!(self.stream.poll(cx))?).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpStream;

    use super::*;

    #[tokio::test]
    async fn idle_connections_give_their_places_to_those_that_wait() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut clients = Vec::new();
        for request in ["", "GET / HT", "GET / HTTP/1.1\r\nHost: a\r\n\r\n", ""] {
            let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
            client.write_all(request.as_bytes()).await.unwrap();
            clients.push(client);
        }
        let (room, idle_max) = (Arc::new(Semaphore::new(1)), Duration::from_millis(50));
        let bounded = Bounded { room, idle_max, ..Bounded::new(listener) };
        let began = Instant::now();
        tokio::spawn(axum::serve(bounded, axum::Router::new()).into_future());
        let mut answers = Vec::new();
        for client in &mut clients {
            let closed = tokio::time::timeout(IDLE_MAX, client.read_to_end(&mut answers)).await;
            assert!(closed.is_ok(), "an idle connection stays open");
        }
        assert!(began.elapsed() >= 4 * idle_max);
    }
}
