//! The findings of the overview, for an operator on call: each says what is wrong, and then what
//! that means.

use std::cmp::Reverse;

use admin_api::{
    Finding, Health, HealthState, Level, Overview, RouteReply, SiteOverview, StatusReply,
    TrunkState,
};

use super::numbers::{Last, least_protection, primaries};

/// A call that waits longer than this for its copy is an alarm, as in the rules for Prometheus.
const AT_RISK_FOR_MS: u64 = 5_000;
const CERTIFICATE_DAYS: u64 = 14;
pub(super) const NOT_SEEN_IN_FULL: &str = "is not seen in full";

/// Adds the findings, and the levels and the headline that follow from them.
pub(super) fn add(overview: &mut Overview, last: &Last) {
    let mut all = Vec::new();
    let dead = overview.sites.iter().filter(|site| site.state == "dead");
    let dead: Vec<u16> = dead.map(|site| site.site).collect();
    for site in &mut overview.sites {
        let mut found = Found { site: site.site, all: Vec::new() };
        if let Some(route) = &overview.route {
            found.judgement(site, route, last);
        }
        // Of a dead site, everything else is missing, too.
        if site.state != "dead" {
            found.reach(site);
            found.level(site);
            found.protection(site, &dead);
            found.orders(site);
            let statuses = site.processes.iter().filter_map(|process| process.status.as_ref());
            statuses.for_each(|status| found.process(status));
        }
        site.level = found.all.iter().map(|finding| finding.level).max().unwrap_or_default();
        all.extend(found.all.into_iter().map(|finding| (site.state != "dead", finding)));
    }
    all.sort_by_key(|(lives, finding)| (Reverse(finding.level), *lives));
    overview.findings = all.into_iter().map(|(_, finding)| finding).collect();
    (overview.level, overview.headline) = match overview.findings.first() {
        Some(worst) => (worst.level, worst.title.clone()),
        None => (Level::Good, "All is well".into()),
    };
}

fn calls(count: u64) -> String {
    if count == 1 { "1 call".into() } else { format!("{count} calls") }
}

/// The findings about one site.
struct Found {
    site: u16,
    all: Vec<Finding>,
}

impl Found {
    /// `what` follows "Site N". What several processes report is said once.
    fn say(&mut self, level: Level, what: &str, detail: impl Into<String>) {
        let (site, title) = (self.site, format!("Site {} {what}", self.site));
        if self.all.iter().all(|finding| finding.title != title) {
            self.all.push(Finding { level, site, title, detail: detail.into() });
        }
    }

    fn judgement(&mut self, site: &SiteOverview, route: &RouteReply, last: &Last) {
        let Some(health) = route.health.get(&site.site) else { return };
        let by = route.serves.get(&site.site).copied().filter(|by| *by != site.site);
        let missing = health.observers.iter().filter(|one| !one.silent && !one.answers);
        let names: Vec<String> = missing
            .map(|one| match one.kind.as_str() {
                "witness" => format!("witness {}", one.name),
                "balancer" => "this balancer".into(),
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
                        (age.as_secs(), calls(numbers.at_risk + numbers.in_set_up));
                    format!(" When it was last seen here, {age} s ago, {at_risk} had no copy.")
                });
                self.say(Level::Alarm, "is dead", format!("{missed} {routed}{risk}"));
            }
            (HealthState::Suspected, _) => self.say(Level::Warning, "is suspected", missed),
            (HealthState::Recovering, _) => {
                self.say(Level::Warning, "answers again", "Wait until it is healthy.");
            }
            (HealthState::Healthy, Some(routed)) => {
                self.say(Level::Warning, "is healthy, and its traffic goes elsewhere", routed);
            }
            (HealthState::Healthy, None) if !health.steps.is_empty() => {
                let detail = "It has its own calls back.";
                self.say(Level::Warning, "is healthy, and gets no new calls", detail);
            }
            (HealthState::Healthy, None) => {
                for region in route.regions.iter().filter(|region| region.home == site.site) {
                    let Some(why) = &region.detour else { continue };
                    let what = format!("gets no new calls of its region {}", region.name);
                    self.say(Level::Warning, &what, format!("They go elsewhere, because {why}."));
                }
            }
        }
    }

    /// What cannot be seen is never shown as well.
    fn reach(&mut self, site: &SiteOverview) {
        let down = site.engines.iter().filter(|engine| engine.health == Health::Down);
        let down: Vec<&str> = down.map(|engine| engine.address.as_str()).collect();
        if !down.is_empty() {
            let level =
                if down.len() == site.engines.len() { Level::Alarm } else { Level::Warning };
            let what = format!("has {} of {} engines down", down.len(), site.engines.len());
            self.say(level, &what, format!("No answer comes from {}.", down.join(", ")));
        }
        let errors = site.processes.iter().filter_map(|process| {
            Some(format!("{}: {}.", process.address, process.error.as_ref()?))
        });
        let errors: Vec<String> = errors.collect();
        let partitions = site.sites.as_ref().map(|sites| sites.partitions);
        if !errors.is_empty() {
            self.say(Level::Warning, "has processes that cannot be asked", errors.join(" "));
        } else if partitions.is_none_or(|all| (primaries(site).len() as u64) < all) {
            let detail = "The console sees the whole site at a balancer that has the admin \
                addresses of all its processes in `admin` of [[balancer.site]].";
            self.say(Level::Warning, NOT_SEEN_IN_FULL, detail);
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
            let level = if lapse.is_mild() { Level::Warning } else { Level::Alarm };
            self.say(level, "is unprotected", detail);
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
            self.say(Level::Warning, "has two levels of protection", detail);
        }
    }

    fn protection(&mut self, site: &SiteOverview, dead: &[u16]) {
        if let Some(numbers) = site.numbers
            && numbers.at_risk > 0
            && numbers.at_risk_oldest_ms > AT_RISK_FOR_MS
        {
            let detail = format!(
                "{} would be lost if site {} died now. The oldest has waited {} s for its copy.",
                calls(numbers.at_risk + numbers.in_set_up),
                site.site,
                numbers.at_risk_oldest_ms / 1_000
            );
            self.say(Level::Alarm, "has calls without a copy", detail);
        }
        let Some(sites) = &site.sites else { return };
        for takeover in sites.takeovers.iter().filter(|it| it.home == site.site && !it.fits) {
            let what = format!("has more load than site {} could take over", takeover.by);
            self.say(Level::Warning, &what, "`rehome sites` at either site says what is short.");
        }
        for (peer, _) in sites.peers.iter().filter(|(id, peer)| !peer.alive && !dead.contains(id)) {
            let detail = "No calls are copied between the two until they hear each other again.";
            self.say(Level::Warning, &format!("does not hear site {peer}"), detail);
        }
    }

    /// Orders that stay in force are easily forgotten.
    fn orders(&mut self, site: &SiteOverview) {
        let Some(sites) = &site.sites else { return };
        for (peer, _) in sites.at_risk.iter().filter(|(_, risk)| risk.stopped) {
            let detail = "Sending was stopped by an order.";
            self.say(Level::Warning, &format!("sends no copies to site {peer}"), detail);
        }
        if let Some(evacuation) = sites.evacuation {
            let detail = match (evacuation.left, evacuation.wanted) {
                (0, _) => "No call is left. They come back when the evacuation is ended.",
                (_, true) => "Each call moves at its next boundary.",
                (_, false) => "That site takes no calls at the moment, so they stay.",
            };
            self.say(Level::Warning, &format!("gives its calls to site {}", evacuation.to), detail);
        }
        if matches!(sites.returning.state.as_str(), "paused" | "aborted") {
            let detail = format!("The return is {} by an order.", sites.returning.state);
            self.say(Level::Warning, "lets no calls go home", detail);
        }
        if sites.state == "returning" {
            let detail = "It takes no traffic until it knows which of its calls live elsewhere.";
            self.say(Level::Warning, "is returning", detail);
        }
    }

    fn process(&mut self, status: &StatusReply) {
        if let Some(queue) = status.queue.as_ref().filter(|queue| queue.away) {
            let why = queue.why.as_deref().unwrap_or("no reason is known");
            let detail = format!("Calls of other sites are not protected here: {why}.");
            self.say(Level::Alarm, "cannot use its queue", detail);
        }
        if status.database.as_ref().is_some_and(|database| database.away) {
            let detail = "Messages of the calls that are kept there wait, and then fail.";
            self.say(Level::Alarm, "cannot use its database", detail);
        }
        if status.engine.is_some_and(|engine| !engine.tier_up) {
            self.say(Level::Alarm, "has an engine without state", "It reaches no state process.");
        }
        if let Some(view) = &status.view {
            if view.store_away {
                let detail = "No replica can take over from another until etcd is back.";
                self.say(Level::Alarm, "cannot use etcd", detail);
            }
            if view.short_for_ms > 0 {
                let what = format!("lacks a replica of partition {}", view.partition);
                self.say(Level::Warning, &what, "Start a state process for that partition.");
            }
        }
        if status.quarantined > 0 {
            let detail = "They broke their engines and were ended. See `rehome quarantine`.";
            self.say(Level::Warning, "has calls in quarantine", detail);
        }
        let days = status.certificate_ends_in_s.map(|seconds| seconds / 86_400);
        if let Some(days) = days.filter(|days| *days < CERTIFICATE_DAYS) {
            let detail = format!("It is valid for {days} more days.");
            self.say(Level::Warning, "needs a new certificate", detail);
        }
        for trunk in status.trunks.iter().filter(|it| it.state == TrunkState::Unregistered) {
            let what = format!("is not registered at trunk {}", trunk.name);
            self.say(Level::Warning, &what, trunk.problem.clone().unwrap_or_default());
        }
        if let Some(why) = status.directory.iter().find_map(|source| source.trouble.as_ref()) {
            self.say(Level::Warning, "cannot read its users", why);
        }
    }
}
