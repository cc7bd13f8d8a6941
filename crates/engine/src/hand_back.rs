//! Gives a call at rest back to its former home.

use tier_protocol::{PutFlags, Record};
use vocab::{CallKey, Instant, SiteId, Stamp, Version};

use crate::engine::Engine;
use crate::held::{Grant, Held};
use crate::step;
use crate::turn::{Became, Storing, Turn, What};

impl Engine {
    /// Gives a call at rest to its former home. Nothing is sent, nothing else changes.
    pub(crate) fn hand_back(
        &mut self,
        now: Instant,
        key: CallKey,
        turn: Turn,
        grant: Grant,
        record: &Record,
        to: SiteId,
    ) {
        let at_rest = match self.sites.is_alive(to) && to != self.config.here {
            true => step::form_at_rest(key, record, now),
            false => None,
        };
        let Some(form) = at_rest else {
            self.stats.hand_back_later += 1;
            return self.unlock(key, grant.token);
        };
        let before = record.header.stamp;
        let stamp = Stamp {
            epoch: before.epoch.given_to(to),
            token: grant.token,
            version: Version(before.version.0 + 1),
        };
        let phase = Some(step::phase(&form.call));
        let (record, _) = self.record(stamp, key, Some(&record.header), form);
        let flags = PutFlags { boundary: true, phase, ..PutFlags::default() };
        let what = What::Put { record, base: grant.base, flags };
        let held = Held::until(stamp, Vec::new(), turn.arrivals);
        let storing = Storing::new(held, grant.token, what, Became::HandedBack, turn.number);
        self.store(now, storing, 0);
    }
}
