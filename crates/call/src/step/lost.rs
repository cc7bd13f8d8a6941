//! A call that all sites have lost, and that a disk has kept (decision 63).
//!
//! It is billed and hung up in two steps, because a silent site may still run it. A wrong bill is
//! replaced by that of the real end, but a wrong BYE cannot be taken back.

use std::time::Duration;

use vocab::Instant;

use crate::dialog::leg::LegState;
use crate::io::events::{Event, OUTAGE};
use crate::io::input_output::{Effect, Step};
use crate::setting::Setting;
use crate::state::call::Call;
use crate::state::crossing::MOVES_ASSUMED;

impl Call {
    /// The CDRs and the events of its end. The call is as it was when it was last seen to run,
    /// which is `unseen_for` ago.
    #[must_use]
    pub fn bill_lost(
        mut self,
        now: Instant,
        unseen_for: Duration,
        setting: &Setting,
    ) -> Vec<Effect> {
        let unseen_ms = unseen_for.as_millis() as u64;
        let mut effects = self.end_lost(now, setting).effects;
        effects.retain(is_bill);
        for effect in &mut effects {
            if let Effect::Cdr(cdr) = effect {
                cdr.ended_ms = cdr.ended_ms.saturating_sub(unseen_ms);
                cdr.ended_by = OUTAGE.into();
            } else if let Effect::Events(events) = effect {
                events.at_ms = events.at_ms.saturating_sub(unseen_ms);
                for event in &mut events.list {
                    if let Event::Ended(end) = event {
                        end.by = OUTAGE.into();
                    }
                }
            }
        }
        effects
    }

    /// Sends each party a BYE. `None` for an emergency call, which wakes and goes on if it can.
    pub fn hang_up_lost(&mut self, now: Instant, setting: &Setting) -> Option<Step> {
        let mut bills = self.crossing.journal.entries.iter().filter_map(|it| it.bill.as_ref());
        if self.crossing.has_emergency_party() || bills.any(|bill| bill.is_emergency) {
            return None;
        }
        let mut step = self.end_lost(now, setting);
        step.effects.retain(|effect| !is_bill(effect));
        Some(step)
    }

    /// Ends a call that has not woken here, and of which another site may have had a later state.
    pub(super) fn end_lost(&mut self, now: Instant, setting: &Setting) -> Step {
        for _ in 0..MOVES_ASSUMED {
            self.step_over(setting);
        }
        self.stepped(None, now, setting, None, |stepper| {
            // The ACK that such a leg waits for would find no transaction.
            let legs = stepper.call.crossing.legs.iter();
            let leaving = legs.filter(|leg| leg.state == LegState::Leaving).map(|leg| leg.id);
            for leg in leaving.collect::<Vec<_>>() {
                stepper.say_bye(leg, None);
            }
            stepper.tear_down();
        })
    }
}

fn is_bill(effect: &Effect) -> bool {
    matches!(effect, Effect::Cdr(_) | Effect::Events(_))
}
