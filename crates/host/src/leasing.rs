//! Drives the site's part of the lease from the pings of its edges (decision 79).
//!
//! The edges' fences say which site should run the calls, and the lease follows them: a fenced site
//! gives its lease up, and gets it back when the fence is lifted. But a site that hears of no fence
//! loses its lease all the same, and its backup site wakes no call before that.

use std::time::Duration;

use balancer::{LeaseMail, LeaseReport};
use engine::Leases;
use lease::{Holder, Input, Site, Timing};
use vocab::{EngineId, Instant, SiteId};

use crate::LOG;
use crate::edges::Edges;

/// An edge that reaches an engine again has pinged it within this time.
const PINGS_RESUME_WITHIN: Duration = Duration::from_millis(500);

/// The lease of one engine.
pub(crate) struct Lease {
    /// The holder is made when the first ping tells its timing.
    holder: Option<Holder>,
    /// Whether the engine acts only under the lease. It does not outside a deployment, and beside
    /// release 0.5 until all voters are upgraded and have granted a lease.
    is_enforced: bool,
    /// Whether this process has ever held the lease on its site's calls.
    has_held: bool,
    /// Until then an edge's word counts that the other site answers it.
    peer_runs_until: Instant,
    /// The leases that the engine was last given.
    told: Leases,
}

/// Who holds a lease.
#[derive(Clone, Copy)]
pub(crate) struct Claimant {
    pub(crate) engine: EngineId,
    pub(crate) here: SiteId,
    pub(crate) peer: SiteId,
    /// The site has no other process with an engine.
    pub(crate) is_sole: bool,
    /// The site's gate hears the other site.
    pub(crate) does_gate_hear_peer: bool,
}

impl Lease {
    pub(crate) fn new(is_of_deployment: bool) -> Self {
        Self {
            holder: None,
            is_enforced: is_of_deployment,
            has_held: false,
            peer_runs_until: Instant(0),
            told: Leases::ALL,
        }
    }

    /// Takes the mail of a ping, and returns that of its pong. `edges` has noted the ping already.
    pub(crate) fn exchange(
        &mut self,
        now: Instant,
        claimant: Claimant,
        edges: &Edges,
        mail: &LeaseMail,
        nonce: u64,
    ) -> LeaseReport {
        let site = if claimant.here < claimant.peer { Site::First } else { Site::Second };
        let holder = self.holder.get_or_insert_with(|| {
            let config = lease::Config {
                site,
                // The engine's id alone may repeat after a disk has gone back.
                incarnation: claimant.engine.0 ^ nonce,
                has_witness: mail.has_witness,
                is_sole: claimant.is_sole,
                timing: Timing::of(mail.failover_after),
            };
            Holder::new(now, config)
        });
        if mail.does_peer_answer {
            self.peer_runs_until = now + Timing::of(mail.failover_after).lease;
        }
        for message in &mail.messages {
            holder.handle_input(now, Input::Message(*message));
        }
        if edges.is_fenced(now, claimant.here) {
            holder.handle_input(now, Input::HandOver(site));
        }
        let mut has_peer_caught_up = false;
        if edges.is_fenced(now, claimant.peer) {
            holder.handle_input(now, Input::PeerGivenUp);
        } else if holder.is_peer_heard(now) {
            holder.handle_input(now, Input::HandOver(site.other()));
            // The other engines of this site learn from the gate that the record may be cleared.
            has_peer_caught_up = claimant.is_sole || claimant.does_gate_hear_peer;
        }
        holder.handle_input(now, Input::Ask { has_peer_caught_up });
        let holds_own = holder.may_act(now, site);
        self.has_held |= holds_own;
        self.is_enforced |= holds_own && edges.enforce_lease();
        LeaseReport {
            holds_own,
            is_lost: self.has_held && !holds_own,
            holds_other: holder.may_act(now, site.other()),
            needs_no_vote: holder.needs_no_vote(now),
            is_enforced: self.is_enforced,
            messages: std::iter::from_fn(|| holder.poll_output()).collect(),
        }
    }

    /// Tells the holder whether another engine of this site may be clearing the record of the other
    /// site's absence.
    pub(crate) fn note_siblings(&mut self, now: Instant, may_clear_record: bool) {
        if let Some(holder) = &mut self.holder {
            holder.handle_input(now, Input::Siblings { may_clear_record });
        }
    }

    /// A message has come from the edge of the other site's host, so that site may be running too.
    pub(crate) fn suspect_running_peer(&mut self, now: Instant) {
        self.peer_runs_until = self.peer_runs_until.max(now + PINGS_RESUME_WITHIN);
    }

    /// An edge has pinged that has no lease, or that has release 0.5 among the voters.
    pub(crate) fn suspend(&mut self) {
        self.is_enforced = false;
    }

    /// The operator vouches that the other site is down.
    pub(crate) fn take_over(&mut self, now: Instant) {
        if let Some(holder) = &mut self.holder {
            holder.handle_input(now, Input::TakeOverByCommand);
        }
    }

    /// In which calls the engine may act at this moment.
    pub(crate) fn held(&self, now: Instant) -> Leases {
        if !self.is_enforced {
            return Leases::ALL;
        }
        let Some(holder) = &self.holder else {
            return Leases { own: false, copies: false, ..Leases::ALL };
        };
        let own = holder.may_act(now, holder.site());
        let copies = holder.may_act(now, holder.site().other());
        let is_peer_running = now < self.peer_runs_until || holder.is_peer_heard(now);
        Leases { own, copies, is_lost: self.has_held && !own, is_peer_running }
    }

    /// The leases that rest on votes; `None` if the witness is away or no lease is enforced.
    pub(crate) fn voted(&self, now: Instant) -> Option<Leases> {
        let has_witness = self.holder.as_ref().is_some_and(|holder| !holder.is_witness_away());
        (self.is_enforced && has_witness).then(|| self.held(now))
    }

    /// Returns the leases if they have changed. The engine must get them before its next input.
    pub(crate) fn change(&mut self, now: Instant) -> Option<Leases> {
        let held = self.held(now);
        let before = std::mem::replace(&mut self.told, held);
        match (before.own, held.own) {
            (true, false) if held.is_lost => {
                tracing::warn!(target: LOG, "this site has no lease, so its replicated calls wait");
            }
            (false, true) => tracing::info!(target: LOG, "this site holds the lease on its calls"),
            _ => {}
        }
        (held != before).then_some(held)
    }
}
