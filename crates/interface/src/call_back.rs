//! What is kept of an emergency call, so that the emergency service can call back (decision 73).
//!
//! It is for Rehome's own parts: no application of an author can ask this service.

use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

use crate::Target;

/// The service that stores an [`EmergencyCall`], and the application that rings its phone.
pub const NAME: &str = "rehome.call-back";

/// A call-back is awaited for so long.
const AWAITED_MS: u64 = 3_600_000;

/// An emergency call that has left its office.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct EmergencyCall {
    /// The key of its record.
    pub id: String,
    /// The domain of its office; `None` for the operator's.
    pub tenant: Option<String>,
    /// When it left, in milliseconds since 1970.
    pub at_ms: u64,
    /// The caller IDs that carriers were shown. Numbers have their canonical form.
    pub shown: Vec<String>,
    /// The URI of the user who has dialled.
    pub user: Option<String>,
    /// The phone rings even without a registration, because it has given that user's password or
    /// because a lock has kept it from registering.
    pub needs_no_binding: bool,
    /// The fingerprint of the password that the user had then.
    pub password: Option<u32>,
    /// The way to the phone that needs no registration. Only an identified phone has one.
    pub phone: Option<Target>,
    /// The trunk of the PBX that has dialled, unless that registers as a user.
    pub pbx_trunk: Option<String>,
    /// The number of the caller behind a PBX.
    pub pbx_number: Option<String>,
}

impl EmergencyCall {
    /// When its hour ends.
    #[must_use]
    pub fn until_ms(&self) -> u64 {
        self.at_ms.saturating_add(AWAITED_MS)
    }

    /// Whether a call to this canonical number may be its call-back. Some carriers omit the `+`.
    #[must_use]
    pub fn is_called_back_at(&self, called: &str, now_ms: u64) -> bool {
        let called = called.trim_start_matches('+');
        now_ms < self.until_ms() && self.shown.iter().any(|it| it.trim_start_matches('+') == called)
    }

    /// The address that the phone has dialled from.
    #[must_use]
    pub fn source(&self) -> Option<SocketAddr> {
        self.phone.as_ref()?.via.as_ref()?.parse().ok()
    }
}
