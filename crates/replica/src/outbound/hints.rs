//! Where a call stands on its way to a site, as an operator sees it.

use vocab::{CallKey, Instant};

use crate::calls::call::Call;
use crate::context::Context;
use crate::hint::{Decision, HintReason};
use crate::outbound::Outbound;
use crate::outbound::to_site::{Mark, Stage, ToSite, What};
use crate::stats::HintStory;

impl Outbound {
    /// What became of the call's hint, for each site that has its newest state or is to have it.
    pub(crate) fn hint_stories(
        &self,
        cx: &Context,
        now: Instant,
        key: CallKey,
        call: &Call,
    ) -> Vec<HintStory> {
        let sites = self.sites.iter().filter_map(|(site, to)| {
            let (reason, again_at) = match to.mark(key) {
                Some(mark) if mark.what == What::Record => mark_reason(cx, now, (to, mark), call),
                Some(_) => return None,
                None => {
                    call.header()?.crossed_to(*site)?;
                    (HintReason::Crossed, None)
                }
            };
            let again_in = again_at.map(|at| at.since(now));
            let is_forced = call.decided() == Decision::Forced;
            Some(HintStory { site: *site, reason, again_in, is_forced })
        });
        sites.collect()
    }
}

/// Why a marked call has not crossed, and how long it waits at the longest.
fn mark_reason(
    cx: &Context,
    now: Instant,
    (to, mark): (&ToSite, &Mark),
    call: &Call,
) -> (HintReason, Option<Instant>) {
    if !cx.leads() {
        return (HintReason::NotPrimary, None);
    }
    let until = match mark.stage {
        Stage::InFlight { .. } => return (HintReason::InFlight, None),
        Stage::Away => return (HintReason::InDatabase, None),
        Stage::Behind => return (HintReason::Refill, None),
        Stage::Busy | Stage::Ready { .. } => None,
        Stage::Settling { at } => Some(at),
    };
    if call.is_locked() {
        return (HintReason::CheckedOut, None);
    }
    if call.is_unreleased() {
        return (HintReason::InDoubt, None);
    }
    if matches!(mark.stage, Stage::Ready { .. }) {
        let is_full = to.is_full(cx.config.limits.batches_in_flight_max);
        let reason = if to.is_stopped {
            HintReason::Stopped
        } else if !to.is_alive {
            HintReason::LinkDown
        } else if to.not_before > now || is_full {
            HintReason::Refused
        } else if call.decided() == Decision::Forced {
            HintReason::Forced
        } else {
            HintReason::Followed
        };
        return (reason, None);
    }
    let reason = match (call.veto(), call.is_at_boundary()) {
        (Some(veto), _) => HintReason::Vetoed(veto),
        (None, true) => HintReason::Settling,
        (None, false) => HintReason::NotAtBoundary,
    };
    (reason, until)
}
