//! The kinds of objects, who may change which of their fields, and how an object is named.

use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// In place of a tenant's domain, this names the operator's own office.
pub const OPERATOR: &str = "-";

/// The fields of an object.
pub type Fields = Map<String, Value>;

const NAME_BYTES_MAX: usize = 64;

/// A kind of object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// The settings of a tenant. Its office has one such object, whose name is empty.
    Tenant,
    /// Somebody whose phones log in and ring.
    User,
    /// A number that leads to a destination.
    Number,
    /// A voice menu.
    Menu,
    /// Opening hours that choose between two destinations.
    Schedule,
    /// Users who ring together.
    Group,
    /// A call queue.
    Queue,
    /// A lot with slots in which calls are parked.
    Parking,
    /// A conference room.
    Room,
    /// A sound that was uploaded.
    Prompt,
    /// Something that is on or off, such as night mode.
    Switch,
    /// A way out of the office.
    Route,
    /// An account with a carrier.
    Trunk,
    /// What admits a person or a portal to the admin API.
    Token,
}

impl Kind {
    /// Every kind.
    pub const ALL: [Self; 14] = [
        Self::Tenant,
        Self::User,
        Self::Number,
        Self::Menu,
        Self::Schedule,
        Self::Group,
        Self::Queue,
        Self::Parking,
        Self::Room,
        Self::Prompt,
        Self::Switch,
        Self::Route,
        Self::Trunk,
        Self::Token,
    ];

    /// The word for it in keys and destinations. A path of the API has the plural.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::Tenant => "tenant",
            Self::User => "user",
            Self::Number => "number",
            Self::Menu => "menu",
            Self::Schedule => "schedule",
            Self::Group => "group",
            Self::Queue => "queue",
            Self::Parking => "parking",
            Self::Room => "room",
            Self::Prompt => "prompt",
            Self::Switch => "switch",
            Self::Route => "route",
            Self::Trunk => "trunk",
            Self::Token => "token",
        }
    }

    /// The kind with this [`Self::word`].
    #[must_use]
    pub fn of_word(word: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.word() == word)
    }

    /// The word for it in a path of the API.
    #[must_use]
    pub fn plural(self) -> String {
        let ending = if self == Self::Switch { "es" } else { "s" };
        [self.word(), ending].concat()
    }

    /// The kind that a path names behind a tenant.
    #[must_use]
    pub fn of_plural(plural: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| *kind != Self::Tenant && kind.plural() == plural)
    }

    /// The key of the file that the address of an object stands for.
    #[must_use]
    pub fn naming_key(self) -> Option<&'static str> {
        match self {
            Self::Tenant => Some("domain"),
            Self::Queue | Self::Parking | Self::Room => Some("number"),
            Self::User | Self::Number | Self::Menu | Self::Schedule => Some("name"),
            Self::Group | Self::Trunk | Self::Switch => Some("name"),
            Self::Prompt | Self::Route | Self::Token => None,
        }
    }

    /// The fields that can be written and never read.
    #[must_use]
    pub fn secrets(self) -> &'static [&'static str] {
        match self {
            Self::Tenant => &["token_sha256"],
            Self::User => &["password", "md5", "sha256"],
            Self::Parking => &[],
            Self::Room => &["pin"],
            Self::Trunk => &["password"],
            Self::Token => &["sha256"],
            Self::Number | Self::Menu | Self::Schedule | Self::Group | Self::Queue => &[],
            Self::Prompt | Self::Switch | Self::Route => &[],
        }
    }

    /// The fields as they are shown, which is without the secrets.
    #[must_use]
    pub fn shown(self, fields: &Fields) -> Fields {
        let mut shown = fields.clone();
        shown.retain(|field, _| !self.secrets().contains(&field.as_str()));
        shown
    }

    /// Whether a tenant's token sees objects of this kind. The carriers are the operator's, and a
    /// stolen token must not make further ones.
    #[must_use]
    pub fn is_shown_to_tenant(self) -> bool {
        !matches!(self, Self::Route | Self::Trunk | Self::Token)
    }

    /// The operator's fields that are merged one by one, so that no edit of another field undoes
    /// them. Each is valid whatever the other fields are.
    pub(crate) fn guarded(self) -> &'static [&'static str] {
        match self {
            Self::Tenant => &[
                "calls_max",
                "calls_per_minute",
                "outside_minutes_per_day",
                "storage_bytes_max",
                "users_max",
                "suspended",
            ],
            Self::User => {
                &["dial", "calls_max", "calls_per_minute", "outside_minutes_per_day", "locked"]
            }
            Self::Number | Self::Menu | Self::Schedule | Self::Group | Self::Queue => &[],
            Self::Parking | Self::Room | Self::Prompt | Self::Switch => &[],
            Self::Route | Self::Trunk | Self::Token => &[],
        }
    }

    /// Whether a tenant's token may change this field.
    #[must_use]
    pub fn lets_tenant_change(self, field: &str) -> bool {
        match self {
            Self::Tenant => ["time_zone", "language", "music", "record"].contains(&field),
            Self::User => !self.guarded().contains(&field),
            Self::Number | Self::Menu | Self::Schedule | Self::Group | Self::Queue => true,
            Self::Parking | Self::Room | Self::Prompt | Self::Switch => true,
            Self::Route | Self::Trunk | Self::Token => false,
        }
    }
}

/// The name of an object among all objects.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Address {
    /// A domain in lower case, or [`OPERATOR`]. A user always has a domain.
    pub tenant: String,
    /// What it is.
    pub kind: Kind,
    /// Its name among the tenant's objects of that kind.
    pub name: String,
}

impl Address {
    /// The address with these parts, which are not checked.
    #[must_use]
    pub fn new(tenant: &str, kind: Kind, name: &str) -> Self {
        Self { tenant: tenant.into(), kind, name: name.into() }
    }

    /// The address of the user `name@domain`.
    #[must_use]
    pub fn of_user(user: &str) -> Self {
        let (name, domain) = user.rsplit_once('@').unwrap_or_default();
        Self::new(domain, Kind::User, name)
    }

    /// Reads `TENANT` or `TENANT/KINDS/NAME`, which is how an address is printed.
    #[must_use]
    pub fn parse(path: &str) -> Option<Self> {
        let address = match path.split('/').collect::<Vec<_>>()[..] {
            [tenant] => Self::new(&tenant.to_ascii_lowercase(), Kind::Tenant, ""),
            [tenant, kinds, name] if is_name(name) => {
                Self::new(&tenant.to_ascii_lowercase(), Kind::of_plural(kinds)?, name)
            }
            _ => return None,
        };
        let is_of_host = |byte: u8| byte.is_ascii_alphanumeric() || b"-._[]:".contains(&byte);
        let tenant = &address.tenant;
        ((1..=253).contains(&tenant.len()) && tenant.bytes().all(is_of_host)).then_some(address)
    }
}

pub(crate) fn is_name(text: &str) -> bool {
    let is_plain = |it: char| it.is_alphanumeric() || "+-_.!~*#'()".contains(it);
    (1..=NAME_BYTES_MAX).contains(&text.len()) && text.chars().all(is_plain)
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.kind == Kind::Tenant {
            return f.write_str(&self.tenant);
        }
        write!(f, "{}/{}/{}", self.tenant, self.kind.plural(), self.name)
    }
}
