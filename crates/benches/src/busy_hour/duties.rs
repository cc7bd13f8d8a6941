//! The check that a server has done all its duties in a round. It is the same for both servers.

use super::load::Tally;
use super::options::Mix;
use super::provider::{HOST_NAMES, KEY_EXPIRES_S, PING_EVERY, REFRESH_EVERY};

/// What a server's own counters and files say.
#[derive(Clone, Copy)]
pub(super) struct Books {
    /// Registrations and calls that the standby holds.
    pub(super) copies: u64,
    /// Subscriptions that the standby holds. Kamailio cannot copy them, and has `None`.
    pub(super) key_copies: Option<u64>,
    pub(super) cdrs: u64,
    /// Changes that Rehome has not waited for the standby with. Kamailio never waits.
    pub(super) unprotected_puts: u64,
}

/// What was asked of a server in one round, and what it did.
pub(super) struct Evidence {
    pub(super) seconds: f64,
    pub(super) mix: Mix,
    pub(super) tally: Tally,
    /// The lamps that were right at the end of the round.
    pub(super) right_lamps: u64,
    /// The books are read outside the round, so they span a little more.
    pub(super) before: Books,
    pub(super) after: Books,
}

impl Evidence {
    pub(super) fn missed_duties(&self) -> Vec<String> {
        let Self { seconds, mix, tally, right_lamps, before, after } = self;
        let phones = f64::from(mix.phones);
        let held_calls = f64::from(mix.held_calls);
        let calls_per_s = f64::from(mix.calls_per_s);
        let keys = phones * f64::from(mix.keys);
        let mut missed = Vec::new();
        for (fault, times) in &tally.faults {
            missed.push(format!("{fault} ({times} times)"));
        }
        // The ends of a round cut through bursts: Kamailio pings once a second, in the order of
        // a hash.
        let mut about = |what: &str, seen: u64, due: f64| {
            if (seen as f64 - due).abs() > 0.25 * due + 3.0 * due.sqrt() {
                missed.push(format!("{seen} {what}, where {due:.0} were due"));
            }
        };
        about("refreshes", tally.registrations, phones * seconds / REFRESH_EVERY.as_secs_f64());
        let renew_every_s = 0.9 * f64::from(KEY_EXPIRES_S);
        about("renewals of keys", tally.key_renewals, keys * seconds / renew_every_s);
        for (host, pings) in HOST_NAMES.iter().zip(tally.pings) {
            let due = phones * seconds / PING_EVERY.as_secs_f64();
            about(&format!("pings from host {host}"), pings, due);
        }
        let mut at_least = |what: &str, seen: u64, least: f64| {
            if (seen as f64) < least.floor() {
                missed.push(format!("{seen} {what}, where {least:.0} or more were due"));
            }
        };
        at_least("calls", tally.calls_ended, 0.95 * calls_per_s * seconds);
        at_least("CDRs", after.cdrs.saturating_sub(before.cdrs), 0.9 * tally.calls_ended as f64);
        at_least(
            "copies at the standby",
            after.copies,
            phones + 0.9 * held_calls + calls_per_s / 2.0,
        );
        // Each of the two parties of a held call sends 50 packets a second.
        at_least("packets of RTP", tally.packets_heard, 0.95 * 100.0 * held_calls * seconds);
        at_least("lamps that are right", *right_lamps, keys);
        if let Some(key_copies) = after.key_copies {
            at_least("copies of subscriptions at the standby", key_copies, keys);
        }
        if after.unprotected_puts > before.unprotected_puts {
            missed.push("calls went on without waiting for the standby".to_owned());
        }
        missed
    }
}

#[cfg(test)]
mod tests;
