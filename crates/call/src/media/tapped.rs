//! Recordings and copies, which last from session to session. Each order tells the tap how one is
//! to be now, and is made anew when that changes.

use interface::RecordingEnd;
use interface::protocol::Happened;

use super::Media;
use super::order::{Done, Order, Verb};
use super::source::Source;
use crate::state::media::{Aim, Doing, Flow, Kind, Ordered, Session};

impl Media<'_> {
    /// `None` for a verb whose audio does not pass the tap.
    pub(super) fn flow(&self, doing: &Doing, session: &Session) -> Option<Flow> {
        let leg = doing.leg?;
        let has = |kind| self.sound.verbs(leg).any(|it| it.kind == kind);
        // Without a bot one copy sends silence, because a peer may end a call that has no RTP.
        let copies = self.sound.verbs(leg).filter(|it| it.kind == Kind::Copy);
        let is_sender = copies.min_by_key(|it| !it.speaks()).is_some_and(|it| it.id == doing.id);
        match doing.kind {
            Kind::Record if doing.is_paused || doing.erase_from.is_some() => Some(Flow::Off),
            Kind::Copy if !is_sender || session.b.is_some() || has(Kind::Join) => Some(Flow::Off),
            Kind::Copy if self.sound.source(leg, session) != Source::Copy => Some(Flow::Held),
            Kind::Join if self.sound.source(leg, session) != Source::Room => Some(Flow::Off),
            Kind::Record | Kind::Copy | Kind::Join => Some(Flow::On),
            Kind::Play | Kind::Collect => None,
        }
    }

    pub(super) fn verb_for_tap(&self, id: u32, session: &Session) -> Option<Box<Verb>> {
        let doing = self.sound.doings.iter().find(|doing| doing.id == id)?;
        if doing.voice.is_some() {
            return Some(Box::new(Verb { voice: doing.voice.clone(), ..Verb::default() }));
        }
        let flow = self.flow(doing, session).or(doing.keys().map(|_| Flow::On))?;
        Some(Box::new(Verb {
            id,
            call: self.call_id(),
            leg: doing.name.clone(),
            has_begun: doing.has_begun,
            is_linked: session.b.is_some(),
            flow,
            is_stereo: doing.is_stereo,
            erase_ms: doing.erase_from.map(|_| 0),
            options: doing.options.clone().unwrap_or_default(),
            takes: doing.takes,
            connection: doing.connection.clone(),
            seat: (doing.kind == Kind::Join).then(|| doing.seat.clone().unwrap_or_default()),
            ..Verb::default()
        }))
    }

    /// Whether the tap needs a new order. One that is under way is waited for.
    pub(super) fn is_outdated(&self, doing: &Doing, session: &Session) -> bool {
        (self.flow(doing, session) != doing.ordered || doing.erase_from.is_some())
            && self.sound.orders.iter().all(|order| order.doing != doing.id)
    }

    pub(super) fn ask_about_copies(&mut self) {
        let copies = self.sound.doings.iter_mut().filter(|doing| doing.kind == Kind::Copy);
        copies.for_each(|doing| doing.ordered = None);
    }

    pub(super) fn on_recording(&mut self, at: usize, order: &Ordered, done: &Done) {
        let doing = &mut self.sound.doings[at];
        let (member, leg) = (doing.member, doing.name.clone());
        doing.takes = doing.takes.saturating_add((doing.instance != done.instance).into());
        if doing.renew(done) || done.has_ended {
            doing.end = Some(RecordingEnd::Cut);
        }
        if order.aim == Aim::Keep {
            let Doing { what: key, end, .. } = self.forget(at);
            let reason = end.or(Some(RecordingEnd::Stopped));
            return self.tell(member, Happened::Recorded { leg, key, length_ms: done.ms, reason });
        }
        doing.until = doing.until.or(Some(self.env.now + doing.time));
        let ordered = serde_json::from_slice::<Order>(&order.body).ok();
        if ordered.and_then(|it| it.verb?.erase_ms).is_none() {
            return;
        }
        doing.erase_from = None;
        self.tell(member, Happened::Paused { leg });
    }

    pub(super) fn on_join(&mut self, at: usize, is_new: bool) {
        let doing = &mut self.sound.doings[at];
        if doing.is_reseated && doing.ordered.is_none() {
            // This reply is about the seat that the leg had before.
            return;
        }
        let is_reseated = std::mem::take(&mut doing.is_reseated);
        let member = doing.member;
        let leg = doing.name.clone();
        if is_new || is_reseated {
            self.tell(member, Happened::Joined { leg });
        }
    }

    pub(super) fn on_copy(&mut self, at: usize, is_new: bool, done: Done) {
        let doing = &mut self.sound.doings[at];
        let (member, leg, is_resumed) = (doing.member, doing.name.clone(), doing.renew(&done));
        if is_new {
            self.tell(member, Happened::Copying { leg: leg.clone() });
        } else if is_resumed && !done.url.is_empty() {
            self.tell(member, Happened::CopyResumed { leg: leg.clone(), to: done.url });
        }
        if done.has_ended {
            let to = self.sound.doings[at].what.clone();
            self.give_up(at, Happened::CopyEnded { leg, to });
        }
    }
}

impl Doing {
    /// Notes what the tap has for it, and says whether that has replaced something else.
    fn renew(&mut self, done: &Done) -> bool {
        ![0, done.instance].contains(&std::mem::replace(&mut self.instance, done.instance))
    }
}
