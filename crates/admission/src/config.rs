//! What the stage is told at its start. It has to be the same at all engines of all sites.

use std::sync::Arc;
use std::time::Duration;

use interface::call_back::EmergencyCall;
use sip_message::{Host, Uri};
use telephone::{Number, Plan};

use crate::destination::Dialled;
use crate::digest::Algorithm;
use crate::location::Location;
use crate::ownership::{Blocks, Pbx};
use crate::peers::Peers;
use crate::user::{Bounds, Name};

/// Something of each tenant, by its domain. Each message looks here several times, and a tree of
/// thousands would miss the processor's cache at each level. Nothing may depend on the order.
pub type ByTenant<T> = hashbrown::HashMap<String, T>;

/// A shorter number may be an extension, or a short code such as 116117.
const LOCAL_DIGITS_MIN: usize = 7;

/// The rules of admission.
#[derive(Clone, Debug)]
pub struct Config {
    /// The domains of the users, in lower case. Without any, nobody is asked to log in.
    pub domains: Vec<String>,
    /// The host in our Contacts, which phones dial in place of a domain when they are transferred.
    pub edge: Option<Host>,
    /// The trusted addresses.
    pub peers: Peers,
    /// Further hosts that mean the same as `edge`: those that listeners advertise.
    pub own_hosts: Vec<Host>,
    /// Where nobody logs in, strangers are refused.
    pub is_for_peers_only: bool,
    /// What a challenge offers, in this order.
    pub algorithms: Vec<Algorithm>,
    /// The first challenge offers MD5 alone, since many clients give up at any other. A user who
    /// has no hash for it is then challenged by SHA-256.
    pub is_md5_first: bool,
    /// Credentials without `qop` (RFC 2069) are taken, each nonce for one request.
    pub is_qop_optional: bool,
    /// Phones whose User-Agent begins with one of these are offered MD5 alone.
    pub md5_agents: Vec<String>,
    /// For how long a nonce is good.
    pub nonce_life: Duration,
    /// After so many wrong passwords a source waits.
    pub wrong_passwords_max: usize,
    /// For how long it waits.
    pub wait: Duration,
    /// What becomes of a From that is not the user's.
    pub wrong_from: WrongFrom,
    /// How numbers are dialled in the country of the users and peers.
    pub plan: Plan,
    /// The entries that stand before each list of destinations, so that the list can undo them.
    pub inherited: Vec<String>,
    /// The destinations of every user.
    pub home_prefixes: Vec<String>,
    /// Numbers of at most so many digits are offered to the applications.
    pub extension_digits: usize,
    /// Longer numbers that are, too.
    pub internal: Vec<String>,
    /// So is whatever begins with this code, by which a call is picked up.
    pub pickup: Option<String>,
    /// The numbers of the parking slots, at which a user fetches a call that is counted already.
    pub slots: Vec<String>,
    /// The feature codes. Every user may dial what begins with one, but no route takes that.
    pub codes: Vec<String>,
    /// Subscriptions that one user has at once.
    pub subscriptions_max: Option<u32>,
    /// The emergency numbers.
    pub emergency: Vec<String>,
    /// Calls to them that one engine takes from all strangers in a minute.
    pub emergency_strangers_per_minute: usize,
    /// Calls to them that all strangers have at once.
    pub emergency_strangers_calls_max: u32,
    /// The further emergency numbers that follow from the country. Nobody has chosen them, so they
    /// admit no stranger, and an extension that has one of them keeps it.
    pub emergency_of_country: Vec<String>,
    /// The emergency calls whose call-back is awaited.
    pub emergency_calls: Arc<[EmergencyCall]>,
    /// The places from which emergency calls are made.
    pub locations: Vec<Location>,
    /// How many calls an address may make that is no peer.
    pub source_bounds: Bounds,
    /// The domain of the tenant whose rules these are.
    pub tenant: Option<String>,
    /// How many calls that tenant may have.
    pub tenant_bounds: Bounds,
    /// For how many minutes a day that tenant's legs may talk with the outside.
    pub tenant_minutes_per_day: Option<u32>,
    /// The prefixes of that tenant's public numbers.
    pub tenant_numbers: Vec<String>,
    /// The PBXs of that tenant.
    pub pbxs: Vec<Pbx>,
    /// What stands before a local number of that tenant's town, such as `+4930`.
    pub area_code: Option<String>,
    /// The rules of each tenant, by its domain. Only the operator's rules have any.
    pub tenants: ByTenant<Arc<Self>>,
    /// The public numbers of those tenants.
    pub blocks: Blocks,
}

/// What becomes of a request whose From names another than the user who has logged in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WrongFrom {
    /// It gets 403.
    Refused,
    /// It passes with the user's address.
    Corrected,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            domains: Vec::new(),
            edge: None,
            own_hosts: Vec::new(),
            peers: Peers::default(),
            is_for_peers_only: false,
            algorithms: vec![Algorithm::Sha256, Algorithm::Md5],
            is_md5_first: true,
            is_qop_optional: false,
            md5_agents: vec!["SIPp".into(), "baresip v1.0".into()],
            nonce_life: Duration::from_secs(60),
            wrong_passwords_max: 10,
            wait: Duration::from_secs(60),
            wrong_from: WrongFrom::Refused,
            plan: Plan::default(),
            inherited: Vec::new(),
            home_prefixes: Vec::new(),
            extension_digits: 4,
            internal: Vec::new(),
            pickup: None,
            slots: Vec::new(),
            codes: Vec::new(),
            subscriptions_max: None,
            emergency: vec!["112".into(), "911".into()],
            emergency_strangers_per_minute: 2,
            emergency_strangers_calls_max: 4,
            emergency_of_country: Vec::new(),
            emergency_calls: Arc::default(),
            locations: Vec::new(),
            source_bounds: Bounds::default(),
            tenant: None,
            tenant_bounds: Bounds::default(),
            tenant_minutes_per_day: None,
            tenant_numbers: Vec::new(),
            pbxs: Vec::new(),
            area_code: None,
            tenants: ByTenant::new(),
            blocks: Blocks::default(),
        }
    }
}

impl Config {
    /// Whether anybody logs in.
    #[must_use]
    pub fn has_users(&self) -> bool {
        !self.domains.is_empty()
    }

    /// Each number that can make an emergency call.
    pub fn emergency_numbers(&self) -> impl Iterator<Item = &String> {
        self.emergency.iter().chain(&self.emergency_of_country)
    }

    /// Whether a number has so few digits that it counts as an extension.
    pub(crate) fn is_short(&self, number: &str) -> bool {
        number.bytes().filter(u8::is_ascii_digit).count() <= self.extension_digits
    }

    /// Whether a number is one of `internal` or of a PBX, in any spelling.
    pub(crate) fn is_internal(&self, number: &str) -> bool {
        let dialled = Number::dialled(number, self.plan);
        dialled.is_some_and(|dialled| self.internal.iter().any(|known| dialled.is_written(known)))
            || self.pbx_with(number).is_some()
    }

    /// The URI with the area code before its number, if that is a local one.
    pub(crate) fn with_area_code(&self, uri: &Uri) -> Option<Uri> {
        let area_code = self.area_code.as_ref()?;
        let number = Number::in_uri(uri, self.plan)?;
        let keys = number.keys();
        let is_local = !number.is_public()
            && keys.len() >= LOCAL_DIGITS_MIN
            && keys.bytes().all(|key| key.is_ascii_digit());
        if !is_local || !self.is_ours(uri) || self.is_short(keys) || self.is_internal(keys) {
            return None;
        }
        telephone::with_number(uri, &format!("{area_code}{keys}"))
    }

    /// The domain of ours that a URI is in.
    #[must_use]
    pub fn domain_of(&self, uri: &Uri) -> Option<&str> {
        let host = uri.host()?;
        self.domains.iter().map(String::as_str).find(|domain| host.is_written(domain))
    }

    /// The user whose address this would be.
    #[must_use]
    pub fn name_of(&self, uri: &Uri) -> Option<Name> {
        Name::new(&uri.decoded_user()?, self.domain_of(uri)?)
    }

    /// Whether a URI leaves it to us where the request goes. `maddr` takes the place of the host
    /// (RFC 3261 §19.1.1).
    pub(crate) fn is_ours(&self, uri: &Uri) -> bool {
        let Some(host) = uri.host() else { return uri.scheme().eq_ignore_ascii_case(b"tel") };
        let is_edge = self.edge.iter().chain(&self.own_hosts).any(|own| own.equivalent(host));
        (is_edge || self.domain_of(uri).is_some()) && !uri.has_param("maddr")
    }

    /// A URI at one of `own_hosts`, at the host that applications know as ours.
    pub(crate) fn at_edge(&self, uri: &Uri) -> Option<Uri> {
        let (host, edge) = (uri.host()?, self.edge.as_ref()?);
        self.own_hosts.iter().find(|own| {
            own.equivalent(host) && !edge.equivalent(host) && self.domain_of(uri).is_none()
        })?;
        telephone::at_host(uri, &edge.to_string())
    }

    /// What a user of `domain` means by a URI of ours, if that is another URI. A public number
    /// takes the routes of the own domain, whichever host the phone has written.
    #[must_use]
    pub fn as_meant_in(&self, domain: &str, uri: &Uri) -> Option<Uri> {
        let is_outside = || Dialled::by(uri).number().is_some_and(|it| !self.is_short(it));
        let is_other = self.domain_of(uri).is_none_or(|named| named != domain && is_outside());
        (self.is_ours(uri) && is_other).then(|| telephone::at_host(uri, domain))?
    }

    /// Whether a user with this `dial` may call a URI outside the office. That of a tenant gets
    /// out only by its routes: a host of its choice could be another tenant's carrier.
    #[must_use]
    pub fn may_dial(&self, dial: &[String], uri: &Uri) -> bool {
        let is_ours = self.is_ours(uri);
        (is_ours || self.tenant.is_none())
            && crate::destination::allows(
                &[&self.inherited, &self.home_prefixes, dial],
                uri,
                is_ours,
                self.plan,
            )
    }
}
