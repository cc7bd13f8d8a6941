//! One `[[listener]]`: its socket, and the handshakes that its connections begin with.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use admin_api::ListenerStatus;
use futures_util::TryFutureExt;
use node_base::log::limiter::LogLimiter;
use node_config::Config;
use node_config::sections::listeners::Listener;
use node_tls::sip::Renewed;
use rustls::ServerConfig;
use tokio::net::TcpListener;
use vocab::Transport;

use super::fault::Fault;
use super::handshake::{self, Opening};
use super::{sctp, tcp, websocket};

/// The pause after the kernel has refused to hand over a connection.
const PAUSE: Duration = Duration::from_millis(100);

pub(super) struct Listening {
    pub(super) transport: Transport,
    /// `None` once the edge leaves.
    socket: Option<TcpListener>,
    tls: Option<Arc<Renewed<ServerConfig>>>,
    web: Option<websocket::Bounds>,
    waker: Waker,
    status: ListenerStatus,
    lines: LogLimiter,
}

impl Listening {
    pub(super) fn open(config: &Config, listener: &Listener, waker: Waker) -> io::Result<Self> {
        let Listener { transport, listen, .. } = *listener;
        let tls = transport.is_secure().then(|| listener.tls());
        tls.as_deref().map(Renewed::current).transpose()?;
        let is_sctp = transport == Transport::Sctp;
        let is_twin = |it: &Listener| {
            let has_same_ports = (it.transport == Transport::Sctp) == is_sctp;
            has_same_ports && it.listen.is_ipv4() && it.listen.port() == listen.port()
        };
        let is_only_v6 = config.listener.iter().any(is_twin);
        let (kind, socket) = match is_sctp {
            true => ("SCTP", sctp::listen(listen, is_only_v6)),
            false => ("TCP", tcp::listen(listen, is_only_v6, config.connections.keep_alive_s())),
        };
        let told = |error| io::Error::other(format!("{kind} {listen} cannot be bound: {error}"));
        let socket = Some(socket.map_err(told)?);
        let edge::Bounds { message_bytes_max, read_within, .. } = config.connections.bounds();
        // The edge answers a message that is somewhat too long with 513. A longer one is not read.
        let web = websocket::Bounds { bytes_max: 2 * message_bytes_max, within: read_within };
        let status = ListenerStatus {
            transport: transport.to_string(),
            listen: listen.to_string(),
            advertise: listener.advertise.clone(),
            ..ListenerStatus::default()
        };
        tracing::info!(
            target: super::LOG, %transport, %listen, advertise = status.advertise,
            "listening"
        );
        let web = transport.is_websocket().then_some(web);
        Ok(Self { transport, socket, tls, web, waker, status, lines: LogLimiter::default() })
    }

    /// The next client, if one waits.
    pub(super) fn accept(&mut self) -> Option<(SocketAddr, Opening)> {
        match self.socket.as_ref()?.poll_accept(&mut Context::from_waker(&self.waker)) {
            Poll::Pending => None,
            Poll::Ready(Ok((socket, addr))) => {
                self.status.accepted += 1;
                self.waker.wake_by_ref();
                if self.transport == Transport::Sctp {
                    return Some((addr, Box::pin(std::future::ready(Ok(sctp::opened(socket))))));
                }
                let opening = handshake::as_server(socket, self.tls.clone(), self.web);
                Some((addr, Box::pin(opening.map_err(|error| Fault::of_handshake(&error)))))
            }
            Poll::Ready(Err(error)) => {
                self.status.accept_errors += 1;
                if let Some(left_out) = self.lines.admit() {
                    let listen = &self.status.listen;
                    tracing::warn!(
                        target: super::LOG, listen, %error, left_out,
                        "a connection cannot be accepted"
                    );
                }
                // Without a free file the socket stays readable, and would keep the process busy.
                let waker = self.waker.clone();
                tokio::spawn(async move {
                    tokio::time::sleep(PAUSE).await;
                    waker.wake();
                });
                None
            }
        }
    }

    pub(super) fn close(&mut self) {
        self.socket = None;
    }

    pub(super) fn status(&self) -> ListenerStatus {
        let certificate_ends_in_s = self.tls.as_ref().and_then(|tls| tls.ends_in_s());
        let certificate_life_s = self.tls.as_ref().and_then(|tls| tls.life_s());
        ListenerStatus { certificate_ends_in_s, certificate_life_s, ..self.status.clone() }
    }
}
