//! The tap's UDP socket, which receives both the requests of engines and the relay's log of DTMF
//! keys.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use call::media::order::Task;
use node_base::keyring::Keyring;
use node_base::log::limiter::LogLimiter;
use node_clients::failure::Failure;
use node_config::sections::tap::Tap;
use tokio::net::UdpSocket;
use tokio::time::{Instant, interval, timeout};

use super::orders::Orders;
use super::task::{Outcome, lock};
use super::{counters, rtp};
use crate::tap_protocol::datagram::{self, BYTES_MAX, HOLD, Pulse, Reply, Request};

/// Orders that are worked on. Those that wait for keys may take half of the places.
const ORDERS_MAX: usize = 16_384;
const PRUNE_EVERY: Duration = Duration::from_secs(1);

pub(super) struct Server {
    socket: UdpSocket,
    secret: Keyring,
    /// The relay's address, and this machine's own, from which a relay on it sends.
    keys_from: [IpAddr; 2],
    orders: Orders,
    held: Mutex<BTreeSet<u64>>,
    life: u64,
    cores: Option<u64>,
    began: Instant,
    stranger_log: LogLimiter,
}

impl Server {
    pub(super) fn new(socket: UdpSocket, secret: Keyring, tap: &Tap, orders: Orders) -> Self {
        let is_beside_relay = tap.relay.ip().is_loopback() || tap.relay.ip() == tap.listen.ip();
        Self {
            socket,
            secret,
            keys_from: [tap.relay.ip(), tap.listen.ip()],
            orders,
            held: Mutex::default(),
            life: rtp::random(),
            cores: is_beside_relay.then(|| node_base::usage::Machine::read().cores),
            began: Instant::now(),
            stranger_log: LogLimiter::default(),
        }
    }

    pub(super) async fn run(self) {
        let server = Arc::new(self);
        let mut area = vec![0; BYTES_MAX];
        let mut prune = interval(PRUNE_EVERY);
        loop {
            tokio::select! {
                received = server.socket.recv_from(&mut area) => {
                    if let Ok((read, from)) = received {
                        server.take(&area[..read], from).await;
                    }
                }
                _ = prune.tick() => server.orders.prune(),
            }
        }
    }

    async fn take(self: &Arc<Self>, bytes: &[u8], from: SocketAddr) {
        let source = from.ip().to_canonical();
        let is_relay = source.is_loopback() || self.keys_from.contains(&source);
        match datagram::open(&self.secret.get(), bytes) {
            Some((id, Request::Order(order))) => {
                let waits = matches!(order.task, Task::Digits { .. });
                let server = self.clone();
                self.begin(id, from, waits, async move { server.orders.carry(order).await });
            }
            Some((id, Request::Play(prompt))) => {
                if let Some(shelf) = &self.orders.shelf {
                    self.begin(id, from, false, shelf.clone().play(prompt));
                }
            }
            Some((id, Request::Ping)) => {
                let (life, uptime_s) = (self.life, self.began.elapsed().as_secs());
                let (mixers, news) = (self.orders.mixers.living(), self.orders.streams.news());
                let keeps_prompts = self.orders.shelf.is_some();
                let pulse =
                    Pulse { life, uptime_s, mixers, news, keeps_prompts, cores: self.cores };
                self.reply(id, Reply::Pulse(pulse), from).await;
            }
            None if is_relay && self.orders.keys.note(Instant::now(), bytes).is_some() => {}
            None => {
                counters::STRANGERS.count();
                if let Some(left_out) = self.stranger_log.admit() {
                    tracing::debug!(%from, "a stranger has sent to the tap");
                    tracing::warn!(
                        from = node_base::log::redaction::address(from),
                        left_out,
                        "the tap drops a datagram: it is neither signed with `site.secret`, nor a \
                         key from the address of `tap.relay`"
                    );
                }
            }
        }
    }

    fn begin(
        self: &Arc<Self>,
        id: u64,
        from: SocketAddr,
        waits: bool,
        work: impl Future<Output = Outcome> + Send + 'static,
    ) {
        let mut held = lock(&self.held);
        if held.len() >= if waits { ORDERS_MAX / 2 } else { ORDERS_MAX } {
            return counters::ORDERS_DROPPED.count();
        }
        if !held.insert(id) {
            return;
        }
        let server = self.clone();
        tokio::spawn(async move {
            let reply = match timeout(HOLD, work).await {
                Ok(Ok(done)) => Reply::Done(done),
                Ok(Err(Failure::Rejected(why))) => Reply::Rejected(why),
                Ok(Err(Failure::Silent(why))) => Reply::Failed(why),
                Err(_) => Reply::NotYet,
            };
            server.reply(id, reply, from).await;
            lock(&server.held).remove(&id);
        });
    }

    async fn reply(&self, id: u64, reply: Reply, to: SocketAddr) {
        // Whoever gets no reply asks again.
        drop(self.socket.send_to(&datagram::seal(&self.secret.get(), id, &reply), to).await);
    }
}
