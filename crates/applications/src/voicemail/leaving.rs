//! A caller hears the greeting of a box, and leaves a message.

use std::time::Duration;

use interface::privacy::Privacy;
use interface::{CALLER, Refused, Request};

use super::mailbox::{self, Contents, Message};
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

impl Voicemail {
    /// `has_more`: the box has more objects than fit into a list.
    pub(super) fn greet(
        &self,
        call: &mut Call,
        contents: &Contents,
        has_more: bool,
    ) -> Result<(), Refused> {
        if has_more || contents.messages.len() >= self.messages_max {
            return self.conclude(call, Sound::Full);
        }
        call.state().stage = Stage::Greeting;
        match &contents.greeting {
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
