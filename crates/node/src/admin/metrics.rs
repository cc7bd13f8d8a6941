//! Prints a status as metrics, in OpenMetrics text, anew for each request. Every name begins with
//! `rehome_`, except for the usual ones of a process. The help texts are also the reference,
//! `docs/reference/metrics.md`.

mod applications;
pub(super) mod conditions;
mod connections;
mod directory;
pub(super) mod forms;
mod numbers;
mod ports;
mod protection;
mod regions;
mod relays;
mod spending;
mod storage;
mod subscriptions;
pub(super) mod trunk_figures;
mod trunks;

use std::collections::BTreeMap;
use std::fmt::{Display, Write};

use admin_api::route::Health;
use admin_api::{
    BalancerStatus, CrossingLag, HealthState, HopState, NextHop, Outbound, StatisticsReply,
    StatusReply, ViewStatus, WitnessStatus,
};

pub(crate) const CONTENT_TYPE: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

struct Page(String);

impl Page {
    fn family(&mut self, name: &str, kind: &str, help: &str) {
        // Writing to a String cannot fail.
        let _ = writeln!(self.0, "# TYPE rehome_{name} {kind}\n# HELP rehome_{name} {help}");
    }

    fn sample(&mut self, name: &str, labels: &str, value: impl Display) {
        let _ = writeln!(self.0, "rehome_{name}{labels} {value}");
    }

    fn gauge(&mut self, name: &str, help: &str, value: u64) {
        self.family(name, "gauge", help);
        self.sample(name, "", value);
    }

    /// Prints a gauge in seconds from a number of milliseconds.
    fn duration(&mut self, name: &str, help: &str, ms: u64) {
        self.family(name, "gauge", help);
        self.sample(name, "", seconds(ms));
    }

    fn counter(&mut self, name: &str, help: &str, value: u64) {
        self.family(name, "counter", help);
        self.sample(&format!("{name}_total"), "", value);
    }
}

/// The status counts milliseconds, and the conventions of Prometheus ask for seconds.
fn seconds(ms: u64) -> f64 {
    ms as f64 / 1e3
}

/// `crossing`: of a process that keeps calls.
pub(crate) fn print(status: &StatusReply, crossing: Option<&StatisticsReply>) -> String {
    let mut page = Page(String::new());
    page.family("build_info", "gauge", "What runs here; always 1.");
    let labels = format!(r#"{{version="{}",role="{}"}}"#, status.version, status.role);
    page.sample("build_info", &labels, 1);
    page.duration("uptime_seconds", "Time since the process started.", status.uptime_ms);
    if status.site > 0 {
        let is_member = |view: &ViewStatus| matches!(view.role.as_str(), "primary" | "member");
        let is_serving = status.state == "serving" && status.view.as_ref().is_none_or(is_member);
        let help = "Whether the site takes traffic: 0 while it returns, or while this state \
            process is a member of no view.";
        page.gauge("serving", help, u64::from(is_serving));
    }
    // An engine's zeros would be mistaken for those of the site's state process.
    if matches!(status.role.as_str(), "all" | "state") {
        tier(&mut page, status);
    }
    if let Some(statistics) = crossing {
        crate::admin::metrics::crossing(&mut page, statistics);
    }
    if let Some(left) = status.certificate_ends_in_s {
        let what = "Time until the certificate of `[tls]` or `[sites.tls]` ends; of two, the \
            earlier.";
        page.gauge("certificate_ends_in_seconds", what, left);
    }
    numbers::print(&mut page, status);
    protection::print(&mut page, status.protection.as_ref());
    connections::print(&mut page, status.connections.as_ref());
    ports::print(&mut page, &status.ports);
    next_hops(&mut page, status);
    trunks::print(&mut page, &status.trunks);
    spending::print(&mut page, status.spending.as_ref());
    relays::print(&mut page, &status.relays);
    storage::print(&mut page, status.storage.as_ref());
    directory::print(&mut page, &status.directory);
    applications::print(&mut page, &status.applications);
    if let Some(balancer) = &status.balancer {
        page.gauge("policy_version", "Version of the routing policy.", balancer.policy_version);
        page.family("edge_engine_up", "gauge", "Whether an engine answers and takes traffic.");
        for engine in &balancer.engines {
            let labels = format!(r#"{{site="{}",engine="{}"}}"#, engine.site, engine.address);
            page.sample("edge_engine_up", &labels, u64::from(engine.health == Health::Up));
        }
        health(&mut page, balancer);
        regions::print(&mut page, &balancer.regions);
    }
    if let Some(witness) = &status.witness {
        crate::admin::metrics::witness(&mut page, witness);
    }
    let what = "Responses of 300 and above, own or passed on. One that is sent again counts again.";
    page.family("refusals", "counter", what);
    for (method, by_status) in &status.refusals {
        for (status, count) in by_status {
            let labels = format!(r#"{{method="{method}",status="{status}"}}"#);
            page.sample("refusals_total", &labels, *count);
        }
    }
    page.family("events", "counter", "What happened, by name.");
    for (name, value) in &status.counters {
        page.sample("events_total", &format!(r#"{{name="{name}"}}"#), *value);
    }
    page.0.push_str("# EOF\n");
    page.0
}

/// Next hops that are asked whether they live.
fn next_hops(page: &mut Page, status: &StatusReply) {
    let is_judged = |hop: &&NextHop| {
        !matches!(hop.state, HopState::Unknown | HopState::NotFound | HopState::Unwatched)
    };
    let mut judged = status.next_hops.iter().filter(is_judged).peekable();
    if judged.peek().is_none() {
        return;
    }
    page.family("next_hop_up", "gauge", "Whether a next hop answers and takes calls.");
    for hop in judged {
        let (group, name, address) = (&hop.group, &hop.hop, hop.address.as_deref().unwrap_or(""));
        let labels = format!(r#"{{group="{group}",hop="{name}",address="{address}"}}"#);
        page.sample("next_hop_up", &labels, u64::from(hop.state == HopState::Alive));
    }
}

/// One sample for each state that a site may be in; that which it is in is 1.
fn health(page: &mut Page, balancer: &BalancerStatus) {
    let help = "1 for the state that a site is seen in: `healthy`, `suspected`, `dead` or \
        `recovering`.";
    page.family("site_health", "gauge", help);
    for (site, health) in &balancer.health {
        for (state, name) in [
            (HealthState::Healthy, "healthy"),
            (HealthState::Suspected, "suspected"),
            (HealthState::Dead, "dead"),
            (HealthState::Recovering, "recovering"),
        ] {
            let labels = format!(r#"{{site="{site}",state="{name}"}}"#);
            page.sample("site_health", &labels, u64::from(health.state == state));
        }
    }
    let help = "Whether a site was given up, and its call traffic is dropped until it merges.";
    page.family("site_fenced", "gauge", help);
    for (site, health) in &balancer.health {
        page.sample("site_fenced", &format!(r#"{{site="{site}"}}"#), u64::from(health.fenced));
    }
    let help = "Whether a site answers another site (`peer`), the `balancer` or a `witness`. A \
        silent observer has no sample.";
    page.family("site_answers", "gauge", help);
    for (site, health) in &balancer.health {
        for one in health.observers.iter().filter(|one| !one.silent) {
            let (kind, name) = (&one.kind, &one.name);
            let labels = format!(r#"{{site="{site}",kind="{kind}",observer="{name}"}}"#);
            page.sample("site_answers", &labels, u64::from(one.answers));
        }
    }
    let acts = u64::from(balancer.auto_failover);
    page.gauge("auto_failover", "Whether a site's death is acted upon.", acts);
}

fn witness(page: &mut Page, witness: &WitnessStatus) {
    page.family("probe_answered", "gauge", "Whether a site answered the last probe.");
    for site in witness.sites.iter().filter(|site| site.answers.is_some()) {
        let labels = format!(r#"{{site="{}"}}"#, site.site);
        page.sample("probe_answered", &labels, u64::from(site.answers == Some(true)));
    }
    page.family("probe_seconds", "gauge", "How long the last answer of a site took.");
    for site in &witness.sites {
        let labels = format!(r#"{{site="{}"}}"#, site.site);
        if let Some(took) = site.took_ms {
            page.sample("probe_seconds", &labels, seconds(took));
        }
    }
    page.family("probes", "counter", "Probes that were `answered` or `missed`.");
    for site in &witness.sites {
        let with = |outcome: &str| format!(r#"{{site="{}",outcome="{outcome}"}}"#, site.site);
        page.sample("probes_total", &with("answered"), site.probes - site.missed);
        page.sample("probes_total", &with("missed"), site.missed);
    }
}

fn view(page: &mut Page, view: &ViewStatus) {
    page.gauge("view_number", "Number of the partition's view.", view.number);
    let is_primary = u64::from(view.role == "primary");
    page.gauge("view_primary", "Whether this replica is primary.", is_primary);
    page.gauge("view_members", "Complete members of the view.", view.members);
    page.gauge("view_joining", "Members that are being copied to.", view.joining);
    let away = u64::from(view.store_away);
    page.gauge("coordination_away", "Whether etcd is silent, or takes no write.", away);
    let conflicts = u64::try_from(view.conflicts.len()).unwrap_or(u64::MAX);
    page.gauge("tier_conflicts", "Configurations of state processes that clash.", conflicts);
    let what = "For how long the view has had fewer members than `tier.replicas`.";
    page.duration("redundancy_short_seconds", what, view.short_for_ms);
    let what = "How long it took the last time to have all replicas again.";
    page.duration("redundancy_healed_seconds", what, view.healed_after_ms);
}

/// Counts of a histogram include those of the ranges below.
fn crossing_lag(page: &mut Page, lags: &BTreeMap<u16, CrossingLag>) {
    let help = "Replication lag: from the put at a steady moment until the site has acknowledged \
        it.";
    page.family("crossing_lag_seconds", "histogram", help);
    for (site, lag) in lags {
        let mut calls = 0;
        for range in &lag.ranges {
            calls += range.calls;
            let end =
                range.up_to_ms.map_or_else(|| "+Inf".to_owned(), |ms| format!("{:?}", seconds(ms)));
            let labels = format!(r#"{{site="{site}",le="{end}"}}"#);
            page.sample("crossing_lag_seconds_bucket", &labels, calls);
        }
        let labels = format!(r#"{{site="{site}"}}"#);
        page.sample("crossing_lag_seconds_count", &labels, calls);
        page.sample("crossing_lag_seconds_sum", &labels, seconds(lag.sum_ms));
    }
}

fn database(page: &mut Page, database: &admin_api::DatabaseStatus) {
    page.gauge("database_away", "Whether the database cannot be used.", database.away.into());
    let help = "Calls whose records are in the database. They count as active or dormant too.";
    page.gauge("database_calls", help, database.calls);
    let what = "The memory that calls in the database still need, at most.";
    page.gauge("database_calls_ram_bytes", what, database.ram_bytes);
    let what = "Calls that have rested for long enough and are still in RAM.";
    page.gauge("database_ripe_calls", what, database.ripe);
    page.gauge("database_storing", "Rows that are being written.", database.storing);
    page.gauge("database_fetching", "Rows that are being read.", database.fetching);
    let what = "Calls that wait to be read.";
    page.gauge("database_fetches_waiting", what, database.fetches_waiting);
    let what = "Rows of calls that are gone, yet to be removed.";
    page.gauge("database_removes_waiting", what, database.removes_waiting);
}

/// By site. Only the primary of a partition tells what the partition holds, and only who keeps the
/// site's gate tells of batches that come in: sums over a site's processes are right.
fn crossing(page: &mut Page, statistics: &StatisticsReply) {
    let of = |site: &u16| format!(r#"{{site="{site}"}}"#);
    let with = |site: &u16, outcome: &str| format!(r#"{{site="{site}",outcome="{outcome}"}}"#);
    sent(page, statistics);
    page.family("outbound_queued_calls", "gauge", "Calls and removals that wait for a batch.");
    for (site, out) in &statistics.outbound {
        page.sample("outbound_queued_calls", &of(site), out.queued);
    }
    let what = "Batches that another site has not acknowledged, by site.";
    page.family("outbound_batches_in_flight", "gauge", what);
    for (site, out) in &statistics.outbound {
        page.sample("outbound_batches_in_flight", &of(site), out.in_flight);
    }
    let what = "Batches that were `acknowledged`, or `refused`, which includes lost and late ones.";
    page.family("outbound_batches", "counter", what);
    for (site, out) in &statistics.outbound {
        page.sample("outbound_batches_total", &with(site, "acknowledged"), out.acknowledged);
        page.sample("outbound_batches_total", &with(site, "refused"), out.refused);
    }
    sweeps(page, statistics);
    let help = "Call states and removals received, by home: `stored`, `stale`, `superseded` or \
        `no_room`.";
    page.family("inbound_calls", "counter", help);
    for (site, came) in &statistics.inbound {
        page.sample("inbound_calls_total", &with(site, "stored"), came.stored);
        page.sample("inbound_calls_total", &with(site, "stale"), came.stale);
        page.sample("inbound_calls_total", &with(site, "superseded"), came.superseded);
        page.sample("inbound_calls_total", &with(site, "no_room"), came.no_room);
    }
    let help = "Batches received, by sender: `stored`, `refused` or `set_aside`.";
    page.family("inbound_batches", "counter", help);
    for (site, came) in &statistics.inbound {
        page.sample("inbound_batches_total", &with(site, "stored"), came.batches);
        page.sample("inbound_batches_total", &with(site, "refused"), came.batches_refused);
        page.sample("inbound_batches_total", &with(site, "set_aside"), came.batches_set_aside);
    }
    page.family("inbound_batches_waiting", "gauge", "Batches on this site's queue, by sender.");
    for (site, came) in &statistics.inbound {
        page.sample("inbound_batches_waiting", &of(site), came.batches_waiting);
    }
}

fn sent(page: &mut Page, statistics: &StatisticsReply) {
    type Count = fn(&Outbound) -> u64;
    let families: [(&str, &str, Count); 4] = [
        ("batches_out", "Batches sent, by receiving site.", |out| out.batches),
        ("calls_out", "Call states sent, by receiving site.", |out| out.calls),
        ("bytes_out", "Bytes sent, compressed, by receiving site.", |out| out.bytes),
        ("raw_bytes_out", "Bytes sent, before compression.", |out| out.raw_bytes),
    ];
    for (name, what, count) in families {
        page.family(name, "counter", what);
        for (site, out) in &statistics.outbound {
            page.sample(&format!("{name}_total"), &format!(r#"{{site="{site}"}}"#), count(out));
        }
    }
}

fn sweeps(page: &mut Page, statistics: &StatisticsReply) {
    let help = "Finished sweeps of the copies at a site, one for each partition.";
    page.family("sweeps", "counter", help);
    for (site, out) in &statistics.outbound {
        page.sample("sweeps_total", &format!(r#"{{site="{site}"}}"#), out.sweeps);
    }
    let what = "Calls that a sweep `found` older or missing at a site, and those `repaired` since.";
    page.family("sweep_calls", "counter", what);
    for (site, out) in &statistics.outbound {
        for (outcome, calls) in [("found", out.sweep_found), ("repaired", out.sweep_repaired)] {
            let labels = format!(r#"{{site="{site}",outcome="{outcome}"}}"#);
            page.sample("sweep_calls_total", &labels, calls);
        }
    }
}

fn steered(page: &mut Page, status: &StatusReply) {
    page.family("calls_moved_here", "gauge", "Calls that live here and will go home to a site.");
    for (site, calls) in &status.calls_moved_here {
        page.sample("calls_moved_here", &format!(r#"{{site="{site}"}}"#), *calls);
    }
    let evacuates = u64::from(status.evacuating_to.is_some());
    page.gauge("evacuating", "Whether an evacuation goes on; from the gatekeeper.", evacuates);
    let is_stopped = matches!(status.return_state.as_str(), "paused" | "aborted");
    let what = "Whether the return of calls is paused or aborted; from the gatekeeper.";
    page.gauge("return_stopped", what, u64::from(is_stopped));
}

fn at_risk(page: &mut Page, status: &StatusReply) {
    let what = "Answered calls whose newest state a site has not acknowledged.";
    page.family("calls_at_risk", "gauge", what);
    for (site, risk) in &status.at_risk {
        page.sample("calls_at_risk", &format!(r#"{{site="{site}"}}"#), risk.calls);
    }
    let help = "Calls that no other site could resume, because nobody talks yet.";
    page.family("calls_in_set_up", "gauge", help);
    for (site, risk) in &status.at_risk {
        page.sample("calls_in_set_up", &format!(r#"{{site="{site}"}}"#), risk.in_set_up);
    }
    let help = "Calls at risk that wait to be replicated or fetched, because a site began anew or \
        is a new backup site.";
    page.family("calls_to_refill", "gauge", help);
    for (site, risk) in &status.at_risk {
        page.sample("calls_to_refill", &format!(r#"{{site="{site}"}}"#), risk.to_refill);
    }
    let help = "For how long the oldest call has been at risk, without the time that it rang.";
    page.family("at_risk_oldest_seconds", "gauge", help);
    for (site, risk) in &status.at_risk {
        let labels = format!(r#"{{site="{site}"}}"#);
        page.sample("at_risk_oldest_seconds", &labels, seconds(risk.oldest_ms));
    }
}

fn tier(page: &mut Page, status: &StatusReply) {
    page.gauge("starts", "Starts of this site, counted on its disk.", status.start);
    subscriptions::print(page, &status.subscriptions);
    let help = "Records whose home is here: calls, registrations, and those that ended up to 32 s \
        ago. Probes, subscriptions and resources do not count.";
    page.gauge("calls_active", help, status.calls_active);
    let help = "Calls kept here for another site, without subscriptions and resources.";
    page.family("calls_dormant", "gauge", help);
    for (site, calls) in &status.calls_dormant {
        page.sample("calls_dormant", &format!(r#"{{home="{site}"}}"#), *calls);
    }
    at_risk(page, status);
    page.family(
        "replication_stopped",
        "gauge",
        "Whether an operator stopped the sending, by site.",
    );
    for (site, risk) in &status.at_risk {
        let labels = format!(r#"{{site="{site}"}}"#);
        page.sample("replication_stopped", &labels, u64::from(risk.stopped));
    }
    crossing_lag(page, &status.crossing_lag);
    steered(page, status);
    page.family("peer_alive", "gauge", "Whether another site answers.");
    for (site, peer) in &status.peers {
        page.sample("peer_alive", &format!(r#"{{site="{site}"}}"#), u64::from(peer.alive));
    }
    if let Some(view) = &status.view {
        crate::admin::metrics::view(page, view);
    }
    if let Some(queue) = &status.queue {
        let help = "Whether the server or the file of other sites' batches cannot be used.";
        page.gauge("queue_away", help, u64::from(queue.away));
        let help = "How often the queue's file was damaged, or replaced because its disk failed.";
        page.counter("queue_damaged", help, queue.damaged);
        let help = "Batches that are known to be lost with a damaged file.";
        page.counter("queue_lost_batches", help, queue.lost_batches);
    }
    if let Some(database) = &status.database {
        crate::admin::metrics::database(page, database);
    }
    records(page, status);
}

fn records(page: &mut Page, status: &StatusReply) {
    page.gauge("held_bytes", "Bytes of all records.", status.held_bytes);
    let help = "Batches of other sites that wait here or are being applied.";
    page.gauge("inbox_batches", help, status.inbox_batches);
    page.gauge("inbox_bytes", "Bytes of the batches in the inbox.", status.inbox_bytes);
    page.gauge("engines_alive", "Engines linked to the state tier.", status.engines_alive);
    let help = "Steps whose CDRs or events the backup site has yet to acknowledge.";
    page.gauge("cdrs_to_copy", help, status.cdrs_to_copy);
    page.gauge("quarantined_calls", "Calls kept in quarantine.", status.quarantined);
    let help = "Calls put into quarantine: `panicked`, `undecodable`, `broken` or `unreadable`. \
        Each member of a view counts them.";
    page.family("quarantine", "counter", help);
    for (cause, calls) in &status.quarantined_by_cause {
        page.sample("quarantine_total", &format!(r#"{{cause="{cause}"}}"#), *calls);
    }
    page.family("hints", "counter", "Decisions about whether a call is replicated.");
    for (reason, count) in &status.hints {
        page.sample("hints_total", &format!(r#"{{reason="{reason}"}}"#), *count);
    }
    page.gauge("refill_pending", "Own calls to fetch from another site.", status.refill_pending);
    page.gauge("unsaved", "Changes of lasting records that wait for the disk.", status.unsaved);
    let crossing = &status.crossing;
    page.counter("batches_in", "Batches received from other sites.", crossing.batches_in);
    page.counter("calls_in", "Call states of other sites stored.", crossing.calls_in);
    let help = "Calls of other sites that woke here, and own calls that came back.";
    page.counter("activated", help, status.activated);
    page.counter("handed_back", "Calls given back to their homes.", status.handed_back);
    page.counter("evacuated", "Calls given away by `rehome evacuate`.", status.evacuated);
    let help = "Calls handed to another engine because their effects may not have been sent.";
    page.counter("resumes", help, status.resumes);
    page.counter("timers_handed", "Due timers handed to engines.", status.timers_handed);
}

#[cfg(test)]
mod tests;
