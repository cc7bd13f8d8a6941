//! Who is responsible for a number that an application has chosen (decision 60).
//!
//! A user pays for its forwards, and the office for the targets of its menus, groups, queues and
//! numbers. An operator's application changes no payer, but its choice has to pass its `dial`.

use interface::NEXT;
use interface::identity::{Identity, Liability, OFFICE, PAYER, TRANSFER};
use sip_message::{Request, Uri};
use telephone::Number;
use vocab::HAIRPIN;

use crate::io::valid::Callee;
use crate::outgoing::new_leg::Cause;
use crate::outgoing::trunk;
use crate::setting::Setting;
use crate::state::chain::{First, Member};
use crate::state::local::Local;

impl Member {
    /// The first request as the next application gets it.
    pub(super) fn first_for_next(&mut self, local: &Local, setting: &Setting) -> Option<First> {
        let payer = self.take_payer(NEXT);
        let mut first = self.first.clone()?;
        if !self.next_uri.is_empty() {
            let request = first.request(local, setting)?;
            if let Some(caller) = Identity::of(&request.headers) {
                let target = Uri::parse(&self.next_uri).ok()?;
                let is_asked_for = asks_for(&request, &caller, &target, setting);
                let liability = self.liability(caller.liability, payer, is_asked_for);
                first.payer = liability.payer;
                first.chosen_by = liability.chosen_by;
            }
            first.uri = self.next_uri.clone();
        }
        first.edits = self.edits_of(NEXT);
        Some(first)
    }

    /// What the leg `name` is dialled for, if it may lead out of the office. `admitted` is who the
    /// caller's leg says that it is, which counts once the first request is gone.
    pub(super) fn cause_of(
        &mut self,
        name: &str,
        callee: &Callee,
        admitted: Option<&Identity>,
        local: &Local,
        setting: &Setting,
    ) -> Option<Box<Cause>> {
        let payer = self.take_payer(name);
        if callee.way.to != HAIRPIN.into() && trunk::at(setting, &callee.way.to).is_none() {
            return None;
        }
        let target = callee.outbound.target.clone();
        let request = self.first.as_ref().and_then(|first| first.request(local, setting));
        let identity = request.as_ref().and_then(|request| Identity::of(&request.headers));
        let mut identity = identity.or_else(|| admitted.cloned()).unwrap_or_default();
        let is_asked_for = request.is_some_and(|it| asks_for(&it, &identity, &target, setting));
        identity.liability = self.liability(identity.liability, payer, is_asked_for);
        if identity.liability.payer.is_none() && self.name != TRANSFER {
            // Beyond the hairpin, a caller who was answered is no longer named.
            identity.liability.payer.clone_from(&identity.user);
        }
        Some(Box::new(Cause { identity, target }))
    }

    fn liability(&self, before: Liability, payer: Option<String>, is_asked_for: bool) -> Liability {
        if payer.is_some() {
            Liability { payer, chosen_by: None }
        } else if is_asked_for || self.name == TRANSFER {
            before
        } else if self.is_built_in() {
            Liability { payer: Some(OFFICE.into()), chosen_by: Some(OFFICE.into()) }
        } else {
            Liability { payer: before.payer, chosen_by: Some(self.name.clone()) }
        }
    }

    /// Takes [`PAYER`] out of the headers of a leg, so that it is neither stored nor sent.
    fn take_payer(&mut self, name: &str) -> Option<String> {
        if !self.is_built_in() {
            return None;
        }
        let at = self.edits.iter().position(|(leg, edit)| leg == name && edit.name == PAYER)?;
        let (_, edit) = self.edits.remove(at);
        String::from_utf8(edit.value?.into()).ok()
    }
}

/// Whether the caller has asked for this number itself, in any spelling, and was allowed to.
fn asks_for(request: &Request, caller: &Identity, target: &Uri, setting: &Setting) -> bool {
    let plan = setting.rules.as_ref().map(|rules| rules.plan).unwrap_or_default();
    let asked = Number::in_uri(&request.uri, plan);
    !caller.is_barred && asked.is_some() && asked == Number::in_uri(target, plan)
}

impl First {
    /// Writes into the identity of the request what earlier applications have made of it.
    pub(super) fn write_liability(&self, request: &mut Request) {
        if self.payer.is_some() || self.chosen_by.is_some() {
            let liability =
                Liability { payer: self.payer.clone(), chosen_by: self.chosen_by.clone() };
            liability.write(&mut request.headers);
        }
    }
}
