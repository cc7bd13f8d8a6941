//! What a container needs to run applications: the state that it shows them, and the actions that
//! it carries out for them.

use std::collections::BTreeMap;

use bytes::Bytes;
use sip_message::{Host, Uri};
use vocab::Instant;

pub use crate::phone::PhoneChanges;
use crate::{Decision, Hint, Limits, Reply, SessionId, SessionView};

/// The trunks among which the built-in B2BUA lets the container choose for one call.
#[doc(hidden)]
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TrunkChoice {
    /// The trunks of the route. There are none if the route leads to an address.
    pub listed: Vec<ListedTrunk>,
    /// The further trunks that an emergency call tries, in their order.
    pub spare: Vec<String>,
    /// The service that may name other trunks, and the number that it is asked about.
    pub ask: Option<(String, String)>,
    /// The call moves on after any failure.
    pub is_emergency: bool,
}

/// One trunk of a list.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedTrunk {
    /// The name of the trunk.
    pub name: String,
    /// The trunk's share of the calls. A list without weights is tried in its order.
    pub weight: Option<u32>,
}

/// The key under which the registrar keeps the phones of a user (RFC 3261 §10.3 step 5). A
/// container needs it too, to find the phones of a domain that no registrar serves any more.
#[must_use]
pub fn address_of_record(uri: &Uri) -> Option<Bytes> {
    let user = uri.decoded_user()?;
    let (host, mut record) = match uri.host()? {
        Host::Name(name) => (name.len(), [name, &b"@"[..], &user].concat()),
        address @ Host::Ip(_) => {
            let address = address.to_string();
            (address.len(), [address.as_bytes(), b"@", &user].concat())
        }
    };
    record[..host].make_ascii_lowercase();
    Some(record.into())
}

/// What a callback may see of its call.
#[derive(Clone, Debug)]
pub struct Scene<'a> {
    /// The moment of this step.
    pub now: Instant,
    /// The sessions of the call.
    pub sessions: &'a [SessionView],
    /// The session that the callback is about.
    pub current: Option<SessionId>,
    /// The application's attributes.
    pub attributes: &'a BTreeMap<String, Bytes>,
    /// The application's timers that run, and when they fire.
    pub timers: &'a BTreeMap<String, Instant>,
    /// Bounds.
    pub limits: Limits,
}

/// One thing that a callback asked for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Start or restart a timer.
    SetTimer {
        /// Its name.
        name: String,
        /// From the step's moment on.
        after: std::time::Duration,
    },
    /// Stop a timer.
    CancelTimer {
        /// Its name.
        name: String,
    },
    /// Set or remove an attribute.
    SetAttribute {
        /// Its name.
        name: String,
        /// `None` removes it.
        value: Option<Bytes>,
    },
    /// Keep this hint.
    Hint(Hint),
    /// Pass the message on.
    Relay,
    /// Answer the request.
    Respond(Reply),
    /// Do not pass on a provisional response.
    Absorb,
    /// End the call.
    End,
    /// Decide a deferred request.
    Decide(Decision),
}
