//! Which silent sites are given up, so that their calls may wake here by their own deadlines.
//!
//! A silent site may be dead, or it may be cut off and still serving. The deadlines of its calls
//! pass in both cases. But a site that is cut off serves them itself, so each call that woke here
//! would live twice. The route of SIP messages tells the cases apart. The messages within the calls
//! of a dead site are routed here and wake them. Of a site that is only cut off, only stray ones
//! arrive. So a site is given up when phones have woken one in ten of its calls here, or when an
//! operator has ordered them all to wake. The calls of applications need not wait for this count:
//! see `routed`.
//!
//! Only calls count. Registrations, resources and trunks wake during a mere cut, because any site
//! takes their messages and events. A call that woke by its deadline would confirm its own cause.
//!
//! ```text
//!              silent                 one in ten woken by phones, or ordered
//!   answers ───────────► silent: sleeps ───────────────────────► given up: its deadlines count
//!      ▲                       │                                       │
//!      └──────── answers ──────┴───────────────────────────────────────┘
//! ```

use std::collections::BTreeMap;
use std::time::Duration;

use tier_protocol::{Doubt, RecordHeader};
use vocab::{CallKey, SiteId};

use crate::calls::call::Call;
use crate::calls::{Calls, census};
use crate::context::Context;
use crate::homes::Homes;
use crate::planted::Planted;

/// A silent site is given up once phones have woken one in so many of its calls here.
const ONE_IN: u64 = 10;
/// They must also be at least so many, or a stray message would give up a site with few calls.
const WOKEN_MIN: u64 = 3;
/// The copy of a set-up waits so long for a message or an order, as long as a home doubts.
const SET_UP_SLEEPS_FOR: Duration = Duration::from_secs(4 * 3_600);

/// What has happened here since a home fell silent.
#[derive(Clone, Copy, Debug, Default)]
struct Silence {
    woken: u64,
    is_ordered: bool,
}

/// The signs that silent homes are dead; as many entries as there are sites.
#[derive(Debug, Default)]
pub(super) struct Silences(BTreeMap<SiteId, Silence>);

impl Silences {
    /// An operator has ordered the calls of the home to wake.
    pub(super) fn note_ordered(&mut self, home: SiteId) {
        self.0.entry(home).or_default().is_ordered = true;
    }

    /// The site answers, or did until now.
    pub(super) fn forget(&mut self, home: SiteId) {
        self.0.remove(&home);
    }

    fn of(&self, home: SiteId) -> Silence {
        self.0.get(&home).copied().unwrap_or_default()
    }
}

impl Homes {
    /// Notes that a record of `home` has woken here. `counts`: it is a call, and a phone woke it.
    pub(crate) fn note_woken(&mut self, cx: &Context, home: SiteId, counts: bool) {
        if home != cx.config.here && (counts || cx.has(Planted::EveryWakingCounts)) {
            self.silences.0.entry(home).or_default().woken += 1;
        }
    }

    /// Whether calls that sleep here for the site wake when their last deadline has passed.
    pub(crate) fn is_given_up(&self, cx: &Context, calls: &Calls, home: SiteId) -> bool {
        if cx.sites.contains_key(&home) || Self::is_heard_by_balancer(cx, home) {
            return false;
        }
        let Silence { woken, is_ordered } = self.silences.of(home);
        let (least, asleep) = match cx.has(Planted::EveryWakingCounts) {
            true => (1, calls.dormant_len(home)),
            false => (WOKEN_MIN, census::dormant_calls(calls, home)),
        };
        is_ordered || woken >= least && woken.saturating_mul(ONE_IN) >= woken + asleep as u64
    }

    /// Whether a dormant call wakes now that its last deadline has passed. The count of woken calls
    /// is no proof, and the copy of a set-up would replace the call that its home has connected.
    pub(crate) fn wakes_by_deadline(&self, cx: &Context, calls: &Calls, call: &Call) -> bool {
        let is_set_up = call.header().is_some_and(RecordHeader::is_tentative)
            && cx.now < call.after_put(SET_UP_SLEEPS_FOR);
        call.home().is_some_and(|home| {
            self.is_given_up(cx, calls, home) && (!is_set_up || self.silences.of(home).is_ordered)
        })
    }

    /// Whether a silent site may still run a call that sleeps here, or that has woken here and has
    /// not crossed back to it.
    pub(crate) fn doubt(&self, cx: &Context, calls: &Calls, key: CallKey) -> Option<Doubt> {
        let call = calls.get(key)?;
        let home = if call.is_dormant() { call.home()? } else { call.activated_from()?.site };
        let has_yielded = !call.is_dormant() && call.header()?.crossed_to(home).is_some();
        let is_silent = home != cx.config.here && !cx.sites.contains_key(&home);
        let is_planted = cx.has(Planted::EveryWakingCounts) || cx.has(Planted::NeverInDoubt);
        if !is_silent || has_yielded || self.silences.of(home).is_ordered || is_planted {
            return None;
        }
        let seems_dead = self.stands_in_for(cx, home) || self.is_given_up(cx, calls, home);
        Some(if seems_dead { Doubt::SeemsDead } else { Doubt::MayBeCutOff })
    }
}
