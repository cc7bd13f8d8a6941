//! Sweeps between sites: the calls that are active here are compared by digest with their copies at
//! the backup site. A call whose copy is older or missing crosses again.
//!
//! ```text
//!   Idle ──interval over, ordered, wanted──► going through the slots ──► Idle
//!
//!   a slot:  Digest ──Same───────────────────────────────► done
//!              └──Differs──► Calls, run by run ──Lacks──► marked, and done after the last
//! ```
//! Marks are enough as long as nothing goes wrong. A sweep finds a copy that was lost with a queue,
//! or that was never made. Only calls without a mark are compared. A copy is never removed because
//! its call is absent here: only a tombstone removes anything.
//!
//! A sweep is slow by default. It stops while the other site does not answer, and then goes on
//! where it was. A slot whose answer does not come is skipped until the next sweep.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tier_protocol::SlotSet;
use tier_protocol::partition::Sweep;
use tier_protocol::sweep::{SweepMessage, digest_of};
use vocab::{CallKey, Instant, SLOTS, SiteId, Slot, Stamp};

use crate::calls::Calls;
use crate::calls::call::Call;
use crate::context::Context;
use crate::input_output::GateBound;
use crate::outbound::Outbound;
use crate::outbound::to_site::ToSite;
use crate::planted::Planted;
use crate::quarantine::Quarantine;

/// Slots that are being compared at a time.
const OPEN_MAX: usize = 16;
/// Calls of one message.
const RUN_MAX: usize = 512;
/// A question is repeated after this time without an answer, up to a fixed number of tries.
const ANSWER_WAIT: Duration = Duration::from_secs(5);
const TRIES_MAX: u32 = 3;
/// With fewer calls than this, a sweep first finds the slots that have any, and skips the others.
const COUNTED_MAX: usize = 32_768;
/// A call that was put within this time may still be on the other site's queue, so it is left out
/// of the lists of calls.
const YOUNG: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, Debug)]
enum Stage {
    Digest,
    Calls { after: Option<CallKey> },
}

/// A slot that the site has yet to answer.
#[derive(Clone, Copy, Debug)]
struct Open {
    slot: Slot,
    sent_at: Instant,
    tries: u32,
    stage: Stage,
    /// The last call in the list that was sent to the site.
    listed_to: Option<CallKey>,
}

/// The sweeps of what one site keeps.
#[derive(Debug)]
struct Sweeper {
    /// The next slot to be compared; `None` while no sweep goes on.
    next: Option<u16>,
    /// Those that had calls when it began.
    slots: SlotSet,
    /// By the number of the ask.
    open: BTreeMap<u64, Open>,
    /// The next slot may go.
    next_at: Instant,
    /// The next sweep begins.
    due_at: Instant,
    ended_at: Option<Instant>,
    /// Calls that the site was found to lack, and that have yet to cross.
    mending: BTreeSet<CallKey>,
    totals: Sweep,
}

/// The sweeps of each site that keeps, or kept, copies of calls that live here.
#[derive(Debug, Default)]
pub(super) struct Sweeps {
    sweepers: BTreeMap<SiteId, Sweeper>,
    asks: u64,
}

impl Sweeper {
    fn new(due_at: Instant) -> Self {
        Self {
            next: None,
            slots: SlotSet::NONE,
            open: BTreeMap::new(),
            next_at: Instant(0),
            due_at,
            ended_at: None,
            mending: BTreeSet::new(),
            totals: Sweep::default(),
        }
    }

    fn begin(&mut self, slots: SlotSet) {
        self.next = Some(0);
        self.slots = slots;
        self.open.clear();
    }

    fn end(&mut self, now: Instant, every: Duration) {
        self.next = None;
        self.ended_at = Some(now);
        self.due_at = now + every;
        self.totals.done += 1;
    }

    /// The next slot of this partition that may be compared.
    fn next_slot(&mut self, cx: &Context) -> Option<Slot> {
        if self.open.len() >= OPEN_MAX || self.next_at > cx.now {
            return None;
        }
        let first = self.next?;
        let found = self.left(cx, first).next();
        self.next = Some(found.map_or(SLOTS, |slot| slot.0 + 1));
        found
    }

    fn left(&self, cx: &Context, next: u16) -> impl Iterator<Item = Slot> {
        let owned = cx.view().slots;
        let slots = self.slots;
        (next..SLOTS).map(Slot).filter(move |slot| owned.contains(*slot) && slots.contains(*slot))
    }

    fn report(&self, cx: &Context, to: Option<&ToSite>) -> Sweep {
        let is_marked = |key: &&CallKey| to.is_some_and(|to| to.mark(**key).is_some());
        let mending = self.mending.iter().filter(is_marked).count() as u64;
        let left = self.next.map_or(0, |next| self.left(cx, next).count() + self.open.len());
        let ended = self.ended_at.map_or(Duration::ZERO, |at| cx.now.since(at));
        Sweep {
            slots_left: u32::try_from(left).unwrap_or(u32::MAX),
            repaired: self.totals.found - mending,
            ended_ms: u64::try_from(ended.as_millis()).unwrap_or(u64::MAX),
            ..self.totals
        }
    }
}

/// What a site should have of the calls that live here.
#[derive(Clone, Copy)]
struct Swept<'a> {
    cx: &'a Context,
    calls: &'a Calls,
    to: Option<&'a ToSite>,
    site: SiteId,
}

impl<'a> Swept<'a> {
    /// The calls of the slot that the site should have as they are here.
    fn calls_of(
        self,
        slot: Slot,
        after: Option<CallKey>,
    ) -> impl Iterator<Item = (CallKey, Stamp)> + 'a {
        let keys = self.calls.keys_of(slot, after);
        keys.filter_map(move |key| Some((key, self.stamp(key)?)))
    }

    /// The stamp that the site should have of the call: the one that crossed last. It is older than
    /// the current stamp after puts that need not cross. If it is unknown, as for a spilled call or
    /// at a replica that missed the acknowledgement, the current stamp is used, and the call may
    /// cross once more.
    fn stamp(self, key: CallKey) -> Option<Stamp> {
        let brief = self.calls.brief(key)?;
        let call = self.calls.get(key);
        // One that came home and sleeps is being woken at this moment.
        let is_ours = !brief.is_dormant && !brief.is_stub;
        let is_marked = || self.to.is_some_and(|to| to.mark(key).is_some());
        if !is_ours || brief.has_ended || is_marked() || call.is_some_and(Call::is_set_aside) {
            return None;
        }
        let crossed = call.and_then(Call::header).and_then(|header| header.crossed_to(self.site));
        Some(crossed.unwrap_or(brief.stamp))
    }

    /// Whether the other site has probably applied what crossed of the call. If a put that need not
    /// cross has followed, the answer is yes, because such puts may go on for ever.
    fn is_settled(self, key: CallKey) -> bool {
        self.calls.get(key).is_none_or(|call| {
            let crossed = call.header().and_then(|header| header.crossed_to(self.site));
            let is_put_since = crossed.is_some_and(|crossed| call.stamp() != Some(crossed));
            is_put_since || call.put_at() + YOUNG <= self.cx.now
        })
    }
}

impl Outbound {
    /// Begins a sweep of what the site keeps, or begins it anew.
    pub(crate) fn begin_sweep(&mut self, cx: &Context, calls: &Calls, site: SiteId) {
        if cx.config.backup_to == Some(site) {
            self.sweeper(cx, site).begin(occupied_slots(cx, calls));
        }
    }

    fn sweeper(&mut self, cx: &Context, site: SiteId) -> &mut Sweeper {
        let due_at = cx.began_at + cx.config.pace.sweep_every;
        self.sweeps.sweepers.entry(site).or_insert_with(|| Sweeper::new(due_at))
    }

    fn swept<'a>(&'a self, cx: &'a Context, calls: &'a Calls, site: SiteId) -> Swept<'a> {
        Swept { cx, calls, to: self.sites.get(&site), site }
    }

    /// The backup site, while it can be swept.
    fn swept_site(&self, cx: &Context) -> Option<SiteId> {
        let site = cx.config.backup_to?;
        let is_stopped = self.sites.get(&site).is_some_and(|to| to.is_stopped);
        (cx.sites.contains_key(&site) && !is_stopped).then_some(site)
    }

    pub(crate) fn run_sweep(&mut self, cx: &mut Context, calls: &Calls) {
        let Some(site) = self.swept_site(cx) else {
            return;
        };
        let every = cx.config.pace.sweep_every;
        let sweeper = self.sweeper(cx, site);
        if sweeper.next.is_none() && !every.is_zero() && sweeper.due_at <= cx.now {
            self.begin_sweep(cx, calls, site);
        }
        if self.sweeper(cx, site).next.is_none() {
            return;
        }
        self.repeat_asks(cx, calls, site);
        while let Some(slot) = self.sweeper(cx, site).next_slot(cx) {
            self.compare_slot(cx, calls, site, slot);
        }
        let sweeper = self.sweeper(cx, site);
        if sweeper.next == Some(SLOTS) && sweeper.open.is_empty() {
            sweeper.end(cx.now, every);
        }
    }

    /// Asks again where the answer takes too long, and gives the slot up in the end.
    fn repeat_asks(&mut self, cx: &mut Context, calls: &Calls, site: SiteId) {
        let is_late = |open: &Open| open.sent_at + ANSWER_WAIT <= cx.now;
        let open = self.sweeper(cx, site).open.iter();
        let late: Vec<u64> = open.filter(|(_, open)| is_late(open)).map(|(ask, _)| *ask).collect();
        for ask in late {
            let sweeper = self.sweeper(cx, site);
            let Some(open) = sweeper.open.get_mut(&ask) else { continue };
            open.tries += 1;
            if open.tries >= TRIES_MAX {
                sweeper.open.remove(&ask);
                sweeper.totals.unanswered += 1;
            } else {
                self.ask(cx, calls, site, ask);
            }
        }
    }

    fn compare_slot(&mut self, cx: &mut Context, calls: &Calls, site: SiteId, slot: Slot) {
        let count = self.swept(cx, calls, site).calls_of(slot, None).count();
        let per_s = cx.config.pace.sweep_per_s.max(1);
        let pause = Duration::from_secs(1) * u32::try_from(count).unwrap_or(u32::MAX) / per_s;
        self.sweeper(cx, site).next_at = cx.now + pause;
        // Where nothing is, nothing can be lost.
        if count > 0 {
            self.sweeps.asks += 1;
            let ask = self.sweeps.asks;
            let (sent_at, tries, stage, listed_to) = (cx.now, 0, Stage::Digest, None);
            let open = Open { slot, sent_at, tries, stage, listed_to };
            self.sweeper(cx, site).open.insert(ask, open);
            self.ask(cx, calls, site, ask);
        }
    }

    /// Asks the site about a slot, as its stage wants it.
    fn ask(&mut self, cx: &mut Context, calls: &Calls, site: SiteId, ask: u64) {
        let Some(open) = self.sweeper(cx, site).open.get_mut(&ask) else { return };
        open.sent_at = cx.now;
        let Open { slot, stage, .. } = *open;
        let swept = self.swept(cx, calls, site);
        let message = match stage {
            Stage::Digest => {
                let (calls, digest) = total(swept.calls_of(slot, None));
                SweepMessage::Digest { slot, calls, digest }
            }
            Stage::Calls { after } => {
                let settled = swept.calls_of(slot, after).filter(|(key, _)| swept.is_settled(*key));
                let calls: Vec<_> = settled.take(RUN_MAX).collect();
                if let Some(open) = self.sweeper(cx, site).open.get_mut(&ask) {
                    open.listed_to = calls.last().map(|(key, _)| *key);
                }
                SweepMessage::Calls { slot, calls }
            }
        };
        cx.tell_gate(GateBound::Sweep { site, ask, message });
    }

    /// Another site's message of a sweep: of ours, or of its own.
    pub(crate) fn hear_sweep(
        &mut self,
        cx: &mut Context,
        calls: &mut Calls,
        quarantine: &Quarantine,
        (site, ask): (SiteId, u64),
        message: SweepMessage,
    ) {
        match message {
            SweepMessage::Digest { slot, calls: count, digest } => {
                if cx.view().slots.contains(slot) {
                    let message = match total(copies_in(calls, site, slot)) == (count, digest) {
                        true => SweepMessage::Same { slot },
                        false => SweepMessage::Differs { slot },
                    };
                    cx.tell_gate(GateBound::Sweep { site, ask, message });
                }
            }
            SweepMessage::Calls { slot, calls: theirs } => {
                if cx.view().slots.contains(slot) {
                    let of_slot = theirs.into_iter().filter(|(key, _)| key.slot() == slot);
                    let lacks = of_slot.filter(|it| lacks_version(cx, calls, quarantine, *it));
                    let keys = lacks.map(|(key, _)| key).collect();
                    cx.tell_gate(GateBound::Sweep {
                        site,
                        ask,
                        message: SweepMessage::Lacks { slot, keys },
                    });
                }
            }
            SweepMessage::Same { slot } => {
                if self.is_asked(site, ask, slot) {
                    self.sweeper(cx, site).open.remove(&ask);
                }
            }
            SweepMessage::Differs { slot } => {
                if self.is_asked(site, ask, slot) {
                    self.go_on(cx, calls, (site, ask), None);
                }
            }
            SweepMessage::Lacks { slot, keys } => {
                if self.is_asked(site, ask, slot) {
                    self.mend(cx, calls, site, slot, &keys);
                    let listed_to =
                        self.sweeper(cx, site).open.get(&ask).and_then(|it| it.listed_to);
                    self.go_on(cx, calls, (site, ask), listed_to);
                }
            }
            SweepMessage::Wanted => self.begin_sweep(cx, calls, site),
        }
    }

    fn is_asked(&self, site: SiteId, ask: u64, slot: Slot) -> bool {
        let open = self.sweeps.sweepers.get(&site).and_then(|it| it.open.get(&ask));
        open.is_some_and(|open| open.slot == slot)
    }

    /// Sends the next part of the list of the slot's calls, if there is one.
    fn go_on(
        &mut self,
        cx: &mut Context,
        calls: &Calls,
        (site, ask): (SiteId, u64),
        after: Option<CallKey>,
    ) {
        let Some(slot) = self.sweeper(cx, site).open.get(&ask).map(|open| open.slot) else {
            return;
        };
        let swept = self.swept(cx, calls, site);
        let is_over = !swept.calls_of(slot, after).any(|(key, _)| swept.is_settled(key));
        let sweeper = self.sweeper(cx, site);
        if is_over {
            sweeper.open.remove(&ask);
        } else if let Some(open) = sweeper.open.get_mut(&ask) {
            open.stage = Stage::Calls { after };
            open.tries = 0;
            self.ask(cx, calls, site, ask);
        }
    }

    /// The site lacks these: they cross again, in the ordinary way.
    fn mend(
        &mut self,
        cx: &mut Context,
        calls: &mut Calls,
        site: SiteId,
        slot: Slot,
        keys: &[CallKey],
    ) {
        if let Some(sweeper) = self.sweeps.sweepers.get_mut(&site) {
            let to = self.sites.get(&site);
            sweeper.mending.retain(|key| to.is_some_and(|to| to.mark(*key).is_some()));
        }
        for key in keys.iter().filter(|key| key.slot() == slot).take(RUN_MAX) {
            if self.swept(cx, calls, site).stamp(*key).is_none() {
                continue;
            }
            self.mark_lacked(cx, calls, site, *key);
            let sweeper = self.sweeper(cx, site);
            sweeper.totals.found += 1;
            sweeper.mending.insert(*key);
        }
    }

    fn mark_lacked(&mut self, cx: &mut Context, calls: &mut Calls, site: SiteId, key: CallKey) {
        let was_at_boundary = calls.get(key).map(Call::was_at_boundary);
        calls.forget_crossed(key, site);
        let to = self.to(cx, site);
        match was_at_boundary {
            // A call that crossed before has been at a boundary, whatever it is doing.
            Some(was_at_boundary) => {
                to.note_record(cx.now, key, was_at_boundary, was_at_boundary);
                self.evaluate(cx, calls, key);
            }
            None => {
                to.note_record(cx.now, key, true, true);
                to.note_away(key);
            }
        }
    }

    /// What was asked is lost with the link: it is asked again when the site answers.
    pub(super) fn forget_asks(&mut self, site: SiteId) {
        if let Some(sweeper) = self.sweeps.sweepers.get_mut(&site) {
            for open in sweeper.open.values_mut() {
                open.sent_at = Instant(0);
            }
        }
    }

    pub(super) fn sweep_at(&self, cx: &Context) -> Option<Instant> {
        let site = self.swept_site(cx)?;
        let every = cx.config.pace.sweep_every;
        let Some(sweeper) = self.sweeps.sweepers.get(&site) else {
            return (!every.is_zero()).then_some(cx.began_at + every);
        };
        let Some(next) = sweeper.next else {
            return (!every.is_zero()).then_some(sweeper.due_at);
        };
        let late = sweeper.open.values().map(|open| open.sent_at + ANSWER_WAIT).min();
        let may_go = next < SLOTS && sweeper.open.len() < OPEN_MAX;
        late.into_iter().chain(may_go.then_some(sweeper.next_at)).min()
    }

    /// How the sweeps are going, by site.
    pub(crate) fn sweeps(&self, cx: &Context) -> BTreeMap<SiteId, Sweep> {
        let all = self.sweeps.sweepers.iter();
        all.map(|(site, sweeper)| (*site, sweeper.report(cx, self.sites.get(site)))).collect()
    }
}

/// The slots of this partition that may have calls. With many calls, all slots are assumed to.
fn occupied_slots(cx: &Context, calls: &Calls) -> SlotSet {
    if calls.len_with_spilled() > COUNTED_MAX {
        return cx.view().slots;
    }
    let mut slots = SlotSet::NONE;
    calls.keys_after(None).for_each(|key| slots.insert(key.slot()));
    slots
}

/// What is kept here of another site's calls of a slot.
fn copies_in(calls: &Calls, site: SiteId, slot: Slot) -> impl Iterator<Item = (CallKey, Stamp)> {
    calls.keys_of(slot, None).filter_map(move |key| {
        let call = calls.brief(key)?;
        let is_copy = call.is_dormant && !call.is_stub && call.stamp.epoch.site == site;
        is_copy.then_some((key, call.stamp))
    })
}

/// Whether this site lacks the home's version of a call. A call that has moved elsewhere counts as
/// lacking too, so that it crosses and its old home learns of the move from the refusal.
fn lacks_version(
    cx: &Context,
    calls: &Calls,
    quarantine: &Quarantine,
    (key, stamp): (CallKey, Stamp),
) -> bool {
    let is_removed = calls.removals().tombstone(key).is_some_and(|removed| removed >= stamp);
    if is_removed || quarantine.has_as_new(key, stamp) {
        return false;
    }
    match calls.brief(key) {
        None => !cx.has(Planted::SweepSkipsAbsent),
        Some(held) if held.is_stub => held.stamp.epoch <= stamp.epoch,
        Some(held) => held.stamp.epoch != stamp.epoch || held.stamp < stamp,
    }
}

/// The number of calls, and the sum of their digests, which does not depend on their order.
fn total(calls: impl Iterator<Item = (CallKey, Stamp)>) -> (u64, u64) {
    calls.fold((0, 0), |(count, sum): (u64, u64), (key, stamp)| {
        (count + 1, sum.wrapping_add(digest_of(key, stamp)))
    })
}
