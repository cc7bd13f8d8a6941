//! The calls that are recorded because of their tenant, their caller or a user whom they are for.

use interface::{Begin, Refused, Relay};
use telephone::Number;

use super::forward::INSIDE;
use super::{Address, Turn};

impl Turn<'_, '_> {
    /// A call that will be recorded takes a relay from its beginning, which spares a re-INVITE.
    pub(super) fn wants_recording(&mut self, user_has_record: bool) -> Result<(), Refused> {
        let recordings = &self.ring.recordings;
        let is_wanted = user_has_record || recordings.are_of_all_calls;
        if !is_wanted || recordings.domain.is_none() || self.hunt.is_message {
            return Ok(());
        }
        self.hunt.is_recorded = true;
        self.wants_relay(Some(Relay::Always))
    }

    /// Gives a call that is for no user to the routes, and stays in it only to record it.
    pub(super) fn pass_on(&mut self) -> Result<(), Refused> {
        let is_dialled = |number: &String| Number::is_same(&self.callee(), number, self.ring.plan);
        if !self.hunt.is_recorded || self.ring.recordings.voicemail.iter().any(is_dialled) {
            return self.call.decide(Begin::Pass);
        }
        self.hunt.only_records = true;
        self.call.decide(Begin::Next)
    }

    /// A menu or a queue that has answered is no partner of a conversation.
    pub(super) fn record(&mut self, answered: &str) {
        if self.hunt.is_recorded && answered != INSIDE {
            let label = self.callee();
            self.ring.recordings.start(self.call, &label);
        }
    }

    fn callee(&self) -> String {
        Address::of(&self.hunt.at.to).map_or_else(|| "call".into(), |callee| callee.name)
    }
}
