//! The billed calls that have come from the disk, and that all sites may have lost (decision 63).
//!
//! Such a record stays outside the partition, so it answers no message and replaces no copy. The
//! other sites are asked for its call. If none of those that answer has it, an engine bills it.
//! Only when every site has denied having it is the call hung up.
//!
//! An emergency call is resumed instead. A 481 before that would end it at one party alone, so the
//! first messages wait for the verdict.

use std::collections::BTreeMap;
use std::time::Duration;

use tier_protocol::{GateBound, Hint, PullAnswer, Record, RecordHeader, Reply};
use vocab::{CallKey, Instant, SiteId};

use crate::calls::Calls;
use crate::calls::call::Call;
use crate::context::Context;

const LOOK_EVERY: Duration = Duration::from_millis(500);
/// So many calls are asked for at each look.
const ASKS_MAX: usize = 256;
const ASK_EVERY: Duration = Duration::from_secs(1);
/// A call is billed after so many questions, even if none has had an answer.
const ASKS_BEFORE_BILL: u32 = 10;
/// A call is hung up, and its row removed, so long after its bill, which is on a disk by then.
const HOME_WAITS: Duration = Duration::from_secs(1);
/// The keeper of a copy leaves that to the home for so long.
const BACKUP_WAITS: Duration = Duration::from_secs(8);
/// Turns wait for a verdict until so long after the read, or after the return of a site. That is
/// less than an engine waits.
const TURNS_WAIT: Duration = Duration::from_secs(5);
/// A site that stays silent is awaited for so long. No carrier keeps a call longer.
const KEPT_FOR: Duration = Duration::from_hours(24);

#[derive(Debug)]
struct Candidate {
    record: Record,
    read_at: Instant,
    ask_at: Instant,
    asks: u32,
    /// No site that answers is known to have the call.
    is_missed: bool,
    billed_at: Option<Instant>,
    /// Every site has denied having it, after the wait that follows its bill.
    is_denied: bool,
}

/// What has become of a candidate.
pub(crate) enum Verdict {
    /// Its row is needed no more.
    Forget(CallKey),
    /// This record is to wake here, and its engine then hangs up.
    HangUp(Record),
}

#[derive(Debug, Default)]
pub(crate) struct Lost {
    candidates: BTreeMap<CallKey, Candidate>,
    look_at: Instant,
    turns_wait_until: Instant,
    /// How many other sites were alive at the last run.
    sites_alive: usize,
}

impl Lost {
    pub(crate) fn add(&mut self, cx: &mut Context, record: Record) {
        if self.candidates.len() >= cx.config.limits.calls_max {
            cx.counts.disk_dropped += 1;
            return;
        }
        let candidate = Candidate {
            record,
            read_at: cx.now,
            ask_at: cx.now,
            asks: 0,
            is_missed: false,
            billed_at: None,
            is_denied: false,
        };
        self.candidates.insert(candidate.record.header.key, candidate);
        self.turns_wait_until = cx.now + TURNS_WAIT;
    }

    /// Whether the turns of any call may have to wait.
    pub(super) fn holds_turns(&self, now: Instant) -> bool {
        now < self.turns_wait_until && !self.candidates.is_empty()
    }

    /// Whether a turn has to wait, because its call may be about to wake here.
    pub(crate) fn holds_turn(&self, cx: &Context, key: CallKey) -> bool {
        let Some(candidate) = self.candidates.get(&key) else { return false };
        candidate.record.header.home() == cx.config.here && cx.now < self.turns_wait_until
    }

    pub(super) fn due_at(&self) -> Instant {
        if self.candidates.is_empty() { Instant::NEVER } else { self.look_at }
    }

    /// Another site asks for a call, so it has lost it too. It may hang up first, but this site may
    /// have seen the call run for longer.
    pub(crate) fn note_asked(&mut self, key: CallKey) {
        if let Some(candidate) = self.candidates.get_mut(&key) {
            candidate.is_missed = true;
        }
    }

    /// Takes the gate's answer. A denial is `from` nobody if a site was silent, or none exists.
    pub(crate) fn hear(
        &mut self,
        cx: &Context,
        key: CallKey,
        from: Option<SiteId>,
        answer: &PullAnswer,
    ) {
        if let Some(candidate) = self.candidates.get_mut(&key)
            && *answer == PullAnswer::NoSuch
        {
            let header = &candidate.record.header;
            let is_ours = header.home() == cx.config.here;
            let was_only_here = is_ours
                && header.backup.or(cx.config.backup_to).is_none()
                && header.origin == cx.config.here;
            let wait = if is_ours { HOME_WAITS } else { BACKUP_WAITS };
            let has_waited = candidate.billed_at.is_some_and(|at| at + wait <= cx.now);
            candidate.is_missed = true;
            candidate.is_denied = has_waited && (from.is_some() || was_only_here);
        }
    }

    pub(crate) fn run(
        &mut self,
        cx: &mut Context,
        calls: &mut Calls,
        is_site_serving: bool,
    ) -> Vec<Verdict> {
        if std::mem::replace(&mut self.sites_alive, cx.sites.len()) < cx.sites.len() {
            self.turns_wait_until = cx.now + TURNS_WAIT;
        }
        let mut verdicts = Vec::new();
        if cx.now < self.due_at() {
            return verdicts;
        }
        self.look_at = cx.now + LOOK_EVERY;
        if !is_site_serving || !cx.leads() || calls.engines_len() == 0 {
            return verdicts;
        }
        self.candidates.retain(|_, candidate| {
            let verdict = candidate.judge(cx, calls);
            let stays = verdict.is_none();
            verdicts.extend(verdict);
            stays
        });
        self.ask(cx);
        verdicts
    }

    /// Asks for the calls that have waited longest.
    fn ask(&mut self, cx: &mut Context) {
        let now = cx.now;
        let mut due: Vec<_> = self.candidates.values_mut().filter(|it| it.ask_at <= now).collect();
        due.sort_by_key(|candidate| candidate.ask_at);
        for candidate in due.into_iter().take(ASKS_MAX) {
            candidate.ask_at = now + ASK_EVERY;
            candidate.asks += 1;
            candidate.is_missed |= candidate.asks > ASKS_BEFORE_BILL;
            cx.tell_gate(GateBound::Pull { key: candidate.record.header.key });
        }
    }
}

impl Candidate {
    fn judge(&mut self, cx: &mut Context, calls: &mut Calls) -> Option<Verdict> {
        let RecordHeader { key, stamp, .. } = *self.record.header;
        if self.is_missed && self.billed_at.is_none() {
            self.billed_at = Some(cx.now);
            self.bill(cx, calls);
        }
        // A pull that has found the call has left its record or a stub here.
        let is_found = calls.is_spilled(key) || calls.get(key).and_then(Call::stamp).is_some();
        let has_ended = calls.removals().tombstone(key).is_some_and(|end| end >= stamp);
        if is_found || has_ended || self.read_at + KEPT_FOR <= cx.now {
            return Some(Verdict::Forget(key));
        }
        if !self.is_denied {
            return None;
        }
        // The engine that got the first bill may have ended with it.
        self.bill(cx, calls);
        cx.counts.disk_lost_calls += 1;
        let mut record = self.record.trimmed();
        let header = &mut record.header;
        header.age += cx.now.since(self.read_at);
        header.hints.retain(|(number, _)| *number != RecordHeader::BILLED);
        header.hints.push((RecordHeader::LOST, Hint::Steady));
        if header.home() != cx.config.here {
            header.stamp.epoch = stamp.epoch.woken_at(cx.config.here);
        }
        Some(Verdict::HangUp(record))
    }

    fn bill(&self, cx: &mut Context, calls: &mut Calls) {
        let Some(engine) = calls.next_engine() else { return };
        let RecordHeader { key, age, deadline: saved_at_age, .. } = *self.record.header;
        let mut record = self.record.trimmed();
        record.header.age = saved_at_age.unwrap_or_default().min(age);
        let unseen_for = age.saturating_sub(record.header.age) + cx.now.since(self.read_at);
        cx.reply(engine, Reply::Lost { key, record, unseen_for });
    }
}
