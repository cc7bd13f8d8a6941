//! What a servlet keeps in a record: attributes, timers and bindings.

use std::collections::BTreeMap;

use bytes::Bytes;
use servlet::Hint;
use vocab::Instant;

use super::binding::Binding;

/// What one application keeps in the call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ApplicationState {
    /// Its number: [`crate::number_of`].
    pub(crate) index: u16,
    /// Empty for the built-in applications.
    pub(crate) name: String,
    /// What it last said to expect.
    pub(crate) hint: Option<Hint>,
    /// Bounded by `servlet::Limits`.
    pub(crate) attributes: BTreeMap<String, Bytes>,
    /// Bounded by `servlet::Limits`.
    pub(crate) timers: BTreeMap<String, Instant>,
    /// The newest first; at most one for each timer.
    pub(crate) phones: Vec<Binding>,
    pub(crate) newer: Bytes,
}

impl ApplicationState {
    /// Takes from a newer state all that another site would not miss.
    pub(crate) fn take_local_changes(&mut self, newer: &Self) {
        for (index, newer_kept) in newer.phones.iter().enumerate() {
            let name = &newer_kept.phone.timer;
            let Some(found) = self.phones.iter().position(|it| it.phone.timer == *name) else {
                return;
            };
            self.phones[found].take_local_changes(newer_kept);
            // A refresh moves its phone to the front, and writes its CSeq into the attribute.
            self.phones.swap(index.min(found), found);
            if newer_kept.rest.is_some()
                && let Some(value) = self.attributes.get_mut(name)
                && let Some(newer_value) = newer.attributes.get(name)
            {
                value.clone_from(newer_value);
            }
        }
    }

    /// Whether this timer has passed, or the resting binding of that name has expired before it.
    pub(crate) fn has_expired(&self, timer: &str, now: Instant) -> bool {
        let rest = self.phones.iter().find(|it| it.phone.timer == timer).and_then(|it| it.rest);
        rest.is_some_and(|rest| rest.ends_at <= now)
            || self.timers.get(timer).is_some_and(|at| *at <= now)
    }

    pub(crate) fn forget_phones_without_timer(&mut self) {
        self.phones.retain(|kept| self.timers.contains_key(&kept.phone.timer));
    }
}
