//! Fills the tables of the MIB from the status, the statistics, the metrics and the alarms.

use std::collections::BTreeSet;

use admin_api::{StatisticsReply, StatusReply};
use agentx::encodings::{ID, Value, VarBind};
use serde_json::json;
use siphasher::sip::SipHasher13;

use super::alarms::{Alarm, Alarms, Notice};
use super::mib::{self, Mib, Notification, Objects};

/// Samples of the metrics that get a row.
const SAMPLES_MAX: usize = 4_096;
/// A key is a part of its object's number, which has at most 128 parts.
const KEY_BYTES_MAX: usize = 64;

/// What the process has answered.
pub(super) struct Told {
    pub(super) status: Option<StatusReply>,
    pub(super) statistics: Option<StatisticsReply>,
    pub(super) metrics: Option<String>,
}

pub(super) fn all(mib: &Mib, told: &Told, alarms: &Alarms) -> Objects {
    let mut objects = Objects::new();
    let (status, statistics) = (told.status.as_ref(), told.statistics.as_ref());
    let left_out = metrics(mib, told.metrics.as_deref().unwrap_or_default(), &mut objects);
    let process = json!({
        "role": status.map(|it| &it.role),
        "version": status.map(|it| &it.version),
        "site": status.map(|it| it.site),
        "up_seconds": status.map(|it| it.uptime_ms / 1_000),
        "level": alarms.raised().map(|it| it.finding.level).max().unwrap_or_default(),
        "alarms": alarms.raised().count(),
        "backup_to": statistics.and_then(|it| it.backup_to).unwrap_or(0),
        "is_primary": statistics.is_some_and(|it| !it.counted.is_empty()),
        "keeps_gate": statistics.is_some_and(|it| it.gate_counted),
        "left_out": left_out + alarms.left_out,
        "notifications_dropped": alarms.dropped,
    });
    objects.extend(mib.row(&mib::PROCESS, &[], &process));
    for site in &alarms.sites {
        let mut fields = json!(site.numbers);
        fields["state"] = site.state.as_str().into();
        objects.extend(mib.row(&mib::SITE, &[site.site.into()], &fields));
    }
    objects.extend(alarms.raised().flat_map(|one| alarm(mib, one)));
    for (site, out) in statistics.iter().flat_map(|it| &it.outbound) {
        objects.extend(mib.row(&mib::OUTBOUND, &[(*site).into()], &json!(out)));
    }
    for (site, came) in statistics.iter().flat_map(|it| &it.inbound) {
        objects.extend(mib.row(&mib::INBOUND, &[(*site).into()], &json!(came)));
    }
    objects
}

fn alarm(mib: &Mib, alarm: &Alarm) -> Vec<(ID, Value)> {
    let mut fields = json!(alarm.finding);
    fields["process"] = mib.process.as_str().into();
    mib.row(&mib::ALARM, &[alarm.number], &fields)
}

pub(super) fn notification(mib: &Mib, notice: &Notice) -> Vec<VarBind> {
    let (which, row) = match notice {
        Notice::Started => {
            let fields = json!({ "version": env!("CARGO_PKG_VERSION") });
            (Notification::Started, mib.row(&mib::PROCESS, &[], &fields))
        }
        Notice::Raised(one) => (Notification::AlarmRaised, alarm(mib, one)),
        Notice::Cleared(one) => (Notification::AlarmCleared, alarm(mib, one)),
    };
    mib.notification(which, row)
}

/// Gives each sample of a page of metrics a row. Returns how many got none.
fn metrics(mib: &Mib, page: &str, objects: &mut Objects) -> usize {
    let (mut table, mut keys, mut left_out) = (&mib::GAUGE, BTreeSet::new(), 0);
    for line in page.lines() {
        if line.starts_with("# TYPE ") {
            // All samples of a histogram only ever rise.
            table = if line.ends_with(" gauge") { &mib::GAUGE } else { &mib::COUNTER };
        }
        let sample = line.rsplit_once(' ').filter(|_| !line.starts_with('#'));
        let Some((name, text)) = sample else { continue };
        let key = key(name);
        let index: Vec<u32> = key.bytes().map(u32::from).collect();
        if keys.len() == SAMPLES_MAX || !keys.insert(key) {
            left_out += 1;
            continue;
        }
        // The cast drops the fraction, and makes 0 of what is negative.
        let value = text.parse::<u64>().ok().or(text.parse::<f64>().ok().map(|it| it as u64));
        let fields = json!({ "name": name, "value": value, "text": text });
        objects.extend(mib.row(table, &index, &fields));
    }
    left_out
}

/// `rehome_site_health{site="1",state="dead"}` has the key `site_health.1.dead`. A long key ends
/// with a hash of the whole.
fn key(sample: &str) -> String {
    let sample = sample.strip_prefix("rehome_").unwrap_or(sample);
    let (name, labels) = sample.split_once('{').unwrap_or((sample, ""));
    let parts: Vec<&str> = [name].into_iter().chain(labels.split('"').skip(1).step_by(2)).collect();
    let key = parts.join(".").replace(|it: char| !it.is_ascii_graphic() || it == '\'', "_");
    if key.len() <= KEY_BYTES_MAX {
        return key;
    }
    let hash = format!("~{:08x}", SipHasher13::new().hash(sample.as_bytes()) as u32);
    key[..KEY_BYTES_MAX - hash.len()].to_owned() + &hash
}

#[cfg(test)]
mod tests;
