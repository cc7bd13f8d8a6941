//! Notices that the RTP of a phone has stopped (decision 57).
//!
//! The phone may be muted, dead, or behind a NAT that has given it a new port. So missing RTP only
//! causes a refresh, and only a refresh that fails ends the call. The questions to the relay are
//! not kept in the record: the next round replaces one that is lost.

use std::time::Duration;

use vocab::CallKey;

use super::Media;
use super::order::{Done, Ends, Packets, Task};
use super::ordering::{printed, question};
use super::sessions::DISAGREED;
use crate::io::outside::{NoticeKind, Replied};
use crate::message::sdp::reader::Sdp;
use crate::state::media::{Aim, Session, Watch, Watched};

const COUNT_EVERY: Duration = Duration::from_secs(10);
/// The pause while the relay drops a stream.
const HURRY: Duration = Duration::from_secs(2);
/// So many dropped packets in one round are a stream, and no stray ones.
const STREAM_MIN: u64 = 40;
/// A phone that stays quiet is refreshed in the first round after this. With the 32 s of a request,
/// its death then ends the call within 90 s.
const REFRESH_AFTER: Duration = Duration::from_secs(45);

impl Media<'_> {
    /// Asks the relays for their counts, if that is due. A site that may have been replaced does
    /// not ask, because the phones may rightly send elsewhere.
    pub(crate) fn watch_rtp(&mut self, is_in_doubt: bool) {
        let now = self.env.now;
        if self.sound.sessions.is_empty() {
            self.sound.watch = None;
            return;
        }
        let next = Watch { at: now + COUNT_EVERY, phones: Vec::new() };
        if self.sound.watch.get_or_insert_with(|| next.clone()).at > now {
            return;
        }
        let before = self.sound.watch.take().map(|watch| watch.phones).unwrap_or_default();
        let mut phones = Vec::new();
        for session in self.sound.sessions.clone() {
            if is_in_doubt || !session.is_answered {
                continue;
            }
            for leg in std::iter::once(session.a).chain(session.b) {
                let known = before.iter().find(|it| it.leg == leg && it.session == session.id);
                let known = known.cloned().unwrap_or_default();
                phones.push(Watched { leg, session: session.id, is_asked: true, ..known });
            }
            let about = (&session, session.a);
            let body =
                printed(&self.make_order(Aim::Check, 0, about, Task::Count, Ends::default()));
            let id = self.id_of_count(session.id);
            self.out.push(question(self.env.key, id, self.call_id(), body, HURRY));
        }
        self.sound.watch = Some(Watch { phones, ..next });
    }

    fn id_of_count(&self, session: u32) -> CallKey {
        self.env.setting.secret.call_key(&[b"count", self.name_of(session).as_bytes()])
    }

    /// Takes a reply, if it has the counts of a session. Returns the legs that need a refresh.
    pub(crate) fn on_counted(&mut self, replied: &Replied) -> Vec<u16> {
        let Some(mut watch) = self.sound.watch.take() else { return Vec::new() };
        let mut quiet = Vec::new();
        for watched in &mut watch.phones {
            if !watched.is_asked || self.id_of_count(watched.session) != replied.id.0 {
                continue;
            }
            watched.is_asked = false;
            let session = self.settled_session(watched.leg).filter(|it| it.id == watched.session);
            let Some((session, [of_a, of_b])) = session.zip(packets_in(replied)) else { continue };
            let packets = if session.a == watched.leg { of_a } else { of_b };
            let before = std::mem::replace(&mut watched.packets, packets);
            let is_dropped = packets.rejected.saturating_sub(before.rejected) >= STREAM_MIN;
            if is_dropped && watched.refreshed_at.is_none() {
                watch.at = watch.at.min(self.env.now + HURRY);
            }
            let is_long_moved =
                session.checked_since.is_some_and(|since| self.env.now.since(since) >= COUNT_EVERY);
            if packets.accepted > before.accepted {
                watched.has_relearned = false;
                watched.refreshed_at = None;
            } else if packets.accepted == 0 && !is_long_moved {
                // A phone that has never sent has not stopped either.
            } else if is_dropped && self.is_talking(watched.leg) {
                self.find_again(watched, &session);
            } else if packets.reports <= before.reports && self.takes_refresh(watched) {
                quiet.push(watched.leg);
            }
        }
        self.sound.watch = Some(watch);
        quiet
    }

    /// The relay takes no packets from a phone's new port. It is first told so without SIP, because
    /// the NAT may have forgotten the way for that too.
    fn find_again(&mut self, watched: &mut Watched, session: &Session) {
        if !std::mem::replace(&mut watched.has_relearned, true) {
            let text = "a phone's RTP has stopped, and the relay takes it from another address";
            self.notice(NoticeKind::Away, text.into());
            self.order(Aim::Verb, 0, (session, watched.leg), Task::Relearn);
        } else if self.takes_refresh(watched) {
            self.sound.phone(watched.leg).agreed = DISAGREED;
        }
    }

    /// Whether a phone has agreed to audio in both directions.
    fn is_talking(&self, leg: u16) -> bool {
        self.sound.known(leg).is_some_and(|it| it.takes_audio() && Sdp(&it.sent).takes_audio())
    }

    /// Whether a leg may be refreshed now, which is then noted. An emergency call never is, since
    /// that could end it. On hold it takes an UPDATE, since a re-INVITE makes some phones resume.
    fn takes_refresh(&self, watched: &mut Watched) -> bool {
        let now = self.env.now;
        let Some(leg) = self.crossing.leg(watched.leg) else { return false };
        let is_harmless =
            !self.is_emergency() && (leg.is_update_allowed || self.is_talking(leg.id));
        let is_due = watched.refreshed_at.is_none_or(|at| now.since(at) >= REFRESH_AFTER);
        if leg.is_hairpin() || !is_harmless || !is_due {
            return false;
        }
        watched.refreshed_at = Some(now);
        true
    }
}

fn packets_in(replied: &Replied) -> Option<[Packets; 2]> {
    serde_json::from_slice::<Done>(replied.result.as_ref().ok()?).ok()?.packets
}
