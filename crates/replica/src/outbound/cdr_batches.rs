//! Batches of CDRs alone, for those that no batch of calls has taken along.

use std::time::Duration;

use vocab::{Instant, SiteId};

use crate::cdrs::Cdrs;
use crate::context::Context;
use crate::outbound::Outbound;
use crate::outbound::crossing::publish;
use crate::outbound::to_site::Flight;

/// The pause between two such batches, so that a backlog does not crowd calls out of the other
/// site's queue.
const PAUSE: Duration = Duration::from_millis(50);

impl Outbound {
    pub(crate) fn cdrs(&self) -> &Cdrs {
        &self.cdrs
    }

    pub(crate) fn cdrs_mut(&mut self) -> &mut Cdrs {
        &mut self.cdrs
    }

    /// When the next one may leave. Half of the batches in flight are left to calls.
    pub(super) fn cdr_batch_at(&self, cx: &Context) -> Option<Instant> {
        let since = self.cdrs.waiting_since()?;
        let to = self.sites.get(&cx.config.backup_to?)?;
        let has_room = to.flights.len() < cx.config.limits.batches_in_flight_max.div_ceil(2);
        let at = (since + cx.config.pace.batch_after).max(self.cdr_batch_after).max(to.not_before);
        (to.is_alive && !to.is_stopped && has_room).then_some(at)
    }

    /// Sends one if its time has come.
    #[inline]
    pub(crate) fn send_cdrs(&mut self, cx: &mut Context) {
        if self.cdrs.len() > 0
            && let Some(site) = cx.config.backup_to
        {
            self.send_cdrs_to(cx, site);
        }
    }

    fn send_cdrs_to(&mut self, cx: &mut Context, site: SiteId) {
        // No call may ever have been marked for the site.
        self.to(cx, site);
        let Self { cdrs, sites, .. } = self;
        cdrs.recall(cx, |site, id| sites.get(&site).is_some_and(|to| to.flights.contains_key(&id)));
        if self.cdr_batch_at(cx).is_none_or(|at| cx.now < at) {
            return;
        }
        self.cdr_batch_after = cx.now + PAUSE;
        self.batches += 1;
        let id = cx.view_number().0 << 32 | self.batches;
        let cdrs = self.cdrs.board(cx, (site, id), &[]);
        let (bytes, raw_bytes) = publish(cx, site, id, &[], &cdrs);
        let to = self.to(cx, site);
        to.stats.batches += 1;
        to.note_bytes(bytes, raw_bytes);
        let due_at = cx.now + cx.config.pace.batch_ack_wait;
        let offset = to.sent_bytes;
        to.note_sent(cx.now, raw_bytes as usize);
        to.flights.insert(id, Flight { sent_at: cx.now, due_at, offset, ..Flight::default() });
    }
}
