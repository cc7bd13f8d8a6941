//! Keeps a refused password from being tried until its server locks the account. LDAP, PostgreSQL
//! and HTTP services share this.
//!
//! The password is still tried now and then, because the mistake may be the server's. Other
//! processes that use the account count their own refusals. etcd, NATS and S3 lock no account, so
//! a pause there would only prolong an outage.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// The seconds of pause after each refusal in a row. The last one is repeated.
pub type Pauses = &'static [u64];

/// A directory that counts the failures of half an hour begins anew after this.
const LONGEST_S: u64 = 35 * 60;
/// For a directory, which says for certain that a password is wrong, and usually counts that.
pub(crate) const LONG: Pauses = &[30, 300, LONGEST_S];
/// For a server that may ask a directory, and that also refuses while its directory is away. A
/// short outage there stays short.
pub const GROWING: Pauses = &[2, 8, 20, 60, 180, 600, LONGEST_S];
/// For a server that locks no account unless an extension does.
pub const SHORT: Pauses = &[2, 8, 20, 60];

/// An attempt waits this long for the one before, so that one that hangs holds nobody up.
const TURN_WITHIN: Duration = Duration::from_millis(250);
/// The first attempt after a pause has this long to itself.
const TRIAL: Duration = Duration::from_secs(2);
/// Beyond this many accounts, those that nobody holds are forgotten.
const ACCOUNTS_KEPT: usize = 1_024;

/// By server and name. Services, the source of users and the admin API may use the same one.
static ACCOUNTS: Mutex<BTreeMap<(String, String), Arc<Account>>> = Mutex::new(BTreeMap::new());
static WITHHELD: AtomicU64 = AtomicU64::new(0);

/// The attempts of this process that a pause has kept back.
pub fn withheld() -> u64 {
    WITHHELD.load(Ordering::Relaxed)
}

/// A hash of a password and of when its file was written, so that touching the file ends a pause.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Stamp(u64);

impl Stamp {
    /// A file that is written again gives a new stamp, even with the same password.
    pub fn of(password: &[u8], file: Option<&Path>) -> Self {
        let written = file.and_then(|file| file.metadata().ok()?.modified().ok());
        let mut hasher = DefaultHasher::new();
        (password, written).hash(&mut hasher);
        Self(hasher.finish())
    }
}

/// How a pause applies to an attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Priority {
    /// It is made during a pause too, and then does not lengthen it.
    Exempt,
    /// Any other login.
    Usual,
    /// It waits half a pause longer, so that any other attempt goes first.
    Last,
}

/// One account at one server.
#[derive(Default)]
pub struct Account {
    /// Locked during an attempt, so that those that begin together cost one refusal.
    turn: tokio::sync::Mutex<()>,
    history: Mutex<History>,
}

impl Account {
    /// The account `name` at `server`. All clients of a process share its history.
    pub fn at(server: String, name: String) -> Arc<Self> {
        let mut accounts = ACCOUNTS.lock().unwrap_or_else(PoisonError::into_inner);
        if accounts.len() > ACCOUNTS_KEPT {
            accounts.retain(|_, account| Arc::strong_count(account) > 1);
        }
        accounts.entry((server, name)).or_default().clone()
    }

    /// Fails with the last refusal while its pause lasts. Attempts with a password that the server
    /// has accepted do not wait for each other. `priority` is asked after that wait.
    pub async fn attempt(
        &self,
        stamp: Stamp,
        priority: impl FnOnce() -> Priority,
    ) -> Result<Attempt<'_>, String> {
        let is_unproven = || self.history().accepted != Some(stamp);
        let mut turn = None;
        if is_unproven() {
            turn = tokio::time::timeout(TURN_WITHIN, self.turn.lock()).await.ok();
        }
        self.admit(stamp, priority(), turn.filter(|_| is_unproven()))
    }

    /// As [`Self::attempt`], but always after the attempt before has ended.
    pub(crate) async fn attempt_alone(&self, stamp: Stamp) -> Result<Attempt<'_>, String> {
        self.admit(stamp, Priority::Usual, Some(self.turn.lock().await))
    }

    /// Whether the server has refused this password before.
    pub fn has_refused(&self, stamp: Stamp) -> bool {
        self.history().refusals.contains_key(&stamp)
    }

    fn admit<'a>(
        &'a self,
        stamp: Stamp,
        priority: Priority,
        turn: Option<tokio::sync::MutexGuard<'a, ()>>,
    ) -> Result<Attempt<'a>, String> {
        let admitted = self.history().admit(Instant::now(), stamp, priority);
        WITHHELD.fetch_add(admitted.is_err().into(), Ordering::Relaxed);
        Ok(Attempt { account: self, stamp, round: admitted?, _turn: turn })
    }

    fn history(&self) -> MutexGuard<'_, History> {
        self.history.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// One use of a password. It is just dropped if the server has not judged the password.
pub struct Attempt<'a> {
    account: &'a Account,
    stamp: Stamp,
    round: usize,
    _turn: Option<tokio::sync::MutexGuard<'a, ()>>,
}

impl Attempt<'_> {
    /// The server has accepted the password.
    pub fn note_success(self) {
        let mut history = self.account.history();
        history.refusals.remove(&self.stamp);
        history.accepted = Some(self.stamp);
    }

    /// The server has refused the password, so the next attempt must wait.
    pub fn note_refusal(self, pauses: Pauses, why: String) {
        self.account.history().note_refusal(Instant::now(), self.stamp, self.round, pauses, why);
    }
}

#[derive(Default)]
struct History {
    accepted: Option<Stamp>,
    refusals: BTreeMap<Stamp, Refusal>,
}

struct Refusal {
    /// The pauses that came before this one.
    round: usize,
    pause: Duration,
    until: Instant,
    why: String,
}

impl History {
    /// The round that an attempt belongs to. All refusals of one round bring one pause.
    fn admit(&mut self, now: Instant, stamp: Stamp, priority: Priority) -> Result<usize, String> {
        let Some(Refusal { round, pause, until, why }) = self.refusals.get_mut(&stamp) else {
            return Ok(0);
        };
        if now >= if priority == Priority::Last { *until + *pause / 2 } else { *until } {
            *until = now + TRIAL;
            return Ok(*round + 1);
        }
        if priority == Priority::Exempt {
            return Ok(*round);
        }
        // The text stays the same during a pause, because each new one is logged.
        let pause = pause.as_secs();
        Err(format!("{why}; the password rests for {pause} s, or until its file is touched"))
    }

    fn note_refusal(
        &mut self,
        now: Instant,
        stamp: Stamp,
        round: usize,
        pauses: Pauses,
        why: String,
    ) {
        self.accepted.take_if(|accepted| *accepted == stamp);
        if self.refusals.get(&stamp).is_none_or(|known| known.round < round) {
            let pause = Duration::from_secs(pauses[round.min(pauses.len() - 1)]);
            self.refusals.insert(stamp, Refusal { round, pause, until: now + pause, why });
        }
        // A password that nobody has tried since long after its pause is no longer in any file.
        self.refusals.retain(|_, refusal| now < refusal.until + Duration::from_secs(LONGEST_S));
    }
}

#[cfg(test)]
mod tests;
