//! The table of `rehome resources`, and the line about subscriptions in a status.

use admin_api::{ResourceLine, SubscriptionStatus};
use serde::Serialize;

use super::{Lines, joined, span};

/// What the processes of a site have said together.
#[derive(Default, Serialize)]
pub(crate) struct Resources {
    pub(crate) resources: Vec<ResourceLine>,
    pub(crate) site: u16,
    pub(crate) now_ms: u64,
    pub(crate) left_out: usize,
    pub(crate) partitions_missing: u64,
    /// One resource was asked for.
    #[serde(skip)]
    pub(crate) is_named: bool,
}

pub(crate) fn table(all: &Resources) -> String {
    let head = ["resource", "changed", "watchers", "dormant", "told"].map(String::from);
    let rows = all.resources.iter().map(|line| row(line, all.now_ms));
    let mut text = match all.resources.is_empty() {
        true if all.is_named => "this resource has no state and no watcher here; \
                                 `rehome resources` lists all\n"
            .to_owned(),
        true => "no resource has a state or a watcher here\n".to_owned(),
        false => super::registered::columns(&[head].into_iter().chain(rows).collect::<Vec<_>>()),
    };
    if all.left_out > 0 {
        text += &format!("{} more; name one, or raise --limit\n", all.left_out);
    }
    if all.partitions_missing > 0 {
        text += &format!(
            "partitions that were not asked: {}; give --admin a state process of each\n",
            all.partitions_missing
        );
    }
    text
}

fn row(line: &ResourceLine, now_ms: u64) -> [String; 5] {
    let ago = |at| format!("{} ago", span(now_ms.saturating_sub(at)));
    [
        // A phone's text could steer a terminal.
        line.name.replace(super::steers, " "),
        line.changed_ms.map_or("never".into(), ago),
        line.watchers.to_string(),
        line.dormant.to_string(),
        match (line.told + line.dormant_told, line.watchers + line.dormant) {
            (_, 0) => "-".into(),
            (told, total) if told == total => "all".into(),
            (told, total) => format!("{told} ({} %)", told * 100 / total),
        },
    ]
}

pub(super) fn add(lines: &mut Lines, status: &SubscriptionStatus) {
    if *status != SubscriptionStatus::default() {
        let dormant = status.dormant.iter().map(|(site, n)| format!("{n} dormant of site {site}"));
        let active = [format!("{} active", status.active)];
        lines.add("subscriptions", joined(active.into_iter().chain(dormant)));
        lines
            .add("resources", format!("{}, pushes under way: {}", status.resources, status.pushes));
    }
}
