//! Keeps the engine out of the replicated calls that its site has no lease on (decision 79).
//!
//! A message that is held back is dropped without a receipt, so its sender or the edge repeats it.
//! Only an ACK on UDP is kept, because baresip does not send it again. A timer that is held back
//! stays due, and the replica hands its call out again.

use std::time::Duration;

use call::{Heard, WithoutLease};
use sip_message::{Method, StatusCode};
use tier_protocol::Cause;
use vocab::{CallKey, Instant, Stamp};

use crate::arrival::{Arrival, Kind};
use crate::cache::Cached;
use crate::engine::Engine;
use crate::held::Grant;
use crate::step::{self, Start};
use crate::turn::Turn;

/// After a lapse of this length, the other site has answered each request that it has a copy of.
const REPLACED_AFTER: Duration = Duration::from_millis(1_500);
/// An ACK is of no use after this time, in which its 2xx is given up (RFC 3261 §13.3.1.4).
const ACK_KEPT_FOR: Duration = Duration::from_secs(32);
/// So many ACKs wait for a lease. Any further one is dropped.
const ACKS_MAX: usize = 4_096;

/// In which replicated calls a site may act.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Leases {
    /// It may act in the calls that live here.
    pub own: bool,
    /// It may wake its copies of the calls of a silent site.
    pub copies: bool,
    /// It has had the first of these, and has lost it. So the other site may serve in its place.
    pub is_lost: bool,
    /// The other site runs, so it may have calls that it began without a lease.
    pub is_peer_running: bool,
}

impl Leases {
    /// The leases of a site that needs none.
    pub const ALL: Self = Self { own: true, copies: true, is_lost: false, is_peer_running: false };
}

impl Engine {
    pub(crate) fn note_leases(&mut self, now: Instant, leases: Leases) {
        self.leases = leases;
        let since = &mut self.config.setting.lease_lost_since;
        *since = leases.is_lost.then(|| since.unwrap_or(now));
        if leases.own {
            for (key, ack) in std::mem::take(&mut self.acks_without_lease) {
                if now.since(ack.came_at) < ACK_KEPT_FOR {
                    self.admit(now, key, ack);
                }
            }
        }
    }

    /// A site without a lease needs the replica's header, which says whether a call has crossed.
    pub(crate) fn take_cached(&mut self, key: CallKey, stamp: Stamp) -> Option<Cached> {
        let cached = self.cache.take(key, stamp);
        if self.leases.own { cached } else { None }
    }

    /// Takes out of a turn what needs a lease that the site lacks. Returns the grant with which the
    /// rest is to be stepped, or `None` if nothing is left and the lock has been released.
    pub(crate) fn apply_lease(
        &mut self,
        now: Instant,
        key: CallKey,
        turn: &mut Turn,
        grant: Grant,
        start: Start<'_>,
    ) -> Option<Grant> {
        if self.leases.own && !matches!(start, Start::Wake(_)) {
            return Some(grant);
        }
        let Some(header) = start.header() else { return Some(grant) };
        let home = header.home();
        // A site that answers hands a call over, or yields it to the higher epoch.
        let is_takeover = home != self.config.here && !self.sites.is_alive(home);
        let has_lease = self.leases.own && (self.leases.copies || !is_takeover);
        if has_lease || !self.sites.may_have_copy(header) || header.is_restored() {
            return Some(grant);
        }
        let lost_since = self.config.setting.lease_lost_since;
        let allowed = step::without_lease(key, start, now, lost_since);
        if allowed == WithoutLease::Everything {
            return Some(grant);
        }
        let passes = |arrival: &Arrival| {
            let is_answer = allowed == WithoutLease::AnswerOrEnd && is_of_answer(arrival);
            !is_takeover && (is_answer || ends_call(arrival))
        };
        let held: Vec<Arrival> = turn.arrivals.extract_if(.., |it| !passes(it)).collect();
        self.stats.dropped_homeless += held.len() as u64;
        self.turn_away(&held, &Heard::NotNow);
        if lost_since.is_some_and(|since| now.since(since) >= REPLACED_AFTER) {
            // A timeout would end the call (RFC 3261 §12.2.1.2). After a 491 the party tries again,
            // by when the other site has told it of the other edge.
            for arrival in held.iter().filter(|arrival| changes_session(arrival)) {
                self.refuse(arrival, StatusCode::REQUEST_PENDING);
            }
        }
        // The edge repeats an ACK that has a mark.
        let acks = held.into_iter().filter(|it| it.kind == Kind::Ack && it.mark.is_none());
        let room = ACKS_MAX - self.acks_without_lease.len();
        self.acks_without_lease.extend(acks.take(room).map(|ack| (key, ack)));
        turn.inquiry = None;
        // The effects that are resumed were decided under the lease, and an unlock would lose them.
        if turn.arrivals.is_empty() && !(grant.resume && start.is_active()) {
            self.unlock(key, grant.token);
            return None;
        }
        Some(Grant { cause: Cause::Asked { turn: turn.number }, ..grant })
    }
}

fn ends_call(arrival: &Arrival) -> bool {
    arrival.request().is_some_and(|it| matches!(it.method, Method::Bye | Method::Cancel))
}

fn changes_session(arrival: &Arrival) -> bool {
    arrival.kind == Kind::Request
        && arrival.request().is_some_and(|it| matches!(it.method, Method::Invite | Method::Update))
}

fn is_of_answer(arrival: &Arrival) -> bool {
    arrival.kind == Kind::Answer || arrival.is_reply()
}
