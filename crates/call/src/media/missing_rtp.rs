//! Notices that the RTP of a phone has stopped (decision 57).
//!
//! The phone may be muted, dead, or behind a NAT that has given it a new port. So missing RTP only
//! causes a *probe*, a request without an offer, and only a probe that fails ends the call. The
//! questions to the relay are not kept in the record: the next round replaces one that is lost.
//!
//! The BYE of a phone whose only connection led to a lost edge cannot arrive. So its RTP is counted
//! more often, and its probe does not wait for a new connection.

use std::time::Duration;

use interface::Relay;
use vocab::CallKey;

use super::Media;
use super::order::{Done, Ends, Task};
use super::ordering::{printed, question};
use crate::dialog::leg::{Leg, LegState};
use crate::io::outside::Replied;
use crate::message::sdp::reader::Sdp;
use crate::state::media::{Aim, DIRECT, Session, Watch, Watched};

const COUNT_EVERY: Duration = Duration::from_secs(10);
/// The pause while the relay drops a stream, or a phone's edge is lost.
const HURRY: Duration = Duration::from_secs(2);
/// A party counts as quiet only after this time, however often it is counted.
const QUIET_AFTER: Duration = Duration::from_secs(5);
/// A muted phone sends RTCP within this time (RFC 3550 §6.2, §6.3.1).
const REPORTS_WITHIN: Duration = Duration::from_secs(7);
/// So many dropped packets in one round are a stream, and no stray ones.
const STREAM_MIN: u64 = 40;
/// A phone that stays quiet is probed in the first round after this. With the 32 s of a request,
/// its death then ends the call within 90 s.
const PROBE_AFTER: Duration = Duration::from_secs(45);
/// The pause between the rounds of a call that has no relay to ask.
const PROBE_EVERY: Duration = Duration::from_secs(50);

/// How a phone is asked whether it is still there. A re-INVITE would make some phones end a hold,
/// and would let the relay take any sender for a phone that is quiet.
pub(crate) enum Probe {
    /// An UPDATE refreshes its session.
    Refresh,
    /// An OPTIONS is sent within this dialog.
    Options { fork: u16 },
}

impl Media<'_> {
    /// `None` if the leg has ended, or the call has no room for another request.
    pub(crate) fn probe_for(&self, id: u16) -> Option<Probe> {
        let leg = self.crossing.leg(id)?;
        let fork = self.crossing.confirmed_fork(id)?;
        // A partner that demands a password is refreshed only by this phone, which puts its own
        // refresh off after each UPDATE.
        let partner = leg.peer.and_then(|partner| self.crossing.leg(partner));
        let needs_password = leg.is_challenging || partner.is_some_and(|it| it.is_challenging);
        if self.local.transactions() >= self.env.setting.limits.transactions_max {
            None
        } else if leg.is_update_allowed && !needs_password {
            Some(Probe::Refresh)
        } else {
            Some(Probe::Options { fork })
        }
    }

    /// Begins a round of the watch, if one is due. Returns the legs that need a probe at once.
    ///
    /// A site that may have been replaced skips the round, because the phones may rightly send
    /// elsewhere.
    pub(crate) fn watch_rtp(&mut self, is_in_doubt: bool) -> Vec<u16> {
        let now = self.env.now;
        let legs = &self.crossing.legs;
        let next_at = if !self.sound.sessions.is_empty() {
            now + COUNT_EVERY
        } else if legs.iter().any(|leg| self.pays_unseen(leg)) {
            now + PROBE_EVERY
        } else {
            self.sound.watch = None;
            return Vec::new();
        };
        let is_urgent = legs.iter().any(|leg| self.is_cut_off(leg));
        let watch = self.sound.watch.get_or_insert(Watch { at: next_at, phones: Vec::new() });
        if watch.at > now {
            // The time of a question that is still open is derived from that of the next round.
            let hurries = is_urgent && !watch.phones.iter().any(|it| it.is_asked);
            watch.at = watch.at.min(if hurries { now + HURRY } else { next_at });
            return Vec::new();
        }
        let before = std::mem::replace(watch, Watch { at: next_at, phones: Vec::new() });
        if is_in_doubt {
            return Vec::new();
        }
        let mut phones = self.ask_for_counts(&before);
        let mut probed = Vec::new();
        for leg in legs.iter().filter(|leg| self.pays_unseen(leg)) {
            let mut watched = before.of(leg.id, DIRECT);
            if self.may_be_probed(leg.id) && self.takes_probe(&mut watched) {
                probed.push(leg.id);
            }
            phones.push(watched);
        }
        self.sound.watch = Some(Watch { at: next_at, phones });
        probed
    }

    /// Whether a relayed phone talks, and has its connection at an edge that is lost.
    fn is_cut_off(&self, leg: &Leg) -> bool {
        let peer_flow = leg.dialogs.first().and_then(|dialog| dialog.peer_flow.as_ref());
        peer_flow.is_some_and(|it| !it.user.is_empty() && self.env.setting.edges.has_lost(it.peer))
            && leg.state == LegState::Confirmed
            && self.sound.sessions.iter().any(|it| it.legs().any(|id| id == leg.id))
            && self.is_talking(leg.id)
            && self.may_be_probed(leg.id)
    }

    /// A phone that is cut off, whose probe has found no connection, and whose RTP has stopped.
    pub(crate) fn vanished_phone(&self) -> Option<u16> {
        let watch = self.sound.watch.as_ref()?;
        let has_vanished = |watched: &&Watched| {
            watched.probed_at.is_some()
                && watched.heard_at.is_some_and(|at| self.env.now.since(at) >= REPORTS_WITHIN)
                && self.crossing.leg(watched.leg).is_some_and(|leg| self.is_cut_off(leg))
                && self.local.client_txs.iter().any(|it| it.leg == watched.leg && it.is_lost())
        };
        let mut counted = watch.phones.iter().filter(|watched| !watched.is_asked);
        counted.find(has_vanished).map(|watched| watched.leg)
    }

    /// Whether a user's phone talks past all relays with a party that is no user. Such a call may
    /// cost money, and its far end may never hang up.
    fn pays_unseen(&self, leg: &Leg) -> bool {
        let Some(media) = &self.env.setting.media else { return false };
        let Some(partner) = leg.peer else { return false };
        media.probes_direct_calls
            && leg.state == LegState::Confirmed
            && self.is_confined(leg.id)
            && !self.is_confined(partner)
            && self.sound.between(leg.id, leg.peer).is_none()
            && self.sound.relaying([leg.id, partner], media) != Relay::Never
    }

    /// Asks about each answered session, and returns the phones whose counts are awaited.
    fn ask_for_counts(&mut self, before: &Watch) -> Vec<Watched> {
        let mut phones = Vec::new();
        for session in self.sound.sessions.iter().filter(|session| session.is_answered) {
            for leg in session.legs() {
                phones.push(Watched { is_asked: true, ..before.of(leg, session.id) });
            }
            let about = (session, session.a);
            let order = self.make_order(Aim::Check, 0, about, Task::Count, Ends::default());
            let id = self.id_of_count(session.id);
            self.out.push(question(self.env.key, id, self.call_id(), printed(&order), HURRY));
        }
        phones
    }

    fn id_of_count(&self, session: u32) -> CallKey {
        self.env.setting.secret.call_key(&[b"count", self.name_of(session).as_bytes()])
    }

    /// Takes a reply, if it has the counts of a session. Returns the legs that need a probe.
    pub(crate) fn on_counted(&mut self, replied: &Replied) -> Vec<u16> {
        let Some(mut watch) = self.sound.watch.take() else { return Vec::new() };
        let mut probed = Vec::new();
        let asked_at = watch.at - COUNT_EVERY;
        for watched in &mut watch.phones {
            if !watched.is_asked || self.id_of_count(watched.session) != replied.id.0 {
                continue;
            }
            watched.is_asked = false;
            let session = self.settled_session(watched.leg).filter(|it| it.id == watched.session);
            let Some(session) = session else { continue };
            let Some(done) = done_in(replied) else { continue };
            if done.is_gone {
                self.lose_session(session.id);
                continue;
            }
            self.read_meters(session.id, &done, asked_at);
            let Some([of_a, of_b]) = done.packets else { continue };
            let packets = if session.a == watched.leg { of_a } else { of_b };
            let of_partner = if session.a == watched.leg { of_b } else { of_a };
            let is_quiet = watched.heard_at.is_none_or(|at| self.env.now.since(at) >= QUIET_AFTER);
            if is_quiet {
                self.leave_if_unheard(&session, watched, packets, of_partner);
            }
            let before = std::mem::replace(&mut watched.packets, packets);
            if packets.accepted > before.accepted || packets.reports > before.reports {
                watched.heard_at = Some(self.env.now);
            }
            let is_dropped = packets.rejected.saturating_sub(before.rejected) >= STREAM_MIN;
            let may_have_new_port =
                is_dropped && packets.accepted > 0 && self.is_talking(watched.leg);
            if packets.accepted > before.accepted {
                watched.probed_at = None;
                if may_have_new_port {
                    watch.at = watch.at.min(self.env.now + HURRY);
                }
            } else if may_have_new_port {
                self.find_again(watched.leg, &session);
            } else if packets.reports > before.reports {
                watched.probed_at = None;
            } else if is_quiet
                && self.may_be_probed(watched.leg)
                && self.is_missed(watched, &session)
                && self.takes_probe(watched)
            {
                probed.push(watched.leg);
            }
        }
        self.sound.watch = Some(watch);
        probed
    }

    /// Whether the RTP of a quiet party counts as missing. One that has sent nothing since its call
    /// began has not stopped either, so only a user's phone is probed for that, and only late.
    fn is_missed(&self, watched: &mut Watched, session: &Session) -> bool {
        let now = self.env.now;
        if watched.packets.accepted > 0 {
            true
        } else if let Some(moved_at) = session.checked_since {
            now.since(moved_at) >= COUNT_EVERY
        } else if self.is_confined(watched.leg) {
            watched.probed_at.get_or_insert(now - COUNT_EVERY);
            true
        } else {
            false
        }
    }

    /// The relay takes no packets from a phone's new port. It is told so without SIP, because the
    /// NAT may have forgotten the way for that too. If the order fails, as it does for a sender at
    /// another host, the phones move to a new session, whose ports only they are told. An emergency
    /// call follows any sender, because the re-INVITE of a move could end it.
    fn find_again(&mut self, leg: u16, session: &Session) {
        let is_confined = !self.is_emergency();
        let aim = if is_confined { Aim::Check } else { Aim::Verb };
        let ends = Ends { is_confined, ..Ends::default() };
        self.order_with(aim, 0, (session, leg), Task::Relearn, ends);
    }

    /// Whether a phone has agreed to audio in both directions.
    pub(super) fn is_talking(&self, leg: u16) -> bool {
        self.sound.known(leg).is_some_and(|it| it.takes_audio() && Sdp(&it.sent).takes_audio())
    }

    /// An emergency call is never probed, nor is its RTP missed, since either could end it. The
    /// call behind a hairpin watches its own party.
    fn may_be_probed(&self, leg: u16) -> bool {
        self.crossing.leg(leg).is_some_and(|leg| !leg.is_hairpin()) && !self.is_emergency()
    }

    /// Whether the next probe of a phone is due, which is then noted.
    fn takes_probe(&self, watched: &mut Watched) -> bool {
        let now = self.env.now;
        if watched.probed_at.is_some_and(|at| now.since(at) < PROBE_AFTER) {
            return false;
        }
        watched.probed_at = Some(now);
        true
    }
}

impl Watch {
    /// What is known of a phone in a session.
    fn of(&self, leg: u16, session: u32) -> Watched {
        let known = self.phones.iter().find(|it| it.leg == leg && it.session == session);
        known.cloned().unwrap_or(Watched { leg, session, ..Watched::default() })
    }
}

fn done_in(replied: &Replied) -> Option<Done> {
    serde_json::from_slice(replied.result.as_ref().ok()?).ok()
}
