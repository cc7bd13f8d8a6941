//! Rotates the secret of the sites after a host was retired, whose disk still has it.
//!
//! The first host of the file takes the three steps of `docs/security.md`, each when every host has
//! reported the one before.

use std::collections::BTreeMap;

use admin_api::StatusReply;
use node_stores::directory::Store;

use crate::entries::{Kind as _, Member, Retired, Secret, State};
use crate::install::Installed;
use crate::{Outcome, identity};

/// Notes in `state` when all processes have the secret.
pub(super) fn report(secret: &Secret, statuses: &[StatusReply], state: &mut State) {
    let Some(wanted) = node_config::sections::site::fingerprints(&secret.text()) else { return };
    let has_it = |it: &StatusReply| {
        it.secret
            .as_ref()
            .is_some_and(|it| it.current == wanted.current && it.second == wanted.second)
    };
    if !statuses.is_empty() && statuses.iter().all(has_it) {
        let keepers = statuses.iter().filter(|it| ["all", "state"].contains(&it.role.as_str()));
        let mut counts = keepers.flat_map(|it| &it.secret).filter(|it| it.second.is_some());
        state.needs_second = counts.any(|it| it.second_needed_by != Some(0) || it.not_counted > 0);
        state.secret = secret.digest();
    }
}

pub(super) fn advance(
    store: &Store,
    own: &Installed,
    secret: &Secret,
    states: &BTreeMap<String, State>,
) -> Outcome {
    if own.layout.hosts().next().is_none_or(|first| first.name != own.host.name) {
        return Ok(());
    }
    let states: Vec<_> =
        Member::all(store)?.keys().map(|it| states.get(it).cloned().unwrap_or_default()).collect();
    let next = next(secret, Retired::all(store)?.len(), &states, &identity::random()?);
    next.map_or(Ok(()), |next| next.put(store, ""))
}

fn next(secret: &Secret, retired: usize, states: &[State], random: &str) -> Option<Secret> {
    let (lines, is_second_new, retired) = match &secret.lines[..] {
        _ if states.iter().any(|it| it.secret != secret.digest()) => return None,
        [only] if retired > secret.retired => {
            (vec![only.clone(), format!("{only:.32}{random}")], true, retired)
        }
        [old, new] if secret.is_second_new => {
            (vec![new.clone(), old.clone()], false, secret.retired)
        }
        [new, _] if states.iter().all(|it| !it.needs_second) => {
            (vec![new.clone()], false, secret.retired)
        }
        _ => return None,
    };
    Some(Secret { lines, is_second_new, retired, founded_s: secret.founded_s })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_step_waits_for_all_hosts_and_the_last_one_for_the_calls() {
        let has = |it: &Secret, needs_second| State {
            secret: it.digest(),
            needs_second,
            ..State::default()
        };
        let first =
            Secret { lines: vec!["a".into()], is_second_new: false, retired: 0, founded_s: 0 };
        assert_eq!(next(&first, 0, &[has(&first, false)], "b"), None);
        let added = next(&first, 1, &[has(&first, false)], "b").unwrap();
        assert_eq!(next(&added, 1, &[has(&added, false), has(&first, false)], ""), None);
        let signs = next(&added, 1, &[has(&added, false)], "").unwrap();
        assert_eq!(next(&signs, 1, &[has(&signs, true)], ""), None);
        let done = next(&signs, 2, &[has(&signs, false)], "").unwrap();
        assert_eq!([&added, &signs, &done].map(Secret::text), ["a\nab\n", "ab\na\n", "ab\n"]);
        // A host that was retired meanwhile knows the new secret too.
        assert!(next(&done, 2, &[has(&done, false)], "c").is_some());
    }
}
