//! The applications of a process, with what each of its parts has counted of them.

use admin_api::{Application, ApplicationState};

use crate::config::applications::Entry;
use crate::site::Site;

/// Those that are configured, in their order, and then those that only calls have named.
pub(crate) fn of(site: &Site) -> Vec<Application> {
    let mut all: Vec<Application> = site.config.installed.0.iter().map(configured).collect();
    let notices = site.notices.by_name();
    for (name, noticed) in notices {
        if all.iter().all(|known| known.name != *name) {
            let (kind, state) = match noticed.is_missing() {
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
    }
    all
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
