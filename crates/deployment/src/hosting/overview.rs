//! How each hosted application does at all hosts, for commands and alarms.

use std::collections::BTreeMap;

use admin_api::{Finding, Level};
use node_stores::directory::Store;

use super::releases::{self, AtHost, Running, Stored};
use crate::entries::Kind as _;
use crate::layout::Layout;
use crate::{Outcome, now_s};

const CONDITION: &str = "HostedApplicationFails";
/// A version that a host has rolled back is a warning for this long, or until the next one.
const WARN_FOR_S: u64 = 86_400;

pub(crate) struct Overview {
    pub(crate) name: String,
    /// The newest first.
    pub(crate) releases: Vec<Stored>,
    /// Each host that runs calls, as it last reported; `None` if it allows no applications.
    pub(crate) hosts: BTreeMap<String, Option<Running>>,
}

impl Overview {
    pub(crate) fn of(store: &Store, layout: &Layout, name: &str) -> Outcome<Self> {
        let mut hosts = BTreeMap::new();
        for host in layout.hosts().filter(|host| host.works_on_calls()) {
            let mut at_host = AtHost::get(store, &host.name)?.unwrap_or_default();
            let running = at_host.applications.remove(name).unwrap_or_default();
            hosts.insert(host.name.clone(), at_host.is_allowed.then_some(running));
        }
        Ok(Self { name: name.into(), releases: releases::of(store, name)?, hosts })
    }

    pub(crate) fn all(store: &Store, layout: &Layout) -> Outcome<Vec<Self>> {
        layout.hosted.iter().map(|name| Self::of(store, layout, name)).collect()
    }

    pub(crate) fn wanted(&self) -> Option<&Stored> {
        self.releases.iter().find(|stored| !stored.is_rejected())
    }

    /// The worst that is amiss.
    pub(crate) fn finding(&self) -> Option<Finding> {
        let finding = |level, what: &str, detail: String| Finding {
            condition: CONDITION.into(),
            level,
            title: format!("The application {} {what}", self.name),
            detail,
            ..Finding::default()
        };
        if self.wanted().is_none() {
            let detail = "`rehome deploy` gives it one.".into();
            return Some(finding(Level::Alarm, "has no version that runs", detail));
        }
        for (host, running) in &self.hosts {
            if let Some(Running { problem: Some(problem), .. }) = running {
                return Some(finding(Level::Alarm, "fails", format!("At {host}, {problem}.")));
            }
        }
        let detail = "Run `rehome hosting allow` at a host of each site.".into();
        match self.hosts.values().flatten().count() {
            0 => return Some(finding(Level::Alarm, "runs at no host", detail)),
            1 => return Some(finding(Level::Warning, "runs at only one host", detail)),
            _ => {}
        }
        let newest = self.releases.first()?;
        let is_news = newest.mark.host.is_some() && now_s() < newest.mark.at_s + WARN_FOR_S;
        (newest.is_rejected() && is_news).then(|| {
            let detail = format!("Version {} was {}.", newest.release.number, rejection(newest));
            finding(Level::Warning, "was rolled back", detail)
        })
    }
}

/// Who has rolled a release back, and why.
pub(crate) fn rejection(stored: &Stored) -> String {
    match &stored.mark.host {
        Some(host) => format!("rolled back, because at {host} {}", stored.mark.why),
        None => "rolled back by the operator".into(),
    }
}
