//! What an operator should do about a site: a sentence, and the steps that are still due.
//!
//! Deliberately absent: addresses and commands, which only the node knows.

use std::collections::BTreeMap;

use vocab::{Instant, SiteId};

use super::activation::Order;
use super::reach::Detour;
use super::{Judge, Standing};
use crate::Routes;

/// What is done about a site, or should be.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Advice {
    /// In a sentence.
    pub what: String,
    /// In their order; none when there is nothing to order now.
    pub steps: Vec<Step>,
}

/// An order that an operator should give.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Change the policy of the balancer.
    Route {
        /// The homes that are meant, each with the site that is to serve its calls.
        serves: BTreeMap<SiteId, SiteId>,
        /// The shares of all sites in new calls.
        weights: BTreeMap<SiteId, u32>,
    },
    /// Order `at` to wake the calls of `home`. Only `at` knows whether an operator has done that.
    Activate {
        /// The dead site.
        home: SiteId,
        /// Who keeps its copies.
        at: SiteId,
    },
    /// Order `at` to take the lease on the calls of `home` without a second vote, and to wake them.
    TakeLease {
        /// The silent site.
        home: SiteId,
        /// Who keeps its copies.
        at: SiteId,
    },
}

pub(super) fn of(judge: &Judge, now: Instant, site: SiteId) -> Option<Advice> {
    let standing = judge.standing(site)?;
    let served_by = judge.policy.serves(site);
    if let Some((to, order)) = &judge.sites.get(&site)?.history.order
        && standing == Standing::Dead
    {
        return Some(done(site, *to, order));
    }
    let (number, by) = (site.0, served_by.0);
    let backup = judge.config.backups.get(&site).copied();
    if let Some(at) = backup.filter(|backup| judge.has_lost_lease(*backup))
        && standing == Standing::Dead
    {
        return Some(without_majority(site, at));
    }
    match standing {
        Standing::Dead if judge.is_served_elsewhere(site) => Some(Advice {
            // The verdict on the other host follows a moment after this one on its site.
            what: format!(
                "site {number} was last serving the other edge: unless that host is down, \
                 mend the link between the hosts"
            ),
            steps: Vec::new(),
        }),
        Standing::Dead if served_by == site => Some(fail_over(judge, now, site)),
        Standing::Dead => Some(Advice {
            what: format!("site {number} is dead; its calls are served by site {by}"),
            steps: backup.map(|at| Step::Activate { home: site, at }).into_iter().collect(),
        }),
        _ if judge.policy.is_fenced(site) => Some(Advice {
            what: format!(
                "site {number} is fenced, and its calls are served by site {by}: phones hear \
                 nothing of it until it has merged with that site"
            ),
            steps: Vec::new(),
        }),
        Standing::Recovering if served_by != site && has_returned(judge, site) => Some(Advice {
            what: format!(
                "site {number} answers again and has its calls back; site {by} gets the new ones: \
                 wait until it is healthy"
            ),
            steps: Vec::new(),
        }),
        Standing::Recovering if served_by != site => Some(Advice {
            what: format!(
                "site {number} answers again, and its calls are served by site {by}: wait until it \
                 is healthy"
            ),
            steps: Vec::new(),
        }),
        Standing::Healthy if judge.report(site).is_some_and(|it| it.is_stopping) => Some(Advice {
            what: format!("site {number} hands its calls over, because its host is being stopped"),
            steps: Vec::new(),
        }),
        Standing::Healthy if judge.away.contains(&site) => Some(fail_back(judge, site, served_by)),
        Standing::Healthy => None,
        Standing::Suspected | Standing::Recovering => {
            let to = judge.detour(now, site).filter(|_| served_by == site)?.0;
            let what = format!(
                "this edge cannot reach site {number}, and site {to} can: its messages pass \
                 through site {to}, and are answered only if an engine of site {number} runs"
            );
            Some(Advice { what, steps: Vec::new() })
        }
    }
}

fn without_majority(home: SiteId, at: SiteId) -> Advice {
    let silent = home.0;
    let here = at.0;
    let what = format!(
        "site {here} has lost both site {silent} and the witness, so it takes only new calls. If \
         you have made sure that site {silent} is down and not merely cut off, run `rehome backup \
         activate --site {silent} --force` on the host of site {here}"
    );
    Advice { what, steps: vec![Step::TakeLease { home, at }] }
}

fn fail_over(judge: &Judge, now: Instant, site: SiteId) -> Advice {
    let number = site.0;
    let Some(&to) = judge.config.backups.get(&site) else {
        let what = format!(
            "site {number} is dead, and no `backup` in its [[balancer.site]] says who keeps its \
             copies"
        );
        return Advice { what, steps: Vec::new() };
    };
    let mut what = format!("site {number} is dead");
    if judge.heard_for(now, to).is_none() {
        what += &format!(", and site {}, which keeps its copies, is not healthy", to.0);
        if judge.standing(to) == Some(Standing::Dead) {
            return Advice { what: what + ": start either", steps: Vec::new() };
        }
    } else if judge.policy.failover.overruled.contains(&site) {
        what += ", and its calls were sent back to it by order";
    } else if judge.detour_of(now, site) == Some((to, Detour::InDoubt)) {
        what += &format!(
            ", or only cut off together with another edge, which no witness can tell. Its \
             messages go to site {} and wake their calls, unless its `activation` forbids that; \
             quiet calls sleep until you have made sure that it is dead, and give these orders",
            to.0
        );
    }
    let (serves, weights) = (judge.policy.serves.clone(), judge.policy.weights.clone());
    let mut routes = Routes { serves, weights };
    routes.shift(site, to);
    let Routes { mut serves, weights } = routes;
    serves.retain(|home, by| judge.policy.serves(*home) != *by);
    let steps = vec![Step::Route { serves, weights }, Step::Activate { home: site, at: to }];
    Advice { what, steps }
}

fn done(home: SiteId, to: SiteId, order: &Order) -> Advice {
    let moved = format!("site {} is dead; its calls were sent to site {}", home.0, to.0);
    let activate = || vec![Step::Activate { home, at: to }];
    let (more, steps) = match order {
        Order::Impossible => {
            ("they wake with their first message, or by order".to_owned(), activate())
        }
        Order::AwaitsLease => {
            ("which waits for the vote of the witness before it wakes them".to_owned(), Vec::new())
        }
        Order::Asked { .. } => ("waking them is being ordered".to_owned(), Vec::new()),
        Order::Again { why, .. } => (format!("waking them is ordered again: {why}"), Vec::new()),
        Order::Taken => ("waking them was ordered".to_owned(), Vec::new()),
        Order::Failed { why } => (format!("waking them could not be ordered: {why}"), activate()),
    };
    Advice { what: format!("{moved}, {more}"), steps }
}

fn fail_back(judge: &Judge, home: SiteId, by: SiteId) -> Advice {
    if by != home && is_taken_over(judge, home) && judge.is_way_home_open(home) {
        return wait_for_way_home(judge, home, by);
    }
    let site = home.0;
    let what = if by == home {
        format!("site {site} is healthy and has its calls back, but it gets no new ones")
    } else {
        format!(
            "site {site} is healthy and its calls are served by site {}: send them back, and new \
             calls as before",
            by.0
        )
    };
    let (serves, weights) = ([(home, home)].into(), weights_with(judge, home));
    Advice { what, steps: vec![Step::Route { serves, weights }] }
}

/// The judge undoes its own takeover, so no order is due. An order would also cut short the wait
/// that keeps calls away from a site that fails again and again.
fn wait_for_way_home(judge: &Judge, home: SiteId, by: SiteId) -> Advice {
    let calls = if has_returned(judge, home) {
        "has its calls back: new ones follow".to_owned()
    } else {
        format!("its calls are served by site {}: they go back", by.0)
    };
    let what = format!(
        "site {} is healthy and {calls} by themselves when it has been in touch for {} s",
        home.0,
        judge.way_home_after(home).as_secs()
    );
    Advice { what, steps: Vec::new() }
}

/// The shares in new calls once `home` is back. A site that is still away gets none.
fn weights_with(judge: &Judge, home: SiteId) -> BTreeMap<SiteId, u32> {
    let manual = judge.policy.failover.manual.as_ref().filter(|_| is_taken_over(judge, home));
    let weights = manual.map_or(&judge.first_weights, |manual| &manual.weights).clone();
    let away = judge.policy.serves.iter().filter(|(other, by)| **other != home && other != by);
    let mut usual = Routes { weights, ..Routes::default() };
    for (other, by) in away {
        if has_share(&usual.weights, *other) {
            usual.shift(*other, *by);
        }
    }
    usual.weights
}

/// Whether `home` has its own calls, and new ones if it usually gets any.
pub(super) fn is_back(judge: &Judge, home: SiteId) -> bool {
    judge.policy.serves(home) == home
        && (has_share(&judge.policy.weights, home) || !has_share(&weights_with(judge, home), home))
}

/// Whether a site whose route is still away runs its own calls again.
fn has_returned(judge: &Judge, home: SiteId) -> bool {
    judge.policy.failover.returned.contains(&home)
}

fn is_taken_over(judge: &Judge, home: SiteId) -> bool {
    judge.policy.failover.takeovers.contains_key(&home)
}

fn has_share(weights: &BTreeMap<SiteId, u32>, site: SiteId) -> bool {
    weights.get(&site).is_some_and(|share| *share > 0)
}
