//! What the admission stage is told about a request, and its verdict on the request.

use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use interface::identity::Identity;
use sip_message::{HeaderName, Headers, StatusCode};
use vocab::{Instant, Label};

use crate::user::{Bounds, Name};

/// How and when a request came.
#[derive(Clone, Copy, Debug)]
pub struct Arrived {
    /// The present.
    pub now: Instant,
    /// The present, in seconds since 1970.
    pub wall_s: u64,
    /// When it was judged first.
    pub since: Instant,
    /// Who sent it, as the edge saw it.
    pub source: SocketAddr,
    /// It came over TLS.
    pub is_secure: bool,
    /// Equal for repetitions of a request, and not to be foreseen by its sender.
    pub id: u64,
    /// It replaces or joins a dialog of ours, and goes to that phone whatever its URI says.
    pub is_for_a_dialog: bool,
}

/// A request that passes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Admitted {
    /// Who sent it.
    pub identity: Identity,
    /// The bounds of its user, or else of its peer.
    pub bounds: Bounds,
    /// Each of these must have room for its call.
    pub quotas: Vec<Quota>,
    /// The P-Asserted-Identity of a user, if it has a number.
    pub asserted: Option<String>,
}

/// The bounds on the calls that have one label.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Quota {
    /// What the calls are counted by.
    pub label: Label,
    /// How many there may be.
    pub bounds: Bounds,
    /// The answer to a caller who can get past the bounds by logging in.
    pub(crate) challenge: Option<Refusal>,
}

/// Why a request does not pass.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Stop {
    /// It gets this answer, and nothing is kept of it.
    Refused(Refusal),
    /// It is to be judged again when this question is answered, or else at this moment.
    Waits(Question, Instant),
}

/// What the stage needs to know.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Question {
    /// Whether there is such a user: [`Admission::is`](crate::Admission::is).
    WhoIs(Name),
    /// From where the user's phones have registered: [`Admission::is_at`](crate::Admission::is_at).
    WhereIs(Name),
}

/// A final answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    /// Its status.
    pub status: StatusCode,
    /// Its reason phrase.
    pub reason: Bytes,
    /// Its headers besides those of every response.
    pub headers: Headers,
}

impl Refusal {
    /// An answer without headers of its own.
    #[must_use]
    pub fn new(status: StatusCode, reason: &'static str) -> Self {
        Self { status, reason: reason.into(), headers: Headers::default() }
    }

    pub(crate) fn retry_after(mut self, time: Duration) -> Self {
        self.headers.push(HeaderName::RetryAfter, time.as_millis().div_ceil(1000).to_string());
        self
    }
}

impl From<Refusal> for Stop {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(refusal)
    }
}

pub(crate) fn forbidden(reason: &'static str) -> Stop {
    Refusal::new(StatusCode::FORBIDDEN, reason).into()
}
