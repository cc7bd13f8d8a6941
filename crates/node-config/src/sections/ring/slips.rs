//! Warns of settings with which an office starts, but fails at the first call that needs them.

use std::net::IpAddr;

use applications::b2bua::B2bua;
use applications::queue::Queue;
use applications::ring::{Address, Ring, VOICEMAIL};
use office::Kind;
use office::destination::Destination;
use telephone::Number;

use crate::check::Findings;
use crate::sections::destinations;
use crate::{Office, cores};

/// How the passwords of the example files begin.
const EXAMPLE_PASSWORD: &str = "change-me";

/// What calls to users are judged by.
pub struct Slips<'a> {
    /// The office of the users.
    pub office: &'a Office<'a>,
    /// The application that rings users.
    pub ring: &'a Ring,
    /// Who may dial what.
    pub rules: &'a admission::Config,
    /// Whether an address is surely no user's.
    pub is_nobody: &'a dyn Fn(&Address) -> bool,
}

pub(super) fn warn(
    office: &Office<'_>,
    (ring, rules): (&Ring, &admission::Config),
    findings: &mut Findings<'_>,
) {
    let Some(first) = ring.domains.first() else { return };
    let is_public = !ring.host.is_empty() && !is_loopback(&ring.host);
    if is_public && ring.domains.iter().all(|domain| is_loopback(domain)) {
        let what = format!("phones that use {} as their domain are refused: list it", ring.host);
        findings.warning(&["registrar", "domains"], &what);
    }
    if office.b2bua.is_some() {
        let has_servlet = office.file.installed.0.iter().any(|it| it.kind.deployed().is_none());
        let routes = B2bua::new(cores::routes_of(office));
        let is_routed =
            |number: &str| has_servlet || !office.emergency_hops(&routes, number, first).is_empty();
        for number in rules.emergency_numbers().filter(|number| !is_routed(number)) {
            let remedy = crate::sections::emergency::routes::REMEDY;
            let what = format!("no route takes the emergency number {number}: {remedy}");
            findings.warning(&["b2bua"], &what);
        }
    }
    let users = office.listed_users().iter().map(|user| Address {
        name: user.name.clone(),
        domain: user.domain.as_ref().unwrap_or(first).to_ascii_lowercase(),
    });
    let users: Vec<Address> = users.collect();
    let are_all = office.file.member.is_none()
        && office.tenant.is_none()
        && office.file.users.as_ref().is_some_and(|it| it.file.is_none() && it.url.is_none());
    let slips = Slips { office, ring, rules, is_nobody: &|it| are_all && !users.contains(it) };
    for (index, (user, address)) in office.listed_users().iter().zip(&users).enumerate() {
        let mut warn =
            |key: &str, what: &str| findings.warning(&["user", &index.to_string(), key], what);
        if is_public && user.password.as_ref().is_some_and(|it| it.0.starts_with(EXAMPLE_PASSWORD))
        {
            warn("password", "everybody knows the password of the example: choose another");
        }
        for (key, what) in slips.of_user(address, &user.forward, &user.dial) {
            warn(key, &what);
        }
    }
    for (key, what) in slips.of_ring() {
        findings.warning(&["ring", key], &what);
    }
    for (index, queue) in office.call_queue.iter().enumerate() {
        for (key, what) in slips.of_queue(queue, first) {
            findings.warning(&["call_queue", &index.to_string(), key], &what);
        }
    }
}

impl Slips<'_> {
    /// What would fail of one user's entry, each with its key.
    pub fn of_user(
        &self,
        user: &Address,
        forward: &[String],
        dial: &[String],
    ) -> Vec<(&'static str, String)> {
        let mut slips = Vec::new();
        if !self.ring.domains.contains(&user.domain) {
            return slips;
        }
        let wildcards =
            dial.iter().filter_map(|prefix| crate::sections::country::wildcard_warning(prefix));
        slips.extend(wildcards.map(|what| ("dial", what)));
        for target in forward.iter().filter(|target| *target != VOICEMAIL) {
            let Some(uri) = self.ring.forwarded_to(target, user) else { continue };
            let Some(to) = Address::of(&uri) else { continue };
            if let Some(remedy) = destinations::lack(self.office, &self.ring.resolver, target) {
                slips.push(("forward", format!("no call is forwarded to `{target}`: {remedy}")));
            } else if (self.is_nobody)(&to)
                && !self.is_object(target, &to)
                && uri.parse().is_ok_and(|uri| !self.rules.may_dial(dial, &uri))
            {
                let why = "it is no user, and neither `home_prefixes` nor `dial` allows it";
                slips.push(("forward", format!("no call is forwarded to `{target}`: {why}")));
            }
        }
        slips
    }

    /// The same of `[ring]`.
    pub fn of_ring(&self) -> Vec<(&'static str, String)> {
        let ring = self.ring;
        let domain = ring.domains.first().cloned().unwrap_or_default();
        let anybody = Address { name: String::new(), domain };
        let numbers = ring.numbers.values().map(|target| ("numbers", target));
        let targets = numbers.chain(ring.last.iter().map(|target| ("last", target)));
        let slips =
            targets.filter(|(_, target)| *target != VOICEMAIL).filter_map(|(key, target)| {
                let to = Address::of(&ring.target(target, &anybody)?)?;
                let fails = (self.is_nobody)(&to)
                    && ring.domains.contains(&to.domain)
                    && to.name.starts_with(char::is_alphabetic)
                    && !ring.routed.iter().any(|prefix| to.name.starts_with(prefix));
                (fails && !self.is_object(target, &to))
                    .then(|| (key, format!("`{target}` is no user: its calls fail")))
            });
        slips.collect()
    }

    /// The same of a call queue.
    fn of_queue(&self, queue: &Queue, domain: &str) -> Vec<(&'static str, String)> {
        let Self { office, .. } = self;
        let is_nobody = |name: &String| {
            let to = Address { name: name.clone(), domain: domain.into() };
            name.starts_with(char::is_alphabetic)
                && (self.is_nobody)(&to)
                && !name.contains([':', '@'])
                && !self.is_object(name, &to)
        };
        let nobodies = crate::sections::call_queue::targets(queue).filter(|it| is_nobody(it.1));
        let mut slips: Vec<_> =
            nobodies.map(|(key, it)| (key, format!("`{it}` is no user: its calls fail"))).collect();
        let mut owners = self.ring.resolver.owners_of(&queue.number);
        let mut of_users =
            office.listed_users().iter().flat_map(|it| it.numbers.iter().chain([&it.name]));
        if owners
            .any(|it| matches!(it.kind, Kind::Menu | Kind::Schedule | Kind::Number | Kind::Room))
            || of_users.any(|number| Number::is_same(number, &queue.number, office.plan))
        {
            let what = "a user, a menu or a conference has this number too: choose another";
            slips.push(("number", what.into()));
        }
        slips
    }

    /// Whether a target with this address is a menu, a queue or a room.
    fn is_object(&self, target: &str, to: &Address) -> bool {
        let found =
            Destination::parse(target).and_then(|it| self.ring.resolver.resolve(it, &to.domain));
        matches!(found, Some(Destination::Object(kind, _)) if kind != Kind::User)
    }
}

fn is_loopback(host: &str) -> bool {
    let ip = host.trim_matches(['[', ']']).parse::<IpAddr>();
    host == "localhost" || ip.is_ok_and(|ip| ip.is_loopback())
}
