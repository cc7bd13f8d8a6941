//! Who is registered, and where.

use serde::{Deserialize, Serialize};

/// Answer to `GET /v1/registrations`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RegistrationsReply {
    /// The phones of each user, the best one first. A page that is not the last may have none.
    pub phones: Vec<RegisteredPhone>,
    /// Give it as `cursor` for the next page; absent after the last.
    pub next: Option<String>,
    /// The wall clock of the process, in milliseconds since 1970.
    pub now_ms: u64,
    /// Records of this page that were not looked at, because they are in the database.
    pub in_database: u64,
    /// The partition whose users these are.
    pub partition: u16,
    /// How many partitions the site has.
    pub partitions: u64,
}

/// One contact of a user.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RegisteredPhone {
    /// `name@domain`; absent, like `source` and `since_ms`, if the stored registration does not
    /// have them.
    pub user: Option<String>,
    /// The URI that the phone has registered.
    pub contact: String,
    /// The address that its REGISTER came from.
    pub source: Option<String>,
    /// `tcp`, `tls`, `ws`, `wss` or `sctp`: it is reached on the connection of that REGISTER.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub transport: Option<String>,
    /// It is reached at `source`, not at the address in `contact`.
    pub behind_nat: bool,
    /// The proxies on the way to it, the nearest first.
    pub path: Vec<String>,
    /// Its User-Agent.
    pub agent: String,
    /// Its `+sip.instance`, or empty.
    pub instance: String,
    /// Its preference, from 0 to 1000.
    pub q: u16,
    /// It has stopped answering pings, and is not rung.
    pub silent: bool,
    /// The edges through which it is reached, by their inner addresses. It is absent unless each
    /// edge of a deployment has a public address of its own.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub edges: Vec<String>,
    /// Since when it is registered at this address, in milliseconds since 1970.
    pub since_ms: Option<u64>,
    /// Time until it expires, unless it registers again.
    pub expires_in_s: u64,
    /// The home of the user's record.
    pub site: u16,
    /// The key of that record.
    pub key: String,
}
