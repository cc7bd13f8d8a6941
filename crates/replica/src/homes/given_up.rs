//! Which silent sites are given up, so that their calls may wake here by their own deadlines.
//!
//! A silent site may be dead, or it may be cut off and still serving. The deadlines of its calls
//! pass in both cases. But a site that is cut off serves them itself, so each call that woke here
//! would live twice. The route of SIP messages tells the cases apart. The messages of a dead site
//! are routed here and wake its calls, as an operator's order does. Of a site that is only cut off,
//! only stray messages arrive. So a site is given up when one in ten of its calls has woken here.
//! The calls of applications need not wait for this count: see `routed`.
//!
//! ```text
//!              silent                    one in ten woken here
//!   answers ───────────► silent: sleeps ───────────────────────► given up: its deadlines count
//!      ▲                       │                                       │
//!      └──────── answers ──────┴───────────────────────────────────────┘
//! ```

use std::collections::BTreeMap;

use vocab::{SiteId, Stamp};

use crate::calls::Calls;
use crate::context::Context;
use crate::homes::Homes;

/// A silent site is given up once one in so many of its calls woke here.
const ONE_IN: u64 = 10;

/// Calls woken since their home fell silent; as many entries as there are sites.
#[derive(Debug, Default)]
pub(super) struct WokenSince(BTreeMap<SiteId, u64>);

impl WokenSince {
    /// Counts a dormant call that has woken here. `base` is the stamp that it had as a dormant
    /// call.
    pub(super) fn note(&mut self, base: Option<Stamp>, here: SiteId) {
        let home = base.map(|base| base.epoch.site);
        if let Some(home) = home.filter(|home| *home != here) {
            *self.0.entry(home).or_default() += 1;
        }
    }

    /// The site answers, or did until now.
    pub(super) fn forget(&mut self, home: SiteId) {
        self.0.remove(&home);
    }

    fn of(&self, home: SiteId) -> u64 {
        self.0.get(&home).copied().unwrap_or(0)
    }
}

impl Homes {
    /// Whether calls that sleep here for the site wake when their last deadline has passed.
    pub(crate) fn is_given_up(&self, cx: &Context, calls: &Calls, home: SiteId) -> bool {
        if cx.sites.contains_key(&home) || Self::is_heard_by_balancer(cx, home) {
            return false;
        }
        let woken = self.woken_since.of(home);
        let asleep = calls.dormant_len(home) as u64;
        woken > 0 && woken.saturating_mul(ONE_IN) >= woken + asleep
    }
}
