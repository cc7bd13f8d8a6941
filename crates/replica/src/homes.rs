//! Which site each call belongs to: what other sites do with their calls, what operators ordered,
//! and what that means for the calls that are held here.
//!
//! The gate keeps the orders, and sends them to every replica with each status. So a new primary
//! goes on with them, and a primary that learns of a change begins the bulk work that the change
//! requires. A call moves in the same way whether it goes home or is sent away: it is handed to an
//! engine at a boundary, put with the other site's epoch, and kept dormant here.
//!
//! ```text
//!             wanted, at a boundary      put with its epoch        acknowledged
//!   active ─────────────────────────► given, asleep here ───────► lives there; the copy that a
//!      ▲                                     │                    third site kept is void
//!      └────── its new home died, woken ─────┘
//! ```

pub(crate) mod bulk;
mod given_up;
mod orders;
mod refill;
mod returning;
mod routed;
mod sole;

use std::collections::{BTreeMap, BTreeSet};

use tier_protocol::{
    DormantOutcome, GatekeeperView, PutFlags, Return, SiteState, Steering, Tombstone,
};
use vocab::{CallKey, Epoch, Instant, SiteId, Stamp, ViewNumber};

use crate::calls::Calls;
use crate::calls::agenda::Kind;
use crate::calls::call::Call;
use crate::config::Config;
use crate::context::Context;
use crate::input_output::Reason;
use crate::input_output::SiteStatus;
use crate::outbound::Outbound;
use crate::pace::Pacer;
use crate::stats::{BulkKind, InboundStats};
use crate::values::Wake;

use bulk::Bulk;
use given_up::Silences;
use refill::Refill;

pub(crate) use refill::IN_A_ROW;
pub(crate) use returning::{keyset, pull};

/// What is known of other sites' calls here, and of this site's calls there.
#[derive(Debug)]
pub(crate) struct Homes {
    gatekeeper: GatekeeperView,
    /// This site's state, as the gatekeeper reported it.
    here: Option<SiteState>,
    /// The newest start of every site ever heard.
    starts: BTreeMap<SiteId, u64>,
    /// Sites whose batches still wait on this site's queue.
    waiting: BTreeSet<SiteId>,
    /// The operators' orders, as the gate reported them.
    steering: Steering,
    /// The backup site of the configuration.
    configured_backup: Option<SiteId>,
    /// The call of a drill, which goes to the backup site. It returns with another epoch.
    round_trip: Option<(CallKey, Epoch)>,
    silences: Silences,
    /// Since when each site that answers has lacked calls of its own.
    lacks_since: BTreeMap<SiteId, Instant>,
    /// Counts of what came from each home; at most one entry for each site.
    inbound: BTreeMap<SiteId, InboundStats>,
    refill: Refill,
    bulks: BTreeMap<(BulkKind, SiteId), Bulk>,
    /// The last time that all calls were marked for a site, and when that was done.
    marked_for: Option<(SiteId, Instant)>,
    activate_pacer: Pacer,
    hand_back_pacer: Pacer,
    bulk_pacer: Pacer,
}

impl Homes {
    pub(crate) fn new(config: &Config) -> Self {
        let pace = config.pace;
        Self {
            gatekeeper: GatekeeperView::default(),
            here: None,
            starts: BTreeMap::new(),
            waiting: BTreeSet::new(),
            steering: Steering::default(),
            configured_backup: config.backup_to,
            round_trip: None,
            silences: Silences::default(),
            lacks_since: BTreeMap::new(),
            inbound: BTreeMap::new(),
            refill: Refill::new(pace, config.limits),
            bulks: BTreeMap::new(),
            marked_for: None,
            activate_pacer: Pacer::new(pace.activate_per_s),
            hand_back_pacer: Pacer::new(pace.hand_back_per_s),
            bulk_pacer: Pacer::new(pace.refill_per_s),
        }
    }

    /// The state for this replica's successor, which keeps what is known about the site.
    pub(crate) fn reborn(&self, config: &Config) -> Self {
        Self { here: self.here, gatekeeper: self.gatekeeper, ..Self::new(config) }
    }

    /// Whether a message of a gatekeeper that knows this view is to be believed.
    pub(crate) fn believes(&mut self, view: ViewNumber) -> bool {
        self.gatekeeper.believes(view)
    }

    /// Whether the site takes traffic, as its gatekeeper says.
    pub(crate) fn is_site_serving(&self) -> bool {
        self.here == Some(SiteState::Serving)
    }

    /// Whether the site has yet to hear from others where its calls live.
    pub(crate) fn is_site_returning(&self) -> bool {
        self.here == Some(SiteState::Returning)
    }

    /// Whether calls go home.
    pub(crate) fn returns(&self) -> bool {
        self.steering.returning == Return::Runs
    }

    #[cfg(test)]
    pub(crate) fn steering(&self) -> &Steering {
        &self.steering
    }

    /// Whether the site still serves the calls that are dormant here for it. An operator may take
    /// them by force from a site that answers; that holds until the site starts again.
    pub(crate) fn owns_its_calls(&self, cx: &Context, site: SiteId) -> bool {
        let forced = self.steering.standing.forced.get(&site);
        cx.sites.get(&site).is_some_and(|status| forced != Some(&status.start))
    }

    fn wants_calls(cx: &Context, site: SiteId) -> bool {
        cx.sites.get(&site).is_some_and(SiteStatus::wants_calls)
    }

    /// The site that a call is to be given to, when it is ready to go: home before anywhere else.
    pub(crate) fn destination(&self, cx: &Context, call: &Call) -> Option<SiteId> {
        if !call.is_active() || !call.is_at_boundary() || call.has_ended() || call.is_set_aside() {
            return None;
        }
        let is_drilled = self.round_trip.is_some() && self.round_trip == Self::stay_of(call);
        let away = self.steering.evacuate_to.or(cx.config.backup_to.filter(|_| is_drilled));
        self.way_home(cx, call).or(away.filter(|site| Self::wants_calls(cx, *site)))
    }

    pub(crate) fn order_round_trip(&mut self, call: &Call) {
        self.round_trip = Self::stay_of(call);
    }

    fn stay_of(call: &Call) -> Option<(CallKey, Epoch)> {
        call.header().map(|header| (header.key, header.stamp.epoch))
    }

    fn way_home(&self, cx: &Context, call: &Call) -> Option<SiteId> {
        let here = cx.config.here;
        let origin = call.header()?.origin;
        // A call of ours that was taken over from a site that had it for us is home.
        if !self.returns() || origin == here {
            return None;
        }
        let from = call.activated_from().map(|epoch| epoch.site);
        let homes = [Some(origin), from].into_iter().flatten();
        homes.filter(|site| *site != here).find(|site| Self::wants_calls(cx, *site))
    }

    /// Whether the rate limit allows another call to be handed for this reason now. If so, the call
    /// is counted.
    pub(crate) fn may_pass(&mut self, now: Instant, kind: Kind) -> bool {
        match kind {
            Kind::Quarantine | Kind::Resume | Kind::Due | Kind::Rest => true,
            Kind::Activate => self.activate_pacer.take(now),
            Kind::HandBack => self.hand_back_pacer.take(now),
        }
    }

    /// When a call that is due `at` may be handed for this reason.
    pub(crate) fn passes_at(&self, at: Instant, kind: Kind) -> Instant {
        match kind {
            Kind::Quarantine | Kind::Resume | Kind::Due | Kind::Rest => at,
            Kind::Activate => self.activate_pacer.wake_at(at),
            Kind::HandBack => self.hand_back_pacer.wake_at(at),
        }
    }

    /// When an alarm rings, or paced work goes on. `may_fetch`: a spilled call can be fetched now.
    pub(crate) fn next_wake(
        &self,
        cx: &Context,
        calls: &Calls,
        outbound: &Outbound,
        may_fetch: bool,
    ) -> Wake {
        Wake::NEVER
            .or(self.next_alarm(cx, calls, may_fetch).map(|(at, _, _)| at), Reason::Hand)
            .or(self.bulk_at(cx, calls, outbound, may_fetch), Reason::Pace)
            .or(self.refill_at(), Reason::Pace)
    }

    /// Whether other sites may learn of a call after this put. A follower that becomes the primary
    /// does not know what its predecessor sent. So every member assumes that a call may have
    /// crossed once it was at a boundary, or whole.
    pub(crate) fn may_be_known(&self, cx: &Context, flags: PutFlags, is_whole: bool) -> bool {
        let may_cross = (is_whole || flags.boundary && !flags.ended) && cx.config.shared.is_some();
        may_cross && (cx.config.backup_to.is_some() || !self.starts.is_empty())
    }

    /// When another site gives a call to this one, tells the giver's backup site, `backup`, that
    /// its copy is void. The giver says so too, but it may die before its message arrives.
    pub(crate) fn void_copy_of_giver(
        &self,
        cx: &mut Context,
        outbound: &mut Outbound,
        given: Tombstone,
        backup: Option<SiteId>,
    ) {
        let Tombstone { key, stamp } = given;
        let here = cx.config.here;
        if stamp.epoch.site != here || !stamp.epoch.is_given() {
            return;
        }
        // The one that keeps this site's copies is about to have this very call. One that was never
        // heard may be no peer at all: its mark would stay for ever.
        let is_another = |site: &SiteId| *site != here && cx.config.backup_to != Some(*site);
        let backup = backup.filter(is_another).filter(|site| self.starts.contains_key(site));
        if let Some(backup) = backup {
            outbound.void(cx, backup, key, stamp);
        }
    }

    /// Counts what became of a record, or of a removal, that another site sent.
    pub(crate) fn note_outcome(&mut self, cx: &mut Context, stamp: Stamp, outcome: DormantOutcome) {
        let of_home = self.inbound.entry(stamp.epoch.site).or_default();
        let (of_home, all) = match outcome {
            DormantOutcome::Stored => (&mut of_home.stored, &mut cx.counts.in_stored),
            DormantOutcome::Stale => (&mut of_home.stale, &mut cx.counts.in_stale),
            DormantOutcome::Superseded { .. } => {
                (&mut of_home.superseded, &mut cx.counts.in_superseded)
            }
            DormantOutcome::Full => (&mut of_home.no_room, &mut cx.counts.in_full),
        };
        *of_home += 1;
        *all += 1;
    }

    pub(crate) fn inbound_stats(&self) -> BTreeMap<SiteId, InboundStats> {
        self.inbound.clone()
    }

    /// The gatekeeper tells which sites answer, and what they do with their calls.
    pub(crate) fn status(
        &mut self,
        cx: &mut Context,
        calls: &Calls,
        outbound: &mut Outbound,
        here: SiteState,
        alive: &[SiteStatus],
        waiting: &[SiteId],
    ) {
        self.here = Some(here);
        let before = std::mem::take(&mut cx.sites);
        for site in before.keys().copied().chain(alive.iter().map(|status| status.site)) {
            self.silences.forget(site);
        }
        cx.sites = alive.iter().map(|status| (status.site, *status)).collect();
        self.waiting = waiting.iter().copied().collect();
        outbound.note_sites(cx);
        for site in before.keys().filter(|site| alive.iter().all(|it| it.site != **site)) {
            outbound.note_silence(cx, calls, *site);
        }
        self.note_lacking(cx);
        for status in alive {
            let site = status.site;
            let known = self.starts.insert(site, status.start);
            let is_empty = known.is_some_and(|start| start != status.start);
            if is_empty {
                outbound.cdrs_mut().note_failure(cx, site);
            }
            if is_empty && cx.config.backup_to == Some(site) {
                // Whatever it acknowledged before it came back is gone.
                self.begin_bulk(calls, BulkKind::Mark, site);
                outbound.repeat_removals(cx, calls, site);
            }
            let before = before.get(&site);
            let was_serving = before.is_some_and(|before| before.state == SiteState::Serving);
            if status.state == SiteState::Serving && !was_serving {
                self.doubt_stubs(cx, calls, *status);
                self.refill.retry_missed(cx.now);
            }
            if status.wants_calls() && !before.is_some_and(SiteStatus::wants_calls) {
                self.offer_calls(calls, site);
            }
            // The site has its copies kept elsewhere: what is kept here for it is void.
            let is_void = |status: &SiteStatus| {
                let backup = status.course.backup_to;
                let has_moved = backup.is_some_and(|site| site != cx.config.here);
                status.state == SiteState::Serving && has_moved
            };
            if is_void(status) && !before.is_some_and(is_void) && calls.dormant_len(site) > 0 {
                self.begin_bulk(calls, BulkKind::Drop, site);
            }
        }
    }

    /// The link to a site is gone.
    pub(crate) fn link_down(cx: &mut Context, outbound: &mut Outbound, site: SiteId) {
        cx.sites.remove(&site);
        outbound.link_down(cx, site);
    }
}
