//! The conditions that show only over time: counters that rise, and shares that stay high.

use std::collections::{BTreeMap, VecDeque};

use admin_api::{Finding, Grade, Level, StatusReply};

use super::hosts::LOSS_PERCENT;
use super::{Condition as C, Found};

/// Each condition looks back so far, and so ends that long after its cause.
const WINDOW_MS: u64 = 300_000;
const LATELY: &str = "in the last 5 minutes";
/// An operator who has mended a fault is told when its counter has stood still for so long.
const CALM_S: u64 = 20;
/// Shares of fewer calls say nothing.
const CALLS_MIN: u64 = 20;
const SET_UP_MS: u64 = 5_000;
const LAPSES_MAX: u64 = 3;
/// People misdial now and then, but a thief tries one barred destination after the other.
const BARRED_MAX: u64 = 20;
/// A line that has failed is in doubt for 30 s afterwards, which is no fault.
const DOUBT_MS: u64 = 45_000;
const INBOX_BATCHES_MAX: u64 = 100;

/// Counters that must not rise, with the title and the remedy.
const RISES: &[(C, Level, &[&str], &str, &str)] = &[
    (
        C::Overload,
        Level::Alarm,
        &["engine_refused_overload"],
        "refuses new calls for lack of room",
        "See limits.md.",
    ),
    (
        C::Defect,
        Level::Warning,
        &["engine_panics", "engine_undecodable", "gate_batches_poison", "engine_batches_poison"],
        "has met a defect",
        "See poison.md.",
    ),
    (
        C::PasswordsGuessed,
        Level::Warning,
        &["guesser_waits"],
        "gets many wrong passwords",
        "The log names the sources, which have to wait. See toll-fraud.md.",
    ),
    (
        C::NeedsNewer,
        Level::Alarm,
        &["engine_needs_newer"],
        "gets calls that only a newer version can read",
        "Upgrade the engines.",
    ),
    (
        C::AccountingFails,
        Level::Alarm,
        &["accounting_failures", "accounting_dropped"],
        "cannot write CDRs",
        "Look at its disk.",
    ),
    (
        C::EventsNotStored,
        Level::Alarm,
        &["feed_failures", "feed_dropped"],
        "cannot store the events of calls",
        "Look at its disk, and at its log.",
    ),
    (
        C::RecordsNotSaved,
        Level::Warning,
        &["replica_disk_failed", "replica_disk_dropped"],
        "cannot save its lasting records",
        "Look at its disk.",
    ),
    (
        C::CdrsNotCopied,
        Level::Warning,
        &["replica_cdrs_dropped", "engine_cdr_copies_ignored"],
        "has given up copies of CDRs",
        "Save the CDR files of the site that made them.",
    ),
    (
        C::RegistrationsNotKept,
        Level::Warning,
        &["keep_file_failed"],
        "cannot write its file of registrations",
        "Look at its disk.",
    ),
    (
        C::ServiceUnknown,
        Level::Warning,
        &["ports_unknown"],
        "lacks a service that calls ask",
        "Add its section to the configuration.",
    ),
    (
        C::CaptureLoses,
        Level::Warning,
        &["capture_dropped", "capture_failed"],
        "does not get all SIP messages to its collector",
        "Calls are not affected.",
    ),
    (
        C::QueueDamaged,
        Level::Warning,
        &["queue_damaged"],
        "has found its queue damaged",
        "`rehome status` says what that cost.",
    ),
    (
        C::RecordingsLost,
        Level::Alarm,
        &["storage_full", "storage_failed"],
        "cannot store recordings",
        "Look at its disk, and at the bound in [storage].",
    ),
];

/// What is kept of a status. The default is that of a process at its start.
#[derive(Default)]
struct Sample {
    uptime_ms: u64,
    counters: BTreeMap<&'static str, u64>,
    errors_by_application: BTreeMap<String, u64>,
    refusals_by_trunk: BTreeMap<String, u64>,
    calls: u64,
    failed: u64,
    set_ups: u64,
    slow: u64,
    lapses: u64,
    barred: u64,
    last_lapse: Option<String>,
    cpu_ms: u64,
    inbox: u64,
    unsaved: u64,
    saved: u64,
    /// The hosts whose edge is avoided, although their line loses no packets.
    doubted: Vec<String>,
}

fn doubted(status: &StatusReply) -> Vec<String> {
    // The first two rows are those of the edges.
    let edges = status.balancer.iter().flat_map(|it| &it.fitness).take(2);
    let doubted =
        edges.filter(|it| it.line == Grade::Suspect && it.line_loss_percent < LOSS_PERCENT);
    doubted.map(|host| host.name.clone()).collect()
}

impl Sample {
    fn of(status: &StatusReply) -> Self {
        let counter = |name: &str| match name {
            "queue_damaged" => status.queue.as_ref().map(|it| it.damaged),
            "storage_full" => status.storage.as_ref().map(|it| it.full),
            "storage_failed" => status.storage.as_ref().map(|it| it.failed),
            _ => status.counters.get(name).copied(),
        };
        let names = RISES.iter().flat_map(|rise| rise.2);
        let answers = status.answers.iter().flat_map(|it| &it.by_status);
        let set_ups = status.answers.iter().flat_map(|it| &it.set_up);
        let slow = set_ups.clone().filter(|it| it.up_to_ms.is_none_or(|ms| ms > SET_UP_MS));
        let errors =
            status.applications.iter().map(|it| (it.name.clone(), it.errors.values().sum()));
        let link = status.protection.as_ref().and_then(|it| it.link.as_ref());
        Self {
            uptime_ms: status.uptime_ms,
            counters: names.filter_map(|name| Some((*name, counter(name)?))).collect(),
            errors_by_application: errors.collect(),
            refusals_by_trunk: status
                .trunks
                .iter()
                .map(|it| (it.name.clone(), it.logins_refused))
                .collect(),
            calls: answers.clone().map(|(_, calls)| calls).sum(),
            failed: answers.filter(|it| matches!(it.0, 408 | 500..600)).map(|it| it.1).sum(),
            set_ups: set_ups.map(|range| range.calls).sum(),
            slow: slow.map(|range| range.calls).sum(),
            lapses: link.map_or(0, |link| link.lapses),
            barred: counter("admission_barred").unwrap_or(0),
            last_lapse: link.and_then(|link| link.last_lapse.clone()),
            cpu_ms: counter("busiest_thread_ms")
                .or(status.process.map(|it| (it.cpu_seconds * 1e3) as u64))
                .unwrap_or(0),
            inbox: status.inbox_batches,
            doubted: doubted(status),
            unsaved: status.unsaved,
            saved: counter("replica_disk_saved").unwrap_or(0),
        }
    }
}

/// The samples of the window, after the last one before it.
pub(super) struct Trends(VecDeque<Sample>);

impl Default for Trends {
    fn default() -> Self {
        Self([Sample::default()].into())
    }
}

fn rise<K: Ord>(then: &BTreeMap<K, u64>, now: &BTreeMap<K, u64>, key: &K) -> u64 {
    now.get(key).map_or(0, |now| now.saturating_sub(then.get(key).copied().unwrap_or(0)))
}

impl Trends {
    pub(super) fn note(&mut self, status: &StatusReply) {
        self.0.push_back(Sample::of(status));
        while self.0.get(1).is_some_and(|next| next.uptime_ms + WINDOW_MS <= status.uptime_ms) {
            self.0.pop_front();
        }
    }

    /// Finds the hosts that starve, and the lines that miss a trunk or all SIP, or are in doubt for
    /// longer than a probation.
    pub(super) fn look_at_lines(&self, found: &mut Found, status: &StatusReply) {
        for host in status.balancer.iter().flat_map(|balancer| &balancer.fitness) {
            let mut warn = |condition: C, what: &str, detail: String| {
                found.add(Finding {
                    condition: condition.name().into(),
                    level: Level::Warning,
                    site: 0,
                    title: format!("Host {} {what}", host.name),
                    detail,
                    host: Some(host.name.clone()),
                });
            };
            if host.starves {
                let detail = "It stands still again and again: check its load and steal time.";
                warn(C::SiteUnfit, "lacks CPU time", detail.into());
            }
            if !host.cut_trunks.is_empty() {
                let trunks = host.cut_trunks.join(", ");
                let detail = format!("Only the other host gets answers from {trunks}.");
                warn(C::LineInDoubt, "does not reach a trunk", detail);
            }
            if !host.unprobed_trunks.is_empty() {
                let trunks = host.unprobed_trunks.join(", ");
                let detail = format!(
                    "Have {trunks} answer OPTIONS from this host's own address. It is asked again \
                     every ten minutes."
                );
                warn(C::ProbeNeverWorked, "cannot probe a carrier", detail);
            }
        }
        for name in doubted(status) {
            let since = self.0.iter().rev().take_while(|it| it.doubted.contains(&name)).last();
            let mut hosts = status.balancer.iter().flat_map(|balancer| &balancer.fitness);
            let misses_sip = hosts.any(|host| host.name == name && host.misses_sip);
            let detail = if misses_sip {
                "No SIP arrives there: check its firewall and routes. It is used again when its \
                 phones have answered for 30 s; a moving address is tried after ten minutes."
            } else {
                "The edges miss each other at their public addresses."
            };
            if misses_sip
                || since.is_some_and(|since| since.uptime_ms + DOUBT_MS <= status.uptime_ms)
            {
                found.add(Finding {
                    condition: C::LineInDoubt.name().into(),
                    level: Level::Warning,
                    site: 0,
                    title: format!("Host {name} may not be reachable from outside"),
                    detail: detail.into(),
                    host: Some(name),
                });
            }
        }
    }

    /// The words for a counter that has stopped rising.
    fn calm_of(&self, name: &'static str, now: &Sample) -> String {
        let unchanged = self.0.iter().find(|it| rise(&it.counters, &now.counters, &name) == 0);
        let calm_s = unchanged.map_or(0, |it| now.uptime_ms.saturating_sub(it.uptime_ms) / 1_000);
        if calm_s < CALM_S { String::new() } else { format!(", but not in the last {calm_s} s") }
    }

    fn look_at_bars(&self, found: &mut Found, now: &Sample) {
        let barred = now.barred.saturating_sub(self.0[0].barred);
        if barred > BARRED_MAX {
            let detail = format!("{barred} calls {LATELY}. `rehome calls` shows who has dialled.");
            found.warn(C::CallsBarred, "refuses many calls to barred numbers", detail);
        }
    }

    pub(super) fn look(&self, found: &mut Found, status: &StatusReply) {
        let (then, now) = (&self.0[0], &Sample::of(status));
        for (condition, level, names, what, remedy) in RISES {
            let mut rises = names.iter().map(|it| (it, rise(&then.counters, &now.counters, it)));
            if let Some((name, by)) = rises.find(|(_, by)| *by > 0) {
                let calm = self.calm_of(name, now);
                let detail = format!("`{name}` rose by {by} {LATELY}{calm}. {remedy}");
                found.say(*condition, *level, what, detail);
            }
        }
        for name in now.errors_by_application.keys() {
            let errors = rise(&then.errors_by_application, &now.errors_by_application, name);
            if errors > 0 {
                let detail = format!("{errors} {LATELY}. `rehome applications` shows the last.");
                found.warn(
                    C::ApplicationFails,
                    &format!("has errors of the application {name}"),
                    detail,
                );
            }
        }
        for name in now.refusals_by_trunk.keys() {
            let refused = rise(&then.refusals_by_trunk, &now.refusals_by_trunk, name);
            if refused > 0 {
                let detail = format!("Refusals {LATELY}: {refused}. Check its login and password.");
                found.alarm(C::TrunkRefuses, &format!("cannot log in at trunk {name}"), detail);
            }
        }
        let more = |of: fn(&Sample) -> u64| of(now).saturating_sub(of(then));
        let (calls, failed) = (more(|it| it.calls), more(|it| it.failed));
        if calls >= CALLS_MIN && failed * 20 > calls {
            let detail = format!("{failed} of {calls} got 408 or 5xx {LATELY}.");
            found.alarm(C::CallsFail, "has calls that fail", detail);
        }
        let (calls, slow) = (more(|it| it.set_ups), more(|it| it.slow));
        if calls >= CALLS_MIN && slow * 2 > calls {
            let detail = format!("{slow} of {calls} waited over 5 s for a response {LATELY}.");
            found.warn(C::SetUpSlow, "sets calls up slowly", detail);
        }
        self.look_at_bars(found, now);
        let lapses = more(|it| it.lapses);
        if lapses > LAPSES_MAX {
            let last = now.last_lapse.as_ref().map(|why| format!(" The last time: {why}."));
            let detail = format!(
                "{lapses} times {LATELY}.{} Look for restarts and pauses of the backup site, a cut \
                 or slow link, and a slow disk there.",
                last.unwrap_or_default()
            );
            found.warn(C::ProtectionLapses, "loses its protection again and again", detail);
        }
        let passed_ms = more(|it| it.uptime_ms);
        if passed_ms >= WINDOW_MS && more(|it| it.cpu_ms) * 5 > passed_ms * 4 {
            found.warn(
                C::ProcessBusy,
                "uses most of a core",
                "Raise `limits.threads`, or add engines or partitions.",
            );
        }
        if then.inbox > INBOX_BATCHES_MAX && now.inbox > then.inbox {
            let detail = format!("{} batches wait. Its engines are busy, or lack room.", now.inbox);
            found.warn(C::InboxGrows, "does not keep up with the calls of other sites", detail);
        }
        if then.unsaved > 0 && now.unsaved > 0 && more(|it| it.saved) == 0 {
            let detail = format!("Its disk has taken nothing {LATELY}.");
            found.warn(C::RecordsNotSaved, "cannot save its lasting records", detail);
        }
    }
}
