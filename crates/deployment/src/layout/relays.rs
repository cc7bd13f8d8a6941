//! Which hosts run a relay, and at which ports of its loopback a host reaches each of them.
//!
//! Those ports follow from a *slot*. The relay beside an edge has the number of its site. The home
//! remembers the slots of further hosts, because an engine keeps its ports until it restarts, and
//! they must not lead to another relay when a host is taken out of the file.

use std::collections::BTreeMap;
use std::net::IpAddr;

use node_config::sections::applications::hosted::CONTROL_IP;

use super::{Host, Layout, Relay};
use crate::home::Home;
use crate::{Outcome, nat};

const FILE: &str = "relays.json";
/// The slot in which a further host has its own relay.
const OWN_SLOT: u16 = 3;
/// The advice about so many further relays still fits a ping.
const FURTHER_MAX: usize = 16;
/// Hosts that have left keep their slots, until so many slots are given.
const SLOTS_MAX: usize = 2 * FURTHER_MAX;

/// The slots of the further hosts, by their names.
pub(crate) fn slots(home: &Home) -> BTreeMap<String, u16> {
    home.read(FILE).ok().and_then(|text| serde_json::from_str(&text).ok()).unwrap_or_default()
}

impl Host {
    pub(crate) fn is_only_for_media(&self) -> bool {
        self.carries.as_deref() == Some("media")
    }

    /// Whether the host has an engine.
    pub(crate) fn works_on_calls(&self) -> bool {
        self.site != 0 && !self.is_only_for_media()
    }
}

impl Layout {
    pub(crate) fn has_relay(&self, host: &Host) -> bool {
        self.runs_relays && self.has_edge(host) || self.has_further_relay(host)
    }

    pub(crate) fn has_further_relay(&self, host: &Host) -> bool {
        match host.carries.as_deref() {
            Some("calls") => false,
            Some(_) => self.runs_relays && !self.has_edge(host),
            None => self.suits_relay(host),
        }
    }

    /// Whether phones reach a further host as they reach the first one of its site.
    fn suits_relay(&self, host: &Host) -> bool {
        let Some(first) = self.edges().find(|edge| edge.site == host.site) else { return false };
        let is_private =
            |host: &Host| self.addresses.get(host.public()).is_some_and(|ip| nat::is_private(*ip));
        let is_reached = host.public.is_some()
            || first.public.is_none() && is_private(host) == is_private(first);
        self.runs_relays && first.name != host.name && is_reached
    }

    pub(crate) fn further_relays(&self) -> impl Iterator<Item = &Host> {
        self.hosts().filter(|host| self.has_further_relay(host))
    }

    /// All hosts with a relay, those of the edges first.
    pub(crate) fn relays(&self) -> impl Iterator<Item = &Host> {
        self.edges().filter(|edge| self.has_relay(edge)).chain(self.further_relays())
    }

    /// Gives a slot to each further relay that lacks one.
    pub(crate) fn assign_slots(&mut self, home: &Home) -> Outcome {
        let is_free = |slot: &u16| self.slots.values().all(|taken| taken != slot);
        let mut free = (OWN_SLOT + 1..u16::MAX).filter(is_free);
        let mut slots = self.slots.clone();
        for host in self.further_relays() {
            let slot = self.slots.get(&host.name).copied().or_else(|| free.next());
            slots.insert(host.name.clone(), slot.ok_or("no slot is free for a relay")?);
        }
        if slots.len() > SLOTS_MAX {
            slots.retain(|name, _| self.further_relays().any(|host| host.name == *name));
        }
        if slots != self.slots {
            home.write(FILE, serde_json::json!(slots).to_string())?;
            self.slots = slots;
        }
        Ok(())
    }

    /// The slot in which `host` has the relay of `owner`; `None` until the file is installed.
    pub(crate) fn slot(&self, host: &Host, owner: &Host) -> Option<u16> {
        if self.has_edge(owner) {
            Some(owner.site)
        } else if owner.name == host.name {
            Some(OWN_SLOT)
        } else {
            self.slots.get(&owner.name).copied()
        }
    }

    pub(crate) fn own_relay(&self, host: &Host) -> Relay {
        self.relay(host, self.slot(host, host).unwrap_or(OWN_SLOT))
    }

    /// A relay, or the tunnel to it, on the loopback of `host`. Hosts that are tried on one machine
    /// keep to their own addresses, and the others avoid that of a packaged rtpengine.
    pub(crate) fn relay(&self, host: &Host, slot: u16) -> Relay {
        let own = Some(self.ip(&host.address)).filter(IpAddr::is_loopback);
        let first = 2203 + 10 * slot.min(OWN_SLOT) + 3 * slot.saturating_sub(OWN_SLOT);
        let at = |port: u16| (own.unwrap_or(CONTROL_IP.into()), port).into();
        Relay { control: at(first), tap: at(first + 1), http: at(first + 2) }
    }

    pub(super) fn check_relay_count(&self, mut wrong: impl FnMut(String, &str)) {
        if self.further_relays().count() > FURTHER_MAX {
            let what = format!("more than {FURTHER_MAX} further hosts have a relay");
            wrong(what, "give the others `carries = \"calls\"`");
        }
    }

    pub(super) fn check_relay(&self, host: &Host, mut wrong: impl FnMut(String, &str)) {
        let name = &host.name;
        match host.carries.as_deref() {
            None => {}
            Some(word) if !["calls", "media", "both"].contains(&word) => {
                let remedy = "write \"calls\", \"media\" or \"both\"";
                wrong(format!("`carries` cannot be {word:?}"), remedy);
            }
            Some(_) if host.site == 0 || self.has_edge(host) => {
                let remedy = "remove `carries`, or give it a `site` that an earlier host has";
                wrong(format!("{name} is no further host of a site"), remedy);
            }
            Some("calls") => {}
            Some(_) if !self.runs_relays => {
                let remedy = "remove `carries`, or [[media.relays]]";
                wrong(format!("{name} cannot carry media beside your own relays"), remedy);
            }
            Some(_) if !self.suits_relay(host) => {
                wrong(format!("phones cannot reach the relay of {name}"), "give it a `public`");
            }
            Some(_) => {}
        }
        let has_both = |host: &Host| self.ip_v6(host.public()).is_some();
        if self.has_further_relay(host) && !has_both(host) && self.edges().any(has_both) {
            let remedy = "give it a `public` name with both families, or `carries = \"calls\"`";
            wrong(format!("phones that use IPv6 cannot reach the relay of {name}"), remedy);
        }
    }
}
