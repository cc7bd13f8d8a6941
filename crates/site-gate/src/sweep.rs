//! Carries the messages of sweeps between the partitions of two sites, slot by slot.
//!
//! A slot is the same at both sites, whichever partition has it. Nothing is kept here: the home
//! repeats the comparison if a message is lost.

use std::time::Duration;

use tier_protocol::{SiteMessage, SweepMessage};
use vocab::{Instant, SiteId};

use crate::Gate;
use tier_protocol::SiteInput;

/// If the oldest batch has waited for longer than this, a copy that seems to be missing may be on
/// the queue. A sweep would have it sent again, and make the queue longer.
const QUEUE_WAIT_MAX: Duration = Duration::from_secs(5);

impl Gate {
    /// Another site's message.
    pub(super) fn swept(&mut self, now: Instant, site: SiteId, ask: u64, message: SweepMessage) {
        let is_late = || !self.is_loaded || self.inbox.oldest(now) > QUEUE_WAIT_MAX;
        if matches!(message, SweepMessage::Calls { .. }) && is_late() {
            self.stats.sweep_words_dropped += 1;
            return;
        }
        let slot = message.slot();
        let input = SiteInput::Sweep { site, ask, message };
        match slot {
            Some(slot) => self.tell_replica(self.partition_of_slot(slot), input),
            None => self.tell_primaries(&input),
        }
    }

    /// A partition's message.
    pub(super) fn sweep(&mut self, site: SiteId, ask: u64, message: SweepMessage) {
        if self.peers.has_greeted(site) {
            self.tell_site(site, SiteMessage::Sweep { ask, message });
        } else {
            self.stats.sweep_words_dropped += 1;
        }
    }

    /// Notes that batches of other sites may be lost, so that each site must be asked to sweep.
    pub(super) fn want_sweeps(&mut self) {
        self.sweeps_wanted = self.config.peers.iter().copied().collect();
        self.ask_sweeps();
    }

    /// Asks the sites that answer by now.
    pub(super) fn ask_sweeps(&mut self) {
        let asked: Vec<SiteId> = self
            .sweeps_wanted
            .iter()
            .copied()
            .filter(|site| self.peers.has_greeted(*site))
            .collect();
        for site in asked {
            self.sweeps_wanted.remove(&site);
            self.stats.sweeps_wanted += 1;
            self.tell_site(site, SiteMessage::Sweep { ask: 0, message: SweepMessage::Wanted });
        }
    }
}
