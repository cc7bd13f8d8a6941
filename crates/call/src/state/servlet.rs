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
    pub(crate) fn forget_phones_without_timer(&mut self) {
        self.phones.retain(|kept| self.timers.contains_key(&kept.phone.timer));
    }
}
