//! A client of rtpengine's control protocol, "ng": a cookie, a space and a bencoded dictionary, in
//! a datagram or in the body of a POST.
//!
//! For half a minute, rtpengine answers a cookie that it has seen with the reply that it gave then.
//! So a command can be repeated. Commands queue for a place in the relay's window.
//!
//! Sockets are kept, and each carries one command at a time: a host then says at once that nothing
//! listens, and the tunnel to another host brings only one reply to a socket. A process that is out
//! of file descriptors uses a spare one in turn.

mod json;
mod window;

use std::hash::{BuildHasher, RandomState};
use std::net::SocketAddr;
use std::sync::{Arc, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use std::{fmt, io};

use call::media::order::{BAD_SDP, Party, Task};
use node_clients::failure::Failure;
use serde::Serialize;
use serde_json::Value;
use tokio::io::Interest;
use tokio::net::UdpSocket;
use tokio::sync::{Mutex, OnceCell};
use tokio::time::timeout;

use crate::tap_protocol::socket_to;
use json::Json;
use window::{Priority, Window};

/// What one datagram holds.
pub(crate) const DATAGRAM_MAX: usize = 65_507;
/// How long each copy of a command is waited for, in milliseconds.
const WAITS_MS: [u64; 5] = [100, 200, 400, 600, 700];
/// A command that finds no place in the window for so long counts as unanswered.
const QUEUED_MAX: Duration = Duration::from_secs(2);

/// The control port of one relay.
#[derive(Clone, Debug)]
pub(crate) struct Ng {
    control: SocketAddr,
    spare: Arc<OnceCell<Mutex<UdpSocket>>>,
    /// The sockets on which no reply is outstanding.
    idle: Arc<std::sync::Mutex<Vec<UdpSocket>>>,
    window: Arc<Window>,
}

/// Why a command was not done.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Error {
    /// There was no reply. It may have been done all the same.
    Silent(String),
    /// The relay says why it did not do it.
    Refused(String),
}

impl Ng {
    pub(crate) fn new(control: SocketAddr) -> Self {
        Self {
            control,
            spare: Arc::default(),
            idle: Arc::default(),
            window: Arc::new(Window::new()),
        }
    }

    /// Whether a further command would have to queue.
    pub(crate) fn is_congested(&self) -> bool {
        self.window.is_full()
    }

    fn idle(&self) -> MutexGuard<'_, Vec<UdpSocket>> {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Sends a command of texts, numbers, lists and objects, and repeats it for up to 2 s.
    pub(crate) async fn ask(&self, command: &Value) -> Result<Value, Error> {
        self.send(&encode(&cookie(), command)?).await
    }

    /// The same for a command that is encoded already.
    pub(crate) async fn send(&self, message: &[u8]) -> Result<Value, Error> {
        self.send_with(Priority::Normal, message).await
    }

    /// Like [`Self::ask`], but the command yields to others if its task is a check or an end.
    pub(crate) async fn ask_for(&self, task: &Task, command: &Value) -> Result<Value, Error> {
        let can_wait = matches!(task, Task::Check | Task::Count | Task::Delete);
        let priority = if can_wait { Priority::Low } else { Priority::Normal };
        self.send_with(priority, &encode(&cookie(), command)?).await
    }

    async fn send_with(&self, priority: Priority, message: &[u8]) -> Result<Value, Error> {
        if message.len() > DATAGRAM_MAX {
            return Err(Error::Refused("the command is too long for a datagram".into()));
        }
        let Ok(_place) = timeout(QUEUED_MAX, self.window.enter(priority)).await else {
            return Err(Error::Silent(format!("{}: earlier commands still wait", self.control)));
        };
        let reply = self.exchange(message, WAITS_MS.map(Duration::from_millis)).await;
        decode(&reply.map_err(|error| Error::Silent(format!("{}: {error}", self.control)))?)
    }

    /// Sends `message` once for each of `waits`, until there is a reply. Copies are counted, not
    /// time, so a process that stood still for a while does not take that for the relay's silence.
    /// It passes the queue, so that a busy relay does not seem dead to a probe.
    pub(crate) async fn exchange(
        &self,
        message: &[u8],
        waits: impl IntoIterator<Item = Duration>,
    ) -> io::Result<Vec<u8>> {
        let open_spare = || async { socket_to(self.control).await.map(Mutex::new) };
        let spare = self.spare.get_or_try_init(open_spare).await?;
        let kept = self.idle().pop();
        let opened = match kept {
            Some(socket) => Ok(socket),
            None => socket_to(self.control).await,
        };
        let Ok(socket) = opened else {
            return exchange_on(&*spare.lock().await, message, waits).await.map(|it| it.bytes);
        };
        let sent_at = Instant::now();
        let reply = exchange_on(&socket, message, waits).await;
        match &reply {
            Ok(reply) => {
                self.window.note_round_trip(sent_at, sent_at.elapsed());
                if !reply.was_asked_twice {
                    self.idle().push(socket);
                }
            }
            Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => {
                self.idle().push(socket);
            }
            // The kept sockets may be bound to an address that this machine has lost.
            Err(_) => self.idle().clear(),
        }
        reply.map(|it| it.bytes)
    }
}

struct Reply {
    bytes: Vec<u8>,
    /// A second reply may follow on the same socket.
    was_asked_twice: bool,
}

async fn exchange_on(
    socket: &UdpSocket,
    message: &[u8],
    waits: impl IntoIterator<Item = Duration>,
) -> io::Result<Reply> {
    // Probes reuse their cookie, so a late reply must not pass for this one.
    while socket.try_recv(&mut [0]).is_ok() {}
    let cookie = message.split_inclusive(|byte| *byte == b' ').next().unwrap_or_default();
    for (copy, wait) in waits.into_iter().enumerate() {
        socket.send(message).await?;
        if let Ok(reply) = timeout(wait, reply_to(cookie, socket)).await {
            return Ok(Reply { bytes: reply?, was_asked_twice: copy > 0 });
        }
    }
    Err(io::ErrorKind::TimedOut.into())
}

async fn reply_to(cookie: &[u8], socket: &UdpSocket) -> io::Result<Vec<u8>> {
    loop {
        if socket.ready(Interest::READABLE | Interest::ERROR).await?.is_error() {
            // Without an error to take, this clears the readiness that an earlier one has left.
            let take = || socket.take_error()?.ok_or(io::ErrorKind::WouldBlock.into());
            if let Ok(error) = socket.try_io(Interest::ERROR, take) {
                return Err(error);
            }
        }
        let mut reply = Vec::with_capacity(DATAGRAM_MAX);
        match socket.try_recv_buf(&mut reply) {
            Ok(_) if reply.starts_with(cookie) => return Ok(reply),
            Err(error) if error.kind() != io::ErrorKind::WouldBlock => return Err(error),
            // It may be a late reply to a command that had this port before.
            Ok(_) | Err(_) => {}
        }
    }
}

impl Error {
    /// The fault is in a phone's SDP, not in the relay.
    pub(crate) fn bad_sdp(why: &str) -> Self {
        Self::Refused(format!("{BAD_SDP}{why}"))
    }

    pub(crate) fn is_bad_sdp(&self) -> bool {
        matches!(self, Self::Refused(why) if why.starts_with(BAD_SDP))
    }

    /// Whether the relay lacks the session that the command names.
    pub(crate) fn is_unknown_session(&self) -> bool {
        matches!(self, Self::Refused(why) if why.eq_ignore_ascii_case("unknown call-id"))
    }

    /// Whether the relay has no room for another session.
    pub(crate) fn is_full(&self) -> bool {
        matches!(self, Self::Refused(why) if why.contains("limit") || why.contains("out of ports"))
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Self::Silent(why) | Self::Refused(why)) = self;
        f.write_str(why)
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        match error {
            Error::Silent(why) => Self::Silent(why),
            Error::Refused(why) => Self::Rejected(why),
        }
    }
}

impl From<Failure> for Error {
    fn from(failure: Failure) -> Self {
        match failure {
            Failure::Silent(why) => Self::Silent(why),
            Failure::Rejected(why) => Self::Refused(why),
        }
    }
}

/// What a relay calls a party of a session.
pub(crate) fn tag(party: Party) -> &'static str {
    match party {
        Party::A => "a",
        Party::B => "b",
    }
}

/// A cookie that no process has used.
pub(crate) fn cookie() -> String {
    format!("{:016x}", RandomState::new().hash_one(()))
}

pub(crate) fn encode(cookie: &str, command: &impl Serialize) -> Result<Vec<u8>, Error> {
    let body = serde_bencode::to_bytes(command).map_err(|why| Error::Refused(why.to_string()))?;
    Ok([cookie.as_bytes(), b" ", &body].concat())
}

pub(crate) fn decode(message: &[u8]) -> Result<Value, Error> {
    let body = message.splitn(2, |byte| *byte == b' ').nth(1).unwrap_or_default();
    let reply = serde_bencode::from_bytes(body).map_or(Value::Null, |Json(reply)| reply);
    match reply["result"].as_str() {
        Some("ok" | "pong") => Ok(reply),
        Some(result) => Err(match reply["error-reason"].as_str().unwrap_or(result) {
            why @ ("Failed to parse SDP" | "Incomplete SDP specification") => Error::bad_sdp(why),
            why => Error::Refused(why.into()),
        }),
        None => Err(Error::Silent("what answers there is no rtpengine".into())),
    }
}

#[cfg(test)]
mod tests;
