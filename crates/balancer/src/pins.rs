//! Remembers which site got the INVITE of a call.
//!
//! If that site is only stalled and not dead, a repetition at another site would begin a second
//! call, and a CANCEL there would get 481 while the callee rings on (RFC 3261 §9.2, §17.2.3).

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use vocab::{CallKey, Instant, SiteId};

/// An INVITE is repeated for 64*T1 at most.
const PINNED_FOR: Duration = Duration::from_secs(32);
/// Beyond it the oldest pin goes early. A repetition without a pin goes where a new call would.
const PINS_MAX: usize = 65_536;

/// Where an INVITE was sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Pin {
    pub(crate) site: SiteId,
    /// The site that gets the request if it was only offered to `site`.
    pub(crate) offered_by: Option<SiteId>,
    /// The number of changes of policy and regions at that time.
    pub(crate) changes: u64,
}

#[derive(Debug, Default)]
pub(crate) struct Pins {
    pins: BTreeMap<CallKey, Pin>,
    by_age: VecDeque<(Instant, CallKey)>,
}

impl Pins {
    pub(crate) fn expire(&mut self, now: Instant) {
        while let Some(&(at, oldest)) = self.by_age.front()
            && (now.since(at) >= PINNED_FOR || self.by_age.len() >= PINS_MAX)
        {
            self.pins.remove(&oldest);
            self.by_age.pop_front();
        }
    }

    pub(crate) fn get(&self, call: CallKey) -> Option<Pin> {
        self.pins.get(&call).copied()
    }

    pub(crate) fn set(&mut self, now: Instant, call: CallKey, pin: Pin) {
        if self.pins.insert(call, pin).is_none() {
            self.by_age.push_back((now, call));
        }
    }

    /// The site that was offered the INVITE has given it back, and `site` has it now.
    pub(crate) fn redirect(&mut self, call: CallKey, site: SiteId) {
        if let Some(pin) = self.pins.get_mut(&call) {
            (pin.site, pin.offered_by) = (site, None);
        }
    }
}
