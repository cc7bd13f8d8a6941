//! Brings back a change of the file that a concurrent one at another host has replaced.
//!
//! Every host does so, and hosts that do it at once make the same file. A change is overruled if
//! both have changed one key, or if the two together fail the check.

use node_config::sections::applications::Compiled;
use node_stores::directory::{Settings, Store};

use crate::proposal::{Proposal, Trial};
use crate::{Outcome, home, merging};

/// The newest settings, with every revision that this host has.
pub(super) fn settings(store: &Store, compiled: &Compiled) -> Outcome<Settings> {
    loop {
        let (present, missing) = store.settings_and_missing()?;
        let Some(revision) = missing else { return Ok(present) };
        let check = |settings: &Settings| {
            let contents = store.contents(settings)?;
            let proposal = Proposal {
                name: home::WORKING_COPY.into(),
                settings: settings.clone(),
                contents,
                ..Proposal::default()
            };
            Trial::new()?.check(&proposal, compiled).map(drop)
        };
        let mut merged = merging::settings(&revision.before, &present, &revision.after).ok();
        if merged.take_if(|merged| check(merged).is_err()).is_some()
            && check(&present).and(check(&revision.after)).is_err()
        {
            // This host lacks something that the file names, so another one has to judge.
            return Ok(present);
        }
        store.include(&present, &revision.id, merged.as_ref())?;
    }
}
