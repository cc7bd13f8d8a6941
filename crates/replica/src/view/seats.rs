//! Watches the processes that have a seat on the site map but serve in no view.
//!
//! A waiting process belongs to no view, so nobody would notice its death. The members of one view
//! ping it, and free its seat when it is silent for long. A process that lives after all takes its
//! seat again.
//!
//! A starting process may find a seat with its own name. It assumes that the seat is from its
//! earlier life, and removes that replica from its view. If the seat has another address, the
//! process first waits for signs of life from there: two processes may have one name, and the one
//! that serves must not be removed.

use std::time::Duration;

use tier_protocol::{PartitionView, Seat};
use vocab::{Instant, ReplicaId};

use crate::config::Shared;
use crate::context::Context;
use crate::view::View;

/// A waiting process keeps its seat for this long after it is taken to be dead. A living process
/// that only the pinging members cannot reach takes its seat again each time, so this also limits
/// how often the map changes.
const SEAT_KEPT: Duration = Duration::from_secs(30);

/// Two processes of a site whose configurations do not fit together.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Conflict {
    /// Another living process has the name of this one. This process waits, unless it serves
    /// already.
    Name {
        /// The other process.
        other: ReplicaId,
    },
    /// They would deal the slots of a new site to different numbers of partitions.
    Partitions {
        /// The other process.
        other: ReplicaId,
        /// The number here.
        here: u16,
        /// Its number.
        there: u16,
    },
    /// They take different numbers of replicas for enough.
    Replicas {
        /// The other process.
        other: ReplicaId,
        /// The number here.
        here: u16,
        /// Its number.
        there: u16,
    },
}

impl View {
    /// The others that are pinged from here.
    pub(super) fn listened_to(&self, cx: &Context) -> Vec<ReplicaId> {
        let me = cx.config.replica;
        let mut all: Vec<ReplicaId> = self.namesakes(cx).map(|seat| seat.replica).collect();
        if let Some(view) = self.acting_view(cx) {
            all.extend(view.everybody());
            if view.members.contains(&me) {
                all.extend(self.waiting_for(view).map(|seat| seat.replica));
            }
        }
        all.retain(|replica| *replica != me);
        all.sort();
        all.dedup();
        all
    }

    /// Seats under the name of this process, at another address.
    fn namesakes(&self, cx: &Context) -> impl Iterator<Item = &Seat> {
        let shared = cx.config.shared.as_ref().filter(|shared| !shared.name.is_empty());
        let seats = self.map.seats.iter();
        seats.filter(move |seat| {
            let is_other =
                |shared: &Shared| seat.name == shared.name && seat.address != shared.address;
            seat.replica != cx.config.replica && shared.is_some_and(is_other)
        })
    }

    /// Whether a seat may be that of another process with the name of this one, not of an earlier
    /// life of it.
    pub(super) fn may_have_namesake(&self, cx: &Context, now: Instant) -> bool {
        self.namesakes(cx).any(|seat| {
            let since = self.dead_since(cx, seat.replica);
            self.is_linked(seat.replica) || since.is_none_or(|since| since > now)
        })
    }

    /// Whether the other said who it is, on a link that still stands.
    fn is_linked(&self, replica: ReplicaId) -> bool {
        self.others.get(&replica).is_some_and(|other| other.is_up())
    }

    /// Whether another replica answers. `None` if that is unknown, because this replica has a link
    /// to it but does not ping it.
    pub(crate) fn heard(&self, cx: &Context, now: Instant, replica: ReplicaId) -> Option<bool> {
        if replica == cx.config.replica {
            return Some(true);
        }
        let is_reported = !self.is_linked(replica) || self.listened_to(cx).contains(&replica);
        is_reported.then(|| self.hears(cx, now, replica))
    }

    /// What does not fit together in how the site's processes are configured.
    pub(crate) fn conflicts(&self, cx: &Context) -> Vec<Conflict> {
        let Some(shared) = &cx.config.shared else { return Vec::new() };
        let mut all = Vec::new();
        let linked = self.namesakes(cx).filter(|seat| self.is_linked(seat.replica));
        all.extend(linked.map(|seat| Conflict::Name { other: seat.replica }));
        let differs = |here: u16, there: u16| there > 0 && there != here;
        for seat in &self.map.seats {
            let (other, here, there) = (seat.replica, shared.partitions, seat.partitions);
            if differs(here, there) {
                all.push(Conflict::Partitions { other, here, there });
            }
            let (here, there) = (shared.replicas, seat.replicas);
            if differs(here, there) {
                all.push(Conflict::Replicas { other, here, there });
            }
        }
        all
    }

    /// Seats without a view that the members of this one listen to: those of the replicas that wait
    /// for it, or for a partition that is to be divided from it. The first view that has members
    /// listens to the replicas that wait for something else.
    fn waiting_for(&self, view: &PartitionView) -> impl Iterator<Item = &Seat> {
        let map = &self.map;
        let first = map.partitions.iter().find(|one| !one.members.is_empty());
        let listener = move |seat: &Seat| {
            let own = map.view(self.acting(seat.partition));
            own.filter(|one| !one.members.is_empty()).or(first).map(|one| one.partition)
        };
        let waiting = map.seats.iter().filter(move |seat| !map.names(seat.replica));
        let partition = view.partition;
        waiting.filter(move |seat| listener(seat) == Some(partition))
    }

    /// A waiting replica that has been silent for long.
    pub(super) fn silent_seat(
        &self,
        cx: &Context,
        now: Instant,
        view: &PartitionView,
        patience: Duration,
    ) -> Option<ReplicaId> {
        let waiting = self.waiting_for(view).map(|seat| seat.replica);
        waiting.into_iter().find(|replica| {
            let since = self.dead_since(cx, *replica);
            since.is_some_and(|since| since + SEAT_KEPT + patience <= now)
        })
    }
}
