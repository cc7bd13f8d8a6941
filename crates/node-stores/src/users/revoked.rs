//! Finds the passwords that a new reading of a source has taken away, and the users it has locked
//! or removed.
//!
//! A reading in which nobody has a password is more likely an accident than a decision: a table in
//! the middle of an import, or an LDAP account that has lost its rights. So is a row that cannot be
//! used. What they lack is held back until a later reading says whether it is gone. But the removal
//! of the last user counts at once.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use admission::{Hashes, Name};
use engine::{Input, Login};
use node_base::clock::wall_time;
use node_config::sections::users::account::{self, Account, Accounts};
use vocab::Instant;

use super::{Directory, Found};

/// How often the engine is told of changes, and of how many users of a source each time.
const TELL_EVERY: Duration = Duration::from_millis(250);
const TOLD_MAX: usize = 1_000;
/// How long a removed user is remembered. The engine stops trying to end its calls before that.
const REMOVAL_KEPT_FOR: Duration = Duration::from_hours(2);

/// Users by `name@domain`, each with the hashes that the source had before. A new user has none,
/// but may hide the entry of another source.
type Changed = BTreeMap<String, Vec<Hashes>>;

/// The changes of one source that the engine has not been told.
#[derive(Default)]
pub(super) struct Changes {
    certain: Changed,
    held: Changed,
    /// The new users. They are told last, so that an import delays no revocation.
    added: BTreeSet<String>,
    /// The users who have been locked or unlocked.
    locked: BTreeSet<String>,
    /// The users who have been removed, each with the time at which that was seen.
    removed: BTreeMap<String, u64>,
    /// Nobody has a password in the last reading.
    is_blank: bool,
    /// Users leave this source only by a decision, such as the erasure of the only tenant.
    pub(super) is_deliberate: bool,
    /// The names in the rows that it left out.
    unusable: BTreeSet<String>,
}

/// See [`Directory::take_removed`].
#[derive(Default)]
pub struct Removed {
    /// The removed users, each with the time at which that was seen.
    pub users: BTreeMap<String, u64>,
    /// The users whose mailboxes were detached or given back.
    pub lamps: BTreeSet<String>,
}

pub(super) fn hashes(account: &Account) -> Hashes {
    Hashes { md5: account.md5.map(account::digits), sha256: account.sha256.map(account::digits) }
}

fn has_password(account: &Account) -> bool {
    account.md5.is_some() || account.sha256.is_some()
}

/// Whether only one user had a password, and the new reading lacks that user.
fn is_last_user_removed(old: &Accounts, new: &Accounts) -> bool {
    let mut with_password = old.iter().filter(|(_, account)| has_password(account));
    with_password.next().is_some_and(|(address, _)| !new.contains_key(address))
        && with_password.next().is_none()
}

impl Changes {
    /// Notes a new reading.
    #[allow(clippy::iter_over_hash_type, reason = "the differences go into a sorted map")]
    pub(super) fn note(
        &mut self,
        old: Option<&Accounts>,
        new: &Accounts,
        unusable: BTreeSet<String>,
    ) {
        self.is_blank = !new.values().any(has_password);
        self.unusable = unusable;
        // The first reading counts too, because a lock may have come while no engine ran.
        for (address, account) in new {
            self.note_lock(address, old.and_then(|all| all.get(address)), account);
        }
        let Some(old) = old else { return };
        let mut all = std::mem::take(&mut self.held);
        all.append(&mut self.certain);
        for address in std::mem::take(&mut self.added) {
            all.entry(address).or_default();
        }
        for (address, was) in old {
            if new.get(address).is_none_or(|is| (is.md5, is.sha256) != (was.md5, was.sha256)) {
                all.entry(address.clone()).or_default().push(hashes(was));
            }
        }
        for address in new.keys().filter(|address| !old.contains_key(*address)) {
            all.entry(address.clone()).or_default();
        }
        let may_be_accident =
            self.is_blank && !self.is_deliberate && !is_last_user_removed(old, new);
        for (address, mut earlier) in all {
            let present = new.get(&address).map(hashes);
            earlier.retain(|it| Some(it) != present.as_ref());
            let is_held = may_be_accident || present.is_none() && self.is_unusable(&address);
            if present.is_none() && !is_held {
                self.removed.insert(address.clone(), wall_time().0);
            }
            if is_held {
                self.held.insert(address, earlier);
            } else {
                self.note_certain(address, earlier);
            }
        }
    }

    fn note_certain(&mut self, address: String, earlier: Vec<Hashes>) {
        if earlier.is_empty() {
            self.added.insert(address);
        } else {
            self.added.remove(&address);
            self.certain.entry(address).or_default().extend(earlier);
        }
    }

    /// Notes that a user is locked or unlocked, if that is new.
    pub(super) fn note_lock(&mut self, address: &str, old: Option<&Account>, new: &Account) {
        if new.locked != old.is_some_and(|account| account.locked) {
            self.locked.insert(address.into());
        }
    }

    /// Notes the change of one user, which is always a decision.
    pub(super) fn note_one(&mut self, address: &str, old: Option<&Account>, is_present: bool) {
        self.is_blank = false;
        if old.is_some() && !is_present {
            self.removed.insert(address.into(), wall_time().0);
        }
        let mut earlier = Vec::from_iter(old.map(hashes));
        // A usable row ends the doubt, or the phones of a former user would ring for this one.
        if is_present {
            earlier.extend(self.held.remove(address).into_iter().flatten());
        }
        self.note_certain(address.into(), earlier);
    }

    /// Whether the engine has been told of each changed or locked user. Until then it goes by the
    /// password that it remembers.
    pub(super) fn are_told(&self) -> bool {
        self.certain.is_empty() && self.locked.is_empty()
    }

    fn pop(&mut self) -> Option<(String, Vec<Hashes>)> {
        self.certain.pop_first().or_else(|| Some((self.added.pop_first()?, Vec::new())))
    }

    pub(super) fn is_unusable(&self, address: &str) -> bool {
        address.rsplit_once('@').is_some_and(|(name, _)| self.unusable.contains(name))
    }
}

impl Directory {
    /// When [`Self::revocations`] is to be called.
    pub fn wake_at(&self) -> Instant {
        if self.sources.is_empty() { Instant::NEVER } else { self.tell_at }
    }

    /// What the engine is told of the passwords that no longer hold, and of changed locks. A
    /// removed user is reported as locked, so that the calls that it pays for end too.
    pub fn revocations(&mut self, now: Instant) -> Vec<Input> {
        self.tell_at = now + TELL_EVERY;
        let mut changed = Vec::new();
        let mut locked = Vec::new();
        for source in &self.sources {
            let Some(mut changes) = source.changes() else { continue };
            changed.extend(std::iter::from_fn(|| changes.pop()).take(TOLD_MAX));
            locked.extend(std::iter::from_fn(|| changes.locked.pop_first()).take(TOLD_MAX));
            source.note_told(&changes);
        }
        if !changed.is_empty() {
            self.removed_at.retain(|_, at| now < *at + REMOVAL_KEPT_FOR);
        }
        let mut inputs = Vec::new();
        for (address, earlier) in changed {
            let was_present = !earlier.is_empty();
            inputs.extend(self.revocation(&address, earlier));
            if was_present && let Some(name) = self.removed_user(&address) {
                inputs.push(Input::Locked(name));
                self.removed_at.insert(address, now);
            } else if self.removed_at.remove(&address).is_some() {
                // The name has a user again, whose calls and phones must stay.
                locked.push(address);
            }
        }
        inputs.extend(locked.into_iter().filter_map(|address| self.lock_of(address)));
        inputs
    }

    /// The name at this address, if no source has such a user. A domain that is no longer served
    /// has not removed its users, because it may have left the configuration by mistake.
    fn removed_user(&self, address: &str) -> Option<Name> {
        let (name, domain) = address.rsplit_once('@')?;
        let is_removed =
            self.domains.has(domain) && matches!(self.at(address.into()), Found::Nobody);
        is_removed.then(|| Name { name: name.into(), domain: domain.into() })
    }

    /// What has come of removals since the last time.
    pub fn take_removed(&mut self) -> Removed {
        let mut all = Removed::default();
        for source in &self.sources {
            let Some(mut changes) = source.changes() else { continue };
            // A user whom another source has, has only moved.
            for other in self.sources.iter().filter(|other| other.source != source.source) {
                changes
                    .removed
                    .retain(|user, _| other.with(|it| it.contains_key(user)) != Some(true));
            }
            all.users.append(&mut changes.removed);
        }
        if let Some(follower) = &self.follower {
            all.lamps.append(&mut follower.mailboxes().outdated);
        }
        all
    }

    /// The user's lock as it is now, in the first source that has the user.
    fn lock_of(&self, address: String) -> Option<Input> {
        let Found::User(address, account) = self.at(address) else { return None };
        let (name, domain) = address.rsplit_once('@')?;
        let name = Name { name: name.into(), domain: domain.into() };
        Some(if account.locked { Input::Locked(name) } else { Input::Unlocked(name) })
    }

    /// The hashes of a user in each source that has the user. The first ones count.
    fn entries(&self, address: &str) -> impl Iterator<Item = Hashes> {
        self.sources.iter().filter_map(move |it| it.with(|all| all.get(address).map(hashes))?)
    }

    fn revocation(&self, address: &str, earlier: Vec<Hashes>) -> Option<Input> {
        let mut entries = self.entries(address);
        let valid = entries.next().unwrap_or_default();
        let gone = earlier.into_iter().chain(entries).map(|Hashes { md5, sha256 }| Hashes {
            md5: md5.filter(|it| Some(it) != valid.md5.as_ref()),
            sha256: sha256.filter(|it| Some(it) != valid.sha256.as_ref()),
        });
        let gone: Vec<_> = gone.filter(|it| *it != Hashes::default()).collect();
        let (name, domain) = address.rsplit_once('@').filter(|_| !gone.is_empty())?;
        Some(Input::Revoked(Name { name: name.into(), domain: domain.into() }, gone))
    }

    /// The answer to [`engine::Output::Verify`].
    pub fn verify(&self, login: Box<Login>) -> Option<Input> {
        self.certain_hashes(&login.name).map(|valid| Input::Verified(login, valid))
    }

    /// The hashes of a user, unless any source leaves a doubt about them.
    pub(super) fn certain_hashes(&self, name: &Name) -> Option<Hashes> {
        let address = account::address(&name.name, &name.domain);
        let all = self.sources.iter().map(|it| it.changes().filter(|_| it.is_sound()));
        let all: Vec<_> = all.collect::<Option<_>>()?;
        let valid = self.entries(&address).next().unwrap_or_default();
        // Beside a file or a database, the configuration often has no users.
        let may_be_lost = all.last()?.is_blank
            || all.iter().any(|it| it.held.contains_key(&address) || it.is_unusable(&address));
        (valid != Hashes::default() || !may_be_lost).then_some(valid)
    }
}
