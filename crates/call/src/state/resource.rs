//! What a resource keeps in its record: its parts, and the state merged from them.

use bytes::Bytes;
use interface::Body;
use vocab::Instant;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Resource {
    pub(crate) name: String,
    pub(crate) version: u64,
    /// The one that was changed last is the last one.
    pub(crate) parts: Vec<Part>,
    /// The full state, unless that is the last part.
    pub(crate) merged: Option<Content>,
    pub(crate) empty_until: Option<Instant>,
    pub(crate) newer: Bytes,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Part {
    pub(crate) name: String,
    /// `None` once it is removed.
    pub(crate) content: Option<Content>,
    pub(crate) until: Option<Instant>,
    /// The highest [`Change::order`](super::news::Change::order) so far.
    pub(crate) order: u64,
    pub(crate) newer: Bytes,
}

/// A body as it is stored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Content(pub(crate) Body);

impl Resource {
    pub(crate) fn bodies(&self) -> impl Iterator<Item = &Body> {
        self.parts.iter().filter_map(|part| Some(&part.content.as_ref()?.0))
    }

    pub(crate) fn state(&self) -> Option<&Body> {
        self.merged.as_ref().map(|merged| &merged.0).or_else(|| self.bodies().last())
    }

    pub(crate) fn next_deadline(&self) -> Option<Instant> {
        // Removed parts are forgotten with the next change, and need no turn of their own.
        let parts = self.parts.iter().filter(|part| part.content.is_some());
        parts.filter_map(|part| part.until).chain(self.empty_until).min()
    }
}
