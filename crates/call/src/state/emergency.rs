//! Whether the emergency service is a party of a call, also after a transfer (decision 75).
//!
//! A transferred call has several records. Each tells the next one through the hairpin, in each
//! INVITE and 2xx. Deliberately absent: the rights of an emergency caller, which stay with
//! whoever has dialled the number.

use interface::identity::Identity;
use sip_message::Headers;
use vocab::Instant;

use super::crossing::Crossing;
use crate::dialog::leg::Leg;

impl Crossing {
    /// Whether a leg of this record, or of one beyond a hairpin, leads to the emergency service.
    pub(crate) fn has_emergency_party(&self) -> bool {
        self.joins_emergency || self.legs.iter().any(Leg::is_in_emergency_call)
    }

    /// Reads a 2xx or a later request that a leg has got.
    pub(crate) fn note_emergency_party(&mut self, leg: u16, headers: &Headers) {
        if self.leg(leg).is_some_and(Leg::is_hairpin)
            && let Some(identity) = Identity::of(headers)
        {
            self.joins_emergency |= identity.joins_emergency;
        }
    }

    /// Marks a 2xx or a re-INVITE that is sent on a leg.
    pub(crate) fn tell_of_emergency_party(&self, leg: &Leg, headers: &mut Headers) {
        if leg.is_hairpin() && self.has_emergency_party() {
            Identity { joins_emergency: true, ..Identity::default() }.write(headers);
        }
    }

    /// Lets a call that was transferred to the emergency service outlast its longest duration.
    /// A record with an ordinary outside leg keeps its limit, or a thief could lift it in this way.
    pub(crate) fn lift_limits_for_emergency(&mut self, now: Instant) {
        let is_due = |leg: &Leg| leg.cut_off_at().is_some_and(|at| at <= now);
        let is_ordinary = |leg: &Leg| leg.paid.as_ref().is_some_and(|paid| !paid.is_emergency);
        if !self.legs.iter().any(is_due) || self.legs.iter().any(is_ordinary) {
            return;
        }
        if self.has_emergency_party() {
            for leg in &mut self.legs {
                leg.duration_max_s = 0;
            }
        }
    }
}

impl Leg {
    fn is_in_emergency_call(&self) -> bool {
        self.paid.as_ref().is_some_and(|paid| paid.is_emergency)
            || self.identity().is_some_and(|caller| caller.is_emergency || caller.joins_emergency)
    }
}
