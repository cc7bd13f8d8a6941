//! The event packages that Rehome brings along.
//!
//! They say what state looks like. Who may watch it is decided in [`notifier`](crate::notifier).

pub mod dialog;
pub mod message_summary;
pub mod presence;
pub mod reg;
mod xml;

use std::sync::Arc;
use std::time::Duration;

use interface::{Intervals, Package};

/// The package whose content is the operator's own.
pub const UPDATE: &str = "update";
/// The package of the configuration of devices (RFC 6080).
pub const UA_PROFILE: &str = "ua-profile";

/// All of them.
#[must_use]
pub fn all() -> Vec<Arc<dyn Package>> {
    vec![
        Arc::new(dialog::Dialogs),
        Arc::new(message_summary::MessageSummary),
        Arc::new(presence::Presence),
        Arc::new(reg::Reg),
        Arc::new(Opaque(UA_PROFILE)),
        Arc::new(Opaque(UPDATE)),
    ]
}

/// A package for devices, whose bodies Rehome does not read. The newest part is the state.
struct Opaque(&'static str);

impl Package for Opaque {
    fn name(&self) -> &str {
        self.0
    }

    fn intervals(&self) -> Intervals {
        let day = Duration::from_secs(86_400);
        Intervals { default: day, max: 7 * day, ..Intervals::default() }
    }
}

#[cfg(test)]
mod tests;
