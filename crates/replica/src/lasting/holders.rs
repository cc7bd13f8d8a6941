//! The holders of the file: the lives of other sites whose memory makes its records needless.
//!
//! The sites that answer become holders when they have fetched their own records, and the backup
//! site has all of this one's. They stop being holders with the first change that is saved while
//! the backup site is silent. A file without holders is always read.

use std::time::Duration;

use tier_protocol::{SiteState, SiteStatus};
use vocab::Instant;

use crate::calls::Calls;
use crate::context::Context;
use crate::disk::Holder;
use crate::homes::Homes;
use crate::lasting::LOOK_EVERY;
use crate::outbound::Outbound;

/// A follower does not see how its primary refills a site. It allows this much, and twice the time
/// that the pace asks for.
const REFILLED_WITHIN: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(super) struct Holders {
    saved: Vec<Holder>,
    have_changed: bool,
    /// The sites that are to become the holders, and from when on they miss no change.
    next: Option<(Vec<Holder>, Instant)>,
    /// Looking through the marks takes time, so it is not done after each input.
    look_at: Instant,
}

fn life(status: &SiteStatus) -> Holder {
    (status.site, status.start, status.boot)
}

impl Holders {
    pub(super) fn take_saved(&mut self, holders: Vec<Holder>) {
        self.saved = holders;
    }

    /// Whether all holders have kept their memory; `None` while a silent one may have.
    pub(super) fn live_on(&self, cx: &Context) -> Option<bool> {
        let lives = |holder: &Holder| cx.sites.get(&holder.0).map(|it| life(it) == *holder);
        if self.saved.is_empty() || self.saved.iter().any(|it| lives(it) == Some(false)) {
            return Some(false);
        }
        self.saved.iter().all(|it| lives(it).is_some()).then_some(true)
    }

    pub(super) fn withdraw(&mut self) {
        self.have_changed |= !std::mem::take(&mut self.saved).is_empty();
    }

    pub(super) fn write_again(&mut self) {
        self.have_changed = true;
    }

    pub(super) fn have_changed(&self) -> bool {
        self.have_changed
    }

    pub(super) fn is_settled(&self) -> bool {
        self.next.is_none()
    }

    pub(super) fn for_write(&mut self, cx: &Context) -> Vec<Holder> {
        if !cx.config.backup_to.is_some_and(|site| cx.sites.contains_key(&site)) {
            self.withdraw();
        }
        self.have_changed = false;
        self.saved.clone()
    }

    pub(super) fn run(&mut self, cx: &Context, calls: &Calls, outbound: &Outbound, homes: &Homes) {
        let lives = || cx.sites.values().map(life);
        let is_whole = |it: &SiteStatus| it.state == SiteState::Serving && it.refills <= Some(0);
        let are_new = !lives().eq(self.saved.iter().copied()) && cx.sites.values().all(is_whole);
        let backup = cx.config.backup_to.filter(|site| are_new && cx.sites.contains_key(site));
        let Some(backup) = backup else { return self.next = None };
        self.next.take_if(|(next, _)| !lives().eq(next.iter().copied()));
        let (next, since) = self.next.get_or_insert_with(|| (lives().collect(), cx.now));
        let is_marking = homes.is_marking_for(backup);
        // A record from the disk is marked for the backup site only when it wakes.
        if is_marking && cx.leads() || calls.dormant_len(cx.config.here) > 0 {
            return *since = cx.now + 2 * LOOK_EVERY;
        }
        let paced = calls.active_len() as u64 / u64::from(cx.config.pace.refill_per_s.max(1));
        let unseen = REFILLED_WITHIN + Duration::from_secs(2 * paced);
        let due_at = if is_marking { *since + unseen } else { *since };
        if cx.now < due_at.max(self.look_at) {
            return;
        }
        self.look_at = cx.now + LOOK_EVERY;
        if !outbound.has_behind() && !outbound.waits_since(backup, *since) {
            (self.saved, self.have_changed) = (std::mem::take(next), true);
            self.next = None;
        }
    }
}
