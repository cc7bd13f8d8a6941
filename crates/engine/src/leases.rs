//! Keeps the engine out of the replicated calls that its site has no lease on (decision 79).
//!
//! A message that is held back is dropped without a receipt, so its sender or the edge repeats it.
//! A timer that is held back stays due, and the replica hands its call out again. Three kinds of
//! message are kept, and are admitted again when the lease returns:
//!
//! - An ACK on UDP is kept, because baresip does not send it again.
//! - A CANCEL is completed and also kept, because the other site may be ringing the callee again.
//! - A 2xx to an emergency call is kept if it comes in the first 1.5 s without the lease. The edge
//!   gets a receipt, and stops repeating it. So a later copy comes from the callee, and shows that
//!   no other site has acknowledged the 2xx. That copy is processed without the lease.

use std::time::Duration;

use call::{Heard, WithoutLease};
use sip_message::{Method, StatusCode};
use tier_protocol::Cause;
use vocab::{CallKey, Instant, Stamp};

use crate::arrival::{Arrival, Kind};
use crate::cache::Cached;
use crate::engine::Engine;
use crate::held::Grant;
use crate::receipt;
use crate::step::{self, Start};
use crate::turn::Turn;

/// After a lapse of this length, the other site has answered each request that it has a copy of.
const REPLACED_AFTER: Duration = Duration::from_millis(1_500);
/// A 2xx or its ACK is of no use after this time, in which the 2xx is given up (RFC 3261
/// §13.3.1.4). A CANCEL is of use for as long as the callee rings.
const ANSWER_KEPT_FOR: Duration = Duration::from_secs(32);
/// So many messages wait for a lease. Any further one is dropped.
const KEPT_MAX: usize = 4_096;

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
            for (key, arrival) in std::mem::take(&mut self.kept_for_lease) {
                if is_cancel(&arrival) || now.since(arrival.came_at) < ANSWER_KEPT_FOR {
                    self.admit(now, key, arrival);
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
        let awaits_answer = allowed == WithoutLease::AnswerOrEnd && !is_takeover;
        let is_early = lost_since.is_some_and(|since| now.since(since) < REPLACED_AFTER);
        let passes = |arrival: &Arrival| {
            let is_of_answer = arrival.kind == Kind::Answer && !is_early || arrival.is_reply();
            awaits_answer && is_of_answer || !is_takeover && ends_call(arrival)
        };
        let held: Vec<Arrival> = turn.arrivals.extract_if(.., |it| !passes(it)).collect();
        self.stats.dropped_homeless += held.len() as u64;
        self.turn_away(&held, &Heard::NotNow);
        if lost_since.is_some() && !is_early {
            // A timeout would end the call (RFC 3261 §12.2.1.2). After a 491 the party tries again,
            // by when the other site has told it of the other edge.
            for arrival in held.iter().filter(|arrival| changes_session(arrival)) {
                self.refuse(arrival, StatusCode::REQUEST_PENDING);
            }
        }
        for mut arrival in held {
            if awaits_answer && arrival.kind == Kind::Answer {
                self.tier.out.extend(receipt::all(std::slice::from_ref(&arrival)));
                arrival.mark = None;
                self.keep_for_lease(key, arrival);
            } else if arrival.kind == Kind::Ack && arrival.mark.is_none() {
                self.keep_for_lease(key, arrival);
            }
        }
        for cancel in turn.arrivals.iter().filter(|arrival| is_cancel(arrival)) {
            self.keep_for_lease(key, cancel.clone());
        }
        turn.inquiry = None;
        // The effects that are resumed were decided under the lease, and an unlock would lose them.
        if turn.arrivals.is_empty() && !(grant.resume && start.is_active()) {
            self.unlock(key, grant.token);
            return None;
        }
        Some(Grant { cause: Cause::Asked { turn: turn.number }, ..grant })
    }

    fn keep_for_lease(&mut self, key: CallKey, arrival: Arrival) {
        if self.kept_for_lease.len() < KEPT_MAX {
            self.kept_for_lease.push((key, arrival));
        }
    }
}

fn is_cancel(arrival: &Arrival) -> bool {
    arrival.request().is_some_and(|it| it.method == Method::Cancel)
}

fn ends_call(arrival: &Arrival) -> bool {
    arrival.request().is_some_and(|it| matches!(it.method, Method::Bye | Method::Cancel))
}

fn changes_session(arrival: &Arrival) -> bool {
    arrival.kind == Kind::Request
        && arrival.request().is_some_and(|it| matches!(it.method, Method::Invite | Method::Update))
}
