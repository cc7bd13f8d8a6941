//! Turns a balancer's advice into steps that can be carried out: requests, and complete commands.
//!
//! Only the backup site knows whether an operator has woken the calls of a dead site, and which of
//! its processes takes that order. So the balancer asks it for as long as a site is missing.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use admin_api::{ActivateOrder, DormantOfSite, RouteOrder, SiteHealth, Step, shell_word};
use balancer::health::{self, Observer, Standing};
use node_config::Config;
use node_config::sections::balancer::{Balancer, BalancerSite};
use tokio::sync::oneshot;
use tokio::sync::oneshot::error::TryRecvError;
use vocab::{Instant, SiteId};

use crate::roles::balancer::site_client::{Kept, Orders};

/// Time between two questions to the backup site of a missing site.
const ASK_EVERY: Duration = Duration::from_millis(500);

/// The addresses that the steps of one balancer name, and what it knows of steps that were taken.
pub(crate) struct Runbook {
    own: Option<SocketAddr>,
    /// With it, admin addresses begin with `https://`.
    ca_file: Option<String>,
    /// The first admin address of each site.
    sites: BTreeMap<SiteId, SocketAddr>,
    backups: BTreeMap<SiteId, SiteId>,
    /// By the site that is missing.
    copies: BTreeMap<SiteId, Copies>,
}

/// What a backup site has said of the copies of a missing site.
#[derive(Default)]
struct Copies {
    ask_at: Option<Instant>,
    answer: Option<oneshot::Receiver<Option<Kept>>>,
    gatekeeper: Option<SocketAddr>,
    /// `activated` stays set after an earlier death, so it counts only when it was seen to change.
    was_unfinished: bool,
    /// An order to wake them would change nothing.
    need_no_order: bool,
}

impl Copies {
    fn note(&mut self, gatekeeper: SocketAddr, kept: &DormantOfSite) {
        self.gatekeeper = Some(gatekeeper);
        self.was_unfinished |= kept.activating || !kept.activated;
        self.need_no_order = kept.calls + kept.inbox_batches == 0
            || kept.activating
            || (kept.activated && self.was_unfinished)
            || kept.activation == "refuse";
    }
}

impl Runbook {
    pub(crate) fn new(config: &Config, balancer: &Balancer) -> Self {
        let admin = |site: &BalancerSite| Some((SiteId(site.id), *site.admin.0.first()?));
        let backup =
            |site: &BalancerSite| Some((SiteId(site.id), SiteId(balancer.backup_of(site)?)));
        Self {
            own: config.admin.as_ref().map(|admin| reachable(admin.listen, balancer.inner)),
            ca_file: config.admin_ca_file(),
            sites: balancer.site.iter().filter_map(admin).collect(),
            backups: balancer.site.iter().filter_map(backup).collect(),
            copies: BTreeMap::new(),
        }
    }

    /// Asks the backup sites of missing sites when that is due, and takes their answers.
    pub(crate) fn follow(&mut self, now: Instant, picture: &[health::SiteHealth], sites: &Orders) {
        for one in picture {
            let Some(&at) = self.backups.get(&one.site).filter(|_| is_missing(one)) else {
                self.copies.remove(&one.site);
                continue;
            };
            let copies = self.copies.entry(one.site).or_default();
            match copies.answer.as_mut().map(oneshot::Receiver::try_recv) {
                Some(Err(TryRecvError::Empty)) => continue,
                Some(Ok(Some((gatekeeper, kept)))) => copies.note(gatekeeper, &kept),
                Some(Ok(None) | Err(TryRecvError::Closed)) | None => {}
            }
            copies.answer = None;
            if copies.ask_at.is_none_or(|ask_at| ask_at <= now) {
                copies.ask_at = Some(now + ASK_EVERY);
                copies.answer = Some(sites.kept(one.site, at));
            }
        }
    }

    /// Writes the steps that are due, and their commands, into what the admin API tells.
    pub(crate) fn fill(&self, picture: &[health::SiteHealth], all: &mut BTreeMap<u16, SiteHealth>) {
        for one in picture {
            let Some(told) = all.get_mut(&one.site.0) else { continue };
            told.steps = self.steps(one);
            told.commands = told.steps.iter().map(|step| step.command.clone()).collect();
        }
    }

    /// The steps that are due for one site, in their order.
    pub(crate) fn steps(&self, one: &health::SiteHealth) -> Vec<Step> {
        let step = |step: &health::Step| match step {
            health::Step::Route { serves, weights } => Some(self.route(one.site, serves, weights)),
            health::Step::Activate { home, at } => self.activate(*home, *at, false),
            health::Step::TakeLease { home, at } => self.activate(*home, *at, true),
        };
        one.advice.iter().flat_map(|advice| &advice.steps).filter_map(step).collect()
    }

    fn route(
        &self,
        site: SiteId,
        serves: &BTreeMap<SiteId, SiteId>,
        weights: &BTreeMap<SiteId, u32>,
    ) -> Step {
        let by = serves.get(&site).copied().unwrap_or(site);
        let title = match by == site {
            true => format!("Bring the calls of site {} home", site.0),
            false => format!("Send the calls of site {} to site {}", site.0, by.0),
        };
        let homes = listed(serves.keys().map(|home| format!("site {}", home.0)), " and ");
        let takers: Vec<_> = weights.iter().filter(|(_, share)| **share > 0).collect();
        let taker = |(site, share): &(&SiteId, &u32)| match takers.len() {
            1 => format!("site {}", site.0),
            _ => format!("site {} (share {share})", site.0),
        };
        let takers = match takers.is_empty() {
            true => "any living site".to_owned(),
            false => listed(takers.iter().map(taker), " and "),
        };
        let order = RouteOrder {
            version: None,
            serves: serves.iter().map(|(home, by)| (home.0, by.0)).collect(),
            weights: Some(weights.iter().map(|(site, share)| (site.0, *share)).collect()),
        };
        Step {
            title,
            effect: format!(
                "This edge will send messages for the calls of {homes} to site {}, and new \
                 calls to {takers}.",
                by.0
            ),
            site: None,
            path: "/v1/route".into(),
            body: serde_json::to_string(&order).expect("it is plain data"),
            command: format!(
                "rehome route set {} --weights {} --admin {}",
                listed(serves.iter().map(|(home, by)| format!("{}={}", home.0, by.0)), " "),
                listed(weights.iter().map(|(site, share)| format!("{}={share}", site.0)), ","),
                url(self.own, self.ca_file.as_deref(), "THE_BALANCER"),
            ),
        }
    }

    fn activate(&self, home: SiteId, at: SiteId, force: bool) -> Option<Step> {
        let copies = self.copies.get(&home);
        if !force && copies.is_some_and(|copies| copies.need_no_order) {
            return None;
        }
        let gatekeeper = copies.and_then(|copies| copies.gatekeeper);
        let address = gatekeeper.or_else(|| self.sites.get(&at).copied());
        let (home, at) = (home.0, at.0);
        let order = ActivateOrder { site: home, force };
        let mut title = format!("Wake the calls of site {home} at site {at}");
        let mut effect = format!(
            "Site {at} will wake every call that it keeps for site {home}, and run it until site \
             {home} is back."
        );
        if force {
            title =
                format!("Make sure that site {home} is off. Only then wake its calls at site {at}");
            effect += &format!(
                " If site {home} is only cut off from here, both sites will run the calls, and \
                 calls and bills can be lost."
            );
        }
        Some(Step {
            title,
            effect,
            site: Some(at),
            path: "/v1/backup/activate".into(),
            body: serde_json::to_string(&order).expect("it is plain data"),
            command: format!(
                "rehome backup activate --site {home}{} --admin {}",
                if force { " --force" } else { "" },
                url(address, self.ca_file.as_deref(), &format!("SITE_{at}"))
            ),
        })
    }
}

/// Whether the site is dead, or may be so in a moment.
fn is_missing(one: &health::SiteHealth) -> bool {
    let mut missed_by = one.observers.iter().filter(|said| !said.answers);
    one.standing == Standing::Dead || missed_by.any(|said| said.observer == Observer::Balancer)
}

/// A server that listens on every address is named by one that other machines know it by.
pub(crate) fn reachable(admin: SocketAddr, inner: SocketAddr) -> SocketAddr {
    let ip = [admin.ip(), inner.ip()].into_iter().find(|ip| !ip.is_unspecified());
    SocketAddr::new(ip.unwrap_or(Ipv4Addr::LOCALHOST.into()), admin.port())
}

/// What follows `--admin`. An address that the balancer's file lacks is left to the reader.
fn url(address: Option<SocketAddr>, ca_file: Option<&str>, whose: &str) -> String {
    let scheme = if ca_file.is_some() { "https" } else { "http" };
    let url = match address {
        Some(address) => shell_word(&format!("{scheme}://{address}")),
        None => format!("ADMIN_ADDRESS_OF_{whose}"),
    };
    url + &ca_file.map_or_else(String::new, |file| format!(" --ca {}", shell_word(file)))
}

fn listed(words: impl Iterator<Item = String>, between: &str) -> String {
    words.collect::<Vec<_>>().join(between)
}

#[cfg(test)]
mod tests;
