//! Takes a call away from a relay that does not reach one of its parties (decision 74).
//!
//! The call only names such relays in its orders. Whoever carries an order knows whether there is a
//! better one, so a call with nowhere to go stays where it is.

use super::Media;
use super::order::{Packets, Task};
use crate::setting::edges::CutPath;
use crate::state::media::{Aim, Session};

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

    /// Tries another relay once if a party has never sent a packet, while its partner talks.
    pub(super) fn leave_if_never_heard(
        &mut self,
        session: &Session,
        leg: u16,
        own: Packets,
        of_partner: Packets,
    ) {
        let is_missing = own == Packets::default()
            && of_partner.accepted >= TALKED_MIN
            && self.is_talking(leg)
            && self.crossing.leg(leg).is_some_and(|leg| !leg.is_hairpin());
        if is_missing && self.sound.silent_relay.is_empty() {
            self.sound.silent_relay.clone_from(&session.relay);
            self.order(Aim::Check, 0, (session, session.a), Task::Check);
        }
    }
}
