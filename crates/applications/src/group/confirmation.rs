//! Asks a member with a public number to press 1, because a mobile's mailbox answers too.
//!
//! Such a member is linked with the caller only after the key, and the others ring on until then.

use std::time::Duration;

use interface::{CALLER, Event, LegState, Refused, Reply, Verb};

use super::{Call, Groups, MEMBER, Ringing};
use crate::ring::Address;

/// How long the key is waited for after the question.
const KEY_WITHIN: Duration = Duration::from_secs(8);
/// What a member counts as who has not pressed 1.
const UNAVAILABLE: u16 = 480;

impl Groups {
    /// Works on the events of such members. Returns what an event means for the group: the key is
    /// the answer, and any other end of the question is a failure.
    pub(super) fn confirm<'e>(
        &self,
        call: &mut Call,
        event: Event<'e>,
    ) -> Result<Option<Event<'e>>, Refused> {
        let (Event::Ringing(leg)
        | Event::Answered(leg)
        | Event::Collected(leg, _)
        | Event::SoundFailed(leg, ..)
        | Event::Ended(leg, _)) = event
        else {
            return Ok(Some(event));
        };
        let member = leg.strip_prefix(MEMBER).unwrap_or_default();
        let is_asked =
            call.state().ringing.as_ref().is_some_and(|ringing| {
                ringing.answered_by.is_none() && ringing.has_to_confirm(member)
            });
        if !is_asked || call.leg(CALLER).is_none() {
            return Ok(Some(event));
        }
        match event {
            Event::Ringing(_) if call.leg(CALLER) == Some(LegState::Calling) => {
                call.answer(CALLER, Reply::new(180))?;
            }
            Event::Answered(_) => {
                let language = self.language.as_deref().unwrap_or("en");
                call.play(leg, &format!("word:{language}/accept"))?;
                call.collect(leg, 1, "", KEY_WITHIN)?;
            }
            // While no relay hears keys, a mailbox is better than nobody.
            Event::Collected(_, "1") | Event::SoundFailed(_, Verb::Collect, _) => {
                call.link(CALLER, leg)?;
                return Ok(Some(Event::Answered(leg)));
            }
            Event::Collected(..) => call.drop_leg(leg)?,
            Event::Ended(..) => return Ok(Some(Event::Failed(leg, UNAVAILABLE))),
            _ => {}
        }
        Ok(None)
    }
}

impl Ringing {
    pub(super) fn has_to_confirm(&self, member: &str) -> bool {
        self.confirms && Address::of(member).is_some_and(|address| address.is_public())
    }

    /// Ends the calls of those who have yet to press 1, when `taker` has the caller.
    pub(super) fn drop_unconfirmed(&self, call: &mut Call, taker: &str) -> Result<(), Refused> {
        for member in self.team.names() {
            let leg = format!("{MEMBER}{member}");
            if member != taker && call.leg(&leg).is_some() {
                call.drop_leg(&leg)?;
            }
        }
        Ok(())
    }
}
