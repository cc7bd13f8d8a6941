//! Opens and closes the gate in a site of several processes, as the site map says, and reads the
//! site's life from that map.
//!
//! ```text
//!            the map names this process's replica
//!   Closed ───────────────────────────────────────► Open
//!          ◄───────────────────────────────────────
//!            it names another, or none
//! ```
//! For a moment two processes may both believe that they are the gatekeeper, because maps take time
//! to arrive. That is harmless: a batch may be stored or applied twice, or a question asked twice.
//! Two messages could lose a call: that a call exists nowhere, and that a batch is stored. They
//! wait until the replicas have confirmed the view (`confirm`).
//!
//! Whenever a partition begins without calls, other sites see a new start of this site: its start
//! count is its newest life plus one. A gate that opens before the other sites have reported which
//! calls they hold for that life is returning. A gate that is open already goes on serving, but
//! denies no call until they have reported.

use std::collections::BTreeSet;

use tier_protocol::{PartitionView, SiteMap, SiteState, SlotSet};
use vocab::{Instant, PartitionId, ReplicaId};

use crate::confirm::Confirming;
use crate::inbox::Inbox;
use crate::keyset::Keyset;
use crate::peers::Peers;
use crate::pulls::Pulls;
use crate::refill::Refill;
use crate::{Announced, Gate, GateInput, GateOutput};
use tier_protocol::SiteInput;

impl Gate {
    /// Takes an input while the gate is closed. Returns whether the gate is open afterwards.
    pub(super) fn hear_closed(&mut self, now: Instant, input: &GateInput) -> bool {
        if let GateInput::Map { map, .. } = input {
            self.forget_unseated(map);
        }
        match input {
            GateInput::Map { replica, map } if map.gatekeeper() == Some(*replica) => {
                self.open(now, map);
                true
            }
            GateInput::EngineUp { engine, dictionary } => {
                self.engines.add(*engine, *dictionary);
                false
            }
            GateInput::EngineDown { engine } => {
                self.engines.remove(*engine);
                false
            }
            GateInput::ReplicaUp { replica } => {
                self.reachable.insert(*replica);
                false
            }
            GateInput::ReplicaDown { replica } => {
                self.reachable.remove(replica);
                false
            }
            GateInput::Steered { view, steering } => {
                if self.gatekeeper.believes(*view) {
                    self.steering = steering.clone().heard_after(&self.steering);
                }
                false
            }
            GateInput::Map { .. }
            | GateInput::LinkUp { .. }
            | GateInput::LinkDown { .. }
            | GateInput::FromSite { .. }
            | GateInput::FromEngine { .. }
            | GateInput::FromReplica { .. }
            | GateInput::Order(_)
            | GateInput::Steer(_)
            | GateInput::Resumed { .. }
            | GateInput::Fenced(_)
            | GateInput::QueueLoaded(_)
            | GateInput::QueueMayHaveLost
            | GateInput::QueueAppended { .. }
            | GateInput::QueueRefused { .. }
            | GateInput::Wake => false,
        }
    }

    fn open(&mut self, now: Instant, map: &SiteMap) {
        let life = map.life();
        self.config.start = life + 1;
        let knows = life <= map.settled;
        let returns = !knows && self.config.with_keyset && !self.config.peers.is_empty();
        self.state = if returns { SiteState::Returning } else { SiteState::Serving };
        self.is_open = true;
        self.is_loaded = false;
        self.peers = Peers::new(now, &self.config);
        self.inbox = Inbox::of_gatekeeper(&self.config, map.newest_view());
        self.pulls = Pulls::default();
        self.confirming = Confirming::default();
        // The gatekeeper before may have acknowledged what its queue has lost since.
        self.sweeps_wanted = self.config.peers.iter().copied().collect();
        self.keyset = Keyset::new(now, &self.config, knows);
        self.refill = Refill::default();
        self.progress.clear();
        self.is_backed_up = false;
        self.announced = Announced::default();
        self.note_engines();
        self.out.push_back(GateOutput::Open);
    }

    fn close(&mut self) {
        self.is_open = false;
        // The batches stay on the queue, where the next gatekeeper finds them.
        self.inbox = Inbox::new(&self.config);
        // What was said to those who have another gatekeeper by now is not said any more.
        self.out.clear();
        self.out.push_back(GateOutput::Close);
    }

    pub(super) fn map(&mut self, now: Instant, replica: ReplicaId, map: &SiteMap) {
        self.forget_unseated(map);
        if map.gatekeeper() != Some(replica) {
            return self.close();
        }
        let views = map.partitions.iter().filter(|view| !view.members.is_empty());
        let partitions: Vec<_> = views.map(|view| (view.partition, view.slots)).collect();
        let before = std::mem::replace(&mut self.partitions, partitions);
        // Reports from before the slots moved say nothing about the new slots.
        let is_same = |one: &(PartitionId, SlotSet)| before.contains(one);
        let same: BTreeSet<PartitionId> =
            self.partitions.iter().filter(|one| is_same(one)).map(|one| one.0).collect();
        self.progress.retain(|partition, _| same.contains(partition));
        self.settled = map.settled;
        self.view = map.newest_view();
        let primaries: Vec<ReplicaId> =
            map.partitions.iter().filter_map(PartitionView::primary).collect();
        let has_changed = primaries != self.primaries;
        self.primaries = primaries;
        self.me = Some(replica);
        let start = map.life() + 1;
        if start > self.config.start {
            self.config.start = start;
            self.keyset = Keyset::new(now, &self.config, false);
            self.greet_all();
        } else if has_changed && !self.keyset.is_known() {
            // The previous primary may be the only replica that got the keyset.
            self.keyset.fetch_again(now, &self.config);
        }
        // A partition may have a new primary that has no status yet.
        self.announced = Announced::default();
    }

    /// Forgets the links to processes that have left the map. They are no longer dialled, so no
    /// input would report their links as down.
    fn forget_unseated(&mut self, map: &SiteMap) {
        self.reachable.retain(|replica| map.seat(*replica).is_some());
    }

    /// Notes that the link to a replica broke. Messages on their way to it are lost, perhaps a page
    /// of the keyset.
    pub(super) fn replica_down(&mut self, now: Instant, replica: ReplicaId) {
        self.reachable.remove(&replica);
        if self.primaries.contains(&replica) && !self.keyset.is_known() {
            self.keyset.fetch_again(now, &self.config);
        }
    }

    /// Whether the gate can reach every primary. The replica of its own process needs no link.
    pub(super) fn hears_primaries(&self) -> bool {
        let is_heard = |one: &ReplicaId| self.me == Some(*one) || self.reachable.contains(one);
        self.primaries.iter().all(is_heard)
    }

    /// Asks for a note on the site map that the other sites have reported all they hold of this
    /// site's calls.
    pub(super) fn tell_settled(&mut self) {
        let life = self.config.start.saturating_sub(1);
        let is_due = self.config.is_shared && life > self.settled && self.keyset.is_known();
        if is_due && let Some((partition, _)) = self.partitions.first().copied() {
            self.settled = life;
            self.tell_replica(partition, SiteInput::Settled { life });
        }
    }
}
