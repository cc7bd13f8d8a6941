//! The lamp of the user whose phones ring, or who has answered. What the lamps show is the one
//! state of a user, by which groups and queues also pass over a member who is in a call.

use std::time::Duration;

use interface::host::Deployed;
use interface::{CALLER, Event, EventKind, LegState, RESOURCES, Refused, Reply, Value, json};

use super::phones::leg;
use super::{Address, Call, Ring, Turn};
use crate::lamp::Light;
use crate::packages::dialog;
use crate::team::IN_ANOTHER_CALL;

/// A user whose state is not known after this time is rung.
const STATE_WITHIN: Duration = Duration::from_secs(1);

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

impl Turn<'_, '_> {
    /// Asks for the phones of the present user, and before that whether a member is idle.
    pub(super) fn ask_phones_if_idle(&mut self) -> Result<(), Refused> {
        let has_state = self.ring.shown.is_some_and(|shown| shown.in_dialog);
        if std::mem::take(&mut self.hunt.needs_idle)
            && has_state
            && let Some(user) = Address::of(&self.hunt.at.to)
        {
            let resource = format!("{}:{}", dialog::NAME, user.resource());
            self.call.ask("calls", RESOURCES, json!({ "resource": resource }), STATE_WITHIN)
        } else {
            self.ask_phones()
        }
    }

    pub(super) fn on_calls(&mut self, state: &Value) -> Result<(), Refused> {
        if state["body"]["text"].as_str().is_some_and(dialog::is_in_call) {
            return self.call.answer(CALLER, Reply::new(IN_ANOTHER_CALL).reason("In Another Call"));
        }
        self.ask_phones()
    }
}
