//! The events that applications add to the story of a call.
//!
//! A note is never refused, because no call may fail for the sake of its story.

use interface::{MessageLeft, Waypoint};

use super::scope::Scope;
use crate::io::events::Event;
use crate::io::outside::{Notice, NoticeKind};
use crate::state::journal::words::text;

/// A step with so many events takes no more notes.
const EVENTS_MAX: usize = 100;
/// The key of a recording may be longer than other texts.
const KEY_BYTES_MAX: usize = 1_024;

impl Scope<'_> {
    pub(super) fn note_route(&mut self, mut waypoint: Waypoint) {
        if self.takes_note() {
            waypoint.kind = text(waypoint.kind.as_bytes());
            waypoint.name = text(waypoint.name.as_bytes());
            waypoint.outcome = waypoint.outcome.map(|outcome| text(outcome.as_bytes()));
            self.crossing.journal.note_waypoint(&self.all.members[self.at].name, waypoint);
        }
    }

    pub(super) fn note_message(&mut self, mut message: MessageLeft) {
        if self.takes_note() {
            message.mailbox = text(message.mailbox.as_bytes());
            message.from = text(message.from.as_bytes());
            message.recording.truncate(message.recording.floor_char_boundary(KEY_BYTES_MAX));
            self.crossing.journal.fresh.push(Event::MessageLeft(Box::new(message)));
        }
    }

    fn takes_note(&mut self) -> bool {
        if self.crossing.journal.fresh.len() < EVENTS_MAX {
            return self.env.setting.emits_events;
        }
        let name = &self.all.members[self.at].name;
        let text = format!("a note was dropped, because its step has {EVENTS_MAX} events");
        self.effects.push(Notice::effect(name, self.env.key, NoticeKind::Full, text));
        false
    }
}
