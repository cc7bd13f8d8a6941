//! Decides whom a wrong password counts against, so that a guesser waits and its neighbours do not.
//!
//! Wrong passwords count against one account at one address. The whole address waits only when it
//! has failed with many names. A registered phone has a count of its own beside those.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use sip_message::StatusCode;
use vocab::{Instant, TokenSecret};

use crate::config::Config;
use crate::guesses::{Guesser, Guesses};
use crate::known::{Known, Nearness};
use crate::stats::Stats;
use crate::user::{Name, User};
use crate::verdict::{Arrived, Refusal, Stop};

pub(super) struct Throttle {
    /// The names with which each address has failed.
    addresses: Guesses,
    /// The wrong passwords for each account at each address, and those of registered phones.
    accounts: Guesses,
    secret: TokenSecret,
    /// The source that the last request has made wait, until that is reported.
    pub(super) guesser: Option<Guesser>,
}

/// A request with credentials.
pub(super) struct Attempt<'a> {
    pub(super) arrived: &'a Arrived,
    pub(super) name: &'a Name,
    pub(super) sender: SocketAddr,
    /// The key of the sender's address.
    pub(super) host: u64,
    pub(super) is_from_peer: bool,
}

/// The permission to check one password.
pub(super) struct Permit {
    pub(super) user: Option<Arc<User>>,
    /// The count that a wrong password raises.
    count: u64,
    /// The wait that this attempt is spared. A wrong password is told of it.
    spared: Option<Duration>,
}

impl Attempt<'_> {
    fn refusal(&self, wait: Duration) -> Stop {
        // After a 503 a peer would send nothing for anybody (RFC 3261 §21.5.4).
        let status = if self.is_from_peer {
            StatusCode::TEMPORARILY_UNAVAILABLE
        } else {
            StatusCode::SERVICE_UNAVAILABLE
        };
        Refusal::new(status, "Too Many Wrong Passwords").retry_after(wait).into()
    }

    fn nearness(&self, known: &mut Known, stats: &mut Stats) -> Result<Nearness, Stop> {
        known.nearness(self.arrived, self.name, self.sender, false, stats)
    }

    /// Whether a phone of the same domain is registered from the sender's address.
    fn has_colleague(&self, now: Instant, known: &Known) -> bool {
        known.has_phone_at(now, self.sender)
            && known.domain_at(now, self.sender) == Some(self.name.domain.as_str())
    }
}

impl Throttle {
    pub(super) fn new(config: &Config, secret: TokenSecret) -> Self {
        let guesses = || Guesses::new(config.wrong_passwords_max, config.wait);
        Self { addresses: guesses(), accounts: guesses(), secret, guesser: None }
    }

    /// Finds the user of an attempt whose password may be checked.
    pub(super) fn permit(
        &self,
        attempt: &Attempt<'_>,
        known: &mut Known,
        stats: &mut Stats,
    ) -> Result<Permit, Stop> {
        let now = attempt.arrived.now;
        let of_address = self.addresses.wait_of(now, attempt.host);
        if let Some(wait) = of_address
            && !attempt.has_colleague(now, known)
            && attempt.nearness(known, stats)? == Nearness::Elsewhere
        {
            stats.told_to_wait += 1;
            return Err(attempt.refusal(wait));
        }
        let user = known.user(attempt.arrived, attempt.name, stats)?;
        let account = self.account(attempt, user.as_deref());
        let Some(of_account) = self.accounts.wait_of(now, account) else {
            return Ok(Permit { user, count: account, spared: of_address });
        };
        let wait = of_address.unwrap_or(of_account);
        let port = attempt.sender.port().to_be_bytes();
        let phone = self.secret.authenticate(&[&account.to_be_bytes(), &port]);
        if attempt.nearness(known, stats)? == Nearness::SamePort
            && self.accounts.wait_of(now, phone).is_none()
        {
            return Ok(Permit { user, count: phone, spared: Some(wait) });
        }
        stats.told_to_wait += 1;
        Err(attempt.refusal(wait))
    }

    /// The key of an account at an address. It covers the hash, so a new password ends the wait.
    fn account(&self, attempt: &Attempt<'_>, user: Option<&User>) -> u64 {
        let hash = user.and_then(|it| it.hashes.md5.as_deref().or(it.hashes.sha256.as_deref()));
        self.secret.authenticate(&[
            &attempt.host.to_be_bytes(),
            attempt.name.name.as_bytes(),
            attempt.name.domain.as_bytes(),
            hash.unwrap_or_default().as_bytes(),
        ])
    }

    /// Counts a wrong `response`. Returns the answer if the attempt was spared a wait.
    pub(super) fn note_wrong(
        &mut self,
        attempt: &Attempt<'_>,
        permit: &Permit,
        response: &str,
        known: &Known,
    ) -> Option<Stop> {
        let now = attempt.arrived.now;
        let mut wait = None;
        // A spared address must not be able to flush the counts with names that it makes up.
        if permit.user.is_some() || permit.spared.is_none() {
            let guess = self.secret.authenticate(&[b"guess", response.as_bytes()]);
            wait = self.accounts.note_wrong(now, permit.count, guess);
        }
        let hides_phones = attempt.is_from_peer && attempt.sender == attempt.arrived.source;
        if permit.spared.is_none() && !hides_phones {
            wait = wait.max(self.addresses.note_wrong(now, attempt.host, known.key(attempt.name)));
        }
        self.guesser = wait.map(|wait| Guesser {
            source: attempt.sender.ip().to_canonical(),
            wait,
            is_shared: attempt.is_from_peer || known.has_phone_at(now, attempt.sender),
        });
        permit.spared.map(|wait| attempt.refusal(wait))
    }
}
