//! Sole copies: the calls that sleep here for a site that has restarted and not fetched them yet.
//!
//! They have no marks, because their home fetches them by itself. But they would be lost with this
//! site, so they count as at risk. The home says only how many calls it lacks in all, and each
//! partition reports the share of its slots.

use std::collections::BTreeMap;

use vocab::{Instant, SLOTS, SiteId};

use crate::calls::Calls;
use crate::context::Context;
use crate::homes::Homes;
use crate::input_output::SiteStatus;
use crate::stats::OutboundStats;

/// How many of its own calls a site lacks.
fn lacked_by(status: &SiteStatus) -> u64 {
    status.refills.unwrap_or_default()
}

/// The sole copies of this partition, by their home.
fn sole_copies(cx: &Context, calls: &Calls) -> impl Iterator<Item = (SiteId, u64)> {
    let all = cx.sites.values().map(|status| {
        let slots = cx.view().slots.len() as u64;
        let share = lacked_by(status).saturating_mul(slots).div_ceil(SLOTS.into());
        (status.site, share.min(calls.dormant_len(status.site) as u64))
    });
    all.filter(|(_, copies)| *copies > 0)
}

impl Homes {
    /// Notes since when the sites that answer lack calls.
    pub(super) fn note_lacking(&mut self, cx: &Context) {
        let lacking = cx.sites.values().filter(|status| lacked_by(status) > 0);
        let since = |site| self.lacks_since.get(&site).copied().unwrap_or(cx.now);
        self.lacks_since = lacking.map(|status| (status.site, since(status.site))).collect();
    }

    /// Adds the sole copies to the calls that the marks for each site count as at risk.
    pub(crate) fn with_sole_copies(
        &self,
        cx: &Context,
        calls: &Calls,
        now: Instant,
        mut marked: BTreeMap<SiteId, OutboundStats>,
    ) -> BTreeMap<SiteId, OutboundStats> {
        for (site, copies) in sole_copies(cx, calls) {
            let unmarked = || OutboundStats { is_alive: true, ..OutboundStats::default() };
            let stats = marked.entry(site).or_insert_with(unmarked);
            // A call that was given to the site sleeps for it, and may have a mark as well.
            let records = (calls.active_len() + calls.dormant_len(site)) as u64;
            let copies = copies.min(records.saturating_sub(stats.at_risk));
            stats.at_risk += copies;
            stats.behind += copies;
            let since = self.lacks_since.get(&site).copied().unwrap_or(now);
            stats.oldest = stats.oldest.max(now.since(since));
        }
        marked
    }
}
