//! The trunks whose RTP does not arrive at a relay, as calls have found by moving to another one.
//!
//! The edges see only SIP, and a carrier need not answer the standby of a moving address.

use std::time::Duration;

use call::media::order::Order;
use vocab::Instant;

use super::{LOG, Relays};

/// New calls of such a trunk avoid the relay for this long, and then try it again.
const AVOIDED_FOR: Duration = Duration::from_mins(30);
/// So many trunks are remembered for each relay. The calls of further ones move by themselves.
const TRUNKS_MAX: usize = 4_096;

impl Relays {
    /// Takes what an order reports, before that order is carried.
    pub fn note_order(&mut self, now: Instant, order: &Order) {
        let Some(report) = &order.unheard else { return };
        for watched in &mut self.all {
            let name = &watched.relay.name;
            if *name == order.relay {
                watched.unheard.remove(&report.trunk);
            } else if *name == report.relay
                && watched.unheard.len() < TRUNKS_MAX
                && watched.unheard.insert(report.trunk.clone(), now + AVOIDED_FOR).is_none()
            {
                tracing::warn!(
                    target: LOG, trunk = ?report.trunk,
                    "relay `{name}` gets no RTP from a trunk, whose new calls avoid it for 30 min"
                );
            }
        }
    }

    /// Whether a relay is known not to reach a party of this order's session.
    pub(super) fn is_avoided(&self, relay: usize, order: &Order) -> bool {
        let watched = &self.all[relay];
        let is_unheard = order.trunks.iter().any(|trunk| watched.unheard.contains_key(trunk));
        // The finding may be old, so it sends no call to a relay that is known to fail.
        let has_choice = || self.all.iter().filter(|it| it.is_usable()).count() > 1;
        order.avoids.contains(&watched.relay.name) || is_unheard && has_choice()
    }
}
