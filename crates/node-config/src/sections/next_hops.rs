//! Next hops: `next_hop` of `[b2bua]` and of its routes, and the groups of `[[next_hops]]`.
//!
//! A process that is its own next hop is found here too: by comparing addresses when it starts, and
//! by looking up host names for `rehome check`.

use std::net::SocketAddr;

use applications::b2bua::Domain;
use engine::next_hops::Query;
use serde::Deserialize;

use super::b2bua::B2bua;
use super::trunk_lists::{self, Shares};
use crate::Office;
use crate::Resolved;
use crate::check::{Findings, split_host_port};

/// Next hops of one group, or of one list.
pub(super) const HOPS_MAX: usize = 16;
/// Groups, and letters of their names.
const GROUPS_MAX: usize = 16;
const NAME_MAX: usize = 64;
/// The longest pause between two OPTIONS.
const WATCH_MAX_S: u64 = 3_600;
/// As in an SRV record (RFC 2782).
pub(super) const WEIGHT_MAX: u32 = 65_535;

/// What `next_hop` may be.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(
    untagged,
    expecting = "expected \"host:port\", the name of a trunk or group, a list of hosts or of \
                 trunks, or [{ trunk = \"one\", weight = 2 }, ...]"
)]
pub enum NextHop {
    /// `host:port`, or the name of one of `[[next_hops]]`.
    One(String),
    /// Each `host:port`, or each the name of a trunk, in the order in which they are tried.
    InOrder(Vec<String>),
    /// Trunks, each with its share of the calls.
    ByWeight(Shares),
}

impl NextHop {
    /// What it names.
    #[must_use]
    pub fn texts(&self) -> &[String] {
        match self {
            Self::One(text) => std::slice::from_ref(text),
            Self::InOrder(texts) => texts,
            Self::ByWeight(shares) => &shares.trunks,
        }
    }
}

/// One of `[[next_hops]]`.
///
/// ```toml
/// [b2bua]
/// next_hop = "carrier"
/// host = "carrier.example"
///
/// [[next_hops]]
/// name = "carrier"
/// to = [
///   { at = "sbc1.carrier.example:5060", weight = 2 },
///   { at = "sbc2.carrier.example:5060", weight = 1 },
///   { at = "192.0.2.77:5060", weight = 0 },
/// ]
/// ```
///
/// Each engine sends its own OPTIONS. A next hop lives if it gives any answer but 503. After two
/// OPTIONS without an answer, or when nobody listens there, it is tried last until it answers
/// again. A list in `next_hop` is watched in the same way; a single `"host:port"` is not.
/// `rehome status` shows each next hop, and `rehome_next_hop_up` is for the alarm. Give all engines
/// of all sites the same groups: any of them may have to choose a call's next address.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Group {
    /// What `next_hop` calls the group: up to 64 letters, digits, `-` and `_`. Each group has its
    /// own.
    pub name: String,
    /// Its 1 to 16 next hops. Either each is `"host:port"`, and they are tried in this order. Or
    /// each is `{ at = "host:port", weight = 2 }`, and calls are shared in proportion to the
    /// weights (at most 65535); one with weight 0 gets calls only while no other lives.
    pub to: Vec<Hop>,
    /// Seconds between two OPTIONS to each next hop, at most 3600; 0: none are sent.
    #[serde(default = "watch_s")]
    pub watch_s: u64,
}

/// Pause between two OPTIONS to a next hop, in seconds.
#[must_use]
pub fn watch_s() -> u64 {
    2
}

/// One of `next_hops.to`.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(untagged, expecting = "expected \"host:port\" or { at = \"host:port\", weight = 2 }")]
pub enum Hop {
    /// `host:port`.
    Plain(String),
    /// The same with its share of the calls.
    Weighted(Weighted),
}

/// A next hop with its share of the calls.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Weighted {
    /// `host:port`.
    pub at: String,
    /// Calls are dealt out in proportion to it; 0: only while no other one lives.
    pub weight: u32,
}

impl Hop {
    /// `host:port`.
    #[must_use]
    pub fn at(&self) -> &str {
        match self {
            Self::Plain(at) => at,
            Self::Weighted(hop) => &hop.at,
        }
    }

    /// Its share of the calls, where it has one.
    #[must_use]
    pub fn weight(&self) -> Option<u32> {
        match self {
            Self::Plain(_) => None,
            Self::Weighted(hop) => Some(hop.weight),
        }
    }
}

pub(crate) fn check_groups(config: &Resolved, findings: &mut Findings<'_>) {
    for (index, group) in config.next_hops.iter().enumerate() {
        check_group(config, ("next_hops", index), group, findings);
        warn_if_unused(config, ("next_hops", index), &group.name, findings);
    }
    if config.next_hops.len() > GROUPS_MAX {
        findings.mistake(
            &["next_hops"],
            format!("there are {} groups of next hops", config.next_hops.len()),
            "16 are taken; a list in `next_hop` needs no group",
        );
    }
}

pub(crate) fn check_routes(office: &Office<'_>, findings: &mut Findings<'_>) {
    let Some(b2bua) = &office.b2bua else {
        // The calls of an IMS core go back to it.
        if !office.awaits_objects
            && !office.tenant.as_ref().is_some_and(|tenant| tenant.follows_routes)
            && office.file.installed.taking_calls().is_empty()
            && !office.file.peer.iter().any(|it| it.ims)
        {
            let what = match office.file.users {
                Some(_) if !office.emergency_fallback().is_empty() => {
                    "it has no route: only emergency calls get out, by the shared trunks"
                }
                Some(_) if office.tenant.is_some() => {
                    "it has no route: calls to outside and emergency numbers are refused"
                }
                Some(_) => "no [b2bua] section: calls to outside and emergency numbers are refused",
                None => "no [b2bua] section: calls that begin are refused",
            };
            findings.warning(&["sip"], what);
        }
        return;
    };
    if let Some(hop) = &b2bua.next_hop {
        check_hop(office, &["b2bua", "next_hop"], hop, findings);
    }
    check_host(&["b2bua", "host"], b2bua.host.as_deref(), findings);
    if b2bua.host.is_some() && b2bua.next_hop.is_none() {
        findings.mistake(
            &["b2bua", "host"],
            "`host` is for the calls of a `next_hop`, and there is none".into(),
            "add `next_hop` to [b2bua], or give the `host` to a route",
        );
    }
    for (index, route) in b2bua.routes.iter().enumerate() {
        let index = index.to_string();
        let path = |word| ["b2bua", "routes", index.as_str(), word];
        check_hop(office, &path("next_hop"), &route.next_hop, findings);
        check_host(&path("host"), route.host.as_deref(), findings);
        if route.user_prefix.is_some() == route.domain.is_some() {
            findings.mistake(
                &path("next_hop"),
                "a route matches either a user prefix or a domain".into(),
                "give one of `user_prefix` and `domain`; what matches nothing goes to \
                 `b2bua.next_hop`",
            );
        }
    }
    trunk_lists::check(office, b2bua, findings);
    // A loop is a mistake to `rehome check`; a node that has other work starts all the same.
    for own in itself(office, &literal) {
        findings.warning(&own.path(), &format!("{}: {}", own.what, own.remedy));
    }
}

pub(super) fn check_group(
    config: &Resolved,
    (section, index): (&str, usize),
    group: &Group,
    findings: &mut Findings<'_>,
) {
    let number = index.to_string();
    let path = |word| [section, number.as_str(), word];
    let Group { name, to, watch_s } = group;
    let is_name = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_');
    if name.is_empty() || name.len() > NAME_MAX || !name.bytes().all(is_name) {
        findings.mistake(
            &path("name"),
            format!("`{name}` is no name of a group"),
            "use letters, digits, `-` and `_`, like \"carrier\": a name with a dot is a host",
        );
    }
    if section == "next_hops" && config.next_hops[..index].iter().any(|other| other.name == *name) {
        findings.mistake(
            &path("name"),
            format!("two groups are called `{name}`"),
            "give each a name of its own",
        );
    }
    check_list(&path("to"), &to.iter().map(Hop::at).collect::<Vec<_>>(), findings);
    let weights = || to.iter().filter_map(Hop::weight);
    if weights().any(|weight| weight > WEIGHT_MAX) {
        findings.mistake(
            &path("to"),
            format!("a weight is above {WEIGHT_MAX}"),
            "only the proportion counts: 2 and 1 send two of three calls to the first",
        );
    }
    if !to.is_empty() && weights().filter(|weight| *weight == 0).count() == to.len() {
        findings.mistake(
            &path("to"),
            "every weight is 0".into(),
            "give those a weight that are to take calls; with 0 one takes them when no other lives",
        );
    }
    if *watch_s > WATCH_MAX_S {
        findings.mistake(
            &path("watch_s"),
            format!("watch_s = {watch_s} is above {WATCH_MAX_S}"),
            "2 is the default; 0 sends no OPTIONS",
        );
    }
}

pub(super) fn warn_if_unused(
    config: &Resolved,
    (section, index): (&str, usize),
    name: &str,
    findings: &mut Findings<'_>,
) {
    // A route that is an object may name it.
    if !config.routes_to(name) && config.why_no_objects().is_some() {
        let what = "no `next_hop` has this name: no call goes there";
        findings.warning(&[section, &index.to_string(), "name"], what);
    }
}

pub(crate) fn is_hop(text: &str) -> bool {
    split_host_port(text).is_some() || Query::read(text).is_some()
}

fn check_list(path: &[&str], hops: &[&str], findings: &mut Findings<'_>) {
    if hops.is_empty() || hops.len() > HOPS_MAX {
        findings.mistake(
            path,
            format!("there are {} next hops in the list", hops.len()),
            "name 1 to 16, each as \"host:port\"",
        );
    }
    for (index, hop) in hops.iter().enumerate() {
        if !is_hop(hop) {
            findings.mistake(
                path,
                format!("`{hop}` is not a host and a port"),
                "write for example \"10.0.0.7:5060\" or \"carrier.example;transport=tls\"",
            );
        } else if hops[..index].contains(hop) {
            findings.mistake(path, format!("`{hop}` is listed twice"), "remove one of the two");
        }
    }
}

fn check_hop(office: &Office<'_>, path: &[&str], hop: &NextHop, findings: &mut Findings<'_>) {
    match hop {
        NextHop::InOrder(hops) if !hop.lists_trunks() => {
            check_list(path, &hops.iter().map(String::as_str).collect::<Vec<_>>(), findings);
        }
        NextHop::InOrder(_) | NextHop::ByWeight(_) => {
            trunk_lists::check_list(office, path, hop, findings);
        }
        NextHop::One(hop) if is_hop(hop) => {}
        NextHop::One(hop) if office.file.next_hops.iter().any(|group| group.name == *hop) => {}
        NextHop::One(hop) if office.trunk(hop).is_some_and(|it| it.misreads_numbers_of(office)) => {
            trunk_lists::tell_misreading(path, hop, findings);
        }
        NextHop::One(hop) if office.trunk(hop).is_some() || office.awaits_trunk(hop) => {}
        NextHop::One(hop)
            if office.tenant.is_some() || office.file.trunk.iter().any(|it| it.name == *hop) =>
        {
            findings.mistake(
                path,
                format!("`{hop}` is no trunk that these routes may use"),
                "name one of the same `tenant`, or one with `shared = true`",
            )
        }
        NextHop::One(hop) => findings.mistake(
            path,
            format!("`{hop}` is neither a host and a port nor one of [[next_hops]]"),
            "write for example \"10.0.0.7:5060\", or the `name` of a group",
        ),
    }
}

fn check_host(path: &[&str], host: Option<&str>, findings: &mut Findings<'_>) {
    if let Some(host) = host.filter(|host| Domain::read(host).is_none()) {
        findings.mistake(
            path,
            format!("`{host}` is no host of a Request-URI"),
            "write the host, like \"carrier.example\", with a port if the next hop wants one",
        );
    }
}

/// Every `next_hop` of the section, with where it stands and the `host` beside it.
pub fn hops(b2bua: &B2bua) -> impl Iterator<Item = (Vec<String>, &NextHop, Option<&str>)> {
    let default = b2bua
        .next_hop
        .iter()
        .map(|hop| (vec!["b2bua".to_owned(), "next_hop".to_owned()], hop, b2bua.host.as_deref()));
    let routes = b2bua.routes.iter().enumerate().map(|(index, route)| {
        let path = ["b2bua", "routes", &index.to_string(), "next_hop"].map(str::to_owned);
        (path.to_vec(), &route.next_hop, route.host.as_deref())
    });
    default.chain(routes)
}

/// A next hop that is this node.
pub struct Own {
    path: Vec<String>,
    /// What is wrong.
    pub what: String,
    /// What to do about it.
    pub remedy: &'static str,
}

impl Own {
    pub(crate) fn path(&self) -> Vec<&str> {
        self.path.iter().map(String::as_str).collect()
    }
}

/// The address of an address.
pub(crate) fn literal(host: &str, port: u16) -> Vec<SocketAddr> {
    host.parse().map(|ip| SocketAddr::new(ip, port)).into_iter().collect()
}

/// Every next hop that leads back to this node. `look_up` finds the addresses of a host.
pub(crate) fn itself(
    office: &Office<'_>,
    look_up: &dyn Fn(&str, u16) -> Vec<SocketAddr>,
) -> Vec<Own> {
    let Some(sip) = &office.file.sip else { return Vec::new() };
    let Some(b2bua) = &office.b2bua else { return Vec::new() };
    let find =
        |text: &str| split_host_port(text).map_or(Vec::new(), |(host, port)| look_up(host, port));
    let advertised = find(&sip.advertise);
    let edge = sip.edge.as_ref().map(|edge| edge.listen);
    // A next hop that names its transport is compared with the sockets of that one.
    let is_at_listener = |hop: &Query| {
        let transport = hop.choice.transport;
        let mut listeners =
            office.file.listener.iter().filter(|it| Some(it.transport) == transport);
        let host = String::from_utf8_lossy(&hop.name);
        let found = || look_up(host.trim_matches(['[', ']']), hop.port);
        listeners.any(|own| found().iter().any(|address| is_at(own.listen, *address)))
    };
    let is_own = |hop: &str| {
        let hop = hop.strip_suffix(";transport=udp").unwrap_or(hop);
        hop.eq_ignore_ascii_case(&sip.advertise)
            || Query::read(hop).is_some_and(|hop| !hop.choice.by_srv && is_at_listener(&hop))
            || find(hop).iter().any(|address| {
                advertised.contains(address)
                    || [sip.listen, edge].into_iter().flatten().any(|own| is_at(own, *address))
            })
    };
    let mut found = Vec::new();
    for (path, hop, host) in hops(b2bua) {
        let trunk = hop.texts().first().and_then(|name| office.trunk(name));
        let host = host.or(trunk.map(|trunk| trunk.domain.as_str()));
        // A call that comes back for another host is taken by that host's route.
        if host.is_some_and(|host| serves(office, host)) {
            continue;
        }
        let group =
            office.file.next_hops.iter().find(|group| *hop == NextHop::One(group.name.clone()));
        let group = group.cloned().or(trunk.map(super::trunk::Trunk::group));
        let of_group = group.iter().flat_map(|group| &group.to).map(Hop::at);
        let texts = hop.texts().iter().map(String::as_str).filter(|_| group.is_none());
        let further = hop.texts().iter().skip(1).filter_map(|name| office.trunk(name));
        let further: Vec<Hop> = further.flat_map(|trunk| trunk.group().to).collect();
        if let Some(own) =
            texts.chain(of_group).chain(further.iter().map(Hop::at)).find(|text| is_own(text))
        {
            found.push(Own {
                path,
                what: format!(
                    "the next hop `{own}` is this node itself: each call comes back to it"
                ),
                remedy: "name the trunk, the proxy or the PBX that calls go on to",
            });
        }
    }
    found
}

/// Whether what is sent to `address` reaches a socket that listens at `own`.
fn is_at(own: SocketAddr, address: SocketAddr) -> bool {
    let is_here = own.ip() == address.ip()
        || own.ip().is_unspecified()
            && (address.ip().is_loopback() || address.ip().is_unspecified());
    own.port() == address.port() && is_here
}

/// Whether calls to this host are taken by the registrar or by a route of its own.
fn serves(office: &Office<'_>, host: &str) -> bool {
    let registered = office.domains.iter();
    let routed = office.b2bua.iter().flat_map(|b2bua| &b2bua.routes);
    registered
        .chain(routed.filter_map(|route| route.domain.as_ref()))
        .any(|domain| domain.eq_ignore_ascii_case(host))
}
