//! Pulls: the gate asks every answering site for one call, and returns the best answer.
//!
//! The answer with the higher epoch is better, as when two copies meet. At the same epoch, a record
//! is better than an answer that only names the call's site. A silent site counts as "no such
//! call", but only once this site has every keyset and has applied what lay on its queue. A site
//! that is merely slow, or whose link has just broken, does not count so: it is asked again.
//!
//! A request that only reads a call goes to the same sites, and gets a copy of the newest record.
//! Whoever is about to make a record reads its key first. So for a reader a silent site counts as
//! "no such call" after `return_wait` even without its keyset: that site may be gone for good.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

use tier_protocol::{GateMessage, PullAnswer, SiteMessage};
use vocab::{CallKey, EngineId, Instant, PartitionId, SiteId};

use crate::confirm::{Held, To};
use crate::{Gate, Planted, SiteState};
use tier_protocol::SiteInput;

/// Who asked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Asker {
    Engine {
        engine: EngineId,
        turn: u64,
    },
    /// An engine that wants to read the call, and leaves it where it is.
    Reader {
        engine: EngineId,
        turn: u64,
        for_twin: bool,
    },
    Partition(PartitionId),
}

#[derive(Debug)]
struct Pull {
    asker: Asker,
    key: CallKey,
    until: Instant,
    waiting: BTreeSet<SiteId>,
    /// Some site that may hold the call did not answer.
    is_partial: bool,
    best: Option<(SiteId, PullAnswer)>,
    best_at: Instant,
    /// The newest row of the queue at the time of the question.
    inbox_row: Option<u64>,
}

/// The questions that are open.
#[derive(Debug, Default)]
pub(super) struct Pulls {
    open: BTreeMap<u64, Pull>,
    asked: u64,
}

impl Pulls {
    pub(super) fn first_end(&self) -> Option<Instant> {
        // All wait equally long, so the first asked ends first.
        self.open.values().next().map(|pull| pull.until)
    }

    pub(super) fn forget_engine(&mut self, engine: EngineId) {
        self.open.retain(|_, pull| match pull.asker {
            Asker::Engine { engine: asker, .. } | Asker::Reader { engine: asker, .. } => {
                asker != engine
            }
            Asker::Partition(_) => true,
        });
    }
}

impl Gate {
    pub(super) fn ask_sites(&mut self, now: Instant, asker: Asker, key: CallKey) {
        self.stats.pulls += 1;
        if self.pulls.open.len() >= self.config.pulls_open_max {
            self.stats.pulls_put_off += 1;
            return self.answer(asker, None, key, PullAnswer::AskLater);
        }
        let alive = self.peers.alive(now, self.config.silent_after);
        let waiting: BTreeSet<SiteId> = alive.iter().map(|status| status.site).collect();
        let pull = Pull {
            asker,
            key,
            until: now + self.config.pull_wait,
            is_partial: waiting.len() < self.config.peers.len(),
            waiting: waiting.clone(),
            best: None,
            best_at: now,
            inbox_row: self.inbox.last_row(),
        };
        if waiting.is_empty() {
            return self.finish(pull);
        }
        self.pulls.asked += 1;
        let ask = self.config.start << 32 | self.pulls.asked;
        self.pulls.open.insert(ask, pull);
        for site in waiting {
            let message = match asker {
                Asker::Engine { .. } | Asker::Partition(_) => SiteMessage::Pull { key, ask },
                Asker::Reader { for_twin, .. } => SiteMessage::Read { key, ask, for_twin },
            };
            self.tell_site(site, message);
        }
    }

    pub(super) fn pulled(&mut self, site: SiteId, key: CallKey, ask: u64, answer: PullAnswer) {
        let Some(pull) = self.pulls.open.get_mut(&ask) else {
            return;
        };
        if pull.key != key || !pull.waiting.remove(&site) {
            return;
        }
        // The copy of a false start may have a higher epoch than its twin at a third site.
        let is_twin = |it: &PullAnswer| {
            matches!(pull.asker, Asker::Reader { for_twin: true, .. })
                && matches!(it, PullAnswer::Copy(it) if it.header.origin != self.config.here)
        };
        let is_better = pull.best.as_ref().is_none_or(|(_, best)| {
            is_twin(&answer).cmp(&is_twin(best)).then(compare(&answer, best)) == Ordering::Greater
        });
        if is_better {
            (pull.best, pull.best_at) = (Some((site, answer)), self.now);
        }
        if pull.waiting.is_empty()
            && let Some(pull) = self.pulls.open.remove(&ask)
        {
            self.finish(pull);
        }
    }

    /// Answers the readers once no site is heard any more, as a new read would be answered. Behind
    /// a link that fails in bursts, each of them would delay a call by the whole `pull_wait`.
    fn end_reads_in_silence(&mut self, now: Instant) {
        let is_heard = |site: &SiteId| self.peers.is_alive(now, self.config.silent_after, *site);
        if self.pulls.open.is_empty() || self.config.peers.iter().any(is_heard) {
            return;
        }
        let reads =
            self.pulls.open.extract_if(.., |_, it| matches!(it.asker, Asker::Reader { .. }));
        for (_, read) in reads.collect::<Vec<_>>() {
            self.stats.pulls_timed_out += 1;
            self.finish(Pull { is_partial: true, ..read });
        }
    }

    pub(super) fn end_pulls(&mut self, now: Instant) {
        self.end_reads_in_silence(now);
        while let Some(entry) = self.pulls.open.first_entry() {
            if entry.get().until > now {
                break;
            }
            let mut pull = entry.remove();
            pull.is_partial = true;
            self.stats.pulls_timed_out += 1;
            self.finish(pull);
        }
    }

    pub(super) fn pull_link_down(&mut self, site: SiteId) {
        let mut ended = Vec::new();
        for (ask, pull) in &mut self.pulls.open {
            if pull.waiting.remove(&site) {
                pull.is_partial = true;
                if pull.waiting.is_empty() {
                    ended.push(*ask);
                }
            }
        }
        for ask in ended {
            if let Some(pull) = self.pulls.open.remove(&ask) {
                self.finish(pull);
            }
        }
    }

    fn finish(&mut self, pull: Pull) {
        let Pull { asker, key, until: _, waiting, is_partial, best, best_at, inbox_row } = pull;
        let (from, mut answer) = match best {
            Some((site, answer)) => (Some(site), answer),
            None => (None, PullAnswer::NoSuch),
        };
        // The record has waited here for the answers of the other sites.
        if let PullAnswer::Yours(record) | PullAnswer::Copy(record) = &mut answer {
            record.header.age = record.header.age.saturating_add(self.now.since(best_at));
        }
        // What was on the queue when the question was asked may hold the call.
        let may_be_on_queue =
            !self.is_loaded || inbox_row.is_some_and(|row| self.inbox.has_up_to(row));
        // A silent site may hold what we lost when we fell; one that owes its answer, or whose link
        // has just broken, lives.
        let (now, silent_after) = (self.now, self.config.silent_after);
        let is_owed = waiting.iter().any(|site| self.peers.is_alive(now, silent_after, *site));
        let may_live = is_owed || self.peers.may_be_back(now, silent_after);
        let waits_for_ever = self.planted == Some(Planted::SurvivorAwaitsKeyset);
        let lacks_keyset = match asker {
            Asker::Reader { .. } if !waits_for_ever => self.keyset.is_awaited(now),
            // A denial would end a dialog that may go on behind a cut link.
            Asker::Reader { .. } | Asker::Engine { .. } => !self.keyset.is_known(),
            // A partition is told if a site was silent. `AskLater` would block restored records.
            Asker::Partition(_) => false,
        };
        let may_be_elsewhere = is_partial && (lacks_keyset || may_live);
        let is_returning = self.state == SiteState::Returning;
        if answer == PullAnswer::NoSuch && (may_be_on_queue || is_returning || may_be_elsewhere) {
            self.stats.pulls_put_off += 1;
            answer = PullAnswer::AskLater;
        }
        let from = from.filter(|_| answer != PullAnswer::NoSuch || !is_partial);
        self.answer(asker, from, key, answer);
    }

    fn answer(&mut self, asker: Asker, from: Option<SiteId>, key: CallKey, answer: PullAnswer) {
        match asker {
            Asker::Engine { engine, turn } | Asker::Reader { engine, turn, .. }
                if answer == PullAnswer::NoSuch =>
            {
                let held = Held::Pulled { key, ask: 0, answer: Box::new(answer) };
                self.say_as_gatekeeper(To::Engine(engine, turn), held);
            }
            Asker::Engine { engine, turn } | Asker::Reader { engine, turn, .. } => {
                self.tell_engine(engine, GateMessage::Pulled { key, turn, answer });
            }
            Asker::Partition(partition) => {
                self.tell_replica(partition, SiteInput::Pulled { from, key, answer });
            }
        }
    }

    /// Passes a partition's answer on to the site that asked.
    pub(super) fn answer_site(&mut self, site: SiteId, ask: u64, key: CallKey, answer: PullAnswer) {
        if !self.peers.is_linked(site) {
            return;
        }
        // A newer copy, or the only one, may still lie on the queue here.
        let is_settled = match &answer {
            PullAnswer::Yours(_) => !self.inbox.has_from(site),
            PullAnswer::NoSuch => !self.has_inbox(),
            PullAnswer::Lives(_) | PullAnswer::AskLater | PullAnswer::Copy(_) => true,
        };
        let answer = if is_settled { answer } else { PullAnswer::AskLater };
        match answer {
            PullAnswer::Yours(_) | PullAnswer::NoSuch => {
                let answer = Box::new(answer);
                self.say_as_gatekeeper(To::Site(site), Held::Pulled { key, ask, answer });
            }
            PullAnswer::Lives(_) | PullAnswer::AskLater | PullAnswer::Copy(_) => {
                self.tell_site(site, SiteMessage::Pulled { key, ask, answer });
            }
        }
    }
}

/// Which answer is the better one.
fn compare(a: &PullAnswer, b: &PullAnswer) -> Ordering {
    let rank = |answer: &PullAnswer| match answer {
        // Only a reader gets one, and to a reader no place is worth a record.
        PullAnswer::Copy(record) => (3, Some((record.header.stamp.epoch, 0))),
        PullAnswer::Yours(record) => (2, Some((record.header.stamp.epoch, 1))),
        PullAnswer::Lives(epoch) => (2, Some((*epoch, 0))),
        PullAnswer::AskLater => (1, None),
        PullAnswer::NoSuch => (0, None),
    };
    let stamp = |answer: &PullAnswer| match answer {
        PullAnswer::Yours(record) | PullAnswer::Copy(record) => Some(record.header.stamp),
        PullAnswer::Lives(_) | PullAnswer::AskLater | PullAnswer::NoSuch => None,
    };
    rank(a).cmp(&rank(b)).then_with(|| stamp(a).cmp(&stamp(b)))
}
