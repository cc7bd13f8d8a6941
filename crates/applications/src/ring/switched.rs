//! What the switches of a user do to the calls for that user.

use interface::Waypoint;
use office::switch::{DND, FORWARD, PAUSE, Personal};

use super::hunt::{Entry, Miss, mark};
use super::{Address, Ring, Turn};

impl Ring {
    pub(super) fn forwards_all(&self, user: &str) -> bool {
        self.switches.of_user(FORWARD, user).is_some()
    }
}

impl Turn<'_, '_> {
    /// Plans where the call goes if a switch keeps it from the present user, and then says why.
    pub(super) fn follow_switches(&mut self, entry: &Entry) -> Option<Miss> {
        // A group does not see the pause of a member whom it lists by a number.
        if self.hunt.wants_person && self.meets(PAUSE) {
            return Some(Miss::Busy);
        }
        if let Some(target) = self.forward_of_all()
            && self.meets(FORWARD)
        {
            self.plan(std::iter::once(target), entry);
            return Some(Miss::Unreachable);
        }
        if self.meets(DND) {
            // The call goes on as if the user were busy, but a group has its other members.
            if !self.hunt.wants_person {
                self.plan_forwards(entry);
            }
            return Some(Miss::Busy);
        }
        None
    }

    /// Whether this switch of the present user is on, which the story of the call then tells.
    fn meets(&mut self, feature: Personal) -> bool {
        let switches = &self.ring.switches;
        let is_on = switches.of_user(feature, &self.hunt.at.to).is_some();
        if is_on && let Some(name) = switches.name_of(feature, &self.hunt.at.to) {
            let _goes_on_without =
                self.call.note_route(Waypoint::new("switch", name).outcome("on"));
        }
        is_on
    }

    /// A group or a queue rings its member in person. Whoever gets a user's calls can still put
    /// one through to that user.
    fn forward_of_all(&self) -> Option<String> {
        let user = &self.hunt.at.to;
        let to = self.ring.switches.of_user(FORWARD, user)?.to.as_ref()?;
        let target = self.ring.forwarded_to(to, &Address::of(user)?)?;
        let is_exempt = self.hunt.wants_person
            || [self.hunt.caller, self.hunt.referrer].contains(&mark(&target));
        (!is_exempt).then_some(target)
    }
}
