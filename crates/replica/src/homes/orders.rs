//! The operators' orders about the active and dormant calls here, and the progress of each order.

use std::collections::BTreeSet;
use std::time::Duration;

use tier_protocol::{Progress, Return, Standing, Steering};
use vocab::SiteId;

use crate::calls::call::Call;
use crate::calls::{Calls, census};
use crate::context::Context;
use crate::homes::Homes;
use crate::outbound::Outbound;
use crate::stats::BulkKind;

/// A link on which a record waits for longer may be cut in one direction.
const CROSSES_WITHIN: Duration = Duration::from_millis(500);

impl Homes {
    /// The gatekeeper tells what operators ordered.
    pub(crate) fn steer(
        &mut self,
        cx: &mut Context,
        calls: &Calls,
        outbound: &mut Outbound,
        steering: Steering,
    ) {
        let steering = steering.heard_after(&self.steering);
        let before = std::mem::replace(&mut self.steering, steering);
        let Steering { evacuate_to, returning, backup_to, standing: _ } = self.steering;
        if evacuate_to != before.evacuate_to {
            if let Some(site) = before.evacuate_to {
                self.end_bulk(cx.now, BulkKind::Evacuate, site);
            }
            if let Some(site) = evacuate_to.filter(|site| Self::wants_calls(cx, *site)) {
                self.begin_bulk(calls, BulkKind::Evacuate, site);
            }
        }
        if returning != before.returning {
            self.steer_return(cx, calls, returning);
        }
        if backup_to != before.backup_to {
            self.back_up_to(cx, calls, outbound, backup_to.or(self.configured_backup));
        }
        for home in &self.steering.standing.activating {
            self.silences.note_ordered(*home);
        }
        if self.steering.standing != before.standing {
            self.hear_standing(cx, calls, outbound, &before.standing);
        }
    }

    fn steer_return(&mut self, cx: &Context, calls: &Calls, returning: Return) {
        match returning {
            Return::Paused => {}
            Return::Aborted => self.refill.forget_all(),
            Return::Runs => {
                for status in cx.sites.values().filter(|status| status.wants_calls()) {
                    self.offer_calls(calls, status.site);
                }
            }
        }
    }

    /// Begins to offer calls to a site that now wants them.
    pub(super) fn offer_calls(&mut self, calls: &Calls, site: SiteId) {
        if calls.moved_len(site) > 0 {
            self.begin_bulk(calls, BulkKind::HandBack, site);
        }
        if self.steering.evacuate_to == Some(site) {
            self.begin_bulk(calls, BulkKind::Evacuate, site);
        }
    }

    /// Turns the backup over to another site, or off.
    fn back_up_to(
        &mut self,
        cx: &mut Context,
        calls: &Calls,
        outbound: &mut Outbound,
        site: Option<SiteId>,
    ) {
        if cx.config.backup_to == site {
            return;
        }
        if let Some(old) = std::mem::replace(&mut cx.config.backup_to, site) {
            outbound.leave(calls, old);
        }
        self.marked_for = None;
        if let Some(site) = site {
            self.begin_bulk(calls, BulkKind::Mark, site);
        }
    }

    /// Begins and ends bulk work for the standing orders that differ from `before`. Only the
    /// primary does that work. An order that is given again restarts its work if that had ended.
    fn hear_standing(
        &mut self,
        cx: &Context,
        calls: &Calls,
        outbound: &mut Outbound,
        before: &Standing,
    ) {
        let Standing { number, activating, forced: _, deleting, stopped } =
            self.steering.standing.clone();
        for site in before.stopped.symmetric_difference(&stopped) {
            outbound.set_stopped(cx, *site, stopped.contains(site));
        }
        let kinds = [
            (BulkKind::Activate, &before.activating, activating),
            (BulkKind::Drop, &before.deleting, deleting),
        ];
        for (kind, stood, stands) in kinds {
            for site in stood.difference(&stands) {
                self.end_bulk(cx.now, kind, *site);
            }
            let is_new = |site: &SiteId| number != before.number || !stood.contains(site);
            for site in stands.into_iter().filter(|site| cx.leads() && is_new(site)) {
                self.begin_bulk(calls, kind, site);
            }
        }
    }

    /// Restarts the work of all standing orders. A new primary does so because it does not know how
    /// far its predecessor came, and a primary that has gained slots does so for their calls.
    pub(crate) fn take_up_orders(&mut self, cx: &Context, calls: &Calls) {
        let Standing { activating, deleting, .. } = self.steering.standing.clone();
        for (kind, sites) in [(BulkKind::Activate, activating), (BulkKind::Drop, deleting)] {
            for site in sites {
                self.end_bulk(cx.now, kind, site);
                self.begin_bulk(calls, kind, site);
            }
        }
    }

    /// How much is left of what is steered. `is_fetching`: a call is fetched from the database to
    /// be woken.
    pub(crate) fn progress(
        &self,
        cx: &Context,
        calls: &Calls,
        outbound: &Outbound,
        is_fetching: bool,
    ) -> Progress {
        let some = |counts: &mut dyn Iterator<Item = (SiteId, u64)>| -> Vec<(SiteId, u64)> {
            counts.filter(|(_, calls)| *calls > 0).collect()
        };
        let starts = self.starts.keys().copied();
        let orders = self.bulks.iter().filter(|((kind, _), bulk)| {
            bulk.is_running && matches!(kind, BulkKind::Activate | BulkKind::Drop)
        });
        let is_waking = calls.is_waking() || is_fetching;
        let standing = &self.steering.standing;
        let census = census::of(calls);
        let has_ended = |key| calls.get(key).is_some_and(Call::has_ended);
        // A call that was given back is not there yet while the link stalls.
        let stalled_before = cx.now - CROSSES_WITHIN;
        let has_returned = |site: &SiteId| {
            calls.moved_after(*site, None).all(has_ended)
                && !outbound.waits_since(*site, stalled_before)
        };
        Progress {
            census: Some(census),
            // Another site that misses the end of a call would wake it.
            over: census.probes + census.lingering.saturating_sub(outbound.removals_len()),
            load: Vec::new(),
            active: calls.active_len() as u64,
            returned: starts.clone().filter(has_returned).collect(),
            moved: some(&mut starts.map(|site| (site, calls.moved_len(site) as u64))),
            refills: self.refill.len() as u64,
            dormant: some(&mut calls.dormant_by_home().into_iter()),
            ordered: some(&mut orders.map(|((_, site), bulk)| (*site, bulk.left()))),
            at_risk: some(&mut outbound.at_risk()),
            backed_up_at: self.backed_up_at(outbound),
            swept: outbound.sweeps(cx).into_iter().collect(),
            heard: Some(standing.number),
            activating: self.going(cx, BulkKind::Activate, &standing.activating, is_waking),
            deleting: self.going(cx, BulkKind::Drop, &standing.deleting, false),
        }
    }

    /// The sites for which an order of this kind is not carried out yet. A call that an engine is
    /// still waking counts as not done, because its waking would be forgotten if this replica died.
    fn going(
        &self,
        cx: &Context,
        kind: BulkKind,
        ordered: &BTreeSet<SiteId>,
        is_waking: bool,
    ) -> Vec<SiteId> {
        // A replica that does not lead has begun nothing.
        let is_open = !cx.leads() || is_waking;
        let mut going = if is_open { ordered.clone() } else { BTreeSet::new() };
        let running = self.bulks.iter().filter(|((of, _), bulk)| *of == kind && bulk.is_running);
        going.extend(running.map(|((_, site), _)| *site));
        going.into_iter().collect()
    }

    /// The site that was ordered to keep copies, once it has every answered call of that moment.
    fn backed_up_at(&self, outbound: &Outbound) -> Option<SiteId> {
        let site = self.steering.backup_to?;
        let (_, marked_at) = self.marked_for.filter(|(marked, _)| *marked == site)?;
        let is_going = self.bulks.get(&(BulkKind::Mark, site)).is_some_and(|it| it.is_running);
        let waits = outbound.waits_since(site, marked_at);
        (!is_going && !waits && self.refill.len() == 0).then_some(site)
    }
}
