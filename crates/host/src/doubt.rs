//! Decides whether this site may have been replaced. The engine then ends no call for a timeout.
//!
//! That is so while it is fenced, lacks its lease or is stale after a pause, and while another
//! site is silent and nobody vouches for this one. Balancers of ours vouch if all of them hear it,
//! and the edge of a deployment also if the witness confirms that the other host is gone. Without
//! balancers only an operator's order to wake that site's calls says as much.
//!
//! ```text
//!   Sure ── a cause ──► Doubting ── no cause ──► Lingering ── `LINGERS_FOR` ──► Sure
//!                           ▲──────── a cause ───────┘
//! ```

use std::time::Duration;

use vocab::Instant;

use crate::engine_side::EngineSide;
use crate::pending::Pending;

/// A site that is silent for so long counts as dead, so that calls whose phones are all gone
/// do end.
const DOUBTED_FOR: Duration = Duration::from_secs(4 * 3_600);
/// The doubt outlasts its cause by more than T2, so that retransmissions have their chance.
const LINGERS_FOR: Duration = Duration::from_secs(5);

/// What an engine knows of the silence of other sites.
#[derive(Default)]
pub(crate) struct HomeDoubt {
    silent_since: Option<Instant>,
    /// One of several balancers was out of touch during that silence. It may have sent messages to
    /// the other site without a fence, and only a merge can tell.
    was_parted: bool,
    /// The site has balancers, and none of them is in touch.
    has_no_balancer: bool,
    state: State,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum State {
    #[default]
    Sure,
    Doubting,
    Lingering {
        until: Instant,
    },
}

impl HomeDoubt {
    /// Whether the doubt's cause lasts, and another site cannot be asked.
    pub(crate) fn is_alone(&self) -> bool {
        self.state == State::Doubting && self.silent_since.is_some()
    }

    /// Whether it is alone, and none of its balancers hears it either.
    pub(crate) fn is_cut_off(&self) -> bool {
        self.is_alone() && self.has_no_balancer
    }

    /// A balancer has missed this site, so it may have begun this site's newest calls at another.
    /// The engine looks for such twins for a while after it hears of the end of a doubt.
    pub(crate) fn note_missed(&self, pending: &mut Pending) {
        if self.state == State::Sure {
            pending.for_engine(engine::Input::MayBeReplaced(false));
        }
    }
}

impl<E> EngineSide<E> {
    /// Tells the engine when the doubt begins or ends. It is called before any deadline is worked.
    pub(crate) fn renew_doubt(&mut self, now: Instant, pending: &mut Pending) {
        let before = self.doubt.state;
        self.doubt.state = match before {
            _ if self.has_cause_for_doubt(now) => State::Doubting,
            State::Doubting => State::Lingering { until: now + LINGERS_FOR },
            State::Lingering { until } if now < until => before,
            State::Lingering { .. } | State::Sure => State::Sure,
        };
        let is_sure = self.doubt.state == State::Sure;
        if is_sure != (before == State::Sure) {
            pending.for_engine(engine::Input::MayBeReplaced(!is_sure));
        }
    }

    fn has_cause_for_doubt(&mut self, now: Instant) -> bool {
        let (Some(condition), doubt) = (&self.condition, &mut self.doubt) else { return false };
        let mut silent = self.peers.iter().filter(|(_, is_heard)| !is_heard).map(|(site, _)| site);
        let is_silent = self.greeted_by == Instant::NEVER && silent.clone().next().is_some();
        doubt.silent_since = is_silent.then(|| doubt.silent_since.unwrap_or(now));
        doubt.was_parted &= is_silent;
        let is_merging = condition.is_merging && doubt.state != State::Sure;
        if self.hold.refuses_events() || is_merging || !self.lease.held(now).own {
            return true;
        }
        if doubt.silent_since.is_none_or(|since| now.since(since) >= DOUBTED_FOR) {
            return false;
        }
        let Some(edges) = &self.edges else {
            return !silent.all(|site| condition.activated.contains(site));
        };
        let (in_touch, all) = edges.in_touch(now);
        doubt.has_no_balancer = in_touch == 0;
        doubt.was_parted |= in_touch < all && all > 1;
        let are_fenced = silent.all(|site| edges.is_fenced(now, *site));
        if are_fenced && edges.is_survivor(now) {
            return false;
        }
        in_touch < all || doubt.was_parted && !are_fenced
    }
}
