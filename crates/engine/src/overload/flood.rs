//! Chooses the share of initial INVITEs that the kernel drops, so that refusing the others leaves
//! time for calls (decision 40).

use std::time::Duration;

use vocab::Instant;

use super::urgent::emergency_numbers;
use crate::config::Config;
use crate::stats::Stats;

const EVERY: Duration = Duration::from_millis(200);
/// Other datagrams for each refusal. With so few, refusing takes about a fifth of the time.
const OTHERS_MIN: u64 = 2;
/// Fewer refusals in one interval keep no processor busy: such an engine waits for something else.
const REFUSALS_MIN: u64 = 200;
const PASSED_MIN: f64 = 0.02;

/// Follows the counters of one engine.
#[derive(Debug, Default)]
pub struct Flood {
    /// `None` where an urgent call cannot be told by its Request-URI, so that none is dropped.
    emergency: Option<Vec<String>>,
    /// The emergency numbers that any office has had since the start.
    known: std::collections::BTreeSet<String>,
    has_priorities: bool,
    peers: admission::Peers,
    dropped: f64,
    next_at: Instant,
    /// The last interval has refused INVITEs that had passed an earlier filter.
    is_settling: bool,
    /// The refusals and all datagrams until the last look.
    counted: (u64, u64),
    /// How often dropping has begun.
    pub count: u64,
}

impl Flood {
    /// Takes the configuration of the engine, at first and after each change.
    pub fn configure(&mut self, config: &Config) {
        self.peers = config.admission.as_ref().map(|rules| rules.peers.clone()).unwrap_or_default();
        self.has_priorities = !config.limits.backlog.priority.is_empty();
        self.known.extend(emergency_numbers(config));
        self.follow_offices(&[]);
    }

    /// Spares the emergency numbers of these tenants too, and looks at the trunks again.
    pub fn follow_offices(&mut self, tenants: &[crate::Tenant]) {
        let offices = tenants.iter().flat_map(|tenant| &tenant.office);
        self.known.extend(offices.flat_map(|(_, rules)| rules.emergency_numbers().cloned()));
        let is_blind = self.has_priorities || self.peers.has_any_called_in_to();
        self.emergency = (!is_blind).then(|| self.known.iter().cloned().collect());
    }

    /// A filter must go also when nothing passes it.
    #[must_use]
    pub fn wake_at(&self) -> Instant {
        if self.dropped > 0.0 { self.next_at } else { Instant::NEVER }
    }

    /// The share to drop from now on, and the numbers to spare; `None` leaves the filter as it is.
    pub fn look(
        &mut self,
        now: Instant,
        stats: impl FnOnce() -> Stats,
    ) -> Option<(f64, &[String])> {
        if now < self.next_at {
            return None;
        }
        self.next_at = now + EVERY;
        // Refused REGISTERs do not count, because no share of INVITEs would make them fewer.
        let Stats { surplus_invites, datagrams, .. } = stats();
        let before = std::mem::replace(&mut self.counted, (surplus_invites, datagrams));
        let refused = surplus_invites.saturating_sub(before.0);
        // A refused INVITE is followed by its ACK.
        let others = datagrams.saturating_sub(before.1).saturating_sub(2 * refused);
        let excess = refused as f64 / REFUSALS_MIN.max(others / OTHERS_MIN) as f64;
        let factor = match refused {
            _ if self.emergency.is_none() => f64::INFINITY,
            0 => 1.5,
            _ if std::mem::take(&mut self.is_settling) => return None,
            _ if excess > 1.0 => (0.8 / excess).max(0.5),
            _ if excess < 0.3 => 1.1,
            // The kernel compiles each new filter, and a lower share lets late retransmissions in.
            _ => return None,
        };
        self.is_settling = factor < 1.0;
        let passed = ((1.0 - self.dropped) * factor).clamp(PASSED_MIN, 1.0);
        let was_dropping = std::mem::replace(&mut self.dropped, 1.0 - passed) > 0.0;
        self.count += u64::from(!was_dropping && passed < 1.0);
        (was_dropping || passed < 1.0)
            .then(|| (self.dropped, self.emergency.as_deref().unwrap_or_default()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Offers each load for 4 s to an engine that has time for 200 calls or 2,400 refusals in an
    /// interval. Gives the calls of the last interval, and the share that is dropped then.
    fn offer(flood: &mut Flood, loads: &[f64]) -> (u64, f64) {
        let (mut stats, mut calls) = (Stats::default(), 0);
        for times in loads.iter().flat_map(|times| [times; 20]) {
            let come = (200.0 * times * (1.0 - flood.dropped)) as u64;
            calls = come.min(2_400_u64.saturating_sub(come) / 11);
            stats.surplus_invites += come - calls;
            stats.datagrams += 6 * calls + 2 * (come - calls);
            flood.look(flood.next_at, || stats);
        }
        (calls, flood.dropped)
    }

    #[test]
    fn a_storm_of_registrations_drops_no_invite() {
        let mut flood = Flood { emergency: Some(Vec::new()), ..Flood::default() };
        let stats = Stats { refused_backlog: 5_000, datagrams: 5_100, ..Stats::default() };
        assert_eq!(flood.look(Instant(0), || stats), None);
    }

    #[test]
    fn only_what_cannot_be_refused_is_dropped_and_only_while_it_comes() {
        let fresh = || Flood { emergency: Some(Vec::new()), ..Flood::default() };
        assert_eq!(offer(&mut fresh(), &[3.0]), (163, 0.0));
        for times in [10.0, 50.0] {
            assert!(offer(&mut fresh(), &[times]).0 > 150, "{times}");
            assert_eq!(offer(&mut fresh(), &[times, 0.5]), (100, 0.0));
        }
        assert_eq!(offer(&mut Flood::default(), &[50.0]), (0, 0.0));
    }
}
