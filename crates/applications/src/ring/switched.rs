//! What the switches of a user do to the calls for that user.

use interface::{Request, SWITCHES, json};
use office::switch::{EMERGENCY, FORWARD, Wish};

use super::hunt::{Entry, Miss, mark};
use super::{Address, Call, Ring, Turn, is_voicemail};

/// For so long after an emergency call, no switch keeps a call from a phone.
const CALL_BACK_MS: u64 = 3_600_000;

/// Nothing marks the call-back of an emergency service, and the number of a location may lead to
/// anybody. So all switches of the office are suspended.
pub(super) fn await_call_back(call: &mut Call, request: &Request) {
    let wish = Wish {
        tenant: request.tenant.clone(),
        switch: EMERGENCY.into(),
        on: Some(true),
        until_ms: Some(crate::waiting::now_ms(call) + CALL_BACK_MS),
        by: Some(format!("the emergency call {}", call.id())),
        ..Wish::default()
    };
    let _logged_if_refused = call.tell("call-back", SWITCHES, json!(wish));
}

impl Ring {
    /// Whether the forward of a user with this `dial` reaches a URI, even if that is no user's.
    pub(crate) fn reaches(&self, dial: &[String], uri: &str) -> bool {
        let Some(target) = Address::of(uri) else { return false };
        is_voicemail(uri)
            || self.object_at(uri).is_some()
            || self.pbx_with(&target.name).is_some()
            || target.is_number() && self.may_dial.as_ref().is_none_or(|may| may(dial, uri))
    }

    pub(super) fn forwards_all(&self, user: &str) -> bool {
        self.switches.of_user(FORWARD, user).is_some()
    }
}

impl Turn<'_, '_> {
    /// Plans where the call goes if a switch keeps it from the present user, and then says why.
    pub(super) fn follow_switches(&mut self, entry: &Entry) -> Option<Miss> {
        if let Some(target) = self.forward_of_all() {
            self.plan(std::iter::once(target), entry);
            return Some(Miss::Unreachable);
        }
        None
    }

    /// A group or a queue rings its member in person. Whoever gets a user's calls can still put
    /// one through to that user.
    fn forward_of_all(&self) -> Option<String> {
        let user = &self.hunt.at.to;
        let to = self.ring.switches.of_user(FORWARD, user)?.to.as_ref()?;
        let target = self.ring.forwarded_to(to, &Address::of(user)?)?;
        let is_exempt = self.hunt.wants_person || self.hunt.caller == mark(&target);
        (!is_exempt).then_some(target)
    }
}
