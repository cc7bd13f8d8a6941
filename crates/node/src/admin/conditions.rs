//! The conditions: all that can be wrong, for the console, `rehome watch`, SNMP and Prometheus.
//!
//! `list` names them. A process finds its own in its status (`process`), in how that has changed
//! (`trends`), and by probing (`probes`). Whoever makes an overview adds those of whole sites
//! (`site`), of the balancers (`edge`), and of engines that differ (`settings`). In a deployment it
//! also adds those of `hosts`, folds all under their `causes`, and gives `advice` for each cause.

mod advice;
mod causes;
mod disk;
mod edge;
mod hosts;
mod list;
mod monitor;
mod poor_trunks;
mod probes;
mod process;
pub(super) mod settings;
mod site;
mod trends;

use std::cmp::Reverse;

use admin_api::{DeploymentOverview, Finding, Level, Overview, StatusReply};

use super::overview::{Last, Phones};
pub(super) use list::Condition;
pub(super) use monitor::Monitor;

/// The findings about one site or one process. Each says what is wrong, and then what that means.
struct Found {
    site: u16,
    /// The host of a deployment that the next findings are about.
    host: Option<String>,
    /// With which each title begins.
    subject: String,
    all: Vec<Finding>,
}

impl Found {
    fn of_site(site: u16) -> Self {
        Self { site, host: None, subject: format!("Site {site}"), all: Vec::new() }
    }

    /// A process of a site speaks for its site, and any other for itself.
    fn of_process(status: &StatusReply, address: &str) -> Self {
        match status.site {
            0 => Self { subject: format!("The {} {address}", status.role), ..Self::of_site(0) },
            site => Self::of_site(site),
        }
    }

    /// `what` follows the subject. SNMP knows an alarm by its title, so figures go into `detail`.
    fn say(&mut self, condition: Condition, level: Level, what: &str, detail: impl Into<String>) {
        let (site, title) = (self.site, format!("{} {what}", self.subject));
        let (condition, detail) = (condition.name().into(), detail.into());
        self.add(Finding { condition, level, site, host: self.host.clone(), title, detail });
    }

    fn warn(&mut self, condition: Condition, what: &str, detail: impl Into<String>) {
        self.say(condition, Level::Warning, what, detail);
    }

    fn alarm(&mut self, condition: Condition, what: &str, detail: impl Into<String>) {
        self.say(condition, Level::Alarm, what, detail);
    }

    /// What several processes report is said once, at its worst level.
    fn add(&mut self, finding: Finding) {
        match self.all.iter_mut().find(|known| known.title == finding.title) {
            Some(known) if known.level < finding.level => *known = finding,
            Some(_) => {}
            None => self.all.push(finding),
        }
    }

    /// Adds what a process has found.
    fn take_from(&mut self, status: &StatusReply) {
        for finding in status.conditions.iter().flatten() {
            self.add(finding.clone());
        }
    }
}

/// During a rotation it is enough that two processes have one secret in common.
fn have_other_secrets(one: &StatusReply, other: &StatusReply) -> bool {
    let Some((one, other)) = one.secret.as_ref().zip(other.secret.as_ref()) else { return false };
    let is_known = |it: &String| *it == other.current || Some(it) == other.second.as_ref();
    !one.second.iter().chain([&one.current]).any(is_known)
}

fn alarm_if(is_grave: bool) -> Level {
    if is_grave { Level::Alarm } else { Level::Warning }
}

/// Adds to the findings of an overview, and sets the levels and the headline that follow from them.
pub(super) fn add(overview: &mut Overview, last: &Last, phones: Option<Phones>) {
    let dead = overview.sites.iter().filter(|site| site.state == "dead");
    let dead: Vec<u16> = dead.map(|site| site.site).collect();
    let of_sites = overview.sites.iter().flat_map(|it| site::look(overview, it, &dead, last));
    let mut all: Vec<Finding> = of_sites.collect();
    all.append(&mut overview.findings);
    all.extend(edge::look(overview));
    let seen = hosts::Seen::all(overview);
    all.extend(hosts::look(&seen));
    all.sort_by_key(|finding| (Reverse(finding.level), !dead.contains(&finding.site)));
    for site in &mut overview.sites {
        let worst = all.iter().find(|finding| finding.site == site.site);
        site.level = worst.map_or(Level::Good, |finding| finding.level);
    }
    (overview.level, overview.headline) = match all.first() {
        Some(worst) => (worst.level, worst.title.clone()),
        None => (Level::Good, "All is well".into()),
    };
    overview.findings = all;
    add_faults(overview, &seen, phones);
}

/// In a deployment, the worst cause is the headline, and each host has the level of its faults.
fn add_faults(overview: &mut Overview, seen: &[hosts::Seen], phones: Option<Phones>) {
    let Some(mut deployment) = overview.deployment.take() else { return };
    let mut faults = causes::fold(&overview.findings, &deployment);
    let situation = advice::Situation { overview, deployment: &deployment, phones };
    faults.iter_mut().for_each(|fault| situation.advise(fault));
    for (host, seen) in deployment.hosts.iter_mut().zip(seen) {
        let worst = faults.iter().find(|fault| fault.cause.host.as_ref() == Some(&host.name));
        host.level = worst.map_or(Level::Good, |fault| fault.level);
        host.parts = hosts::parts(seen, &overview.findings);
    }
    if let Some(worst) = faults.first() {
        overview.headline.clone_from(&worst.cause.title);
    }
    overview.deployment = Some(DeploymentOverview { faults, ..deployment });
}

#[cfg(test)]
mod tests;
