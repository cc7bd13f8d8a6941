//! Serves HTTP within bounds: on open connections, and on the size and the time of a request.
//!
//! A connection is a *stranger* until one of its requests has been admitted. When all places are
//! taken, a stranger or a tenant's connection makes room. Only the operator's own connections can
//! keep a new one waiting for long, which matters because a process that does not answer its probe
//! is killed. Idle connections are closed, because the pools of clients would keep their places for
//! ever.

use std::collections::BTreeMap;
use std::io;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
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
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, ReadBuf};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, Sleep, sleep, timeout};

use super::stream::AdminStream;
use super::{Refusal, uploads};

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
/// A tenant with more connections than this makes room before anybody else does.
const SHARE_OF_TENANT: usize = 16;
/// A full server looks this often whether its strangers have turned out to be a tenant's.
const LOOK_EVERY: Duration = Duration::from_millis(20);

/// Connections that have made room.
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

/// Who has made the last admitted request of a connection. The last one counts, because a proxy
/// uses one connection for several clients in turn.
#[derive(Default)]
enum Holder {
    #[default]
    Stranger,
    /// The tenant with this domain.
    Tenant(String),
    /// The operator, or one of the operator's applications.
    Operator,
}

/// The place of a connection. Each of its requests has this among its extensions.
#[derive(Clone, Default)]
struct Place(Arc<Mutex<Holder>>);

impl Place {
    fn holder(&self) -> MutexGuard<'_, Holder> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The request was admitted as the operator's, so its connection keeps its place.
pub(super) fn vouch_for(request: &Request) {
    if let Some(place) = request.extensions().get::<Place>() {
        *place.holder() = Holder::Operator;
    }
}

/// The request was admitted as a tenant's, so its connection counts towards that tenant's share.
pub(super) fn count_for_tenant(request: &Request, domain: &str) {
    if let Some(place) = request.extensions().get::<Place>() {
        *place.holder() = Holder::Tenant(domain.into());
    }
}

struct Connection {
    place: Place,
    grace_ends: Instant,
    task: AbortHandle,
}

#[derive(Default)]
struct Connections {
    tasks: JoinSet<()>,
    /// The open connections, with the oldest one first.
    all: Vec<Connection>,
    full_log: LogLimiter,
}

impl Connections {
    /// The index of the connection that has to make room; `None` if the new one has to wait.
    fn next_to_close(&self, now: Instant) -> Option<usize> {
        let mut strangers = Vec::new();
        let mut by_tenant: BTreeMap<String, Vec<usize>> = BTreeMap::new();
        for (index, connection) in self.all.iter().enumerate() {
            match &*connection.place.holder() {
                Holder::Stranger => strangers.push(index),
                Holder::Tenant(domain) => by_tenant.entry(domain.clone()).or_default().push(index),
                Holder::Operator => {}
            }
        }
        let of_largest_tenant = by_tenant.into_values().max_by_key(Vec::len).unwrap_or_default();
        if of_largest_tenant.len() > SHARE_OF_TENANT || strangers.is_empty() {
            return of_largest_tenant.first().copied();
        }
        strangers.into_iter().find(|index| self.all[*index].grace_ends <= now)
    }

    async fn make_room(&mut self, Bounds { connections_max, grace, name, evicted, .. }: Bounds) {
        loop {
            while self.tasks.try_join_next().is_some() {}
            self.all.retain(|connection| !connection.task.is_finished());
            if self.tasks.len() < connections_max {
                return;
            }
            if self.full_log.admit().is_some() {
                tracing::warn!(
                    "all {connections_max} connections of {name} are taken, so some are closed or \
                     wait: make the connection pools of its clients smaller"
                );
            }
            let mut wait = LOOK_EVERY;
            if let Some(index) = self.next_to_close(Instant::now()) {
                self.all.remove(index).task.abort();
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
                let place = Place::default();
                let source = Source(from.ip().to_canonical());
                let served =
                    converse(opener(stream), source, router.clone(), place.clone(), bounds);
                let task = open.tasks.spawn(served);
                let grace_ends = Instant::now() + bounds.grace;
                open.all.push(Connection { place, grace_ends, task });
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
    place: Place,
    bounds: Bounds,
) {
    let wait_max = bounds.wait_max;
    let router = TowerToHyperService::new(router);
    let may_still_send = &AtomicBool::new(false);
    let service = service_fn(move |mut request: Request<Incoming>| {
        request.extensions_mut().insert(place.clone());
        request.extensions_mut().insert(source);
        let is_upload = uploads::is_upload(&request);
        may_still_send.store(is_upload, Ordering::Relaxed);
        let within = if is_upload { uploads::ARRIVES_WITHIN } else { wait_max };
        let answer = timeout(within, router.call(request));
        let late = || Refusal { status: 408, error: "the request took too long".into() };
        async move { answer.await.unwrap_or_else(|_| Ok(late().into_response())) }
    });
    let mut stream = Watched { stream, idle_max: wait_max, idle: Box::pin(sleep(wait_max)) };
    let connection = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(wait_max)
        .max_buf_size(HEAD_BYTES_MAX)
        .max_header_size(HEAD_BYTES_MAX)
        .serve_connection(TokioIo::new(&mut stream), service);
    match connection.await {
        Ok(()) if may_still_send.load(Ordering::Relaxed) => discard_rest(stream).await,
        Err(error) if error.is_parse_too_large() => {
            bounds.too_large.fetch_add(1, Ordering::Relaxed);
        }
        Ok(()) | Err(_) => {}
    }
}

/// Reads the rest of a refused upload. Most clients send all before they read, and would get a
/// reset in place of the refusal (RFC 9112 §9.6).
async fn discard_rest(stream: Watched) {
    let mut rest = stream.take(2 * uploads::BYTES_MAX as u64);
    let mut nowhere = tokio::io::sink();
    drop(timeout(uploads::ARRIVES_WITHIN, tokio::io::copy(&mut rest, &mut nowhere)).await);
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
