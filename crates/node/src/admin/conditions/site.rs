//! The conditions of a whole site: how it is judged, whether it is protected, and its orders.

use admin_api::{Finding, Health, HealthState, Overview, RouteReply, SiteOverview, StatusReply};

use super::{Condition as C, Found, alarm_if, have_other_secrets};
use crate::admin::overview::{Last, least_protection, primaries};

/// A call that waits longer than this for its copy is an alarm, as in the rules for Prometheus.
const AT_RISK_FOR_MS: u64 = 5_000;

pub(super) fn look(all: &Overview, site: &SiteOverview, dead: &[u16], last: &Last) -> Vec<Finding> {
    let mut found = Found::of_site(site.site);
    if let Some(balancer) = all.balancers.first().and_then(|it| it.status.as_ref()) {
        found.trust(site, balancer, all.auto_failover == Some(true));
    }
    if let Some(route) = &all.route {
        found.judgement(site, route, last);
    }
    // Of a dead site, everything else is missing, too.
    if site.state != "dead" {
        found.reach(site);
        found.level(site);
        found.protection(site, dead);
        found.backup(site, all);
        found.orders(site);
        let statuses = site.processes.iter().filter_map(|process| process.status.as_ref());
        statuses.for_each(|status| found.take_from(status));
    }
    found.all
}

/// Registrations and the like are counted too, so the number is not one of calls.
fn records(count: u64) -> String {
    if count == 1 { "1 record".into() } else { format!("{count} records") }
}

impl Found {
    /// Whether the site would listen to the balancer.
    fn trust(&mut self, site: &SiteOverview, balancer: &StatusReply, gives_orders: bool) {
        for process in &site.processes {
            let Some(status) = &process.status else { continue };
            if have_other_secrets(status, balancer) {
                let detail = format!("Give {} the same `site.secret_file`.", process.address);
                self.alarm(C::SecretDiffers, "has another secret than this edge", detail);
            }
            if gives_orders && status.token_role.as_deref() == Some("look") {
                let detail = "Its `admin_token` at this edge needs the role `operate`.";
                self.warn(C::FailoverOff, "would refuse the order to wake calls", detail);
            }
        }
    }

    fn judgement(&mut self, site: &SiteOverview, route: &RouteReply, last: &Last) {
        let Some(health) = route.health.get(&site.site) else { return };
        let by = route.serves.get(&site.site).copied().filter(|by| *by != site.site);
        let missing = health.observers.iter().filter(|one| !one.silent && !one.answers);
        let names: Vec<String> = missing
            .map(|one| match one.kind.as_str() {
                "witness" => format!("witness {}", one.name),
                "balancer" => "this edge".into(),
                _ => one.name.clone(),
            })
            .collect();
        let missed = match names.is_empty() {
            true => "Not every observer has heard it for long enough.".into(),
            false => format!("It is missed by {}.", names.join(", ")),
        };
        let routed = by.map(|by| format!("The messages of its calls go to site {by}."));
        match (health.state, routed) {
            (HealthState::Dead, routed) => {
                let routed = routed.unwrap_or_else(|| "Its calls get no answers.".into());
                let risk = last.get(&site.site).map_or_else(String::new, |(numbers, age)| {
                    let (age, at_risk) =
                        (age.as_secs(), records(numbers.at_risk + numbers.in_set_up));
                    format!(" When it was last seen here, {age} s ago, {at_risk} had no copy.")
                });
                let advice = health.advice.as_ref().map(|it| format!(" The edge says: {it}."));
                let detail = format!("{missed} {routed}{risk}{}", advice.unwrap_or_default());
                self.alarm(C::SiteDead, "is dead", detail);
            }
            (HealthState::Suspected, _) => self.warn(C::SiteSuspected, "is suspected", missed),
            (HealthState::Recovering, _) => {
                self.warn(C::SiteRecovering, "answers again", "Wait until it is healthy.");
            }
            (HealthState::Healthy, Some(routed)) => {
                let detail = match &health.advice {
                    Some(advice) if health.steps.is_empty() => format!("The edge says: {advice}."),
                    Some(_) | None => routed,
                };
                self.warn(
                    C::TrafficElsewhere,
                    "is healthy, and its traffic goes elsewhere",
                    detail,
                );
            }
            (HealthState::Healthy, None) if !health.steps.is_empty() => {
                let detail = "It has its own calls back.";
                self.warn(C::TrafficElsewhere, "is healthy, and gets no new calls", detail);
            }
            (HealthState::Healthy, None) => {
                for region in route.regions.iter().filter(|region| region.home == site.site) {
                    let Some(why) = &region.detour else { continue };
                    let what = format!("gets no new calls of its region {}", region.name);
                    self.warn(
                        C::TrafficElsewhere,
                        &what,
                        format!("They go elsewhere, because {why}."),
                    );
                }
            }
        }
    }

    /// What cannot be seen is never shown as well.
    fn reach(&mut self, site: &SiteOverview) {
        let down = site.engines.iter().filter(|engine| engine.health == Health::Down);
        let down: Vec<&str> = down.map(|engine| engine.address.as_str()).collect();
        if !down.is_empty() {
            let level = alarm_if(down.len() == site.engines.len());
            let what = format!("has {} of {} engines down", down.len(), site.engines.len());
            self.say(
                C::EngineDown,
                level,
                &what,
                format!("No answer comes from {}.", down.join(", ")),
            );
        }
        let errors = site.processes.iter().filter_map(|process| {
            Some(format!("{}: {}.", process.address, process.error.as_ref()?))
        });
        let errors: Vec<String> = errors.collect();
        let partitions = site.sites.as_ref().map(|sites| sites.partitions);
        let engines = site.processes.iter().filter_map(|it| it.status.as_ref()?.engine).count();
        if !errors.is_empty() {
            self.warn(C::ProcessDown, "has processes that cannot be asked", errors.join(" "));
        } else if partitions.is_none_or(|all| (primaries(site).len() as u64) < all)
            || engines < site.engines.len()
        {
            let detail = "A site is seen and compared at an edge that has the admin addresses \
                of all its engines and state processes in `admin` of [[balancer.site]].";
            self.warn(C::NotSeenInFull, "is not seen in full", detail);
        }
    }

    /// Whether the level `acknowledged` holds where it is configured.
    fn level(&mut self, site: &SiteOverview) {
        let mut started = primaries(site);
        started.retain(|status| {
            let link = status.protection.as_ref().and_then(|it| it.link.as_ref());
            link.is_some_and(|link| !link.is_starting(status.uptime_ms))
        });
        if let Some(lapse) = least_protection(&started).as_ref().and_then(|it| it.unprotected()) {
            let detail = format!(
                "For {} s: {}. Calls go on, but the death of site {} would lose some.",
                lapse.for_ms / 1_000,
                lapse.why,
                site.site
            );
            match lapse.is_mild() {
                true => self.warn(C::ProtectionIncomplete, "is unprotected", detail),
                false => self.alarm(C::Unprotected, "is unprotected", detail),
            }
        }
        let levels = site.processes.iter().filter_map(|process| {
            Some((&process.address, &process.status.as_ref()?.protection.as_ref()?.level))
        });
        let at = |wanted: &str| levels.clone().find(|(_, level)| *level == wanted);
        if let (Some((steady, _)), Some((other, _))) = (at("steady"), at("acknowledged")) {
            let detail = format!(
                "`sites.protection` is `steady` at {steady}, and `acknowledged` at {other}. Each \
                 engine follows its own file."
            );
            self.warn(C::ProtectionDiffers, "has two levels of protection", detail);
        }
    }

    fn protection(&mut self, site: &SiteOverview, dead: &[u16]) {
        if let Some(numbers) = site.numbers
            && numbers.at_risk > 0
            && numbers.at_risk_oldest_ms > AT_RISK_FOR_MS
        {
            let detail = format!(
                "{} (calls, registrations and others) would be lost if site {} died now. The \
                 oldest has waited {} s for its copy.",
                records(numbers.at_risk + numbers.in_set_up),
                site.site,
                numbers.at_risk_oldest_ms / 1_000
            );
            self.alarm(C::CallsAtRisk, "has calls without a copy", detail);
        }
        let Some(sites) = &site.sites else { return };
        for takeover in sites.takeovers.iter().filter(|it| it.home == site.site && !it.fits) {
            let what = format!("has more load than site {} could take over", takeover.by);
            self.warn(
                C::TakeoverWouldNotFit,
                &what,
                "`rehome sites` at either site says what is short.",
            );
        }
        for (peer, _) in sites.peers.iter().filter(|(id, peer)| !peer.alive && !dead.contains(id)) {
            let detail = "No calls are copied between the two until they hear each other again.";
            self.warn(C::PeerAway, &format!("does not hear site {peer}"), detail);
        }
    }

    /// Orders that stay in force are easily forgotten.
    fn orders(&mut self, site: &SiteOverview) {
        let Some(sites) = &site.sites else { return };
        for (peer, _) in sites.at_risk.iter().filter(|(_, risk)| risk.stopped) {
            let detail = "Sending was stopped by an order.";
            self.warn(C::OrderInForce, &format!("sends no copies to site {peer}"), detail);
        }
        if let Some(evacuation) = sites.evacuation {
            let detail = match (evacuation.left, evacuation.wanted) {
                (0, _) => "No call is left. They come back when the evacuation is ended.",
                (_, true) => "Each call moves at its next boundary.",
                (_, false) => "That site takes no calls at the moment, so they stay.",
            };
            self.warn(
                C::OrderInForce,
                &format!("gives its calls to site {}", evacuation.to),
                detail,
            );
        }
        if matches!(sites.returning.state.as_str(), "paused" | "aborted") {
            let detail = format!("The return is {} by an order.", sites.returning.state);
            self.warn(C::OrderInForce, "lets no calls go home", detail);
        }
        if sites.state == "returning" {
            let detail = "It takes no traffic until it knows which of its calls live elsewhere.";
            self.warn(C::NotServing, "is returning", detail);
        }
    }

    /// Whether another site would take the calls over.
    fn backup(&mut self, site: &SiteOverview, all: &Overview) {
        let Some(sites) = site.sites.as_ref().filter(|_| all.sites.len() > 1) else { return };
        let Some(to) = sites.backup_to else {
            let share = all.route.as_ref().and_then(|route| route.weights.get(&site.site));
            if share.is_some_and(|share| *share > 0) {
                let detail = "Its calls would die with it. Set `sites.backup_to`.";
                self.warn(C::NoBackup, "has no backup site", detail);
            }
            return;
        };
        let backup = all.sites.iter().find(|it| it.site == to).and_then(|it| it.sites.as_ref());
        let there = backup.and_then(|backup| backup.peers.get(&site.site));
        if there.is_some_and(|peer| peer.activation == "refuse") {
            let detail = format!("Site {to} has `activation = \"refuse\"` for it.");
            self.warn(C::NoBackup, "has a backup site that would not wake its calls", detail);
        }
    }
}
