//! What must agree between the processes of a site file, and what they cannot share.

use std::net::SocketAddr;
use std::path::PathBuf;

use super::Process;
use crate::check::{bound_addresses, overlap};
use crate::file::{File, Role};
use crate::mistake::{Lines, Mistake};

type Part<'a> = (Process, Lines<'a>);

/// A key, and its value in the processes that it matters to.
type Key<T> = (&'static str, fn(&File) -> Option<T>);

/// What all processes have alike.
const ALIKE: [Key<String>; 8] = [
    ("country", |it| Some(format!("{:?}", it.country.as_deref().and_then(telephone::Plan::of)))),
    ("site.id", |it| it.role.is_of_site().then(|| it.site.id.to_string())),
    ("site.secret", |it| Some(it.site.secret.as_ref()?.0.to_lowercase())),
    ("sites.backup_to", |it| {
        let backup_to = it.sites.as_ref().and_then(|sites| sites.backup_to);
        it.role.is_of_site().then(|| format!("{backup_to:?}"))
    }),
    ("sites.protection", |it| it.role.is_of_site().then(|| it.protection().as_str().into())),
    ("tier.partitions", |it| Some(of_state(it)?.tier.as_ref()?.partitions.to_string())),
    ("tier.replicas", |it| Some(of_state(it)?.tier.as_ref()?.replicas.to_string())),
    ("coordination.prefix", |it| Some(of_state(it)?.coordination.as_ref()?.prefix_of(it.site.id))),
];

/// What one process of a machine has to itself.
const OWN: [Key<PathBuf>; 3] = [
    ("site.data_dir", |it| it.site.data_dir.clone().filter(|_| it.role.has_tier())),
    ("accounting.file", |it| Some(it.accounting.as_ref()?.file.clone())),
    ("events.folder", |it| it.role.has_engine().then_some(it.events.as_ref()?.folder.clone()?)),
];

fn of_state(config: &File) -> Option<&File> {
    (config.role == Role::State).then_some(config)
}

struct Found(Vec<Mistake>);

impl Found {
    fn at(&mut self, (_, lines): &Part<'_>, key: &str, what: String, remedy: &str) {
        let line = match lines.of(&key.split('.').collect::<Vec<_>>()) {
            0 => lines.of(&["role"]),
            line => line,
        };
        self.0.push(Mistake { line, ..Mistake::of_file(lines.file, what, remedy) });
    }
}

pub(super) fn check(parts: &[Part<'_>]) -> Vec<Mistake> {
    let mut found = Found(Vec::new());
    for (index, part) in parts.iter().enumerate() {
        let before = &parts[..index];
        alike(part, before, &mut found);
        apart(part, before, &mut found);
        state_processes(part, before, &mut found);
        links(part, parts, &mut found);
    }
    found.0
}

fn alike(part: &Part<'_>, before: &[Part<'_>], found: &mut Found) {
    for (key, of) in ALIKE {
        let first = before.iter().find_map(|(other, _)| Some((&other.name, of(&other.config)?)));
        if let Some(((other, first), own)) = first.zip(of(&part.0.config))
            && own != first
        {
            let what = format!("{} and {other} differ in `{key}`", part.0.name);
            found.at(part, key, what, "write it once, at the top of the file");
        }
    }
}

fn apart(part: &Part<'_>, before: &[Part<'_>], found: &mut Found) {
    let Process { name, host, config } = &part.0;
    let remedy = "give each its own, or say with `host` that they are on different machines";
    let neighbours = || before.iter().map(|(other, _)| other).filter(|other| other.host == *host);
    for (transport, addresses) in bound_addresses(config).into_iter().enumerate() {
        for (key, address) in addresses.into_iter().filter(|(_, it)| it.port() != 0) {
            let user = neighbours().find_map(|other| {
                let theirs = &bound_addresses(&other.config)[transport];
                Some((other, theirs.iter().find(|(_, it)| overlap(*it, address))?.0.clone()))
            });
            if let Some((other, its_key)) = user {
                let other = &other.name;
                let what = format!("{address} of {name} is used by `{its_key}` of {other} already");
                found.at(part, &key, what, remedy);
            }
        }
    }
    for (key, of) in OWN {
        let own = of(config);
        if let Some(other) = neighbours().find(|other| own.is_some() && of(&other.config) == own) {
            found.at(part, key, format!("{name} and {} have one `{key}`", other.name), remedy);
        }
    }
}

/// Several processes keep the calls of a site only if they know of each other.
fn state_processes(part: &Part<'_>, before: &[Part<'_>], found: &mut Found) {
    let Process { name, config, .. } = &part.0;
    let mut others = before.iter().map(|(other, _)| other);
    let is_shared = |it: &File| it.role == Role::State && it.coordination.is_some();
    let tier_name = |it: &File| Some(of_state(it)?.tier.as_ref()?.name.clone());
    let is_rival = |other: &&Process| {
        let has_all = [config.role, other.config.role].contains(&Role::All);
        let both_keep = config.role.has_tier() && other.config.role.has_tier();
        has_all && config.role.is_of_site() && other.config.role.is_of_site()
            || both_keep && !(is_shared(config) && is_shared(&other.config))
    };
    if let Some(other) = others.clone().find(is_rival) {
        let what = format!("{name} and {} would not share the calls of the site", other.name);
        let remedy = "use the roles `engine` and `state`, and give several state processes \
                      [coordination]; another site has a file of its own";
        found.at(part, "role", what, remedy);
    } else if let Some(own) = tier_name(config)
        && let Some(other) = others.find(|other| tier_name(&other.config).as_ref() == Some(&own))
    {
        let what = format!("{name} and {} have one `tier.name`", other.name);
        found.at(part, "tier.name", what, "leave it out: it is the name of the process then");
    }
}

/// An engine reaches a state process of the file, and takes frames of the balancers that send some.
fn links(part: &Part<'_>, all: &[Part<'_>], found: &mut Found) {
    let Process { name, config, .. } = &part.0;
    let is_among = |list: &[SocketAddr], it: SocketAddr| list.iter().any(|at| overlap(*at, it));
    let states = all.iter().filter_map(|(other, _)| of_state(&other.config)?.tier.as_ref());
    let states: Vec<_> = states.flat_map(|tier| [tier.listen, tier.advertise]).flatten().collect();
    if let Some(tier) = config.tier.as_ref().filter(|_| config.role == Role::Engine)
        && !states.is_empty()
        && !tier.connect.0.is_empty()
        && !tier.connect.0.iter().any(|address| is_among(&states, *address))
    {
        let what = format!("{name} connects to no state process of this file");
        found.at(part, "tier.connect", what, "leave `connect` out, and it names them all");
    }
    let sip = config.sip.as_ref().filter(|_| config.role.has_engine());
    let Some(edge) = sip.and_then(|sip| sip.edge.as_ref()) else { return };
    let mut is_served = None;
    for (other, _) in all.iter().filter(|(other, _)| other.config.role == Role::Balancer) {
        let Some(balancer) = &other.config.balancer else { continue };
        let mut own = balancer.site.iter().filter(|site| site.id == config.site.id);
        let sends = own.any(|site| is_among(&site.engines, edge.listen));
        let hears = is_among(&edge.balancers, balancer.inner);
        let has_another = edge.balancers.len() > usize::from(hears);
        is_served = Some(is_served == Some(true) || sends || has_another);
        if sends && !hears {
            let what = format!("{name} would drop what {} sends from its `inner`", other.name);
            found.at(part, "sip.edge.balancers", what, "leave `balancers` out, or add that one");
        }
    }
    if is_served == Some(false) {
        let what = format!("the balancer does not send to {name}");
        let remedy = "leave `engines` out of its [[balancer.site]], or add this address there";
        found.at(part, "sip.edge.listen", what, remedy);
    }
}
