//! Applications behind HTTP come, change and go in a running process, and so does their order.
//!
//! An application in the program keeps its section until a restart, because its author may rely on
//! there being one instance of it.

use std::collections::BTreeMap;

use crate::Resolved;
use crate::sections::applications::{Entry, Kind};

fn in_program(config: &Resolved) -> impl Iterator<Item = &Entry> {
    config.installed.0.iter().filter(|entry| !matches!(entry.kind, Kind::Http(..)))
}

/// What applications rely on, and a process sets up only at its start.
#[derive(PartialEq, Eq)]
struct Prerequisites<'a> {
    /// Whether each application of the program is retired.
    retired: BTreeMap<&'a String, bool>,
    servlets: Option<&'a Vec<String>>,
    services: Vec<&'a String>,
    has_registrar: bool,
    has_storage: bool,
    has_relays: bool,
    awaits_backup: bool,
}

impl<'a> Prerequisites<'a> {
    fn of(config: &'a Resolved) -> Self {
        Self {
            retired: in_program(config).map(|entry| (&entry.name, entry.is_retired)).collect(),
            servlets: config.applications.servlets.as_ref(),
            services: config.service.keys().collect(),
            has_registrar: config.registrar.is_some(),
            has_storage: config.storage.is_some(),
            has_relays: config.media.is_some(),
            awaits_backup: crate::cores::protection(config) != call::Protection::default(),
        }
    }
}

/// Whether the running process has all that the applications of `new` may need.
pub(super) fn can_change(running: &Resolved, new: &Resolved) -> bool {
    !running.role.has_engine() || Prerequisites::of(running) == Prerequisites::of(new)
}

/// Whether a change of `[application.NAME]` counts without a restart.
pub(super) fn is_live(running: &Resolved, new: &Resolved, name: &str) -> bool {
    can_change(running, new) && in_program(running).all(|entry| entry.name != name)
}

/// Gives `next` the applications of `new`, but keeps those of the program as they run.
pub(super) fn take(next: &mut Resolved, running: &Resolved, new: &Resolved) {
    if !can_change(running, new) {
        return;
    }
    next.application.clone_from(&new.application);
    next.applications.clone_from(&new.applications);
    next.application_names.clone_from(&new.application_names);
    next.installed.clone_from(&new.installed);
    for entry in &mut next.installed.0 {
        if let Some(kept) = in_program(running).find(|it| it.name == entry.name) {
            entry.clone_from(kept);
        }
    }
}
