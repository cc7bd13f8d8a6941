//! The applications of a process, with what each of its parts has counted of them.

use std::collections::BTreeSet;
use std::time::Duration;

use admin_api::{Application, ApplicationState, Callbacks};
use node_config::sections::applications::Entry;

use crate::roles::site::callbacks::Figures;
use crate::roles::site::notices::Noticed;
use crate::roles::site::{EngineShell, Site};

/// Those that are configured, in their order, and then those that only calls have named.
pub(super) fn of(site: &Site, shell: &EngineShell) -> Vec<Application> {
    let mut all: Vec<Application> = site.config.installed.0.iter().map(configured).collect();
    let notices = site.notices.by_name();
    let figures = shell.callbacks.figures();
    for name in notices.keys().chain(figures.keys()) {
        if all.iter().all(|known| known.name != *name) {
            let (kind, state) = match notices.get(name).is_some_and(Noticed::is_missing) {
                true => (String::new(), ApplicationState::Missing),
                false => ("built_in".into(), ApplicationState::Active),
            };
            all.push(Application { name: name.clone(), kind, state, ..Application::default() });
        }
    }
    for application in &mut all {
        application.told = site.way_in.answers(&application.name);
        if let Some(noticed) = notices.get(&application.name) {
            application.calls = noticed.calls;
            application.errors = noticed.errors();
            application.last_error.clone_from(&noticed.last_error);
        }
        if let Some(figures) = figures.get(&application.name) {
            let Figures { count, total, slowest, slow, stuck, abandoned } = *figures;
            application.slowest_us = us(slowest);
            application.callbacks =
                Callbacks { count, total_us: us(total), slow, stuck, abandoned };
        }
        if let Some(server) = shell.responders.services.server(&application.name) {
            let versions: BTreeSet<_> = server.addresses.into_iter().map(|at| at.version).collect();
            application.versions = versions.into_iter().filter(|one| !one.is_empty()).collect();
            application.slowest_us = us(Duration::from_millis(server.slowest_ms));
        }
    }
    all
}

/// Rounded up, because 0 means that nothing was timed.
fn us(time: Duration) -> u64 {
    u64::try_from(time.as_nanos().div_ceil(1_000)).unwrap_or(u64::MAX)
}

fn configured(entry: &Entry) -> Application {
    let version = entry.kind.deployed().map(|deployed| deployed.version.clone());
    Application {
        name: entry.name.clone(),
        kind: entry.kind.as_str().into(),
        state: if entry.is_retired { ApplicationState::Retired } else { ApplicationState::Active },
        versions: version.into_iter().filter(|version| !version.is_empty()).collect(),
        ..Application::default()
    }
}
