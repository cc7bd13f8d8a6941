//! Which records only one site may work on at a time (decision 79).

use crate::dialog::leg::LegState;
use crate::state::call::Call;

/// The inputs of a replicated record that a site may process while it has no lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WithoutLease {
    /// Everything. The record is a registration or has no parties, or it is an emergency call whose
    /// answer is on its way to the caller.
    Everything,
    /// It may take the answer, a BYE or a CANCEL of this emergency call.
    AnswerOrEnd,
    /// It may take only a BYE or a CANCEL.
    End,
}

impl Call {
    /// What a site may do with this record while another site may be running it.
    #[must_use]
    pub fn without_lease(&self) -> WithoutLease {
        let has_leg = |state| self.crossing.legs.iter().any(|leg| leg.state == state);
        if self.moves_first() && has_leg(LegState::Opening) {
            let is_answered = has_leg(LegState::Confirmed);
            return if is_answered { WithoutLease::Everything } else { WithoutLease::AnswerOrEnd };
        }
        let has_dialog = has_leg(LegState::Opening)
            || has_leg(LegState::Confirmed)
            || !self.crossing.proxied.is_empty()
            || self.crossing.subscription.is_some();
        let registers_trunk = self.crossing.registration.is_some();
        if has_dialog || registers_trunk { WithoutLease::End } else { WithoutLease::Everything }
    }
}
