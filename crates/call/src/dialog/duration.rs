//! The longest duration of a call (decision 45).

use std::time::Duration;

use interface::identity::Identity;
use vocab::Instant;

use super::leg::{Leg, LegState};
use crate::setting::Setting;

/// For how many seconds a call may last that is answered now; 0 for no limit.
pub(crate) fn duration_max_s(setting: &Setting, identity: &[u8]) -> u32 {
    let limit = setting.limits.duration_max_s;
    if limit == 0 || Identity::read(identity).is_emergency { 0 } else { limit }
}

pub(crate) fn deadline(answered_at: Option<Instant>, limit_s: u32) -> Option<Instant> {
    answered_at.filter(|_| limit_s > 0).map(|at| at + Duration::from_secs(limit_s.into()))
}

impl Leg {
    /// Notes when the call that is billed on this leg was answered. Its duration counts from then.
    pub(crate) fn note_answered(&mut self, at: Option<Instant>, setting: &Setting) {
        let identity = self.cdr.as_ref().map_or(&[][..], |cdr| cdr.identity.stored());
        self.duration_max_s = at.map_or(0, |_| duration_max_s(setting, identity));
        self.answered_at = at;
    }

    pub(crate) fn cut_off_at(&self) -> Option<Instant> {
        deadline(self.answered_at, self.duration_max_s)
            .filter(|_| self.state == LegState::Confirmed)
    }
}
