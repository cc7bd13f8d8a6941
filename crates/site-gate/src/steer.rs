//! Steering: an operator's orders about where the site's calls go.
//!
//! The gate keeps the steering, and sends it to every replica with the status of the sites, so that
//! a new primary goes on with it. The closed gates in the site's other processes remember what
//! their replicas received, so a new gatekeeper goes on with it too. A site that starts anew has
//! forgotten its steering.
//!
//! ```text
//!                       pause                         abort
//!   Runs ─────────────────────────────► Paused ────────────────► Aborted: what is known of the way
//!    ▲ ◄──────────────start──────────────┘                          │     home is forgotten
//!    └──────────────start: the keyset is fetched anew───────────────┘
//! ```

use tier_protocol::{Course, Progress, Return, SiteState, Steering};
use vocab::{Instant, PartitionId};

use crate::Gate;
use crate::input_output::Steer;
use crate::keyset::Keyset;
use tier_protocol::SiteInput;

impl Gate {
    /// Whether calls go home.
    pub(super) fn returns(&self) -> bool {
        self.steering.returning == Return::Runs
    }

    /// What other sites have to know of the orders.
    pub(super) fn course(&self) -> Course {
        let Steering { evacuate_to, returning: _, backup_to, standing: _ } = self.steering;
        Course {
            evacuates: evacuate_to.is_some(),
            backup_to: backup_to.filter(|_| self.is_backed_up),
        }
    }

    pub(super) fn steer(&mut self, now: Instant, steer: Steer) {
        match steer {
            Steer::Evacuate(to) => self.steering.evacuate_to = to,
            Steer::Return(returning) => self.steer_return(now, returning),
            Steer::ServeWithoutKeyset => {
                self.steer_return(now, Return::Runs);
                self.state = SiteState::Serving;
                self.keyset.stop_waiting(now);
            }
            Steer::TakeLease => self.merges.takeovers_commanded += 1,
            Steer::BackUpTo(site) if self.steering.backup_to == Some(site) => {}
            Steer::BackUpTo(site) => {
                self.steering.backup_to = Some(site);
                self.is_backed_up = false;
                // What was said before was of the site before.
                self.progress.clear();
            }
        }
        self.greet_all();
    }

    fn steer_return(&mut self, now: Instant, returning: Return) {
        let before = std::mem::replace(&mut self.steering.returning, returning);
        match (before, returning) {
            (Return::Aborted, Return::Runs) => {
                self.keyset = Keyset::new(now, &self.config, false);
            }
            (Return::Paused, Return::Runs) => self.keyset.go_on(now),
            (Return::Runs, Return::Runs) | (_, Return::Paused | Return::Aborted) => {}
        }
    }

    /// Asks the partitions for their progress. In a site of several processes the gate always asks,
    /// because operators read the progress from it.
    pub(super) fn ask_progress(&mut self) {
        if self.asks_progress() {
            self.tell_primaries(&SiteInput::ProgressAsk);
        }
    }

    /// Whether the gate asks for the progress at intervals, even if no other site is linked.
    pub(super) fn asks_progress(&self) -> bool {
        let awaits_backup = self.steering.backup_to.is_some() && !self.is_backed_up;
        let is_crossing = self.progress.values().any(|it| !it.at_risk.is_empty());
        self.config.is_shared
            || awaits_backup
            || self.awaits_orders()
            || self.refills_left() > 0
            || self.merges.awaited_returns(is_crossing).any(|site| self.peers.is_linked(site))
    }

    pub(super) fn progressed(&mut self, partition: PartitionId, progress: Progress) {
        self.note_refills(partition, progress.refills);
        self.progress.insert(partition, progress);
        self.merges.note_returns(|site| {
            let mut reports = self.partitions.iter().map(|(id, _)| self.progress.get(id));
            reports.all(|report| report.is_some_and(|it| it.returned.contains(&site)))
        });
        self.end_finished();
        let ordered = self.steering.backup_to;
        let has_all = |partition: &PartitionId| {
            self.progress.get(partition).is_some_and(|it| it.backed_up_at == ordered)
        };
        let is_whole = ordered.is_some() && self.partition_ids().iter().all(has_all);
        if is_whole && self.keyset.is_known() && !self.is_backed_up {
            self.is_backed_up = true;
            self.greet_all();
        }
    }
}
