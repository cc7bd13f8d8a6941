//! Which change of the site's map a replica wants next.

use std::time::Duration;

use tier_protocol::PartitionView;
use vocab::{Instant, ReplicaId};

use crate::config::{Placement, Saves};
use crate::context::Context;
use crate::planted::Planted;
use crate::view::View;
use crate::view::change::{self, Change};

/// Pings within which a member has to answer one who wants to join.
const HEARD_WITHIN: u32 = 3;
/// For this long a process that was not in the last view leaves the founding to those that were,
/// because their disks are newer.
const MEMBERS_FIRST: Duration = Duration::from_secs(3);

impl View {
    /// The next change that this replica wants to make to the map that it knows.
    pub(super) fn wanted(&self, cx: &Context, now: Instant, is_copied: bool) -> Option<Change> {
        if let Some(ordered) = &self.ordered {
            return Some(ordered.change());
        }
        if !self.is_known {
            return None;
        }
        let (me, shared) = (cx.config.replica, cx.config.shared.as_ref()?);
        if !self.map.names(me) && self.may_have_namesake(cx, now) {
            return None;
        }
        let Some(view) = self.acting_view(cx) else {
            let deals = self.map.partitions.is_empty() && cx.config.partition.0 < shared.partitions;
            let sits = self.map.seat(me).is_some();
            return if deals { Some(Change::Found) } else { (!sits).then_some(Change::Sit) };
        };
        if view.members.is_empty() {
            return Some(Change::Found);
        }
        if view.members.contains(&me) {
            return self.wanted_by_member(cx, now, view);
        }
        if view.joining.contains(&me) {
            let is_copied = is_copied || cx.has(Planted::JoinerCountedEarly);
            return is_copied.then_some(Change::Complete);
        }
        // Nobody dials itself: an earlier life of this very process is known by its name.
        let was_me = |it: &ReplicaId| self.map.seat(*it).is_some_and(|it| it.name == shared.name);
        let goes_first = cx.config.saves == Saves::Nothing || view.members.iter().any(was_me);
        let is_replaced = |member: &ReplicaId| {
            let at = self.others.get(member).and_then(|other| other.replaced_at());
            was_me(member) || at.is_some_and(|at| goes_first || at + MEMBERS_FIRST <= now)
        };
        if view.members.iter().all(is_replaced) {
            return Some(Change::Refound);
        }
        if self.map.seat(me).is_none() {
            // The others dial only who is on the map: without it none would answer.
            return Some(Change::Sit);
        }
        // Behind a lossy link, this replica would slow down members that can do without it.
        let is_spare = view.members.len() >= 2 || shared.placement != Placement::Unknown;
        if is_spare && !view.members.iter().any(|it| self.is_prompt(now, *it)) {
            return None;
        }
        // A member that does not hear this replica would have it removed again.
        let heard_for = self.heard_all_since.map(|since| now.since(since));
        heard_for.is_some_and(|heard| heard >= shared.join_after).then_some(Change::Join)
    }

    /// Whether every member of the view has answered this replica a moment ago.
    pub(super) fn hears_all(&self, cx: &Context) -> bool {
        let within = cx.config.pace.ping_every * HEARD_WITHIN;
        let is_heard = |member: &ReplicaId| self.was_heard(cx.now, *member, within);
        let view = self.acting_view(cx).filter(|view| !view.members.is_empty());
        view.is_some_and(|view| view.members.iter().all(is_heard))
    }

    /// A replica for which each put has to wait, if this one is the better of the two to keep.
    fn slow_one(&self, cx: &Context, now: Instant, view: &PartitionView) -> Option<ReplicaId> {
        let slow = view.everybody().find(|other| self.is_slow(now, *other))?;
        // A prompt member proves that the fault is not this replica's own, and keeps a second copy.
        if view.members.iter().any(|member| self.is_prompt(now, *member)) {
            return Some(slow);
        }
        let may_stay_alone = match cx.config.shared.as_ref()?.placement {
            Placement::Unknown => false,
            Placement::BesideEdge => true,
            // Each host has one engine, so a second timely one proves this host's link.
            Placement::Elsewhere => cx.timely_engines >= 2,
        };
        (may_stay_alone && view.members.len() <= 2).then_some(slow)
    }

    fn wanted_by_member(&self, cx: &Context, now: Instant, view: &PartitionView) -> Option<Change> {
        let me = cx.config.replica;
        let dead = |replica: ReplicaId| self.dead_since(cx, replica).filter(|since| *since <= now);
        let alive = view.members.iter().filter(|member| dead(**member).is_none());
        let rank = alive.take_while(|member| **member != me).count();
        let patience = cx.config.pace.propose_after * u32::try_from(rank).unwrap_or(u32::MAX);
        let others = view.everybody().filter(|other| *other != me);
        let remove = others
            .filter(|other| dead(*other).is_some_and(|since| since + patience <= now))
            .find(|other| view.members != [*other]);
        if let Some(replica) = remove.or_else(|| self.slow_one(cx, now, view)) {
            return Some(Change::Remove(replica));
        }
        if let Some(replica) = self.silent_seat(cx, now, view, patience) {
            return Some(Change::Unseat(replica));
        }
        let map = &self.map;
        if let Some(life) = self.settles.filter(|life| *life > map.settled && *life <= map.life()) {
            return Some(Change::Settle(life));
        }
        let of = map.moves.iter().find(|of| of.from == view.partition)?;
        let is_ready = change::ready(map, of).len() >= usize::from(of.replicas.max(1));
        (is_ready && cx.leads()).then_some(Change::Divide)
    }
}
