//! Keeps a refused password from being tried until the directory locks the account.
//!
//! The password is still tried now and then, because its file may have been changed before the
//! directory was. Other processes that use the account count their own refusals.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

/// The pauses after the first, the second and each further refusal. The last one is long, so that
/// a directory that counts the failures of half an hour begins anew.
const PAUSES_S: [u64; 3] = [30, 5 * 60, 35 * 60];

/// Locked during a bind, so that connections that are opened together cost one refusal.
pub(super) type Shared = Arc<tokio::sync::Mutex<Lockout>>;

/// By server and account. Services, the source of users and the admin API may use the same one.
static ACCOUNTS: Mutex<BTreeMap<(String, String), Shared>> = Mutex::new(BTreeMap::new());

pub(super) fn of(server: String, bind_dn: String) -> Shared {
    let mut accounts = ACCOUNTS.lock().unwrap_or_else(PoisonError::into_inner);
    accounts.entry((server, bind_dn)).or_default().clone()
}

/// The refusals of one account at one server, by the stamp of the password and its file.
#[derive(Default)]
pub(super) struct Lockout(BTreeMap<u64, Refusal>);

struct Refusal {
    count: usize,
    until: Instant,
    why: String,
}

impl Lockout {
    /// Fails with the last refusal while its pause lasts.
    pub(super) fn check(&self, now: Instant, stamp: u64) -> Result<(), String> {
        let Some(Refusal { until, why, .. }) = self.0.get(&stamp).filter(|it| now < it.until)
        else {
            return Ok(());
        };
        let left = until.duration_since(now).as_secs();
        Err(format!("{why}; the next try is in {left} s, or when that file is touched"))
    }

    pub(super) fn note_refusal(&mut self, now: Instant, stamp: u64, why: String) {
        let before = self.0.get(&stamp).map_or(0, |refusal| refusal.count);
        let until = now + Duration::from_secs(PAUSES_S[before.min(PAUSES_S.len() - 1)]);
        self.0.insert(stamp, Refusal { count: before + 1, until, why });
        // A password that nobody has tried since long after its pause is no longer in any file.
        self.0.retain(|_, refusal| now < refusal.until + Duration::from_secs(PAUSES_S[2]));
    }

    pub(super) fn note_success(&mut self, stamp: u64) {
        self.0.remove(&stamp);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refused_password_is_tried_four_times_in_an_hour() {
        let (mut lockout, start, mut tries) = (Lockout::default(), Instant::now(), Vec::new());
        for second in 0..3_600 {
            let now = start + Duration::from_secs(second);
            if lockout.check(now, 1).is_ok() {
                lockout.note_refusal(now, 1, String::new());
                tries.push(second);
            }
        }
        assert_eq!(tries, [0, 30, 330, 2_430]);
    }
}
