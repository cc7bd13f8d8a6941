//! Who a leg's caller was admitted as: the value that the stages of a call ask.

use std::sync::OnceLock;

use bytes::Bytes;
use interface::identity::Identity;

/// It is stored as the words of `Rehome-Identity`. They are decoded at the first question, because
/// most turns ask none.
#[derive(Clone, Debug, Default)]
pub(crate) struct Admitted {
    stored: Bytes,
    decoded: OnceLock<Box<Identity>>,
}

impl Admitted {
    pub(crate) fn from_stored(stored: Bytes) -> Self {
        Self { stored, decoded: OnceLock::new() }
    }

    pub(crate) fn stored(&self) -> &Bytes {
        &self.stored
    }

    pub(crate) fn get(&self) -> &Identity {
        self.decoded.get_or_init(|| Box::new(Identity::read(&self.stored)))
    }
}

impl PartialEq for Admitted {
    fn eq(&self, other: &Self) -> bool {
        self.stored == other.stored
    }
}

impl Eq for Admitted {}
