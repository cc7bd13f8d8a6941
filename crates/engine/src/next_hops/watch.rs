//! Watches one address of a next hop with an OPTIONS at regular intervals (RFC 3261 §11).
//!
//! ```text
//! Unknown ──any answer──► Alive | Unwilling (503) ──two missed, or refused──► Silent
//!                             ▲─────────────────────any answer─────────────────┘
//! ```
//! The branch is a token that names the engine, so that a balancer in front of it hands the answer
//! to that engine. The first OPTIONS without an answer is repeated once, because UDP may lose it.

use std::time::Duration;

use bytes::Bytes;
use call::TransportAddress;
use vocab::token::TOKEN_CHARS;
use vocab::{CallKey, Instant, Token, TokenKind};

use super::{Asker, News};

/// An OPTIONS is sent again after this: T1 of RFC 3261.
const AGAIN_AFTER: Duration = Duration::from_millis(500);
/// Unanswered ones in a row that make a next hop silent.
const MISSED_MAX: u32 = 2;
/// What a branch of ours follows in a message.
const BRANCH: &[u8] = b"branch=";
/// RFC 3261 §8.1.1.7: the magic cookie of a branch.
const COOKIE: &str = "z9hG4bK";
/// The top Via stands within this much of an answer.
const VIA_WITHIN: usize = 512;

/// How a next hop is judged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    /// It has not been asked for long enough; it is tried like those that live.
    Unknown,
    /// It answers.
    Alive,
    /// It answers 503: it is tried when no other one lives.
    Unwilling,
    /// It does not answer, or nobody listens there: it is tried last.
    Silent,
}

/// One address that is asked.
#[derive(Debug)]
pub(super) struct Watch {
    label: String,
    every: Duration,
    /// A group of the operator has the address, which each OPTIONS tells the edge.
    pub(super) is_of_operator: bool,
    standing: Standing,
    since: Instant,
    /// The last OPTIONS.
    asked: Option<Asked>,
    is_answered: bool,
    /// The branch of the one before it, whose answer may be late.
    before: Bytes,
    missed: u32,
    wake_at: Instant,
    /// When the next OPTIONS goes.
    next_at: Instant,
}

#[derive(Debug)]
struct Asked {
    branch: Bytes,
    bytes: Bytes,
}

impl Watch {
    pub(super) fn new(now: Instant, label: String, every: Duration) -> Self {
        Self {
            label,
            every,
            is_of_operator: false,
            standing: Standing::Unknown,
            since: now,
            asked: None,
            is_answered: false,
            before: Bytes::new(),
            missed: 0,
            wake_at: now,
            next_at: now,
        }
    }

    pub(super) fn standing(&self) -> Standing {
        self.standing
    }

    pub(super) fn since(&self) -> Instant {
        self.since
    }

    pub(super) fn wake_at(&self) -> Instant {
        self.wake_at
    }

    pub(super) fn news(&self, address: TransportAddress) -> News {
        News { hop: self.label.clone(), address, standing: self.standing }
    }

    /// The OPTIONS that is to be sent now. `number` counts those of this engine.
    pub(super) fn wake(&mut self, now: Instant, asker: &Asker, number: &mut u64) -> Option<Bytes> {
        if now < self.wake_at {
            return None;
        }
        if now < self.next_at {
            self.wake_at = self.next_at;
            return self
                .asked
                .as_ref()
                .filter(|_| !self.is_answered)
                .map(|asked| asked.bytes.clone());
        }
        if let Some(last) = self.asked.take() {
            self.before = last.branch;
            self.missed += u32::from(!self.is_answered);
            if self.missed >= MISSED_MAX {
                self.judge(now, Standing::Silent);
            }
        }
        *number += 1;
        let ordinal = if self.is_of_operator { Token::OPERATORS_HOP } else { 0 };
        let asked = options(asker, *number, &self.label, ordinal, self.every);
        let bytes = asked.bytes.clone();
        (self.asked, self.is_answered) = (Some(asked), false);
        self.next_at = now + self.every;
        self.wake_at = self.next_at.min(now + AGAIN_AFTER);
        Some(bytes)
    }

    pub(super) fn set_every(&mut self, now: Instant, every: Duration) {
        self.every = every;
        self.next_at = self.next_at.min(now + every);
        self.wake_at = self.wake_at.min(self.next_at);
    }

    /// The branches of the last two OPTIONS.
    pub(super) fn branches(&self) -> impl Iterator<Item = &Bytes> {
        let last = self.asked.iter().map(|asked| &asked.branch);
        last.chain([&self.before]).filter(|branch| !branch.is_empty())
    }

    /// Whether an answer with this branch is one to the last two OPTIONS.
    pub(super) fn has_asked(&self, branch: &[u8]) -> bool {
        self.branches().any(|own| own == branch)
    }

    /// An answer came.
    pub(super) fn answered(&mut self, now: Instant, status: u16) {
        self.is_answered = true;
        self.missed = 0;
        self.wake_at = self.next_at;
        self.judge(now, if status == 503 { Standing::Unwilling } else { Standing::Alive });
    }

    /// Nobody listens there.
    pub(super) fn refused(&mut self, now: Instant) {
        self.missed = MISSED_MAX;
        self.judge(now, Standing::Silent);
    }

    fn judge(&mut self, now: Instant, standing: Standing) {
        if self.standing != standing {
            (self.standing, self.since) = (standing, now);
        }
    }
}

/// The `number`th OPTIONS of this engine, to `label`. The token's salt tells the edge the pace of
/// these pings, which bounds its own probes.
fn options(asker: &Asker, number: u64, label: &str, ordinal: u16, every: Duration) -> Asked {
    let Asker { secret, site, engine, edge } = asker;
    let mut key = [0; 16];
    key[..8].copy_from_slice(&engine.0.to_be_bytes());
    key[8..].copy_from_slice(&number.to_be_bytes());
    let salt = u16::try_from(every.as_secs()).unwrap_or(u16::MAX).into();
    let token = Token { key: CallKey(key), site: *site, kind: TokenKind::Probe, salt, ordinal };
    let branch = format!("{COOKIE}{}", secret.mint(&token));
    let derived = |what: &[u8]| format!("{:016x}", secret.authenticate(&[b"watch", what, &key]));
    let (tag, call_id) = (derived(b"tag"), derived(b"call"));
    let host = label.split(';').next().unwrap_or(label);
    let text = format!(
        "OPTIONS sip:{label} SIP/2.0\r\n\
         Via: SIP/2.0/UDP {edge};rport;branch={branch}\r\n\
         Max-Forwards: 70\r\n\
         From: <sip:{edge}>;tag={tag}\r\n\
         To: <sip:{host}>\r\n\
         Call-ID: {call_id}\r\n\
         CSeq: 1 OPTIONS\r\n\
         Contact: <sip:{edge}>\r\n\
         Accept: application/sdp\r\n\
         Content-Length: 0\r\n\r\n"
    );
    Asked { branch: branch.into(), bytes: text.into() }
}

/// The branch and the status of a response whose branch could be one of [`options`].
pub(super) fn answer(datagram: &[u8]) -> Option<(&[u8], u16)> {
    let status = datagram.strip_prefix(b"SIP/2.0 ")?.get(..3)?;
    let status = std::str::from_utf8(status).ok()?.parse().ok()?;
    let head = &datagram[..datagram.len().min(VIA_WITHIN)];
    let at = head.windows(BRANCH.len()).position(|window| window == BRANCH)? + BRANCH.len();
    let branch = datagram.get(at..at + COOKIE.len() + TOKEN_CHARS)?;
    Some((branch, status))
}
