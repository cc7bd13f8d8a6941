//! A caller hears the greeting of a box, and leaves a message.

use std::time::Duration;

use interface::privacy::Privacy;
use interface::{CALLER, MessageLeft, Refused, Request, Verb, Waypoint};

use super::mailbox::{self, Message};
use super::{Call, Sound, Stage, Voicemail, play_stored};

/// Between the greeting and the beep.
const PAUSE: Duration = Duration::from_millis(200);

/// The name that the owner is shown. A caller may withhold it (RFC 3323 §4.2, RFC 3325 §9.3).
pub(super) fn sender(request: &Request) -> String {
    match Privacy::of_request(request).withholds_number() {
        true => "anonymous".into(),
        false => request.caller.user.chars().take(mailbox::FROM_BYTES_MAX).collect(),
    }
}

fn mailbox_of(call: &mut Call) -> String {
    let visit = call.state();
    visit.mailbox.as_ref().or(visit.owner.as_ref()).cloned().unwrap_or_default()
}

/// Tells the feed of a recording, unless it is the owner's greeting.
pub(super) fn note_message(call: &mut Call, key: &str, duration_ms: u64) -> Result<(), Refused> {
    let Some(from) = call.state().from.clone() else { return Ok(()) };
    let mailbox = mailbox_of(call);
    call.note_message(MessageLeft { mailbox, recording: key.into(), from, duration_ms })
}

fn waypoint_of(call: &mut Call) -> Waypoint {
    Waypoint::new("mailbox", mailbox_of(call).trim_start_matches("sip:"))
}

impl Voicemail {
    /// Tells the caller that the box is full.
    pub(super) fn turn_away(&self, call: &mut Call) -> Result<(), Refused> {
        let waypoint = waypoint_of(call);
        call.note_route(waypoint.outcome("full"))?;
        self.conclude(call, Sound::Full)
    }

    /// Begins again for the party that a transfer has brought.
    pub(super) fn greet_anew(&self, call: &mut Call, party: &str) -> Result<(), Refused> {
        let visit = call.state();
        visit.from = Some(sender(&crate::request_from(party)));
        match visit.stage {
            Stage::Asking | Stage::Parting => return Ok(()),
            Stage::Recording => visit.discards_recording = true,
            Stage::Greeting | Stage::Hearing | Stage::Choosing => {}
        }
        call.stop(CALLER, Verb::Record)?;
        call.stop(CALLER, Verb::Play)?;
        self.greet(call)
    }

    pub(super) fn greet(&self, call: &mut Call) -> Result<(), Refused> {
        let waypoint = waypoint_of(call);
        call.note_route(waypoint)?;
        call.state().stage = Stage::Greeting;
        match &call.state().greeting.clone() {
            Some(own) => play_stored(call, own)?,
            None => self.play(call, Sound::Greeting)?,
        }
        // It ends alike whether the greeting was played, could not be played, or was cut by a key.
        call.collect(CALLER, 1, "", PAUSE)
    }

    pub(super) fn take_message(&self, call: &mut Call) -> Result<(), Refused> {
        let from = call.state().from.clone().unwrap_or_default();
        let id = Message::new_id(call.now(), call.id(), &from);
        self.record(call, &mailbox::sound_of(&id))
    }
}
