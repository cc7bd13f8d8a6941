//! The names that a file uses and does not define, where they may be those of objects.
//!
//! The checks of the file let these pass. Whoever has the objects asks
//! [`Catalog::unresolved`](crate::offices::Catalog::unresolved).

use office::OPERATOR;
use office::destination::Destination;

use super::{destinations, next_hops};
use crate::mistake::Lines;
use crate::{Office, Resolved};

/// What an open name stands for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Named {
    /// A trunk that a route of the office uses.
    NextHop,
    /// A trunk of any office.
    Trunk,
    Destination,
    Tenant,
}

/// One use of a name.
#[derive(Clone, Debug)]
pub struct OpenName {
    /// The name, as it is written.
    pub text: String,
    /// The line of the file.
    pub line: usize,
    pub(crate) named: Named,
    /// The office in which the name counts.
    pub(crate) office: String,
}

impl OpenName {
    /// The warning of a check that has no objects at hand.
    pub fn unchecked(&self) -> String {
        format!(
            "`{}` is not in this file, and the objects cannot be read here: check the file where \
             it runs",
            self.text
        )
    }

    /// The trunk that the name needs.
    pub(crate) fn trunk(&self) -> Option<&str> {
        match (self.named, Destination::parse(&self.text)) {
            (Named::NextHop | Named::Trunk, _) => Some(&self.text),
            (Named::Destination, Some(Destination::Trunk { name, .. })) => Some(name),
            _ => None,
        }
    }
}

impl Resolved {
    /// Whether a text could name a trunk, and no trunk, group or peer of the file has that name.
    pub(crate) fn lacks_name(&self, name: &str) -> bool {
        let is_of_name = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_');
        !name.is_empty()
            && name.bytes().all(is_of_name)
            && !next_hops::is_hop(name)
            && self.trunk.iter().all(|trunk| trunk.name != name)
            && self.next_hops.iter().all(|group| group.name != name)
            && self.peer.iter().all(|peer| peer.name != name)
    }

    pub(crate) fn lacks_tenant(&self, domain: &str) -> bool {
        !self.tenant.iter().any(|tenant| tenant.domain.eq_ignore_ascii_case(domain))
    }
}

struct Collector<'a> {
    lines: &'a Lines<'a>,
    found: Vec<OpenName>,
}

/// The open names of a file whose checks have run.
pub(crate) fn of(config: &Resolved, lines: &Lines<'_>) -> Vec<OpenName> {
    if !config.role.has_engine() || config.why_no_objects().is_some() {
        return Vec::new();
    }
    let mut collector = Collector { lines, found: Vec::new() };
    collector.add_office(&config.office(), "");
    for (index, office) in config.offices().enumerate() {
        collector.add_office(&office, &format!("tenant.{index}."));
    }
    let trunks = config.trunk.iter().map(|trunk| ("trunk", &trunk.tenant)).enumerate();
    let peers = config.peer.iter().map(|peer| ("peer", &peer.tenant)).enumerate();
    for (index, (list, tenant)) in trunks.chain(peers) {
        if let Some(domain) = tenant
            && config.lacks_tenant(domain)
        {
            let office = domain.to_ascii_lowercase();
            collector.add(&format!("{list}.{index}.tenant"), &office, Named::Tenant, domain);
        }
    }
    if let Some(section) = &config.stir_shaken {
        let signed = section.sign.iter().flat_map(|it| it.to.iter().chain(it.customers.keys()));
        let verified = section.verify.iter().flat_map(|verify| &verify.from);
        for name in signed.chain(verified).filter(|name| config.lacks_name(name)) {
            collector.add("stir_shaken", OPERATOR, Named::Trunk, name);
        }
    }
    collector.found
}

impl Collector<'_> {
    fn add(&mut self, key: &str, office: &str, named: Named, text: &str) {
        let line = self.lines.of(&key.split('.').collect::<Vec<_>>());
        self.found.push(OpenName { text: text.into(), line, named, office: office.into() });
    }

    /// The keys of the office begin with `prefix` in the file.
    fn add_office(&mut self, office: &Office<'_>, prefix: &str) {
        let tenant = office.tenant_domain().unwrap_or(OPERATOR);
        for (path, hop, _) in office.b2bua.iter().flat_map(next_hops::hops) {
            for name in hop.texts().iter().filter(|name| office.awaits_trunk(name)) {
                self.add(&format!("{prefix}{}", path.join(".")), tenant, Named::NextHop, name);
            }
        }
        let resolver = destinations::resolver(office);
        for (key, text) in destinations_of(office) {
            if let Some(destination) = Destination::parse(text)
                && destinations::awaits(office, &resolver, destination)
            {
                self.add(&format!("{prefix}{key}"), tenant, Named::Destination, text);
            }
        }
    }
}

/// The destinations of an office that may name an object, each behind its key.
pub(super) fn destinations_of<'a>(office: &'a Office<'_>) -> Vec<(String, &'a String)> {
    let mut all = Vec::new();
    for (index, menu) in office.menu.iter().enumerate() {
        all.extend(menu.targets_by_key().map(|(key, to)| (format!("menu.{index}.{key}"), to)));
    }
    for (index, group) in office.ring_group.iter().enumerate() {
        all.extend(group.members.iter().map(|to| (format!("ring_group.{index}.members"), to)));
        all.extend(group.otherwise.iter().map(|to| (format!("ring_group.{index}.otherwise"), to)));
    }
    for (index, queue) in office.call_queue.iter().enumerate() {
        all.extend(queue.otherwise.iter().map(|to| (format!("call_queue.{index}.otherwise"), to)));
    }
    for (index, lot) in office.parking.iter().enumerate() {
        all.extend(lot.otherwise.iter().map(|to| (format!("parking.{index}.otherwise"), to)));
    }
    all.extend(office.ring.iter().flat_map(|ring| &ring.last).map(|to| ("ring.last".into(), to)));
    all
}
