//! Says what each phone at a relay hears, and has the relay play silence where nothing else sends.
//! Phones and carriers end a call that has had no RTP for 20 to 30 s.
//!
//! The other sources are verbs, which send only while they are the source (`verbs`, `tapped`).

use std::time::Duration;

use super::Media;
use super::order::{SILENCE, Task};
use crate::dialog::leg::LegState;
use crate::state::media::{Aim, Doing, Kind, MediaState, OWN, Session};

/// Silence waits for this long, so that it neither cuts the end of a prompt nor costs an order
/// between two prompts.
const SILENCE_AFTER: Duration = Duration::from_millis(200);
/// Silence is ordered again after this, well before [`SILENCE`] ends.
const SILENCE_ROUND: Duration = Duration::from_secs(20);

/// Where the RTP comes from that a phone gets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Source {
    /// The relay plays a sound that has an end.
    Prompt,
    /// The tap sends DTMF.
    Keys,
    /// The relay passes on what another phone says.
    Partner,
    /// The relay plays a sound that repeats.
    Music,
    /// The tap passes on a conference, or a callee's early media.
    Room,
    /// The tap sends what the bot of a copy says, and silence in between.
    Copy,
    /// The relay plays silence.
    Silence,
    /// The phone holds the call, and must be sent nothing (RFC 3264 §6.1).
    Nothing,
}

impl MediaState {
    /// What a phone of this session hears.
    pub(super) fn source(&self, leg: u16, session: &Session) -> Source {
        let has = |kind| self.verbs(leg).any(|verb| verb.kind == kind);
        let prompt = self.verbs(leg).find(|verb| verb.is_prompt());
        if prompt.and_then(Doing::keys).is_some() {
            Source::Keys
        } else if prompt.is_some() {
            Source::Prompt
        } else if has(Kind::Play) && !self.has_room_or_bot(leg, session) {
            // A linked phone has music only while its partner holds, and so sends nothing.
            Source::Music
        } else if session.b.is_some() {
            Source::Partner
        } else if has(Kind::Join) {
            Source::Room
        } else if has(Kind::Copy) {
            Source::Copy
        } else if self.phones.iter().any(|phone| phone.leg == leg && phone.takes_audio()) {
            Source::Silence
        } else {
            Source::Nothing
        }
    }

    /// Whether a conference or a bot has begun for a phone that is alone. Its music waits for them.
    pub(super) fn has_room_or_bot(&self, leg: u16, session: &Session) -> bool {
        let is_company = |verb: &Doing| verb.kind == Kind::Join || verb.speaks();
        session.b.is_none() && self.verbs(leg).any(|verb| verb.has_begun && is_company(verb))
    }
}

impl Media<'_> {
    /// Gives a phone a verb that no application has asked for.
    pub(super) fn add_own(&mut self, leg: u16, verb: Doing) {
        let id = self.sound.fresh();
        self.sound.doings.push(Doing { id, member: OWN, leg: Some(leg), ..verb });
    }

    pub(super) fn stop_own(&mut self, leg: u16, kind: Kind) {
        for doing in &mut self.sound.doings {
            doing.is_stopped |= doing.member == OWN && doing.kind == kind && doing.leg == Some(leg);
        }
    }

    /// Ends the music of a phone whose room or bot has begun.
    pub(super) fn end_music(&mut self, leg: Option<u16>) {
        for doing in &mut self.sound.doings {
            doing.is_stopped |= doing.repeats && doing.member != OWN && doing.leg == leg;
        }
    }

    /// Begins, renews or stops the sources that no application asks for.
    pub(super) fn match_sources(&mut self) {
        let crossing = self.crossing;
        for doing in self.sound.doings.iter_mut().filter(|doing| doing.member == OWN) {
            doing.is_stopped |= doing.leg.and_then(|leg| crossing.confirmed_fork(leg)).is_none();
        }
        for leg in crossing.legs.iter().filter(|leg| leg.state == LegState::Confirmed) {
            self.match_music(leg.id);
            self.match_early_media(leg.id);
        }
        for at in 0..self.sound.sessions.len() {
            self.match_block(at);
            let session = &self.sound.sessions[at];
            match self.sound.source(session.a, session) {
                Source::Partner => {}
                // The relay has one player for a phone, so a sound replaces the silence.
                Source::Prompt | Source::Music => self.sound.sessions[at].silence_at = None,
                Source::Keys | Source::Room | Source::Copy | Source::Nothing => {
                    self.stop_silence(at);
                }
                Source::Silence => self.keep_silence(at),
            }
        }
    }

    fn keep_silence(&mut self, at: usize) {
        let now = self.env.now;
        let settled = self.settled_session(self.sound.sessions[at].a);
        let session = &mut self.sound.sessions[at];
        // An offer may change the codec, so silence begins anew after each one.
        let Some(settled) = settled.filter(|settled| settled.id == session.id) else {
            session.silence_at = None;
            return;
        };
        if *session.silence_at.get_or_insert(now + SILENCE_AFTER) > now {
            return;
        }
        session.silence_at = Some(now + SILENCE_ROUND);
        session.may_play_silence = true;
        let task = Task::Play { sound: SILENCE.into(), is_linked: false };
        self.order(Aim::Verb, 0, (&settled, settled.a), task);
    }

    fn stop_silence(&mut self, at: usize) {
        let session = &mut self.sound.sessions[at];
        session.silence_at = None;
        if std::mem::take(&mut session.may_play_silence) {
            let session = session.clone();
            self.order(Aim::Verb, 0, (&session, session.a), Task::Hush);
        }
    }
}
