//! `[test]`: faults that the end-to-end tests ask for.
//!
//! This module exists only with the feature `faults`, which the released program lacks.

mod blocking;

use std::sync::Arc;

use applications::faulty::Faulty;
use call::Setting;
use serde::Deserialize;
use servlet::Application;

/// `[test]`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Faults {
    /// Lets `POST /v1/test/forget` lose one dormant call.
    pub allow_forget: bool,
    /// Without it, `panic_on` and `block_on` have no effect.
    allow_faults: bool,
    /// The built-in applications panic over every message with this header, such as `"X-Panic"`.
    panic_on: Option<String>,
    /// Puts the application `block` in front of all others. Its callback sleeps for as many
    /// milliseconds as this header of a request says.
    block_on: Option<String>,
}

impl Faults {
    /// Adds the application of `block_on`.
    pub(crate) fn install(&self, setting: &mut Setting) {
        let header = self.block_on.clone().filter(|_| self.allow_faults);
        setting.chain.extend(header.map(blocking::Blocking).map(interface::host::Deployed::of));
    }

    /// Makes the applications panic over the header of `panic_on`.
    pub(crate) fn wrap(&self, applications: &mut [Arc<dyn Application>]) {
        let Some(header) = self.panic_on.as_deref().filter(|_| self.allow_faults) else { return };
        for application in applications {
            *application = Arc::new(Faulty::new(application.clone(), header));
        }
    }
}
