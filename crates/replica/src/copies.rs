//! Copies within a partition: how a joiner fetches the calls, and how members are compared.
//!
//! **Joining.** A joiner asks the primary for page after page while puts go on. Puts reach a joiner
//! as they reach a member, so a copied record and a put can meet: the newer stamp wins. The joiner
//! sets the pace. If a page does not come, the joiner asks again, of the replica that is the
//! primary by then.
//!
//! **Comparing.** Followers may have stored a put that the primary refused, because an engine stood
//! still or a link was slow. The primary's state counts, because it has every acknowledged put. The
//! primary sends a digest of each range of keys. A member whose digest differs asks for the list of
//! the range's calls, and then for the calls that differ. A call that changes meanwhile looks
//! different too, so lock tokens decide: the member keeps a record whose lock may still be held.
//! For a while it also keeps a copy of another site's call, which an engine may still be sending to
//! the other members.

use std::time::Duration;

use tier_protocol::{CopiedRun, KeyRange, PeerMessage};
use vocab::{CallKey, Instant, LockToken};

use crate::context::Context;
use crate::input_output::Reason;
use crate::partition::Partition;
use crate::stats::CopyStats;
use crate::values::Wake;

/// A page that did not come for this long is asked for again.
const PAGE_WAIT: Duration = Duration::from_secs(1);

/// How far the copy of a joiner is.
#[derive(Debug, Default)]
struct Copying {
    asked_at: Option<Instant>,
    next_at: Instant,
    is_done: bool,
    stats: CopyStats,
}

/// Where a replica is with its own copy, and a primary with its comparison.
#[derive(Debug, Default)]
pub(crate) struct Copies {
    /// Of a joiner.
    copying: Option<Copying>,
    compared_to: Option<CallKey>,
    compare_at: Instant,
}

impl Copies {
    /// The replica joins in a new view, or is a complete member.
    pub(crate) fn begin(&mut self, partition: &mut Partition) {
        if !partition.cx().is_joining() {
            self.copying = None;
            partition.removals().end_joining();
        } else if let Some(copying) = &mut self.copying {
            // Whoever leads in the new view is asked.
            copying.asked_at = None;
        } else {
            self.copying = Some(Copying::default());
            partition.removals().join();
        }
        // Whoever is new is compared soon.
        self.compared_to = None;
        self.compare_at = partition.cx().now + partition.cx().config.pace.ping_every;
    }

    pub(crate) fn is_copied(&self) -> bool {
        self.copying.as_ref().is_some_and(|copying| copying.is_done)
    }

    pub(crate) fn stats(&self) -> Option<CopyStats> {
        self.copying.as_ref().map(|copying| copying.stats)
    }

    pub(crate) fn next_wake(&self, cx: &Context, is_suspended: bool) -> Wake {
        let compare_at = self.compare_at(cx).filter(|_| !is_suspended);
        Wake::NEVER.or(self.page_at(), Reason::Copy).or(compare_at, Reason::Copy)
    }

    /// When a joiner asks for the next page.
    fn page_at(&self) -> Option<Instant> {
        let copying = self.copying.as_ref().filter(|copying| !copying.is_done)?;
        Some(copying.asked_at.map_or(copying.next_at, |asked_at| asked_at + PAGE_WAIT))
    }

    /// Asks for the next page.
    pub(crate) fn ask_page(&mut self, partition: &mut Partition) {
        let now = partition.cx().now;
        let is_due = self.page_at().is_some_and(|at| at <= now);
        let after = partition.removals().copied_to();
        let cx = partition.cx_mut();
        let (Some(primary), Some(copying)) =
            (cx.view().primary().filter(|_| is_due), &mut self.copying)
        else {
            return;
        };
        copying.asked_at = Some(now);
        let view = cx.view_number();
        let calls_max = u32::try_from(cx.config.limits.copy_page_max).unwrap_or(u32::MAX);
        cx.tell_peer(primary, PeerMessage::CopyAsk { view, after, calls_max });
    }

    /// A page has come.
    pub(crate) fn take_page(
        &mut self,
        partition: &mut Partition,
        after: Option<CallKey>,
        run: CopiedRun,
        next: Option<CallKey>,
        (total, floor): (u64, LockToken),
    ) {
        let copying = self.copying.as_mut().filter(|copying| !copying.is_done);
        let Some(copying) = copying.filter(|_| partition.removals().copied_to() == after) else {
            return;
        };
        let count = u32::try_from(run.calls.len() + run.spilled.len()).unwrap_or(u32::MAX);
        partition.take_page(after, run, next, floor);
        let cx = partition.cx();
        let pause = Duration::from_secs(1) * count / cx.config.pace.copy_per_s.max(1);
        copying.stats = CopyStats { copied: copying.stats.copied + u64::from(count), total };
        copying.asked_at = None;
        copying.next_at = cx.now + pause;
        copying.is_done = next.is_none();
    }

    /// When the primary compares the next run of calls with the other members.
    fn compare_at(&self, cx: &Context) -> Option<Instant> {
        let compares = cx.leads() && !cx.view().others().is_empty();
        compares.then_some(self.compare_at)
    }

    /// Has the other members compare the next run of calls.
    pub(crate) fn run_compare(&mut self, partition: &mut Partition) {
        let (now, pace) = (partition.cx().now, partition.cx().config.pace);
        if self.compare_at(partition.cx()).is_none_or(|at| at > now) {
            return;
        }
        let after = self.compared_to;
        let (count, to) =
            partition.inspect().measure(after, partition.cx().config.limits.copy_page_max);
        let range = KeyRange { after, to };
        let digest = partition.inspect().digest_of(range);
        let cx = partition.cx_mut();
        let view = cx.view_number();
        for member in cx.view().others().to_vec() {
            cx.tell_peer(member, PeerMessage::Compare { view, range, digest });
        }
        cx.counts.compared += count as u64;
        let count = u32::try_from(count).unwrap_or(u32::MAX);
        let pause = Duration::from_secs(1) * count / pace.compare_per_s.max(1);
        self.compare_at = now + if to.is_some() { pause } else { pace.compare_every };
        self.compared_to = to;
    }
}
