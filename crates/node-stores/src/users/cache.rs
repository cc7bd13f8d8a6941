//! The users of one source as they were read last, shared between its thread and the engine.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use admin_api::DirectoryStatus;
use node_base::log::limiter::LogLimiter;
use node_config::sections::emergency::CountryNumbers;
use node_config::sections::users::account::{Account, Accounts};

use super::aliases::Aliases;
use super::revoked::Changes;

pub(super) struct Cache {
    pub(super) source: String,
    /// The engine waits for this lock, so nothing is logged or freed under it.
    state: Mutex<State>,
    /// It is held while two readings are compared, so the engine only tries it.
    changes: Mutex<Changes>,
    /// When the look at the source began that is under way.
    look_began: Mutex<Option<Instant>>,
    /// The date of the last reading of which the engine has all revocations.
    told_as_of: Mutex<Instant>,
    log: LogLimiter,
}

struct State {
    accounts: Option<Arc<Accounts>>,
    aliases: Aliases,
    left_out: u64,
    /// They are those of an earlier run.
    is_restored: bool,
    /// When the source was last seen to hold these users.
    confirmed: Instant,
    trouble: Option<String>,
}

impl Cache {
    pub(super) fn new(source: String) -> Arc<Self> {
        let trouble = Some("it has not answered yet".into());
        let state = State {
            accounts: None,
            aliases: Aliases::default(),
            left_out: 0,
            is_restored: false,
            confirmed: Instant::now(),
            trouble,
        };
        Arc::new(Self {
            source,
            state: Mutex::new(state),
            changes: Mutex::default(),
            look_began: Mutex::default(),
            told_as_of: Mutex::new(Instant::now()),
            log: LogLimiter::default(),
        })
    }

    /// An empty cache for a source that loses all its users only by a decision.
    pub(super) fn deliberate(source: String) -> Arc<Self> {
        let cache = Self::new(source);
        cache.await_changes().is_deliberate = true;
        cache
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs a look at the source. What it finds is dated to its beginning, because it may miss a
    /// change that is made meanwhile, and `rehome users` waits for a date after its change.
    pub(super) fn during_look(&self, look: impl FnOnce(&Self)) {
        *self.look_began() = Some(Instant::now());
        look(self);
        *self.look_began() = None;
    }

    fn look_began(&self) -> MutexGuard<'_, Option<Instant>> {
        self.look_began.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn read_at(&self) -> Instant {
        self.look_began().unwrap_or_else(Instant::now)
    }

    /// Looks at the users, if they have ever been read.
    pub(super) fn with<T>(&self, look: impl FnOnce(&Accounts) -> T) -> Option<T> {
        self.state().accounts.as_deref().map(look)
    }

    /// The address of the user who has this number or login name.
    pub(super) fn owner(&self, alias: &str) -> Option<String> {
        self.state().aliases.owner(alias).map(Into::into)
    }

    /// Tells of at most `max` users who have one of these emergency numbers.
    pub(super) fn hiding(&self, numbers: &CountryNumbers, max: usize) -> Vec<String> {
        let state = self.state();
        let found = numbers.all().iter().flat_map(|number| state.aliases.extensions(number));
        found.filter_map(|(alias, owner)| numbers.hidden_by_alias(alias, owner)).take(max).collect()
    }

    pub(super) fn accounts(&self) -> Option<Arc<Accounts>> {
        self.state().accounts.clone()
    }

    /// Whether a user who is missing may have been added while this process did not run.
    pub(super) fn is_restored(&self) -> bool {
        self.state().is_restored
    }

    /// Takes the users of an earlier run, unless the source has answered. Its trouble stays, so no
    /// registration is ended on their word.
    pub(super) fn restore(&self, accounts: Accounts, age: Duration) {
        let (aliases, mut state, users) = (Aliases::of(&accounts), self.state(), accounts.len());
        if state.accounts.is_none() {
            state.aliases = aliases;
            (state.accounts, state.is_restored) = (Some(Arc::new(accounts)), true);
            state.confirmed = Instant::now().checked_sub(age).unwrap_or(state.confirmed);
            drop(state);
            tracing::warn!(source = %self.source, users, "the users of the last run count for now");
        }
    }

    /// The source that takes this one's place. Its first reading is compared with the last of this.
    pub(super) fn successor(&self, source: String) -> Arc<Self> {
        let (next, mut changes) = (Self::new(source), self.await_changes());
        *next.await_changes() = std::mem::take(&mut *changes);
        next.state().accounts.clone_from(&self.state().accounts);
        next.state().aliases.clone_from(&self.state().aliases);
        next
    }

    /// `None` while a new reading is being taken.
    pub(super) fn changes(&self) -> Option<MutexGuard<'_, Changes>> {
        self.changes.try_lock().ok()
    }

    fn await_changes(&self) -> MutexGuard<'_, Changes> {
        self.changes.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether the last reading has left out a row with the name of this user.
    pub(super) fn has_unusable(&self, address: &str) -> bool {
        self.await_changes().is_unusable(address)
    }

    /// Whether the last attempt to read the source has succeeded.
    pub(super) fn is_sound(&self) -> bool {
        self.state().trouble.is_none()
    }

    pub(super) fn replace(&self, accounts: Accounts) {
        self.replace_by_rows(accounts, 0, BTreeSet::new());
    }

    /// `unusable` has the names in the rows that were left out.
    pub(super) fn replace_by_rows(
        &self,
        accounts: Accounts,
        left_out: u64,
        unusable: BTreeSet<String>,
    ) {
        let mut changes = self.await_changes();
        let before = self.state().accounts.clone();
        changes.note(before.as_deref(), &accounts, unusable);
        let (users, accounts) = (accounts.len(), Arc::new(accounts));
        let new = State {
            aliases: Aliases::of(&accounts),
            accounts: Some(accounts),
            left_out,
            is_restored: false,
            confirmed: self.read_at(),
            trouble: None,
        };
        let old = std::mem::replace(&mut *self.state(), new);
        drop(changes);
        if users > 0 || old.accounts.is_some() {
            tracing::info!(source = %self.source, users, "the users were read");
        }
    }

    /// Adds, changes or removes one user.
    pub(super) fn set(&self, address: &str, account: Option<Account>) {
        let (mut changes, mut state) = (self.await_changes(), self.state());
        let State { accounts, aliases, .. } = &mut *state;
        let accounts = Arc::make_mut(accounts.get_or_insert_default());
        aliases.change(address, accounts.get(address), account.as_ref());
        if let Some(account) = &account {
            changes.note_lock(address, accounts.get(address), account);
        }
        let is_present = account.is_some();
        let old = match account {
            Some(account) => accounts.insert(address.into(), account),
            None => accounts.remove(address),
        };
        drop(state);
        changes.note_one(address, old.as_ref(), is_present);
    }

    /// The addresses of the users of a domain. They are searched outside the lock.
    pub(super) fn addresses_in(&self, domain: &str) -> Vec<String> {
        let accounts = self.state().accounts.clone().unwrap_or_default();
        let suffix = format!("@{domain}");
        accounts.keys().filter(|address| address.ends_with(&suffix)).cloned().collect()
    }

    /// A source that is followed user by user has no further change.
    pub(super) fn recover(&self) {
        self.confirm();
        let _freed_outside_the_lock = self.state().trouble.take();
    }

    /// The source has not changed.
    pub(super) fn confirm(&self) {
        self.state().confirmed = self.read_at();
    }

    pub(super) fn fail(&self, why: String) {
        if self.log.admit().is_some() {
            let (source, why) = (&self.source, node_base::log::redaction::text(&why));
            tracing::warn!(%source, ?why, "the users cannot be read; those known before go on");
        }
        self.state().trouble = Some(why);
    }

    pub(super) fn confirmed(&self) -> Instant {
        self.state().confirmed
    }

    fn told_as_of(&self) -> MutexGuard<'_, Instant> {
        self.told_as_of.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Counts the last reading as told, unless this source's `changes` still hold a revocation.
    pub(super) fn note_told(&self, changes: &Changes) {
        if changes.are_told() {
            *self.told_as_of() = self.confirmed();
        }
    }

    /// The date of the reading that the engine goes by.
    pub(super) fn in_force_as_of(&self) -> Instant {
        if let Some(changes) = self.changes() {
            self.note_told(&changes);
        }
        *self.told_as_of()
    }

    pub(super) fn status(&self) -> DirectoryStatus {
        let as_of = self.in_force_as_of();
        let state = self.state();
        DirectoryStatus {
            source: self.source.clone(),
            users: state.accounts.as_deref().map_or(0, Accounts::len) as u64,
            left_out: state.left_out,
            age_ms: as_of.elapsed().as_millis().try_into().unwrap_or(u64::MAX),
            trouble: state.trouble.clone(),
        }
    }
}
