//! Says of a fault what it costs callers, and what the operator should do next.
//!
//! The cost depends on what is left: a host that has a fault itself is not said to stand in.

use admin_api::{DeploymentOverview, Fault, Finding, HostOverview, Level, Overview};

use super::Condition as C;
use crate::admin::overview::Phones;

const LOG: &str = "`journalctl -u rehome-host`";
const LESS_ROOM: &str = "Its calls move to the other relays, which have less room together.";

/// All that is known beside the fault itself.
pub(super) struct Situation<'a> {
    pub(super) overview: &'a Overview,
    pub(super) deployment: &'a DeploymentOverview,
    pub(super) phones: Option<Phones>,
}

impl Situation<'_> {
    pub(super) fn advise(&self, fault: &mut Fault) {
        let Some(condition) = C::named(&fault.cause.condition) else { return };
        if condition == C::Blackout {
            fault.cost =
                Some("Calls of that moment are lost. Only answered trunk calls get a CDR.".into());
            fault.next_step = Some("Find out what stopped both sites at once.".into());
        }
        if condition == C::DrillFails {
            fault.cost =
                Some("Calls may work now, but are not proven to outlive the next fault.".into());
            fault.next_step = Some(
                "Mend what it names, unless that is done, and run `rehome drill` again.".into(),
            );
        }
        let mut hosts = self.deployment.hosts.iter();
        let Some(host) = hosts.find(|host| fault.cause.host.as_ref() == Some(&host.name)) else {
            return;
        };
        let Some(next_step) = next_step(condition, fault.cause.level, host) else { return };
        // What callers are seen to suffer must not vanish among the consequences.
        let suffered = fault.consequences.iter().filter(|it| is(it, &[C::CallsFail, C::NoNextHop]));
        let has_crashed = fault.consequences.iter().any(|it| is(it, &[C::Crashes]));
        let costly = if condition == C::HostFails && has_crashed { C::Crashes } else { condition };
        let costly = super::causes::felt_as(costly, fault.cause.level);
        let mut sentences = self.cost(costly, fault.cause.level, host);
        sentences.extend(suffered.map(|it| format!("{}: {}", it.title, it.detail)));
        fault.cost = Some(sentences.join(" "));
        fault.next_step = Some(next_step);
    }

    fn cost(&self, condition: C, level: Level, host: &HostOverview) -> Vec<String> {
        let is_out = matches!(condition, C::HostDown | C::LinkDown | C::LineDown);
        let text = match condition {
            _ if host.site == 0 && is_out => {
                "Nothing by itself. But without the witness, a failover may wait for your order."
            }
            _ if host.site == 0 => "Nothing: a witness carries no calls.",
            _ if host.only_media && is_out => LESS_ROOM,
            C::LineDown | C::RelayUnfit if host.has_further_relay => LESS_ROOM,
            C::HostDown if host.public.is_some() => {
                return vec![self.without_site(host), self.without_edge(host)];
            }
            C::HostDown | C::SiteUnfit => return vec![self.without_site(host)],
            C::LineDown => return vec![self.without_edge(host)],
            C::EdgeDown => {
                let tap = "Keys and recordings of the calls at its relay can be lost.";
                return vec![self.without_edge(host), tap.into()];
            }
            C::LinkDown => {
                "No call is copied to or from it, so a further fault can lose calls. Phones that \
                 use different edges may not reach each other. In the first seconds, menus miss \
                 keys, and a message that is being left can lose its beginning."
            }
            C::RelayUnfit if self.stand_in(host, C::RelayUnfit).is_some() => {
                "Its calls move to the other relay, with a gap in their sound."
            }
            C::RelayUnfit => "No relay is left: relayed calls are silent, and voicemail fails.",
            C::DiskShort if level == Level::Warning => "Nothing, until it is full.",
            C::DiskShort | C::DiskFails => {
                "Calls go on. But this host may lose CDRs, messages and copies of calls, and \
                 miss changes such as a new password."
            }
            C::DiskSlow => "Calls of the other site are set up more slowly.",
            C::PacketLoss => {
                "Calls are set up more slowly. On a public line, their sound is choppy too."
            }
            C::LineInDoubt => {
                "Incoming calls can take 4 s longer, and a failover to this host may fail."
            }
            C::OutOfDns => "Nothing now. But phones would be slow to find this host in a failover.",
            C::HostAway => "Calls go on, but changes of users and settings may not reach it.",
            C::ClockWrong => "Calls go on, but the times in CDRs can be wrong.",
            C::ProbeNeverWorked => "Nothing now. But if that path fails, calls will not avoid it.",
            C::Crashes => "Each crash can cost a gap in sound, or the connections of phones.",
            C::SilentCalls => "These callers hear nothing, and are billed.",
            _ => "Nothing that can be seen from here, but do not count on this host.",
        };
        vec![text.into()]
    }

    /// The other host with an edge, if it is in reach, has its line, and lacks the fault `also`.
    fn stand_in(&self, host: &HostOverview, also: C) -> Option<&HostOverview> {
        let mut hosts = self.deployment.hosts.iter();
        let other = hosts.find(|other| other.public.is_some() && other.name != host.name)?;
        let mut its =
            self.overview.findings.iter().filter(|it| it.host.as_ref() == Some(&other.name));
        if its.any(|it| is(it, &[C::HostDown, C::LineDown, also])) {
            return None;
        }
        Some(other)
    }

    fn without_site(&self, host: &HostOverview) -> String {
        let Overview { sites, findings, steps, .. } = self.overview;
        let is_out = |other: &HostOverview| {
            findings.iter().any(|it| {
                it.host.as_ref() == Some(&other.name) && is(it, &[C::HostDown, C::SiteUnfit])
                    || it.site == other.site && is(it, &[C::SiteDead])
            })
        };
        let working =
            self.deployment.hosts.iter().filter(|it| it.site != 0 && !it.only_media && !is_out(it));
        let Some(nearest) = working.min_by_key(|other| other.site != host.site) else {
            return "No site in reach can work on calls: all fail, emergency calls too.".into();
        };
        let site = nearest.site;
        if site == host.site {
            return format!("The other hosts of site {site} carry its calls.");
        }
        if !sites.iter().any(|it| it.site == host.site && it.state == "dead") {
            return format!("Its calls may fail until site {site} takes them over.");
        }
        let misses_witness = findings.iter().any(|it| it.site == 0 && is(it, &[C::HostDown]));
        if !steps.is_empty() && misses_witness {
            return format!(
                "The witness is silent too, so this host may be the one that is cut off while \
                 site {} serves. Look at another host or at the provider's console first. If that \
                 site still runs, the order below can lose calls and bills. If it is off, running \
                 calls cannot be held or transferred until you give that order.",
                host.site
            );
        }
        if !steps.is_empty() {
            return format!(
                "Site {site} has not taken all its calls over. They can stay without sound \
                 until you give the orders below."
            );
        }
        format!("Site {site} carries all calls, without a backup.")
    }

    fn without_edge(&self, host: &HostOverview) -> String {
        let Some(other) = self.stand_in(host, C::EdgeDown) else {
            return "No edge is left: nobody can call or be called.".into();
        };
        let mut text = match &self.deployment.address {
            Some(address) => format!(
                "{address} is left to host {}. Phones with a connection to host {} cannot be \
                 called until they register again.",
                other.name, host.name
            ),
            None => format!(
                "Calls go on through host {}, if it reaches their phones. Phones and carriers that \
                 know only {} cannot call. With `move`, the DNS leads them away from it, unless \
                 the witness has failed at the same time.",
                other.name,
                host.public.as_deref().unwrap_or(&host.address)
            ),
        };
        if let Some(Phones { silent: silent @ 1.., seen, are_all }) = self.phones {
            let whole = if are_all { seen.to_string() } else { format!("a sample of {seen}") };
            text += &format!(" Registered phones that no longer answer: {silent} of {whole}.");
        }
        text
    }
}

fn is(finding: &Finding, conditions: &[C]) -> bool {
    conditions.iter().any(|condition| condition.name() == finding.condition)
}

/// `None` for a condition whose `detail` has its remedy.
fn next_step(condition: C, level: Level, host: &HostOverview) -> Option<String> {
    let HostOverview { name, address, .. } = host;
    Some(match condition {
        C::HostDown if !host.has_joined => {
            format!("Run `rehome invite {name}` here, and what it prints at {address}.")
        }
        C::HostDown => format!(
            "Check power, network and the unit rehome-host at {name}; it rejoins by itself. If the \
             machine is lost, `rehome invite {name}` replaces it."
        ),
        C::LinkDown => format!("Check the VPN or route to {address}, its firewall and its MTU."),
        C::LineInDoubt => format!("Check that routers and firewall let SIP and RTP reach {name}."),
        C::OutOfDns => format!("Wait until {name} is back before you restart the other host."),
        C::HostAway => format!("Check the unit rehome-host at {name}, and TCP port 7400 there."),
        C::LineDown => format!("Check the uplink of {name}, its router and its firewall."),
        C::EdgeDown | C::SiteUnfit | C::RelayUnfit => format!(
            "The service replaces a program that ends or hangs. If this lasts a minute, read {LOG} \
             at {name}."
        ),
        C::HostFails if level == Level::Alarm => format!("Read {LOG} at {name}."),
        C::Crashes => {
            format!("Read {LOG} at {name}. This is shown for an hour after the last crash.")
        }
        C::DiskShort => format!("Make room at {name}: move old recordings and CDRs away."),
        C::DiskFails => format!("Read `dmesg` at {name}, and repair or replace the disk."),
        C::DiskSlow => format!("See what else uses the disk of {name}, or give it a faster one."),
        C::PacketLoss => format!("Find the hop that loses them, with `mtr` at {name}."),
        C::ClockWrong => format!("Check `timedatectl` at {name}, and turn NTP on."),
        C::ProbeNeverWorked => {
            format!("Open the UDP ports of ports.md between {name} and its peers.")
        }
        C::SilentCalls => format!("Run `rehome drill`, which tries the relay of {name}."),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use admin_api::{SiteOverview, Step};

    use super::super::causes::fold;
    use super::super::causes::tests::{deployment, findings};
    use super::*;

    #[test]
    fn the_cost_of_a_fault_depends_on_what_is_left() {
        for (words, orders, expected) in [
            ("HostDown:1a!", 0, "Site 2 carries all calls"),
            ("HostDown:1a!", 0, "know only a.example cannot call"),
            ("HostDown:1a!", 0, "no longer answer: 3 of 12."),
            ("HostDown:1a!", 2, "without sound until you give the orders"),
            ("HostDown:1a! HostDown:0w", 1, "may be the one that is cut off while site 1 serves"),
            ("HostDown:1a! SiteUnfit:2b!", 0, "all fail, emergency calls too"),
            ("HostDown:1a! LineDown:2b!", 0, "No edge is left"),
            ("LineDown:1a! CallsFail:1a!", 0, "CallsFail"),
            ("RelayUnfit:1a", 0, "move to the other relay"),
            ("RelayUnfit:1a RelayUnfit:2b", 0, "No relay is left"),
            ("HostDown:0w", 0, "Nothing by itself"),
            ("DrillFails:0!", 0, "not proven to outlive"),
        ] {
            let overview = &Overview {
                findings: findings(words),
                sites: vec![SiteOverview { site: 1, state: "dead".into(), ..Default::default() }],
                steps: vec![Step::default(); orders],
                ..Overview::default()
            };
            let deployment = &deployment();
            let phones = Some(Phones { silent: 3, seen: 12, are_all: true });
            let mut fault = fold(&overview.findings, deployment).remove(0);
            Situation { overview, deployment, phones }.advise(&mut fault);
            let cost = fault.cost.unwrap();
            assert!(cost.contains(expected), "{words}: {cost}");
        }
    }
}
