//! Session timers (RFC 4028): who refreshes a leg, when, and what happens when nobody does.
//!
//! Each leg has its own timer. Refreshes of a peer are relayed like any request; ours stay on their
//! leg. We ask for a timer everywhere, and refresh ourselves where the peer cannot.

use std::time::Duration;

use sip_message::{HeaderName, Headers, Request, SessionExpires};
use vocab::Instant;

use crate::setting::SessionTimers;

/// §10: "the UAS … SHOULD send a BYE … before the session expires. The minimum of 32 seconds and
/// one third of the session interval is RECOMMENDED."
const BYE_AHEAD_MAX: Duration = Duration::from_secs(32);
/// A peer may name any interval, 136 years included; ours runs no longer than this. **Deviation**
/// from §7.2 and §9 for longer ones: a session that is refreshed less often than daily is ended.
pub(crate) const INTERVAL_MAX: Duration = Duration::from_secs(86_400);
pub(crate) const SUPPORTED: &str = "timer";

/// The session timer of one leg.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SessionTimer {
    pub(crate) interval: Duration,
    pub(crate) refresher: Refresher,
    /// When we refresh; `None` when the peer does, or while a refresh of ours is on its way.
    pub(crate) refresh_at: Option<Instant>,
    /// When the session ends for want of a refresh.
    pub(crate) expire_at: Instant,
}

/// Which side of a leg refreshes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Refresher {
    Us,
    Peer,
}

impl SessionTimer {
    pub(crate) fn start(interval: Duration, refresher: Refresher, now: Instant) -> Self {
        let ahead = BYE_AHEAD_MAX.min(interval / 3);
        let refresh_at = match refresher {
            // §7.2: "It is RECOMMENDED that this refresh be sent once half the session interval has
            // elapsed."
            Refresher::Us => Some(now + interval / 2),
            Refresher::Peer => None,
        };
        Self { interval, refresher, refresh_at, expire_at: now + (interval - ahead) }
    }

    /// A timer is suspended (see `doubt`) by a refresh that is due just when the session expires.
    pub(crate) fn suspend_until(&mut self, at: Instant) {
        (self.refresh_at, self.expire_at) = (Some(at), at);
    }

    pub(crate) fn is_suspended(&self) -> bool {
        self.refresh_at == Some(self.expire_at)
    }

    /// Begins the same interval again.
    pub(crate) fn restart(&mut self, now: Instant) {
        *self = Self::start(self.interval, self.refresher, now);
    }

    /// Whether the present interval began after `at`.
    pub(crate) fn is_newer_than(&self, at: Instant) -> bool {
        !self.is_suspended()
            && self.expire_at > Self::start(self.interval, self.refresher, at).expire_at
    }

    pub(crate) fn next_deadline(&self) -> Option<Instant> {
        Some(self.refresh_at.map_or(self.expire_at, |at| at.min(self.expire_at)))
    }

    /// The timer that a 2xx to our INVITE or UPDATE begins (§7.2).
    pub(crate) fn accepted(headers: &Headers, limits: &SessionTimers, now: Instant) -> Self {
        let ours = limits.session_expires;
        let (interval, refresher) = match headers.session_expires().ok().flatten() {
            Some(expires) => {
                let refresher = match expires.refresher {
                    Some(sip_message::Refresher::Uas) => Refresher::Peer,
                    Some(sip_message::Refresher::Uac) | None => Refresher::Us,
                };
                (limits.bounded(expires.seconds), refresher)
            }
            // §7.2: "If the 2xx response did not contain a Session-Expires header field, there is
            // no session expiration" for the peer. We keep a timer of our own.
            None => (ours, Refresher::Us),
        };
        Self::start(interval.min(INTERVAL_MAX), refresher, now)
    }

    /// The timer that our 2xx to an INVITE or UPDATE begins, which is written into `headers` (§9).
    /// `beyond_s` is an interval of the other leg that this one must not exceed.
    pub(crate) fn granted(
        request: &Request,
        headers: &mut Headers,
        beyond_s: Option<u32>,
        limits: &SessionTimers,
        now: Instant,
    ) -> Self {
        let is_supported = request.headers.has_option_tag(&HeaderName::Supported, SUPPORTED);
        let wanted = request.headers.session_expires().ok().flatten();
        let least_s = request.headers.min_se().ok().flatten().unwrap_or(0);
        let ours_s = seconds(limits.session_expires);
        // "The UAS … MAY reduce its value, but it MUST NOT set it to a value lower than the value
        // indicated by the Min-SE".
        let most_s = beyond_s.map_or(ours_s, |beyond| beyond.min(ours_s));
        let interval_s = wanted.map_or(most_s, |wanted| wanted.seconds.min(most_s)).max(least_s);
        let interval = limits.bounded(interval_s);
        // Table 2: without support for session timers only the UAS can refresh.
        let asked = wanted.and_then(|wanted| wanted.refresher);
        let refresher = match (is_supported, asked) {
            (true, Some(sip_message::Refresher::Uac) | None) => Refresher::Peer,
            (true, Some(sip_message::Refresher::Uas)) | (false, _) => Refresher::Us,
        };
        headers.push(HeaderName::Supported, SUPPORTED);
        let named = match refresher {
            Refresher::Peer => {
                // "If the refresher parameter … is "uac", the UAS MUST place a Require header field
                // into the response with the value timer".
                headers.push(HeaderName::Require, SUPPORTED);
                sip_message::Refresher::Uac
            }
            Refresher::Us => sip_message::Refresher::Uas,
        };
        let value = SessionExpires { seconds: seconds(interval), refresher: Some(named) };
        headers.push(HeaderName::SessionExpires, value.to_string());
        Self::start(interval.min(INTERVAL_MAX), refresher, now)
    }
}

impl SessionTimers {
    /// An interval that a peer named, not shorter than our own minimum.
    fn bounded(&self, interval_s: u32) -> Duration {
        Duration::from_secs(interval_s.into()).max(self.min_se)
    }
}

pub(crate) fn seconds(interval: Duration) -> u32 {
    u32::try_from(interval.as_secs()).unwrap_or(u32::MAX)
}
