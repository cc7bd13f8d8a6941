//! The lamp of the user whose phones ring, or who has answered.

use interface::host::Deployed;
use interface::{CALLER, Event, EventKind, LegState};

use super::phones::leg;
use super::{Address, Call, Ring};
use crate::lamp::Light;

impl Ring {
    /// The application with the events that it needs. Only lamps need those of an answered call.
    #[must_use]
    pub fn deployed(self) -> Deployed {
        let more = self.shown.map(|_| [EventKind::Ringing, EventKind::Ended, EventKind::TakenOver]);
        let push = self.push.clone();
        let told = self.emergency_notice.as_ref().map(|notice| notice.service.clone());
        let mut deployed = Deployed::of(self);
        deployed.services.extend(push);
        deployed.services.extend(told);
        deployed.events.extend(more.into_iter().flatten());
        deployed
    }

    /// Comes before the event is worked on, while the legs are those of the present target.
    pub(super) fn show(&self, call: &mut Call, event: Event) {
        let Some(shown) = self.shown else { return };
        let Some(mut hunt) = call.state().take() else { return };
        let has = |state| (1..=hunt.rung.len()).any(|it| call.leg(&leg(it)) == Some(state));
        let is_answered = has(LegState::Answered);
        let is_on = call.leg(CALLER).is_some() && (is_answered || has(LegState::Ringing));
        let user = Address::of(&hunt.at.to).filter(|_| is_on);
        let light = user.map(|user| Light { user: user.resource(), is_answered });
        if let Some(lamp) = &mut hunt.lamp {
            lamp.show(call, shown, light, Some(event));
        }
        *call.state() = Some(hunt);
    }
}
