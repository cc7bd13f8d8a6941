//! Lets a caller whom an application has answered hear the early media of its callee (RFC 3960),
//! such as a carrier's announcement that a mobile is switched off.
//!
//! Each of the two is alone in a session, and the tap passes the sound from one to the other. So
//! the caller needs no re-INVITE for a callee that may never answer.

use super::Media;
use super::order::Task;
use crate::state::media::{Aim, Doing, Kind, OWN, RINGBACK};

impl Media<'_> {
    /// Begins or stops what a phone hears of those who ring for it.
    pub(super) fn match_early_media(&mut self, leg: u16) {
        let callees = self.ringing_for(leg);
        // A caller who has music, a room or a bot does not wait for this one callee.
        let is_occupied = self.sound.verbs(leg).any(|verb| {
            let has_music = verb.repeats && verb.what != RINGBACK;
            verb.member != OWN && (has_music || verb.kind == Kind::Join || verb.speaks())
        });
        if callees.is_empty() || is_occupied {
            return self.stop_own(leg, Kind::Join);
        }
        if let [callee] = callees[..]
            && self.crossing.passes_early_media(callee)
            && let Some(announcer) = self.announcing_session(leg, callee)
            && self.sound.phone(leg).announcer != announcer
        {
            self.sound.phone(leg).announcer = announcer;
            self.stop_own(leg, Kind::Join);
            let what = self.name_of(announcer);
            self.add_own(leg, Doing { kind: Kind::Join, what, ..Doing::default() });
        }
        if self.sound.verbs(leg).any(|verb| verb.kind == Kind::Join && verb.has_begun) {
            self.stop_ringing_tones(leg);
        }
    }

    /// Whether this is a call to a carrier that rings for a member of a group or queue.
    pub(super) fn is_ringing_member(&self, leg: u16) -> bool {
        let Some(callee) = self.crossing.leg(leg) else { return false };
        callee.is_opening_callee()
            && !callee.trunk.is_empty()
            && self.crossing.team_caller().is_some()
    }

    /// Drops the RTP of such a member until it answers. A caller who has only had a 180 still
    /// plays whatever arrives (RFC 3960 §3.2).
    pub(super) fn match_block(&mut self, at: usize) {
        let session = &self.sound.sessions[at];
        let blocks =
            session.is_answered && session.b.is_some_and(|leg| self.is_ringing_member(leg));
        if blocks == session.is_callee_blocked {
            return;
        }
        let session = session.clone();
        self.sound.sessions[at].is_callee_blocked = blocks;
        self.order(
            Aim::Verb,
            0,
            (&session, session.a),
            if blocks { Task::Block } else { Task::Hush },
        );
    }

    /// The callees that applications have linked with an answered leg, and that have yet to answer.
    fn ringing_for(&self, leg: u16) -> Vec<u16> {
        if self.crossing.leg(leg).is_none_or(|leg| leg.peer.is_some()) {
            return Vec::new();
        }
        let mut callees = self.crossing.chain.partners_of(leg);
        callees.retain(|it| self.crossing.leg(*it).is_some_and(|it| it.is_opening_callee()));
        callees
    }

    /// The session in which a callee has given an early answer, if it is at the caller's relay.
    fn announcing_session(&mut self, caller: u16, callee: u16) -> Option<u32> {
        let relay = self.settled_session(caller)?.relay;
        let session = self.sound.between(callee, None)?;
        (session.is_answered && session.relay == relay).then_some(session.id)
    }

    /// What a built-in application plays while a callee rings is its ringing tone.
    fn stop_ringing_tones(&mut self, leg: u16) {
        let members = &self.crossing.chain.members;
        for doing in &mut self.sound.doings {
            let is_built_in = members.iter().any(|it| it.id == doing.member && it.is_built_in());
            doing.is_stopped |= is_built_in && doing.is_prompt() && doing.leg == Some(leg);
        }
    }
}
