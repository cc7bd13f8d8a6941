//! Finds the removals and locks that were made in a file, a database or LDAP without Rehome.
//!
//! The roll has the users whom this engine saw there last. It is kept on disk, because a source
//! can change while no engine runs. A user may be missing by a slip, so one who comes back with
//! the same password gets the mailbox back.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};
use std::time::Duration;

use directory::{Log as _, Weight};
use node_base::clock::wall_time;
use node_base::log::limiter::LogLimiter;
use node_config::sections::users::account::{Account, Accounts, digits};
use node_config::source::applied::digest;
use office::Address;
use office::history::Author;
use office::notes::{Mailbox, Note};
use serde::{Deserialize, Serialize};
use tokio::sync::watch::Receiver;

use super::cache::Cache;
use super::watch::Served;
use super::{Follower, aftermath, replicated};
use crate::directory::{Store, Tables};

const FILE: &str = "users.roll";
/// No source is read twice within this time.
const LOOK_EVERY: Duration = Duration::from_millis(250);
/// An engine sees the change of a command within this time.
const SEEN_WITHIN_MS: u64 = 10_000;

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Seen {
    password: String,
    is_locked: bool,
}

impl Seen {
    fn of(account: &Account) -> Self {
        let hash = account.md5.map(digits).or(account.sha256.map(digits)).unwrap_or_default();
        // So few digits tell two passwords apart, and do not let anybody log in.
        Self { password: digest(&hash)[..8].into(), is_locked: account.locked }
    }
}

pub(super) struct Roll {
    file: PathBuf,
    store: Store,
    follower: Arc<Follower>,
    domains: Served,
    seen: BTreeMap<String, Seen>,
    /// The readings that `seen` was made of; none before the first look.
    readings: Vec<Weak<Accounts>>,
    /// The end of the directory at the last look.
    position: u64,
}

impl Roll {
    pub(super) fn open(
        folder: &Path,
        store: Store,
        follower: Arc<Follower>,
        domains: Served,
    ) -> Self {
        let file = folder.join(FILE);
        let seen = serde_json::from_slice(&std::fs::read(&file).unwrap_or_default());
        Self {
            file,
            store,
            follower,
            domains,
            seen: seen.unwrap_or_default(),
            readings: Vec::new(),
            position: 0,
        }
    }

    /// Looks at the sources for as long as their sender lives.
    pub(super) fn watch(mut self, sources: Receiver<Vec<Arc<Cache>>>) -> Result<(), String> {
        let thread = std::thread::Builder::new().name("users".into()).spawn(move || {
            let log = LogLimiter::default();
            while sources.has_changed().is_ok() {
                let sources = sources.borrow().clone();
                if let Err(why) = self.look(&sources)
                    && log.admit().is_some()
                {
                    tracing::error!(why, "removals and locks of users cannot be noted for now");
                }
                std::thread::sleep(LOOK_EVERY);
            }
        });
        thread.map(drop).map_err(|error| format!("no thread can be started: {error}"))
    }

    fn look(&mut self, sources: &[Arc<Cache>]) -> Result<(), String> {
        if !sources.iter().all(|source| source.is_sound()) {
            return Ok(());
        }
        let outside = sources.iter().filter(|source| source.source != replicated::NAME);
        let readings: Vec<_> = outside.filter_map(|source| source.accounts()).collect();
        let is_known = readings.iter().map(Arc::as_ptr).eq(self.readings.iter().map(Weak::as_ptr));
        let position = self.store.end()?;
        if is_known && position == self.position {
            return Ok(());
        }
        self.follower.catch_up(&Default::default());
        if !is_known {
            self.compare(&readings, sources)?;
            self.readings = readings.iter().map(Arc::downgrade).collect();
        }
        for user in self.follower.awaited() {
            if let Some(present) = find(sources, &user) {
                self.store.change(|log| note_return(log, &Address::of_user(&user), &present))?;
            }
        }
        self.position = position;
        Ok(())
    }

    fn compare(
        &mut self,
        readings: &[Arc<Accounts>],
        sources: &[Arc<Cache>],
    ) -> Result<(), String> {
        let all = readings.iter().rev().flat_map(|accounts| accounts.iter());
        let mut next: BTreeMap<_, _> = all.map(|(user, it)| (user.clone(), Seen::of(it))).collect();
        let domains = self.domains.borrow().clone();
        // After a start, another host may have seen the removal at its real time.
        let weight = if self.readings.is_empty() { Weight::Light } else { Weight::Plain };
        for (user, last) in &self.seen {
            let address = Address::of_user(user);
            if let Some(present) = next.get(user) {
                if present.is_locked
                    && !last.is_locked
                    && let Some(switch) = aftermath::forward_switch(&domains, &address)
                {
                    let author = Author { by: "the lock of its user".into(), at_ms: wall_time().0 };
                    self.store.change(|log| aftermath::end_forward(log, &author, &switch))?;
                }
            } else if sources.iter().any(|source| source.has_unusable(user)) {
                next.insert(user.clone(), last.clone());
            } else if find(sources, user).is_none() && domains.has(&address.tenant) {
                self.store.change(|log| note_absence(log, &address, last, weight))?;
            }
        }
        if next == self.seen {
            return Ok(());
        }
        self.seen = next;
        let text = serde_json::to_vec(&self.seen).expect("the keys are texts");
        let written = node_base::files::atomic::write(&self.file, text);
        written.map_err(|error| format!("{}: {error}", self.file.display()))
    }
}

fn find(sources: &[Arc<Cache>], user: &str) -> Option<Seen> {
    sources.iter().find_map(|source| source.with(|accounts| accounts.get(user).map(Seen::of))?)
}

fn note_absence(
    log: &mut Tables<'_>,
    user: &Address,
    last: &Seen,
    weight: Weight,
) -> rusqlite::Result<()> {
    let mailbox = Mailbox::read(log, user)?;
    let now_ms = wall_time().0;
    // Another engine may have been faster, or the command that has removed the user.
    let is_noted = match &mailbox.awaits {
        Some(password) => *password == last.password,
        None => now_ms < mailbox.since_ms.saturating_add(SEEN_WITHIN_MS),
    };
    if is_noted {
        return Ok(());
    }
    let detached = Mailbox { awaits: Some(last.password.clone()), ..mailbox.detached(now_ms) };
    detached.write(log, now_ms, user, weight)
}

/// A name that was missing has a user again, who is the same one or a successor.
fn note_return(log: &mut Tables<'_>, user: &Address, present: &Seen) -> rusqlite::Result<()> {
    let now_ms = wall_time().0;
    let mailbox = Mailbox::read(log, user)?;
    let Some(awaited) = &mailbox.awaits else { return Ok(()) };
    if *awaited == present.password {
        return mailbox.given_back().write(log, now_ms, user, Weight::Plain);
    }
    if log.get(&Note::Label.key(log, user)?)?.is_some_and(|it| it.time_ms < mailbox.since_ms) {
        Note::Label.write(log, now_ms, user, None)?;
    }
    Mailbox { awaits: None, ..mailbox }.write(log, now_ms, user, Weight::Light)
}
