//! The sections `[[trunk]]`: accounts with carriers. Each is also a group of next hops, and a peer.

pub mod carrier;
mod check;
pub(super) mod outbound;
pub mod pbx;
pub mod table;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use admission::{Bounds, Network, TrunkPeer, TrustedPeer};
use call::trunk::{CallerProfile, Register};
use serde::Deserialize;
use sip_message::Uri;

use super::next_hops::{Group, Hop, NextHop, Weighted, watch_s};
use super::users::account::address;
use crate::Office;
use crate::Resolved;
use crate::check::Findings;
use carrier::Carrier;

/// The time that a REGISTER asks for.
const EXPIRES_S: u32 = 600;
/// The remedy for [`Trunk::misreads_numbers_of`].
pub(super) const FORMAT_ABROAD: &str = "give that trunk the `format` \"+e164\" or \"e164\"";

/// `[[trunk]]`.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Trunk {
    /// What `next_hop` of a route and `via` of an application call it; also its name as a peer.
    pub name: String,
    /// The carrier's host in URIs, perhaps with a port; the `host` of the routes that name the
    /// trunk. For a PBX, it is the address of that PBX. Default: none, which needs `registers_as`.
    #[serde(default)]
    pub domain: String,
    /// Makes it the PBX of its tenant, with these numbers or prefixes. Calls to them go to the PBX,
    /// and it can show no others.
    #[serde(default)]
    pub blocks: Vec<String>,
    /// The user of the tenant as whom that PBX registers and logs in, in place of a `domain`.
    pub registers_as: Option<String>,
    /// Its servers or outbound proxies, in order or with weights, as in `[[next_hops]]`.
    /// Default: `domain`.
    pub to: Option<Vec<Hop>>,
    /// `udp`, `tcp`, `tls` or `sctp`. The certificate has to be valid for the host in `to`; `ca` in
    /// `[connections]` names a private authority. Default: what the DNS says, else `udp`.
    pub transport: Option<Transport>,
    /// Pause between OPTIONS to each server, and on the registered way; 0 sends none.
    #[serde(default = "watch_s")]
    pub watch_s: u64,
    /// Further addresses or networks of the carrier, such as `["192.0.2.0/28"]`.
    #[serde(default)]
    pub from: Vec<String>,
    /// What stands before the `@` of the account's address.
    pub user: Option<String>,
    /// The name to log in with. Default: `user`.
    pub login: Option<String>,
    /// Holds the password alone, in one line; spaces count. It is read again each second.
    /// Default: challenges pass to the caller.
    pub password_file: Option<PathBuf>,
    /// The password of a trunk that is an object.
    #[serde(skip)]
    pub(crate) password: Option<crate::secrets::Secret>,
    /// The only realm whose challenges are answered in calls. Default: the realms for which each
    /// server has accepted the password.
    pub realm: Option<String>,
    /// Keep the account registered.
    #[serde(default)]
    pub register: bool,
    /// One registration for all numbers of the account (RFC 6140).
    #[serde(default)]
    pub bulk: bool,
    /// The time that a REGISTER asks for, 1 to 86400. Default: `600`.
    pub expires_s: Option<u32>,
    /// Which headers carry the caller ID. `from`: From alone; `asserted`: From, with a number of
    /// the account in P-Asserted-Identity; `preferred`: P-Preferred-Identity, with the account in
    /// From; `account`: P-Asserted-Identity, with the account in From. Default: `asserted`.
    #[serde(default)]
    #[cfg_attr(test, schemars(with = "crate::foreign::CallerProfile"))]
    pub caller: CallerProfile,
    /// How the carrier writes numbers: `+e164` (`+4930...`), `e164` (`4930...`), `international`
    /// (`004930...`) or `national` (`030...`). Callee and caller are sent so, and arrive with `+`.
    /// It needs a `country`. Default: as dialled.
    pub format: Option<Format>,
    /// The technical prefix that the carrier wants before the number in the Request-URI.
    pub prefix: Option<String>,
    /// Headers that each request of a call gets, such as `{ X-Account = "4711" }`.
    #[serde(default)]
    pub headers: BTreeMap<String, String>,
    /// Headers that are taken out of each request of a call. `"X-*"` names all that begin so.
    #[serde(default)]
    pub drop_headers: Vec<String>,
    /// The statuses after which a call tries the next trunk of its route. Default:
    /// `[402, 403, 408, 500, 502, 503, 504]`.
    pub move_on: Option<Vec<u16>>,
    /// Whether emergency calls may try it. With `true`, it also counts as a route for tenants in
    /// other countries. Default: they may, but those of another country try it last.
    pub emergency: Option<bool>,
    /// When the media of calls to it is relayed. Default: as the route says.
    #[cfg_attr(test, schemars(with = "Option<crate::foreign::Relay>"))]
    pub relay: Option<interface::Relay>,
    /// The media profile that it wants in SDP. With it, every call there is relayed. Default: as
    /// the route says.
    #[cfg_attr(test, schemars(with = "Option<crate::foreign::Profile>"))]
    pub profile: Option<call::media::order::Profile>,
    /// The number of callers who have none of their own.
    pub number: Option<String>,
    /// The numbers of users, by `name` or `name@domain`.
    #[serde(default)]
    pub numbers: BTreeMap<String, String>,
    /// Where the carrier writes the number that was called: `uri` or `to`. Default: `uri`.
    #[serde(default)]
    pub called: Called,
    /// Calls from it at once.
    pub calls_max: Option<u32>,
    /// Calls from it that begin within a minute.
    pub calls_per_minute: Option<u32>,
    /// Calls to it at once. A further call tries the next trunk; emergency calls pass.
    pub channels: Option<u32>,
    /// Calls to it that a site begins within a second. A further call tries the next trunk.
    pub calls_per_s: Option<u32>,
    /// The destinations that the routes take from it; a PBX also has its tenant's `home_prefixes`.
    /// Default: none with `[users]`, else all.
    pub dial: Option<Vec<String>>,
    /// The domain of the tenant that it belongs to.
    pub tenant: Option<String>,
    /// It serves all tenants.
    #[serde(default)]
    pub shared: bool,
    /// The password and the addresses, which change while the process runs.
    #[serde(skip)]
    pub carrier: Arc<Carrier>,
}

/// `trunk.transport`.
#[derive(Clone, Copy, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum Transport {
    /// Datagrams.
    Udp,
    /// A plain connection.
    Tcp,
    /// A connection to a server that proves its name.
    Tls,
    /// A plain association of SCTP.
    Sctp,
}

/// `trunk.format`.
#[derive(Clone, Copy, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum Format {
    /// `+4930123456`.
    #[serde(rename = "+e164")]
    PlusE164,
    /// `4930123456`.
    E164,
    /// `004930123456`.
    International,
    /// `030123456`.
    National,
}

impl From<Format> for telephone::Format {
    fn from(format: Format) -> Self {
        match format {
            Format::PlusE164 => Self::Plus,
            Format::E164 => Self::Digits,
            Format::International => Self::International,
            Format::National => Self::National,
        }
    }
}

/// `trunk.called`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum Called {
    /// In the Request-URI.
    #[default]
    Uri,
    /// In To.
    To,
}

impl Trunk {
    pub(crate) fn serves(&self) -> admission::Serves {
        super::tenant::serves(self.tenant.as_deref(), self.shared)
    }

    /// Whether numbers go out with their country code, and so mean the same from any country.
    pub(crate) fn is_international(&self) -> bool {
        matches!(self.format, Some(Format::E164 | Format::PlusE164))
    }

    /// Whether the carrier would take the numbers of a tenant abroad for the operator's country's.
    pub(super) fn misreads_numbers_of(&self, office: &Office<'_>) -> bool {
        self.shared && !office.plan.dials_like(office.file.plan) && !self.is_international()
    }

    fn make_carrier(&mut self) {
        let login = self.login.clone().or(self.user.clone()).unwrap_or_default();
        self.carrier = Arc::new(Carrier::new(login, self.realm.clone(), self.networks()));
    }

    /// Reads and checks a trunk that is an object, as the first `[[trunk]]` of a file would be.
    pub(crate) fn install(&mut self, config: &Resolved, findings: &mut Findings<'_>) {
        super::country::read_trunk(self, config.plan, findings);
        self.make_carrier();
        check::check_one(config, 0, self, findings);
    }

    fn networks(&self) -> Vec<Network> {
        self.from.iter().filter_map(|text| text.parse().ok()).collect()
    }

    fn has_password(&self) -> bool {
        self.password_file.is_some() || self.password.is_some()
    }

    /// What an engine is told of the trunk's servers.
    pub(crate) fn servers(&self) -> engine::next_hops::Group {
        engine::next_hops::Group { is_of_tenant: self.tenant.is_some(), ..self.group().resolved() }
    }

    pub(crate) fn group(&self) -> Group {
        let transport = match self.transport {
            None => "",
            Some(Transport::Udp) => ";transport=udp",
            Some(Transport::Tcp) => ";transport=tcp",
            Some(Transport::Tls) => ";transport=tls",
            Some(Transport::Sctp) => ";transport=sctp",
        };
        let to = self.to.clone().unwrap_or_else(|| vec![Hop::Plain(self.domain.clone())]);
        let to = to.iter().map(|hop| {
            let at = [hop.at(), if hop.at().contains(';') { "" } else { transport }].concat();
            match hop.weight() {
                Some(weight) => Hop::Weighted(Weighted { at, weight }),
                None => Hop::Plain(at),
            }
        });
        Group { name: self.name.clone(), to: to.collect(), watch_s: self.watch_s }
    }

    /// What the admission stage knows of it.
    pub(super) fn peer(&self) -> TrustedPeer {
        let is_called_in_to = self.called == Called::To;
        let format = self.format.map(Into::into);
        // A PBX writes the number that it dials where a carrier may write the account.
        let account = self.user.clone().filter(|_| !self.is_pbx());
        let is_tls = |hop: &Hop| hop.at().to_ascii_lowercase().ends_with(";transport=tls");
        let needs_tls = self.group().to.iter().all(is_tls);
        TrustedPeer {
            name: self.name.clone(),
            networks: self.networks(),
            bounds: Bounds { calls_max: self.calls_max, calls_per_minute: self.calls_per_minute },
            dial: self.dial.clone(),
            serves: self.serves(),
            is_pbx: self.is_pbx(),
            trunk: Some(TrunkPeer { account, is_called_in_to, format, needs_tls }),
            ..TrustedPeer::default()
        }
    }

    /// What calls know of it.
    pub(crate) fn resolved(&self, config: &Resolved) -> Option<call::trunk::Trunk> {
        let domain: Uri = format!("sip:{}", self.domain).parse().ok()?;
        // Whoever is rung for a number calls out with it, and with the first one of several.
        let ring = if self.tenant.is_none() { config.ring.as_ref() } else { None };
        let rung = ring.into_iter().flat_map(|ring| ring.numbers.iter().rev());
        let rung = rung.filter(|(number, _)| number.starts_with('+') && is_number(number));
        let numbers = rung.map(|(number, user)| (user, number)).chain(&self.numbers);
        let address = |user: &str| match &self.tenant {
            Some(domain) if !user.contains('@') => user_of(config, &format!("{user}@{domain}")),
            Some(_) | None => user_of(config, user),
        };
        let numbers = numbers.filter_map(|(user, it)| Some((address(user)?, it.clone())));
        Some(call::trunk::Trunk {
            name: self.name.clone(),
            account: Uri::sip(self.user.as_deref(), domain.host()?.clone(), domain.port()),
            capacity: call::trunk::Capacity {
                channels: self.channels,
                calls_per_s: self.calls_per_s,
            },
            has_password: self.has_password(),
            carrier: self.carrier.clone(),
            register: self.register.then(|| Register {
                expires_s: self.expires_s.unwrap_or(EXPIRES_S),
                is_bulk: self.bulk,
                ping_every: (self.watch_s > 0).then(|| Duration::from_secs(self.watch_s)),
            }),
            outbound: Arc::new(self.outbound()),
            caller: self.caller,
            format: self.format.map(|format| (format.into(), config.plan)),
            number: self.number.clone(),
            numbers: Arc::new(numbers.collect()),
        })
    }
}

/// `name@domain` of a user whose domain may be left out.
pub(super) fn user_of(config: &Resolved, text: &str) -> Option<String> {
    let text = text.strip_prefix("sip:").unwrap_or(text);
    let at_home = || Some((text, config.registrar.as_ref()?.domains.first()?.as_str()));
    text.split_once('@').or_else(at_home).map(|(name, domain)| address(name, domain))
}

fn is_number(text: &str) -> bool {
    let digits = text.strip_prefix('+').unwrap_or(text);
    (1..=32).contains(&digits.len()) && digits.bytes().all(|digit| digit.is_ascii_digit())
}

/// Checks the trunks of the file, and reads their passwords.
pub(crate) fn install(config: &mut Resolved, findings: &mut Findings<'_>) {
    if config.role.has_engine() {
        config.trunk.iter_mut().for_each(Trunk::make_carrier);
        check::check(config, findings);
    }
}
