//! What is left of a record that has lain on a disk while no site ran.

use vocab::Instant;

use crate::records::registrations::remaining;
use crate::state::call::{Call, of_registrar};

impl Call {
    /// The record without the contacts or the subscription that have expired; `None` if nothing is
    /// left. Waking alone would prolong them, for a refresh that a dead home may have granted. In a
    /// resource, the busy lamps of calls expire now.
    #[must_use]
    pub fn after_outage(mut self, now: Instant) -> Option<Self> {
        if !self.crossing.legs.is_empty() {
            return Some(self);
        }
        if let Some(resource) = &mut self.crossing.resource {
            resource.expire_lamps_of_calls(now);
        }
        if let Some(subscription) = &mut self.crossing.subscription
            && let Some(at) = subscription.expires_at()
        {
            subscription.kept_until = Some(at);
            return (at > now).then_some(self);
        }
        match of_registrar(&self).is_some_and(|it| it.timers.values().any(|at| *at <= now)) {
            true => remaining(&self, now),
            false => Some(self),
        }
    }
}
