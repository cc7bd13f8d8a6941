//! Whether an attended transfer exchanges the caller of a call, and leaves all behind it in place.

use interface::CALLER;
use interface::host::Part;
use interface::identity::TRANSFER;

use super::named_dialog::is_replaced_here;
use crate::dialog::leg::{Leg, LegState};
use crate::setting::Setting;
use crate::state::call::Call;
use crate::state::chain::{Applications, Member};

impl Call {
    /// Whether this call exchanges `caller`. Otherwise the transfer goes to the party at the far
    /// end, and fails if there is none.
    pub(crate) fn exchanges_caller(
        &self,
        caller: &Leg,
        chain: &Applications,
        setting: &Setting,
    ) -> bool {
        if !caller.is_consulting() || !setting.moves_calls() {
            return false;
        }
        let mut has_taker = false;
        for (at, _) in chain.behind(caller.id) {
            let member = &chain.members[at];
            let takes = member.takes_new_caller(setting);
            if !takes && !member.only_passes_on() {
                return false;
            }
            has_taker |= takes;
        }
        let Some(peer) = caller.peer.and_then(|peer| self.crossing.leg(peer)) else {
            return caller.is_steered;
        };
        if caller.state == LegState::Opening {
            return peer.state == LegState::Opening;
        }
        // A phone that takes the Replaces itself keeps its video and its own keys.
        is_replaced_here(peer, setting) && (has_taker || !peer.is_hairpin())
    }
}

impl Applications {
    /// Whether the caller at a leg is alone with an application that takes no new one.
    pub(crate) fn is_personal(&self, leg: u16, setting: &Setting) -> bool {
        let Some((at, near)) = self.behind(leg).pop() else { return false };
        let member = &self.members[at];
        near == CALLER
            && member.name != TRANSFER
            && !member.is_open(CALLER)
            && member.partners(CALLER).is_empty()
            && !member.takes_new_caller(setting)
    }
}

impl Member {
    fn takes_new_caller(&self, setting: &Setting) -> bool {
        setting.deployed(&self.name).is_some_and(|application| {
            application.part != Part::CallingPhone && application.takes_new_caller(&self.state)
        })
    }

    /// Whether it has linked its caller with others without answering it. It has then asked for no
    /// PIN, and a new caller gets no more from it than by a blind transfer.
    fn only_passes_on(&self) -> bool {
        let partners = self.partners(CALLER);
        !partners.is_empty()
            && self.first.as_ref().is_none_or(|first| first.answered.is_empty())
            && partners.iter().all(|partner| self.is_open(partner) == self.is_open(CALLER))
    }
}
