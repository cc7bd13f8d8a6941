//! The kept changes of one object as a tree, in which each names the version that it replaced.

use serde_json::Value;

use crate::history::{self, Change};
use crate::{Address, Fields, Ledger};

/// The changes of one object, the oldest first.
pub(crate) struct Ancestry {
    changes: Vec<Change>,
}

/// The changes that have led to two versions of an object since those parted.
pub(crate) struct Fork<'a> {
    /// The changes that only the winning version descends from.
    pub(crate) won: Vec<&'a Change>,
    /// The changes that only the losing version descends from.
    pub(crate) lost: Vec<&'a Change>,
}

/// The value of a field. A flag that is off counts as absent, since both mean the same.
pub(crate) fn value_of<'a>(fields: Option<&'a Fields>, field: &str) -> Option<&'a Value> {
    fields?.get(field).filter(|value| value.as_bool() != Some(false))
}

impl Ancestry {
    pub(crate) fn read<L: Ledger>(ledger: &L, object: &Address) -> Result<Self, L::Error> {
        Ok(Self { changes: history::of_object(ledger, object)? })
    }

    pub(crate) fn changes(&self) -> &[Change] {
        &self.changes
    }

    /// Whether a kept change has replaced this version.
    pub(crate) fn has_successor(&self, version: &str) -> bool {
        self.changes.iter().any(|change| change.parent() == Some(version))
    }

    /// Whether a change is overruled, and a merge may still take something from it. What has lost
    /// under release 0.4 stays lost, or an upgrade would bring forgotten edits back.
    pub(crate) fn is_unsettled(&self, lost: &Change) -> bool {
        let settles = |it: &Change| !it.is_overruled && it.settles.contains(&lost.version);
        lost.is_overruled
            && lost.is_after_0_4()
            && !lost.is_by_merge()
            && !self.changes.iter().any(settles)
    }

    /// The last change by which a person has set a field, whether that has won or lost. An object
    /// that follows a removal is compared with the removed one.
    pub(crate) fn last_setting(&self, field: &str) -> Option<&Change> {
        self.changes.iter().rfind(|change| {
            if change.after.is_none() || change.is_by_merge() {
                return false;
            }
            if change.restates.contains(field) {
                return true;
            }
            let mut before = change.before.as_ref();
            if before.is_none()
                && let Some(removal) = change.parent().and_then(|version| self.get(version))
            {
                before = removal.before.as_ref();
            }
            value_of(before, field) != value_of(change.after.as_ref(), field)
        })
    }

    /// `None` if the history does not reach back to a version that both descend from.
    pub(crate) fn fork<'a>(&'a self, winner: &'a str, loser: &'a str) -> Option<Fork<'a>> {
        let won = self.line(winner);
        let lost = self.line(loser);
        let common = *lost.iter().find(|version| won.contains(version))?;
        let since = |line: Vec<&str>| {
            let versions = line.into_iter().take_while(|version| *version != common);
            versions.filter_map(|version| self.get(version)).collect()
        };
        Some(Fork { won: since(won), lost: since(lost) })
    }

    /// A version and those that it descends from, the newest first.
    fn line<'a>(&'a self, mut version: &'a str) -> Vec<&'a str> {
        let mut line = vec![version];
        // A parent is older than its change, so one pass finds them all.
        for change in self.changes.iter().rev() {
            if change.version == version
                && let Some(parent) = change.parent()
            {
                version = parent;
                line.push(parent);
            }
        }
        line
    }

    fn get(&self, version: &str) -> Option<&Change> {
        self.changes.iter().find(|change| change.version == version)
    }
}
