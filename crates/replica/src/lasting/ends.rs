//! Sends the ends that were read from the disk to each other site, whose own disk may be older.
//!
//! A returning site gets its keyset only after these ends, so it wakes nothing that has ended.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tier_protocol::Tombstone;
use vocab::{CallKey, Instant, SiteId};

use crate::calls::Calls;
use crate::calls::call::Call;
use crate::context::Context;
use crate::outbound::Outbound;

/// A site whose queue takes nothing gets its keyset after this time.
const PATIENCE: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(crate) struct Ends {
    keys: Vec<CallKey>,
    marked_for: BTreeSet<SiteId>,
    /// For each site, how many of `keys` it has acknowledged, and until when that is awaited.
    awaited: BTreeMap<SiteId, (usize, Instant)>,
}

impl Ends {
    pub(crate) fn add(&mut self, key: CallKey) {
        self.keys.push(key);
    }

    pub(crate) fn are_told(&self) -> bool {
        self.awaited.is_empty()
    }

    pub(super) fn run(&mut self, cx: &Context, calls: &Calls, outbound: &mut Outbound) {
        if self.keys.is_empty() {
            return;
        }
        for status in cx.sites.values().filter(|it| self.marked_for.insert(it.site)) {
            // A REGISTER that only asks leaves a record that has ended, and never crosses.
            let is_over =
                |key| calls.brief(key).is_none() || calls.get(key).is_some_and(Call::has_ended);
            for &key in self.keys.iter().filter(|key| is_over(**key)) {
                if outbound.is_removal_marked(status.site, key) {
                    continue;
                }
                let Some(stamp) = calls.removals().tombstone(key) else { continue };
                if [cx.config.here, status.site].contains(&stamp.epoch.site) {
                    outbound.note_removal(cx, status.site, Tombstone { key, stamp });
                }
            }
            self.awaited.insert(status.site, (0, cx.now + PATIENCE));
        }
        self.awaited.retain(|site, (told, until)| {
            let rest = self.keys[*told..].iter();
            *told += rest.take_while(|key| !outbound.is_removal_marked(*site, **key)).count();
            *told < self.keys.len() && cx.now < *until
        });
    }
}
