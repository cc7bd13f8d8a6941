//! What a step knows of a trunk. Trunks, their passwords and their carriers' addresses change while
//! a process runs, so the shell keeps them, and a step reaches them through [`Trunks`] and
//! [`Carrier`].

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use interface::Relay;
use serde::Deserialize;
use sip_message::{Request, Uri};

use super::media::Profile;

/// The trunks that the calls of one office can use.
pub trait Trunks: Send + Sync {
    /// Whether the office has none.
    fn is_empty(&self) -> bool;
    /// The trunk of this name.
    fn named(&self, name: &str) -> Option<Arc<Trunk>>;
    /// The first trunk whose carrier has this address.
    fn at(&self, address: SocketAddr) -> Option<Arc<Trunk>>;
}

impl Trunks for Vec<Trunk> {
    fn is_empty(&self) -> bool {
        self.as_slice().is_empty()
    }

    fn named(&self, name: &str) -> Option<Arc<Trunk>> {
        self.iter().find(|trunk| trunk.name == name).cloned().map(Arc::new)
    }

    fn at(&self, address: SocketAddr) -> Option<Arc<Trunk>> {
        self.iter().find(|trunk| trunk.carrier.is_at(address)).cloned().map(Arc::new)
    }
}

/// An account with a carrier.
#[derive(Clone, Debug)]
pub struct Trunk {
    /// Also the name of its group of next hops, and of the peer that it is admitted as.
    pub name: String,
    /// The address of record. It has no user where the carrier knows us by our address.
    pub account: Uri,
    /// Whether we have a password for it.
    pub has_password: bool,
    /// Its password and its addresses.
    pub carrier: Arc<dyn Carrier>,
    /// `None` if it wants no registration.
    pub register: Option<Register>,
    /// How many calls it takes from us.
    pub capacity: Capacity,
    /// What its carrier wants of the requests that it gets.
    pub outbound: Arc<Outbound>,
    /// Which headers carry the caller's number.
    pub caller: CallerProfile,
    /// How it wants numbers, and how they are dialled; `None` if they leave as they are.
    pub format: Option<(telephone::Format, telephone::Plan)>,
    /// The number of callers who have none of their own.
    pub number: Option<String>,
    /// The numbers of users, by `name@domain` with the domain in lower case.
    pub numbers: Arc<BTreeMap<String, String>>,
}

/// How many calls a carrier takes from us. `None` is no bound.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Capacity {
    /// Calls at once.
    pub channels: Option<u32>,
    /// Calls that begin within a second.
    pub calls_per_s: Option<u32>,
}

/// How requests are fitted to one carrier, and which of its refusals are its own failure.
#[derive(Clone, Debug)]
pub struct Outbound {
    /// The technical prefix, which stands before the number in the Request-URI.
    pub prefix: String,
    /// The headers that each request gets.
    pub headers: BTreeMap<String, String>,
    /// The names of the headers that no request keeps. A name may end in `*`.
    pub drop_headers: Vec<String>,
    /// The statuses after which the next trunk is tried.
    pub move_on: Vec<u16>,
    /// When media is relayed, in place of what the route says.
    pub relay: Option<Relay>,
    /// The media profile, in place of the route's.
    pub profile: Option<Profile>,
}

impl Default for Outbound {
    fn default() -> Self {
        Self {
            prefix: String::new(),
            headers: BTreeMap::new(),
            drop_headers: Vec::new(),
            move_on: vec![503],
            relay: None,
            profile: None,
        }
    }
}

/// How a trunk is registered.
#[derive(Clone, Copy, Debug)]
pub struct Register {
    /// The time that is asked for.
    pub expires_s: u32,
    /// One registration stands for all numbers of the account (RFC 6140).
    pub is_bulk: bool,
    /// The pause between two OPTIONS that show whether the registered way is still open.
    pub ping_every: Option<Duration>,
}

/// Which headers a carrier reads the caller's number from.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CallerProfile {
    /// From has the number.
    From,
    /// From has the number, and P-Asserted-Identity a number of the account.
    #[default]
    Asserted,
    /// From has the account, and P-Preferred-Identity the number.
    Preferred,
    /// From has the account, and P-Asserted-Identity the number.
    Account,
}

/// What only the shell knows of a trunk.
pub trait Carrier: Debug + Send + Sync {
    /// Whether this is one of its addresses.
    fn is_at(&self, address: SocketAddr) -> bool;

    /// Which realms the server at this address is known to use for its own challenges.
    fn realms_of(&self, _server: IpAddr) -> Realms {
        Realms::Learned(Vec::new())
    }

    /// Answers a challenge for the `count`-th time; `None` if its kind is not supported.
    fn prove(&self, challenge: &[u8], request: &Request, count: u32, cnonce: u64) -> Option<Proof>;
}

/// The realms in which a carrier's server asks for the trunk's password.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Realms {
    /// The trunk's configuration names the only one.
    Configured(String),
    /// The server has accepted credentials for these. It is empty before the first login.
    Learned(Vec<String>),
}

/// The answer to a challenge.
#[derive(Clone, Debug)]
pub struct Proof {
    /// The realm of the challenge.
    pub realm: String,
    /// The challenge says that only the nonce of the last answer was wrong.
    pub is_stale: bool,
    /// The value of the header.
    pub credentials: String,
}
