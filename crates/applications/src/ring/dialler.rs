//! Rings the phone with which a user has made an emergency call, for its call-back.
//!
//! Deliberately absent: switches, forwards and the mailbox, which the call meets afterwards.

use interface::call_back::EmergencyCall;
use interface::{Refused, Target, Value};
use sip_message::Uri;

use super::hunt::{Entry, Hunt, Miss, mark};
use super::phones::target_of;
use super::{Address, Turn};

/// The URI parameter that asks for the phone with which a user has made an emergency call. If that
/// user is a PBX, its value is the number that is called there.
pub(crate) const DIALLER: &str = "rehome-call-back";

impl Hunt {
    /// Notes whether the URI of a user asks for the phone of an emergency call.
    pub(super) fn read_call_back(&mut self, uri: &str) {
        let Ok(uri) = uri.parse::<Uri>() else { return };
        let Some(number) = uri.param(DIALLER) else { return };
        self.is_call_back = true;
        if let Some(stop) = self.ahead.first_mut() {
            stop.to.clone_from(&self.called);
            stop.at_pbx = number.map(|number| String::from_utf8_lossy(number).into());
        }
    }
}

impl<'t> Turn<'t, '_> {
    pub(super) fn on_dialler(&mut self, entry: &Entry) -> Result<(), Refused> {
        self.hunt.at.ring_s = entry.ring_s;
        self.wants_relay(entry.relay)?;
        if !entry.locked {
            return self.ask_phones();
        }
        let calls = self.emergency_calls();
        self.ring_all(calls.iter().filter_map(|made| made.phone.clone()).collect())
    }

    /// `found` is the reply of the service `registrations`.
    pub(super) fn on_phones_of_dialler(&mut self, found: &Value) -> Result<(), Refused> {
        let registered = found["phones"].as_array().map_or(&[][..], Vec::as_slice);
        let calls = self.emergency_calls();
        self.ring_all(calls.iter().flat_map(|made| phones_of(made, registered)).collect())
    }

    fn emergency_calls(&self) -> Vec<&'t EmergencyCall> {
        let user = Address::of(&self.hunt.at.to);
        let now_ms = crate::waiting::now_ms(self.call);
        let awaited = self.ring.emergency_calls.iter().filter(|made| now_ms < made.until_ms());
        awaited.filter(|made| made.user.as_deref().and_then(Address::of) == user).collect()
    }

    fn ring_all(&mut self, phones: Vec<Target>) -> Result<(), Refused> {
        for phone in phones {
            self.ring_once(phone)?;
        }
        if self.hunt.ringing == 0 { self.missed(Miss::NotRegistered) } else { Ok(()) }
    }
}

/// The binding that has dialled, or else all bindings, since a phone may have got another address.
/// A binding is better than the way of the call, because it outlives an edge and a connection.
fn phones_of(made: &EmergencyCall, registered: &[Value]) -> Vec<Target> {
    let all = registered.iter().filter_map(target_of);
    let Some((phone, source)) = made.phone.as_ref().zip(made.source()) else {
        return all.collect();
    };
    let has_dialled = |binding: &&Value| {
        binding["source"].as_str().is_some_and(|it| it.parse() == Ok(source))
            || binding["target"]["uri"].as_str().is_some_and(|it| mark(it) == mark(&phone.uri))
    };
    if registered.iter().any(|binding| has_dialled(&binding)) {
        // A phone that reconnects or restarts makes a new binding, and leaves its old one behind.
        let is_newer = |binding: &Value| binding["since_ms"].as_u64() > Some(made.at_ms);
        let meant = registered.iter().filter(|it| has_dialled(it) || is_newer(it));
        return meant.filter_map(target_of).collect();
    }
    // Without a password, whoever shares a user's address could take the office's calls.
    let unregistered = made.needs_no_binding.then(|| phone.clone());
    unregistered.into_iter().chain(all).collect()
}

#[cfg(test)]
mod tests;
