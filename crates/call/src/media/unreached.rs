//! Takes a call away from a relay that does not reach one of its parties (decision 74).
//!
//! The call only names such relays in its orders. Whoever carries an order knows whether there is a
//! better one, so a call with nowhere to go stays where it is.

use super::Media;
use super::order::{Ends, Packets, Task, Unheard};
use super::ordering::{printed, question};
use crate::setting::edges::CutPath;
use crate::state::media::{Aim, Session, Watched};

/// A party that has sent so many packets has been talking for some seconds.
const TALKED_MIN: u64 = 150;

impl Media<'_> {
    pub(super) fn avoided_relays(&self, session: &Session) -> Vec<String> {
        let mut avoided = Vec::new();
        for cut in &self.env.setting.edges.cuts {
            if session.legs().any(|leg| self.is_behind(leg, cut)) {
                avoided.extend(cut.relay.clone());
            }
        }
        if avoided.is_empty() && !self.sound.silent_relay.is_empty() {
            avoided.push(self.sound.silent_relay.clone());
        }
        avoided
    }

    pub(super) fn trunks_of(&self, session: &Session) -> Vec<String> {
        let legs = session.legs().filter_map(|leg| self.crossing.leg(leg));
        legs.filter(|leg| !leg.trunk.is_empty()).map(|leg| leg.trunk.clone()).collect()
    }

    /// A callee's address is known only with its SDP, and until then its trunk stands for it.
    fn is_behind(&self, leg: u16, cut: &CutPath) -> bool {
        if let Some(phone) = self.sound.known(leg).filter(|phone| !phone.from.is_empty()) {
            return phone.from.parse() == Ok(cut.trunk.ip());
        }
        let trunk = self.crossing.leg(leg).and_then(|it| self.env.setting.trunks.named(&it.trunk));
        trunk.is_some_and(|trunk| trunk.carrier.is_at(cut.trunk))
    }

    /// Has a session leave an avoided relay, as after an answer from the next trunk of a route.
    pub(super) fn leave_if_avoided(&mut self, id: u32) {
        let Some(session) = self.sound.sessions.iter().find(|it| it.id == id) else { return };
        if !session.is_moved && self.avoided_relays(session).contains(&session.relay) {
            let session = session.clone();
            self.order(Aim::Check, 0, (&session, session.a), Task::Check);
        }
    }

    /// Tries another relay once if a party has never sent a packet while its partner talks, or if
    /// a trunk has sent neither RTP nor RTCP for a whole round. A phone does that when it is muted.
    pub(super) fn leave_if_unheard(
        &mut self,
        session: &Session,
        watched: &Watched,
        own: Packets,
        of_partner: Packets,
    ) {
        let Some(leg) = self.crossing.leg(watched.leg) else { return };
        let is_trunk = !leg.trunk.is_empty();
        let is_missing = (own == Packets::default() || is_trunk && own == watched.packets)
            && of_partner.accepted >= TALKED_MIN
            && self.is_talking(leg.id)
            && !leg.is_hairpin();
        if !is_missing || !self.sound.silent_relay.is_empty() {
            return;
        }
        self.sound.silent_relay.clone_from(&session.relay);
        self.sound.unheard_trunk.clone_from(&leg.trunk);
        self.order(Aim::Check, 0, (session, session.a), Task::Check);
    }

    /// Reports a trunk that is heard as soon as it has left its silent relay, so that new calls
    /// avoid that relay. The order is not kept, because the next silent call would repeat it.
    pub(super) fn report_unheard_trunk(&mut self, session: &Session) {
        let trunk = std::mem::take(&mut self.sound.unheard_trunk);
        let relay = self.sound.silent_relay.clone();
        if trunk.is_empty() || relay == session.relay {
            return;
        }
        let about = (session, session.a);
        let mut order = self.make_order(Aim::Verb, 0, about, Task::Check, Ends::default());
        order.unheard = Some(Box::new(Unheard { relay, trunk }));
        let id = self.env.setting.secret.call_key(&[b"unheard", order.session.as_bytes()]);
        let within = self.env.setting.timers.t1;
        self.out.push(question(self.env.key, id, self.call_id(), printed(&order), within));
    }
}
