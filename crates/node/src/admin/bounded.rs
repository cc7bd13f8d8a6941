//! Serves HTTP within bounds: on open connections, and on the size and the time of a request.
//!
//! A connection is a *stranger* until one of its requests has been admitted. When all places are
//! taken, the oldest stranger makes room; without one, further connections wait in the kernel. Idle
//! connections are closed, because the pools of clients would keep their places for ever.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use axum::Router;
use axum::extract::Request;
use axum::response::IntoResponse;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::{Service, service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use node_base::log::limiter::LogLimiter;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, Sleep, sleep, timeout};

use super::Refusal;
use super::stream::AdminStream;

pub(super) static BOUNDS: Bounds = Bounds {
    connections_max: 128,
    wait_max: Duration::from_secs(30),
    grace: Duration::from_secs(1),
    name: "the admin API",
    evicted: &EVICTED,
    too_large: &TOO_LARGE,
};
/// All who ask for the pages of applications stay strangers.
pub(super) static OF_PAGES: Bounds = Bounds {
    connections_max: 512,
    wait_max: Duration::from_secs(30),
    grace: Duration::from_secs(1),
    name: "[web]",
    evicted: &WEB_EVICTED,
    too_large: &WEB_TOO_LARGE,
};
/// Bytes of the request line and the headers.
const HEAD_BYTES_MAX: usize = 64 * 1024;
/// After an accept that failed (out of descriptors, most likely).
const PAUSE: Duration = Duration::from_secs(1);

/// Strangers that have made room.
pub(super) static EVICTED: AtomicU64 = AtomicU64::new(0);
/// Requests whose head was too large.
pub(super) static TOO_LARGE: AtomicU64 = AtomicU64::new(0);
/// The same two for `[web]`.
pub(super) static WEB_EVICTED: AtomicU64 = AtomicU64::new(0);
pub(super) static WEB_TOO_LARGE: AtomicU64 = AtomicU64::new(0);

#[derive(Clone, Copy)]
pub(super) struct Bounds {
    connections_max: usize,
    /// The time for the head of a request, for its body and answer, and for silence.
    wait_max: Duration,
    /// A new connection keeps its place for this long, to shake hands and show its token.
    grace: Duration,
    /// What the log calls the server.
    name: &'static str,
    evicted: &'static AtomicU64,
    too_large: &'static AtomicU64,
}

/// Where a connection comes from. Each of its requests has this among its extensions.
#[derive(Clone, Copy)]
pub(super) struct Source(pub(super) std::net::IpAddr);

/// Whether a connection is no stranger. Each of its requests has this among its extensions.
#[derive(Clone, Default)]
struct IsKnown(Arc<AtomicBool>);

/// The request was admitted, so its connection keeps its place.
pub(super) fn vouch_for(request: &Request) {
    if let Some(IsKnown(is_known)) = request.extensions().get() {
        is_known.store(true, Ordering::Relaxed);
    }
}

#[derive(Default)]
struct Connections {
    tasks: JoinSet<()>,
    /// The oldest first, each with the end of its grace.
    strangers: Vec<(Instant, IsKnown, AbortHandle)>,
    full_log: LogLimiter,
}

impl Connections {
    async fn make_room(&mut self, Bounds { connections_max, grace, name, evicted, .. }: Bounds) {
        loop {
            while self.tasks.try_join_next().is_some() {}
            self.strangers.retain(|(_, IsKnown(is_known), task)| {
                !is_known.load(Ordering::Relaxed) && !task.is_finished()
            });
            if self.tasks.len() < connections_max {
                return;
            }
            if self.full_log.admit().is_some() {
                tracing::warn!(
                    "all {connections_max} connections of {name} are taken, so further \
                     ones wait: make the connection pools of its clients smaller"
                );
            }
            let now = Instant::now();
            let mut wait = self.strangers.first().map_or(grace, |(until, ..)| *until - now);
            if wait.is_zero() {
                self.strangers.remove(0).2.abort();
                evicted.fetch_add(1, Ordering::Relaxed);
                wait = grace;
            }
            drop(timeout(wait, self.tasks.join_next()).await);
        }
    }
}

/// Serves `router` for ever.
pub(super) async fn serve(listener: TcpListener, router: Router, bounds: Bounds) {
    let is_local = listener.local_addr().is_ok_and(|at| at.ip().is_loopback());
    let opener = |stream| AdminStream::new(stream, is_local);
    serve_with(listener, router, bounds, &opener).await;
}

/// The same with another way to begin a connection.
pub(super) async fn serve_with(
    listener: TcpListener,
    router: Router,
    bounds: Bounds,
    opener: &(dyn Fn(TcpStream) -> AdminStream + Sync),
) {
    let mut open = Connections::default();
    loop {
        match listener.accept().await {
            Ok((stream, from)) => {
                open.make_room(bounds).await;
                let is_known = IsKnown::default();
                let source = Source(from.ip().to_canonical());
                let served =
                    converse(opener(stream), source, router.clone(), is_known.clone(), bounds);
                let task = open.tasks.spawn(served);
                open.strangers.push((Instant::now() + bounds.grace, is_known, task));
            }
            Err(error) => {
                tracing::warn!(%error, "a connection to {} cannot be taken", bounds.name);
                sleep(PAUSE).await;
            }
        }
    }
}

async fn converse(
    stream: AdminStream,
    source: Source,
    router: Router,
    is_known: IsKnown,
    bounds: Bounds,
) {
    let wait_max = bounds.wait_max;
    let router = TowerToHyperService::new(router);
    let service = service_fn(move |mut request: Request<Incoming>| {
        request.extensions_mut().insert(is_known.clone());
        request.extensions_mut().insert(source);
        let answer = timeout(wait_max, router.call(request));
        let late = || Refusal { status: 408, error: "the request took too long".into() };
        async move { answer.await.unwrap_or_else(|_| Ok(late().into_response())) }
    });
    let stream = Watched { stream, idle_max: wait_max, idle: Box::pin(sleep(wait_max)) };
    let connection = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(wait_max)
        .max_buf_size(HEAD_BYTES_MAX)
        .serve_connection(TokioIo::new(stream), service);
    if connection.await.is_err_and(|error| error.is_parse_too_large()) {
        bounds.too_large.fetch_add(1, Ordering::Relaxed);
    }
}

/// A connection that fails when no byte has passed in either direction for a while.
struct Watched {
    stream: AdminStream,
    idle_max: Duration,
    idle: Pin<Box<Sleep>>,
}

impl Watched {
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

impl AsyncRead for Watched {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let polled = Pin::new(ready!(self.stream.poll(cx))?).poll_read(cx, buf);
        self.unless_idle(cx, polled)
    }
}

impl AsyncWrite for Watched {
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
mod tests;
