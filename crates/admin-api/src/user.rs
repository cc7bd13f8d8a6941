//! Users and what they may do: `/v1/users`. No answer contains a password or a hash.

use serde::{Deserialize, Deserializer, Serialize};

/// Answer to `GET /v1/users`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct UsersReply {
    /// The first users that fit the search, by name.
    pub users: Vec<UserLine>,
    /// How many fit it.
    pub total: u64,
    /// What is wrong with entries that do not count.
    pub mistakes: Vec<String>,
}

/// One user.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct UserLine {
    /// `name@domain`.
    pub user: String,
    /// The file or the database that has the user.
    pub source: String,
    /// Whether a phone can log in as this user.
    pub has_password: bool,
    /// Where the switch `forward.USER` sends all of the user's calls; absent while it is off.
    pub forward_all: Option<String>,
    /// What the user may do.
    pub settings: UserSettings,
}

/// Answer to `GET /v1/users/{user}/references`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct UserReferences {
    /// The destinations that lead to the user.
    pub references: Vec<UserReference>,
}

/// A destination that leads to a user.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct UserReference {
    /// The path of the object that has it. For an entry of the file, this is its office.
    pub path: String,
    /// The field of that object, or the key in the file.
    pub field: String,
    /// The destination as it is stored.
    pub destination: String,
}

/// The keys of a `[[user]]`. For one that is absent or empty, the default counts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct UserSettings {
    /// Beginnings of the numbers that the user may dial beside `home_prefixes`.
    pub dial: Vec<String>,
    /// Calls at once.
    pub calls_max: Option<u32>,
    /// Calls a minute.
    pub calls_per_minute: Option<u32>,
    /// Users, numbers or URIs that are tried in turn when no phone takes a call.
    pub forward: Vec<String>,
    /// How several phones ring: `all` or `in_order`.
    pub ring: Option<String>,
    /// For how long the phones ring.
    pub ring_s: Option<u32>,
    /// When the sound goes through a relay: `never`, `nat` or `always`.
    pub relay: Option<String>,
    /// The user's extensions and public numbers. When absent in an order, they stay.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub numbers: Option<Vec<String>>,
    /// What phones log in with; empty for the name. When absent in an order, it stays.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub login: Option<String>,
    /// Minutes a day through trunks; null for the default. When absent in an order, it stays.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub outside_minutes_per_day: Option<Option<u32>>,
    /// Whether the user may only make emergency calls. When absent in an order, a lock stays.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub locked: Option<bool>,
    /// The address that gets the user's voicemail; empty for none. When absent in an order, it
    /// stays.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub email: Option<String>,
    /// Whether the user's calls are recorded. When absent in an order, it stays.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub record: Option<bool>,
    /// What lists and the console call the user; empty for none. When absent in an order, it stays.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub display_name: Option<String>,
}

/// Tells a field that is null from one that is absent.
fn present<'de, D: Deserializer<'de>>(field: D) -> Result<Option<Option<u32>>, D::Error> {
    Option::deserialize(field).map(Some)
}

/// Body of `PUT /v1/users/{user}`, which adds the user or replaces the user's settings.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct UserOrder {
    /// All settings.
    pub settings: UserSettings,
    /// A new password, of which only hashes are stored. When absent, the present one stays.
    pub password: Option<String>,
}

/// Answer to `GET /v1/tenants/{tenant}/phones`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct OfficePhones {
    /// The domain that a phone enters.
    pub domain: String,
    /// What a phone can enter as its outbound proxy.
    pub servers: Vec<PhoneServer>,
    /// The phones of the office's users.
    pub registered: Vec<OfficePhone>,
    /// False if further phones may be registered that this process cannot see.
    pub complete: bool,
}

/// Where phones reach Rehome.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PhoneServer {
    /// `udp`, `tcp`, `tls`, `ws` or `wss`.
    pub transport: String,
    /// A host and a port.
    pub address: String,
}

/// A registered phone.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct OfficePhone {
    /// `name@domain`.
    pub user: String,
    /// The User-Agent of the phone.
    pub agent: String,
    /// The transport of its REGISTER.
    pub transport: String,
    /// The address that its REGISTER came from.
    pub address: String,
}
