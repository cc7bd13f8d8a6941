//! The answers of the admin API about calls in quarantine.

use admin_api::QuarantineReply;
use tier_protocol::StrikeKind;
use vocab::{CallKey, Instant};

use super::Site;
use crate::admin::{Answer, Body, Refusal};
use crate::roles::status::quarantine as told;

impl Site {
    pub(super) fn quarantine(&self, now: Instant) -> Answer {
        let asides = self.tier()?.replica.quarantined(now);
        Body::json(&QuarantineReply { calls: asides.iter().map(told::line).collect() })
    }

    pub(super) fn quarantined(&self, now: Instant, key: CallKey) -> Answer {
        let Some(aside) = self.tier()?.replica.quarantined_call(now, key) else {
            return Err(Refusal { status: 404, error: format!("{key} is not in quarantine here") });
        };
        // What lost engines must not reach the process that keeps the calls, and no state process
        // decodes any.
        let has_lost_none = aside.strikes.iter().all(|strike| strike.kind != StrikeKind::Broken);
        let decodes = self.engine.is_some() && has_lost_none;
        Body::json(&told::story(now, &aside, decodes))
    }
}
