//! Sends a copy of each SIP message of an engine to a collector such as Homer, as HEP version 3
//! over UDP.
//!
//! The owner only puts a message on a bounded queue. A thread looks up the collector, encodes and
//! sends, so that neither a slow network nor the DNS delays a call. What finds no room is counted
//! and dropped. Deliberately absent: HEP over TCP and TLS, and reports about sound.

mod conversations;
mod hep;

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, ToSocketAddrs, UdpSocket};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU64, AtomicUsize};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::time::{Duration, Instant, SystemTime};

use bytes::Bytes;
use node_base::log::limiter::LogLimiter;
use node_config::Config;
use node_config::sections::capture::Capture as Section;
use vocab::{Epoch, Peer};

use conversations::Conversations;
use hep::{Captured, Sender};

/// Messages that wait for the thread, and their bytes.
const WAITING_MAX: usize = 8_192;
const WAITING_BYTES_MAX: usize = 8 << 20;
/// The thread rests for this long when nothing waits. To wake it for each message would cost the
/// owner a system call.
const REST_FOR: Duration = Duration::from_millis(10);
/// A message waits so long for the event that names its conversation. That event leaves the engine
/// only when the step is stored.
const EVENT_WITHIN: Duration = Duration::from_millis(50);
/// The collector's name is looked up again after this long.
const LOOK_UP_EVERY: Duration = Duration::from_secs(30);
/// The same, when it was not found.
const TRY_AGAIN_AFTER: Duration = Duration::from_secs(2);

#[derive(Debug, Default)]
struct Counts {
    sent: AtomicU64,
    dropped: AtomicU64,
    failed: AtomicU64,
    waiting_bytes: AtomicUsize,
}

/// The owner's end. The thread ends with it.
pub(crate) struct Capture {
    queue: SyncSender<Captured>,
    events: SyncSender<(call::Events, Epoch)>,
    counts: Arc<Counts>,
}

/// The thread's end.
struct Waiting {
    messages: Receiver<Captured>,
    events: Receiver<(call::Events, Epoch)>,
}

impl Capture {
    /// `None` without `[capture]`.
    pub(crate) fn start(config: &Config) -> io::Result<Option<Self>> {
        let (Some(section), Some(sip)) = (config.capture.clone(), &config.sip) else {
            return Ok(None);
        };
        // Phones know Rehome by the advertised address, also behind a balancer.
        let unknown = SocketAddr::from((Ipv4Addr::UNSPECIFIED, 5060));
        let sender = Sender {
            ours: sip.advertise.parse().ok().or(sip.listen).unwrap_or(unknown),
            id: section.id.unwrap_or(config.site.id.into()),
            password: section.password.as_ref().map(|password| password.0.clone()),
        };
        let (capture, waiting) = Self::new();
        let counts = capture.counts.clone();
        let thread = std::thread::Builder::new().name("capture".into());
        thread.spawn(move || send_all(&waiting, &counts, &section, &sender))?;
        Ok(Some(capture))
    }

    fn new() -> (Self, Waiting) {
        let (queue, messages) = sync_channel(WAITING_MAX);
        let (events, told) = sync_channel(WAITING_MAX);
        (Self { queue, events, counts: Arc::default() }, Waiting { messages, events: told })
    }

    /// A step has had these events. If they find no room, their legs go without a correlation id.
    pub(crate) fn learn(&self, events: &call::Events, epoch: Epoch) {
        drop(self.events.try_send((events.clone(), epoch)));
    }

    /// A message has come from `peer`.
    pub(crate) fn came(&self, peer: Peer, bytes: &Bytes) {
        self.note(peer, true, bytes);
    }

    /// A message leaves for `peer`.
    pub(crate) fn leaves(&self, peer: Peer, bytes: &Bytes) {
        self.note(peer, false, bytes);
    }

    fn note(&self, peer: Peer, is_inbound: bool, bytes: &Bytes) {
        let Counts { dropped, waiting_bytes, .. } = &*self.counts;
        let captured = Captured { at: SystemTime::now(), peer, is_inbound, bytes: bytes.clone() };
        let is_full = waiting_bytes.fetch_add(bytes.len(), Relaxed) >= WAITING_BYTES_MAX;
        if is_full || self.queue.try_send(captured).is_err() {
            waiting_bytes.fetch_sub(bytes.len(), Relaxed);
            dropped.fetch_add(1, Relaxed);
        }
    }

    pub(crate) fn count(&self, counters: &mut BTreeMap<String, u64>) {
        let Counts { sent, dropped, failed, .. } = &*self.counts;
        for (name, count) in [("sent", sent), ("dropped", dropped), ("failed", failed)] {
            counters.insert(format!("capture_{name}"), count.load(Relaxed));
        }
    }
}

/// The thread.
fn send_all(waiting: &Waiting, counts: &Counts, section: &Section, sender: &Sender) {
    let (mut socket, mut look_up_at) = (None, Instant::now());
    let (mut datagram, lines) = (Vec::new(), LogLimiter::default());
    let mut conversations = Conversations::default();
    while let Ok(first) = waiting.messages.recv() {
        for captured in std::iter::once(first).chain(waiting.messages.try_iter()) {
            counts.waiting_bytes.fetch_sub(captured.bytes.len(), Relaxed);
            if is_skipped(&captured.bytes, &section.skip_methods) {
                continue;
            }
            if look_up_at <= Instant::now() {
                // The address that was found last is better than none.
                socket = connect(&section.to).ok().or(socket);
                let after = if socket.is_some() { LOOK_UP_EVERY } else { TRY_AGAIN_AFTER };
                look_up_at = Instant::now() + after;
            }
            let age = captured.at.elapsed().unwrap_or(EVENT_WITHIN);
            if age < EVENT_WITHIN {
                std::thread::sleep(EVENT_WITHIN - age + REST_FOR);
            }
            for (events, epoch) in waiting.events.try_iter() {
                for event in host::events::read(&events, epoch) {
                    conversations.learn(event);
                }
            }
            let conversation = conversations.of(&captured.bytes);
            let sent = match (&socket, sender.encode(&captured, conversation, &mut datagram)) {
                (Some(socket), true) => socket.send(&datagram).map_err(|error| error.to_string()),
                (Some(_), false) => Err("the message is too long for a datagram".into()),
                (None, _) => Err("no address of it was found that can be reached".into()),
            };
            let count = if sent.is_ok() { &counts.sent } else { &counts.failed };
            count.fetch_add(1, Relaxed);
            if let Err(why) = sent
                && let Some(left_out) = lines.admit()
            {
                tracing::warn!(to = section.to, why, left_out, "a message was not captured");
            }
        }
        std::thread::sleep(REST_FOR);
    }
}

/// A socket for the first address of `to` that has a route.
fn connect(to: &str) -> io::Result<UdpSocket> {
    let connected = to.to_socket_addrs()?.find_map(|address| {
        let any: IpAddr = match address {
            SocketAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
            SocketAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
        };
        UdpSocket::bind((any, 0)).ok().filter(|socket| socket.connect(address).is_ok())
    });
    connected.ok_or_else(|| io::ErrorKind::HostUnreachable.into())
}

/// Keep-alives are no messages. Of the others, CSeq names the method in responses, too.
fn is_skipped(message: &[u8], methods: &[String]) -> bool {
    let message = message.trim_ascii_start();
    if message.is_empty() || methods.is_empty() {
        return message.is_empty();
    }
    let lines = message.split(|byte| *byte == b'\n').map(<[u8]>::trim_ascii_end);
    let is_cseq = |line: &&[u8]| line.get(..4).is_some_and(|it| it.eq_ignore_ascii_case(b"CSeq"));
    let cseq = lines.take_while(|line| !line.is_empty()).find(is_cseq).unwrap_or_default();
    let method = cseq.rsplit(u8::is_ascii_whitespace).next().unwrap_or_default();
    methods.iter().any(|skipped| method.eq_ignore_ascii_case(skipped.as_bytes()))
}

#[cfg(test)]
mod tests;
