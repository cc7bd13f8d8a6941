//! What subscriptions keep in their record. All of it crosses to the backup site.

use bytes::Bytes;
use vocab::{CallKey, Instant};

use crate::dialog::leg::Leg;
use crate::message::destination::Destination;

/// A subscription that Rehome serves. It keeps no body, so that it is small whatever it watches.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Subscription {
    pub(crate) leg: Leg,
    /// The `id` parameter of its Event header.
    pub(crate) event_id: String,
    /// `PACKAGE:NAME`; empty if a REFER has made it.
    pub(crate) resource: String,
    pub(crate) resource_key: Option<CallKey>,
    /// The status that the sender of a REFER is to know.
    pub(crate) progress: u16,
    /// A hash of its first request, by which a repetition is known.
    pub(crate) made_by: u64,
    pub(crate) granted_s: u32,
    pub(crate) until: Instant,
    /// After a take-over: when it ends if the old home has granted a refresh that did not cross.
    pub(crate) kept_until: Option<Instant>,
    /// The version that was sent last.
    pub(crate) sent: u64,
    /// The watcher may lack that version.
    pub(crate) is_in_doubt: bool,
    /// The newest version that it has heard of.
    pub(crate) known: u64,
    /// The entity tag of the state that was sent last (RFC 5839).
    pub(crate) entity: u64,
    /// The entity tag of the state that the watcher says it has.
    pub(crate) condition: Option<u64>,
    /// The watcher wants no state until its next refresh.
    pub(crate) is_muted: bool,
    pub(crate) owed: Owed,
    pub(crate) phase: Phase,
    /// NOTIFYs in a row that have failed, and how many in a row had no response at all.
    pub(crate) failures: u8,
    pub(crate) silences: u8,
    pub(crate) has_answered: bool,
    /// The reason that the next NOTIFY ends it with; empty while it lasts.
    pub(crate) ending: String,
    /// The URI of the user who has subscribed, and the fingerprint of the password, if known.
    pub(crate) user: Bytes,
    pub(crate) fingerprint: u32,
    pub(crate) newer: Bytes,
}

/// What the watcher has yet to be sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Owed {
    Nothing,
    /// The state, if it is newer than the one that was sent last.
    Change,
    /// The state in any case.
    State,
    /// The last NOTIFY, without the state.
    End,
}

/// What a subscription waits for.
///
/// ```text
/// Idle ──something is owed──► Reading ──news──► Sending ──response──► Idle
///                                ▲                 └──failure──► Pausing
///                                └──────────────────────────────────┘
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Phase {
    Idle,
    Reading { again_at: Instant, tries: u8 },
    Sending,
    Pausing { until: Instant },
}

impl Subscription {
    pub(crate) fn package(&self) -> &str {
        self.resource.split_once(':').map_or("refer", |(package, _)| package)
    }

    pub(crate) fn wants_news(&self) -> bool {
        matches!(self.phase, Phase::Reading { .. })
    }

    pub(crate) fn expires_at(&self) -> Option<Instant> {
        self.ending.is_empty().then(|| self.kept_until.unwrap_or(self.until))
    }

    /// Seconds until it expires, rounded up.
    pub(crate) fn left_s(&self, now: Instant) -> u128 {
        let until = self.kept_until.filter(|_| self.until <= now).unwrap_or(self.until);
        until.since(now).as_millis().div_ceil(1000)
    }

    pub(crate) fn next_deadline(&self) -> Option<Instant> {
        let again = match self.phase {
            Phase::Reading { again_at: at, .. } | Phase::Pausing { until: at } => Some(at),
            Phase::Idle | Phase::Sending => None,
        };
        again.into_iter().chain(self.expires_at()).min()
    }
}

/// A request of an application outside a call, and the subscription or publication that it makes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Client {
    pub(crate) leg: Leg,
    /// Where requests go while there is no dialog.
    pub(crate) to: Destination,
    /// Method, headers and body of its next request.
    pub(crate) method: String,
    pub(crate) headers: Vec<(Bytes, Bytes)>,
    pub(crate) body: Bytes,
    pub(crate) forwards: u8,
    /// Its Event header.
    pub(crate) event: Bytes,
    /// The interval that it asks for; 0 once it is to end.
    pub(crate) asks_s: u32,
    pub(crate) until: Instant,
    /// When the next request is sent.
    pub(crate) again_at: Option<Instant>,
    /// Timer N: when it ends unless a first NOTIFY has come (RFC 6665 §4.1.2.4).
    pub(crate) notified_by: Option<Instant>,
    /// The entity tag of a publication.
    pub(crate) tag: Bytes,
    /// Count the bodies of a publication: those that it was given, has sent, and has an answer for.
    pub(crate) given: u64,
    pub(crate) sent: u64,
    pub(crate) settled: u64,
    /// The request that ends it was sent.
    pub(crate) has_left: bool,
    pub(crate) newer: Bytes,
}

impl Client {
    pub(crate) fn next_deadline(&self) -> Instant {
        self.again_at.into_iter().chain(self.notified_by).fold(self.until, Instant::min)
    }
}
