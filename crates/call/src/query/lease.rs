//! Which records only one site may work on at a time (decision 79).

use std::time::Duration;

use vocab::Instant;

use crate::dialog::leg::LegState;
use crate::state::call::Call;

/// Within this time, an answer has reached the caller, and both parties have found a relay.
const ANSWER_COMPLETES_WITHIN: Duration = Duration::from_secs(10);

/// The inputs of a replicated record that a site may process while it has no lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WithoutLease {
    /// Everything. The record is a registration or has no parties, or it is an emergency call that
    /// is just being answered.
    Everything,
    /// It may take the answer, a BYE or a CANCEL of this emergency call.
    AnswerOrEnd,
    /// It may take only a BYE or a CANCEL.
    End,
}

impl Call {
    /// Returns which inputs of this call a site may process without its lease, while the other site
    /// may be running the call too. `lost_since` is when the site lost that lease.
    #[must_use]
    pub fn without_lease(&self, now: Instant, lost_since: Option<Instant>) -> WithoutLease {
        let has_leg = |state| self.crossing.legs.iter().any(|leg| leg.state == state);
        if self.moves_first() {
            let is_calling = self.crossing.legs.iter().any(|leg| {
                leg.state == LegState::Opening
                    || self.local.open_invite_from(leg.id).is_some_and(|it| it.is_initial)
            });
            if is_calling && !has_leg(LegState::Confirmed) {
                return WithoutLease::AnswerOrEnd;
            }
            if self.is_completing_answer(now, is_calling, lost_since) {
                return WithoutLease::Everything;
            }
        }
        let has_dialog = has_leg(LegState::Opening)
            || has_leg(LegState::Confirmed)
            || !self.crossing.proxied.is_empty()
            || self.crossing.subscription.is_some();
        let registers_trunk = self.crossing.registration.is_some();
        if has_dialog || registers_trunk { WithoutLease::End } else { WithoutLease::Everything }
    }

    /// Whether the call has just been answered, and may still lack its ACK or its sound. The limit
    /// keeps a site from hanging up for an ACK that the caller has sent to the other site.
    fn is_completing_answer(
        &self,
        now: Instant,
        awaits_ack: bool,
        lost_since: Option<Instant>,
    ) -> bool {
        let answers = self.crossing.legs.iter().filter_map(|leg| leg.answered_at);
        let Some(answered_at) = answers.max() else { return awaits_ack };
        let is_after_loss = lost_since.is_some_and(|since| answered_at >= since);
        (awaits_ack || is_after_loss) && now.since(answered_at) < ANSWER_COMPLETES_WITHIN
    }
}
