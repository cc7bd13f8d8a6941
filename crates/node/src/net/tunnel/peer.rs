//! The encrypted sessions with one balancer or engine.
//!
//! A frame that is not encrypted is never sent to a peer, and never accepted from one.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::time::Duration;

use balancer::{EdgeFrame, FrameClass};
use bytes::Bytes;
use node_base::keyring::accepts;
use vocab::{Instant, TokenSecret};

use super::noise::{
    DATA, FRAME_MAX, HELLO, Half, LOST, PIECE_MAX, Session, Unread, WELCOME, id_of,
};
use super::pieces;

/// The least time between two hellos, two new welcomes, or two `LOST`.
const PACE: Duration = Duration::from_millis(20);
/// A peer that is silent for so long may have restarted, and is asked for a new session.
const SILENT_AFTER: Duration = Duration::from_millis(250);
pub(super) const REKEY_AFTER: Duration = Duration::from_secs(600);
/// Sessions that are still read, for datagrams that a handshake has overtaken.
const SESSIONS_MAX: usize = 4;
/// At [`PACE`], replayed hellos need over a second to push a real one out.
const WELCOMED_MAX: usize = 64;
/// Frames wait for the first session until SIP would repeat them.
pub(super) const HELD_MAX: usize = 256;
const HELD_FOR: Duration = Duration::from_millis(500);

/// Which end this process is.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum End {
    Balancer,
    Engine,
}

/// What all peers of a process share.
pub(super) struct Shared {
    pub(super) end: End,
    pub(super) secret: TokenSecret,
    /// Datagrams that are to be sent.
    pub(super) out: Vec<(SocketAddr, Bytes)>,
    pub(super) counts: Counts,
}

#[derive(Clone, Copy, Default)]
pub(super) struct Counts {
    pub(super) handshakes: u64,
    pub(super) unreadable: u64,
    pub(super) replayed: u64,
    pub(super) plain_refused: u64,
    pub(super) unsent: u64,
    pub(super) incomplete: u64,
}

pub(super) struct Peer {
    address: SocketAddr,
    /// The first one is the newest, and sends.
    sessions: VecDeque<Session>,
    rekey_at: Instant,
    /// The handshake that a balancer has begun.
    begun: Option<Half>,
    /// An engine's sessions in which no data has come yet, each with its welcome. Their hellos may
    /// have been replayed, so they replace nothing.
    welcomed: VecDeque<(Session, Bytes)>,
    held: VecDeque<(Instant, Bytes)>,
    /// When the first ping left after which nothing was heard.
    unanswered_since: Option<Instant>,
    may_ask_at: Instant,
    may_welcome_at: Instant,
}

fn is_paced(now: Instant, next: &mut Instant) -> bool {
    let is_early = now < *next;
    if !is_early {
        *next = now + PACE;
    }
    is_early
}

impl Peer {
    pub(super) fn new(address: SocketAddr) -> Self {
        Self {
            address,
            sessions: VecDeque::new(),
            rekey_at: Instant::NEVER,
            begun: None,
            welcomed: VecDeque::new(),
            held: VecDeque::new(),
            unanswered_since: None,
            may_ask_at: Instant(0),
            may_welcome_at: Instant(0),
        }
    }

    pub(super) fn state(&self) -> &'static str {
        if self.sessions.is_empty() { "waiting" } else { "encrypted" }
    }

    /// Forgets all that rests on a key which `secret` lacks.
    pub(super) fn keep_only(&mut self, secret: &TokenSecret) {
        self.sessions.retain(|session| accepts(secret, &session.key));
        self.welcomed.retain(|(session, _)| accepts(secret, &session.key));
        self.begun.take_if(|half| half.key != *secret.current());
    }

    pub(super) fn send(&mut self, now: Instant, frame: Bytes, shared: &mut Shared) {
        let is_ping = EdgeFrame::class(&frame) == FrameClass::Ping;
        if is_ping {
            self.before_ping(now, shared);
        }
        if let Some(session) = self.sessions.front_mut() {
            // The loopback interface carries long datagrams without fragments.
            let is_remote = !self.address.ip().is_loopback();
            if is_remote && frame.len() > PIECE_MAX && frame.len() <= FRAME_MAX {
                let sealed = pieces::cut(&frame, PIECE_MAX).filter_map(|it| session.seal(&it));
                return shared.out.extend(sealed.map(|datagram| (self.address, datagram)));
            }
            match session.seal(&frame) {
                Some(datagram) => shared.out.push((self.address, datagram)),
                None => shared.counts.unsent += 1,
            }
            return;
        }
        if is_ping {
            self.held.retain(|(_, held)| EdgeFrame::class(held) != FrameClass::Ping);
        }
        if self.held.len() == HELD_MAX {
            self.held.pop_front();
            shared.counts.unsent += 1;
        }
        self.held.push_back((now, frame));
    }

    /// Says hello if a session is needed.
    fn before_ping(&mut self, now: Instant, shared: &mut Shared) {
        let is_current = self.sessions.front().is_some_and(|it| it.key == *shared.secret.current());
        let is_silent = now.since(*self.unanswered_since.get_or_insert(now)) >= SILENT_AFTER;
        if !is_current || is_silent || now >= self.rekey_at {
            self.ask_for_session(now, shared);
        }
    }

    /// Anybody can cause this, so the session in use stays until there is a new one.
    fn ask_for_session(&mut self, now: Instant, shared: &mut Shared) {
        if is_paced(now, &mut self.may_ask_at) {
            return;
        }
        if shared.end == End::Engine {
            return shared.out.push((self.address, Bytes::from_static(&[LOST])));
        }
        self.begun = self.begun.take().or_else(|| Half::begin(*shared.secret.current()));
        shared.out.extend(self.begun.iter().map(|half| (self.address, half.hello.clone())));
    }

    /// Takes a datagram from the peer's address; gives its frame, if it has one that counts.
    pub(super) fn take(
        &mut self,
        now: Instant,
        bytes: Bytes,
        shared: &mut Shared,
    ) -> Option<Bytes> {
        match (bytes.first(), shared.end) {
            (Some(&DATA), _) => return self.take_data(now, &bytes, shared),
            (Some(&HELLO), End::Engine) => self.take_hello(now, &bytes, shared),
            (Some(&WELCOME), End::Balancer) => self.take_welcome(now, &bytes, shared),
            (Some(&LOST), End::Balancer) => self.ask_for_session(now, shared),
            _ => self.refuse_plain(now, &bytes, shared),
        }
        None
    }

    fn take_hello(&mut self, now: Instant, hello: &Bytes, shared: &mut Shared) {
        let Some(half) = shared.secret.accepted().find_map(|key| Half::hear(*key, hello)) else {
            shared.counts.unreadable += 1;
            return;
        };
        let is_it = |session: &Session| Some(session.id) == id_of(hello);
        if let Some((_, welcome)) = self.welcomed.iter().find(|(session, _)| is_it(session)) {
            return shared.out.push((self.address, welcome.clone()));
        }
        if self.sessions.iter().any(is_it) || is_paced(now, &mut self.may_welcome_at) {
            return;
        }
        let Some((session, welcome)) = half.answer() else { return };
        // A balancer of release 0.5 may send a plain ping behind its hello, which must not cause a
        // second handshake.
        self.may_ask_at = now + PACE;
        shared.out.push((self.address, welcome.clone()));
        self.welcomed.push_front((session, welcome));
        self.welcomed.truncate(WELCOMED_MAX);
    }

    fn take_welcome(&mut self, now: Instant, welcome: &[u8], shared: &mut Shared) {
        let Some(half) = self.begun.take_if(|it| id_of(&it.hello) == id_of(welcome)) else {
            return;
        };
        let Some(mut session) = half.finish(welcome) else {
            shared.counts.unreadable += 1;
            return;
        };
        // Empty data lets the engine send in the session before the next ping.
        shared.out.extend(session.seal(&[]).map(|datagram| (self.address, datagram)));
        self.establish(now, session, shared);
    }

    fn take_data(&mut self, now: Instant, data: &[u8], shared: &mut Shared) -> Option<Bytes> {
        let opened = match self.sessions.iter_mut().find(|it| Some(it.id) == id_of(data)) {
            Some(session) => session.open(data),
            None => self.confirm(now, data, shared),
        };
        match opened {
            Ok((nonce, content)) => {
                self.unanswered_since = None;
                let session = self.sessions.iter_mut().find(|it| Some(it.id) == id_of(data))?;
                let frame = session.joiner.take(nonce, content, &mut shared.counts.incomplete);
                return frame.filter(|frame| !frame.is_empty());
            }
            Err(Unread::Replayed) => shared.counts.replayed += 1,
            Err(Unread::Foreign) => {
                shared.counts.unreadable += 1;
                self.ask_for_session(now, shared);
            }
        }
        None
    }

    /// Opens the first data of a session that this engine has welcomed.
    fn confirm(
        &mut self,
        now: Instant,
        data: &[u8],
        shared: &mut Shared,
    ) -> Result<(u64, Bytes), Unread> {
        let at = self.welcomed.iter().position(|(it, _)| Some(it.id) == id_of(data));
        let at = at.ok_or(Unread::Foreign)?;
        let opened = self.welcomed[at].0.open(data)?;
        let (session, _) = self.welcomed.remove(at).ok_or(Unread::Foreign)?;
        self.establish(now, session, shared);
        Ok(opened)
    }

    fn establish(&mut self, now: Instant, session: Session, shared: &mut Shared) {
        if self.sessions.is_empty() {
            tracing::info!(peer = %self.address, "frames are encrypted");
        }
        shared.counts.handshakes += 1;
        self.sessions.push_front(session);
        self.sessions.truncate(SESSIONS_MAX);
        self.rekey_at = now + REKEY_AFTER;
        self.unanswered_since = None;
        self.release(now, shared);
    }

    fn release(&mut self, now: Instant, shared: &mut Shared) {
        for (since, frame) in std::mem::take(&mut self.held) {
            match now.since(since) <= HELD_FOR {
                true => self.send(now, frame, shared),
                false => shared.counts.unsent += 1,
            }
        }
    }

    /// A balancer of release 0.5 without `site.require_encryption` sends plain frames to an engine
    /// on its own machine, until that engine asks for a session.
    fn refuse_plain(&mut self, now: Instant, frame: &[u8], shared: &mut Shared) {
        shared.counts.plain_refused += 1;
        if shared.end == End::Engine && EdgeFrame::class(frame) == FrameClass::Ping {
            self.ask_for_session(now, shared);
        }
    }
}
