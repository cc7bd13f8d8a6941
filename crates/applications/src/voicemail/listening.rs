//! The owner of a box hears its messages, the new ones first, and works on it with the keys.

use std::time::Duration;

use interface::{CALLER, Refused, STORAGE, json};

use super::mailbox::{self, Message};
use super::{ASK_WITHIN, Call, MESSAGES_MAX, Sound, Stage, Voicemail, play_stored, tell};

/// Leftovers that are deleted in one call.
const LEFTOVERS_MAX: usize = 16;

/// Notes which messages the owner will hear, and clears the box of leftovers.
pub(super) fn open(
    call: &mut Call,
    mut messages: Vec<Message>,
    leftovers: &[String],
) -> Result<(), Refused> {
    messages.sort_by_key(|message| message.is_heard);
    messages.truncate(MESSAGES_MAX);
    let visit = call.state();
    visit.new = messages.iter().filter(|message| !message.is_heard).count();
    visit.ahead = messages.into_iter().map(|message| message.id).collect();
    let keys: Vec<_> = leftovers.iter().take(LEFTOVERS_MAX).map(|it| visit.key(it)).collect();
    if !keys.is_empty() {
        tell(call, json!({ "delete": keys }))?;
    }
    Ok(())
}

impl Voicemail {
    /// Plays the present message, or says that there is none.
    pub(super) fn present(&self, call: &mut Call) -> Result<(), Refused> {
        let visit = call.state();
        if let Some(id) = visit.ahead.first().cloned() {
            visit.stage = Stage::Hearing;
            let before = if visit.new > 0 { Sound::New } else { Sound::Heard };
            self.play(call, before)?;
            play_stored(call, &mailbox::sound_of(&id))?;
        } else {
            visit.stage = Stage::Choosing;
            self.play(call, Sound::NoMore)?;
        }
        call.collect(CALLER, 1, "", Duration::from_secs(self.wait_s.into()))
    }

    pub(super) fn on_heard(&self, call: &mut Call) -> Result<(), Refused> {
        let visit = call.state();
        visit.stage = Stage::Choosing;
        if let Some(id) = visit.ahead.first().filter(|_| visit.new > 0) {
            let mark = visit.key(&mailbox::mark_of(id));
            visit.last_heard = Some(id.clone());
            tell(call, json!({ "put": mark, "text": "" }))?;
            super::lamp::count(call);
        }
        self.play(call, Sound::Keys)
    }

    /// `key` is empty if none was pressed.
    pub(super) fn on_key(&self, call: &mut Call, key: &str) -> Result<(), Refused> {
        let now = call.now();
        let visit = call.state();
        match (key, visit.ahead.first()) {
            ("" | "#", None) => call.end(),
            ("" | "#", Some(_)) => self.go_on(call),
            ("7", Some(id)) => {
                let keys = [mailbox::sound_of(id), mailbox::mark_of(id)].map(|it| visit.key(&it));
                visit.stage = Stage::Asking;
                call.ask("delete", STORAGE, json!({ "delete": keys }), ASK_WITHIN)
            }
            ("0", _) => self.record(call, &mailbox::new_greeting(now)),
            ("3", _) => self.replace_greeting(call, None),
            _ => self.present(call),
        }
    }

    pub(super) fn on_deleted(&self, call: &mut Call) -> Result<(), Refused> {
        self.play(call, Sound::Deleted)?;
        self.go_on(call)
    }

    /// Deletes the owner's greeting, in favour of the one that is stored under `key`, if any.
    pub(super) fn replace_greeting(
        &self,
        call: &mut Call,
        key: Option<&str>,
    ) -> Result<(), Refused> {
        let visit = call.state();
        let name = key.and_then(|key| key.strip_prefix(&visit.prefix)).map(str::to_owned);
        if let Some(old) = std::mem::replace(&mut visit.greeting, name) {
            let old = visit.key(&old);
            tell(call, json!({ "delete": old }))?;
        }
        self.conclude(call, if key.is_some() { Sound::Saved } else { Sound::Deleted })
    }

    fn go_on(&self, call: &mut Call) -> Result<(), Refused> {
        let visit = call.state();
        visit.ahead.drain(..visit.ahead.len().min(1));
        visit.new = visit.new.saturating_sub(1);
        self.present(call)
    }
}
