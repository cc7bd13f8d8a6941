//! Keeps this host's directory level with that of each other host, by one thread for each.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use node_stores::directory::Store;

use crate::entries::{Kind as _, Member, Retired};
use crate::home::Home;
use crate::install::Installed;
use crate::layout::{Host, Layout};
use crate::link::{self, Link};
use crate::{Outcome, identity, own_token};

/// A host is asked so often without a change, and after a failure.
const HEARTBEAT: Duration = Duration::from_secs(1);

/// How the last exchange with each host went; `None` before the first.
type Results = BTreeMap<String, Option<Outcome>>;

#[derive(Clone, Default)]
pub(super) struct Peers(Arc<Mutex<Results>>);

impl Peers {
    fn results(&self) -> MutexGuard<'_, Results> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Begins with the hosts that are new, and ends with those that are gone.
    pub(super) fn follow(&self, home: &Home, Installed { layout, host, .. }: &Installed) {
        let mut results = self.results();
        results.retain(|name, _| layout.host(name).is_ok());
        for other in layout.hosts().filter(|other| other.name != host.name) {
            let (peers, home, name) = (self.clone(), home.clone(), other.name.clone());
            results.entry(name.clone()).or_insert_with(|| {
                std::thread::spawn(move || {
                    while peers.note(&name, peers.converse(&home, &name)) {
                        std::thread::sleep(HEARTBEAT);
                    }
                });
                None
            });
        }
    }

    /// Says whether the host is still followed.
    fn note(&self, host: &str, result: Outcome) -> bool {
        let Some(before) = self.results().get_mut(host).map(|it| it.replace(result.clone())) else {
            return false;
        };
        match result {
            _ if before.is_some_and(|before| before.is_ok() == result.is_ok()) => {}
            Ok(()) => tracing::info!(host, "the directory is shared with a host"),
            Err(why) => tracing::warn!(host, why, "the directory is not shared with a host"),
        }
        true
    }

    fn converse(&self, home: &Home, name: &str) -> Outcome {
        let store = home.store()?;
        let mut link = Link::to(home, &store, name)?;
        let layout = Layout::of(&store.settings()?)?;
        let other = layout.host(name)?;
        let is_backup = layout.host(&home.name()?).is_ok_and(|own| backs_up(other, own));
        let mut looks = store.looks();
        while link::is_pinned(&store, name, &link.pin) {
            if let Ok(token) = own_token::valid(home, &store) {
                link.token = token;
            }
            let exchanged = link.exchange(home, &store);
            if exchanged.as_ref().is_err_and(|why| why == link::RETIRED) {
                Retired(home.name()?).put(&store, &identity::make(home)?.token)?;
            }
            let Some(told) = exchanged? else { continue };
            self.note(name, Ok(()));
            if is_backup {
                // A host whose disk takes no note takes no change either.
                drop(store.note_replicated(told));
            }
            let since = Instant::now();
            while since.elapsed() < HEARTBEAT && store.end()? == told {
                looks.wait_at_most(HEARTBEAT.saturating_sub(since.elapsed()));
            }
        }
        Err("it has been replaced".into())
    }

    pub(super) fn all_tried(&self) -> Outcome {
        self.results().values().all(Option::is_some).then_some(()).ok_or_else(String::new)
    }

    /// Whether the directory has all that the other site knows, or no such site has joined.
    pub(super) fn has_asked_other_site(&self, store: &Store, installed: &Installed) -> bool {
        let results = self.results().clone();
        let mut has_other_site = false;
        for other in installed.layout.hosts().filter(|other| backs_up(other, &installed.host)) {
            if let Some(Some(Ok(()))) = results.get(&other.name) {
                return true;
            }
            has_other_site |= Member::get(store, &other.name) != Ok(None);
        }
        !has_other_site
    }

    /// The hosts that cannot be reached, and why.
    pub(super) fn away(&self) -> BTreeMap<String, String> {
        self.results()
            .clone()
            .into_iter()
            .filter_map(|(name, it)| Some((name, it?.err()?)))
            .collect()
    }
}

/// A change outlasts the site of `own` only at a host that would serve its calls then.
fn backs_up(other: &Host, own: &Host) -> bool {
    other.works_on_calls() && other.site != own.site
}

#[cfg(test)]
mod tests {
    use super::*;

    fn host(keys: &str) -> Host {
        toml::from_str(&format!("name = 'a'\naddress = '192.0.2.1'\n{keys}")).unwrap()
    }

    #[test]
    fn a_change_is_replicated_only_at_a_host_for_calls_of_the_other_site() {
        let own = host("site = 1");
        assert!(backs_up(&host("site = 2"), &own));
        for keys in ["site = 0", "site = 1", "site = 2\ncarries = 'media'"] {
            assert!(!backs_up(&host(keys), &own), "{keys}");
        }
    }
}
