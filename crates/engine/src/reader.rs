//! Reads a record without its lock, wherever it is.
//!
//! The primary of the record's partition is asked first. If it does not have the record, the other
//! replicas confirm that answer, and then the other sites are asked. A dormant copy counts as the
//! record.
//!
//! Deliberately absent: timers. The code that uses a reader decides when to ask again, and when to
//! give up.

use std::collections::BTreeSet;

use tier_protocol::{Command, EngineMessage, PullAnswer, Record};
use vocab::{CallKey, Instant, ReplicaId, ViewNumber};

use crate::homing::is_stub;
use crate::input_output::Output;
use crate::sites::Sites;
use crate::stats::Stats;
use crate::step;
use crate::tier::Tier;

/// What a reader needs of its engine.
pub(crate) struct Asking<'a> {
    pub(crate) tier: &'a mut Tier,
    pub(crate) sites: &'a Sites,
    pub(crate) stats: &'a mut Stats,
}

/// One record that is being read.
#[derive(Debug)]
pub(crate) struct Reader {
    /// The record.
    pub(crate) of: CallKey,
    /// The engine's number for the question.
    pub(crate) number: u64,
    scope: Scope,
    stage: Stage,
}

/// Where a record is looked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scope {
    /// At this site, and then at the others.
    Anywhere,
    /// At the other sites alone, through the gate.
    Elsewhere,
    /// The same for a call that began at another site. It is found as a stub if it has ended.
    Twin,
}

/// Who is asked.
#[derive(Debug)]
enum Stage {
    /// The primary of the record.
    Primary,
    /// The others of its view, whether the primary that found nothing still leads.
    Members { by: BTreeSet<ReplicaId>, led_since: ViewNumber },
    /// The other sites.
    Sites,
    /// Nobody for a while: an answer was "not now".
    Pause,
}

/// What a reader hears.
pub(crate) enum Answer {
    /// What the primary holds.
    Got(Option<Record>),
    /// The primary cannot read the record now.
    Busy,
    /// This member serves the view in which the primary found nothing.
    Confirmed(ReplicaId),
    /// The other sites' best answer.
    Sites(PullAnswer),
}

/// What came of the reading.
pub(crate) enum Found {
    Record(Box<Record>),
    /// No site has such a record.
    Nothing,
    /// It was not to be found out.
    Unknown,
}

impl Found {
    /// The state of the resource that was read, which has version 0 if no site has it.
    pub(crate) fn news(&self, now: Instant) -> Option<call::News> {
        match self {
            Self::Record(record) => step::published(record, now),
            Self::Nothing => Some(call::News::default()),
            Self::Unknown => None,
        }
    }
}

impl Reader {
    /// Asks for the record.
    pub(crate) fn start(to: &mut Asking<'_>, of: CallKey, scope: Scope) -> Self {
        let mut reader = Self { of, number: 0, scope, stage: Stage::Pause };
        reader.ask_again(to);
        reader
    }

    /// Whether nothing is asked until [`Self::ask_again`].
    pub(crate) fn is_paused(&self) -> bool {
        matches!(self.stage, Stage::Pause)
    }

    /// Begins anew under another number, unless the gate is asked: it answers each question once.
    pub(crate) fn ask_again(&mut self, to: &mut Asking<'_>) {
        if matches!(self.stage, Stage::Sites) {
            return;
        }
        self.number = to.tier.next_number();
        let (key, turn) = (self.of, self.number);
        match self.scope {
            Scope::Anywhere => {
                self.stage = Stage::Primary;
                to.tier.tell_primary(key, |view| Command::Get { view, key, turn });
            }
            Scope::Elsewhere | Scope::Twin => self.ask_sites(to),
        }
    }

    /// Takes an answer in; `None` while the reading goes on.
    pub(crate) fn hear(&mut self, to: &mut Asking<'_>, answer: Answer) -> Option<Found> {
        match answer {
            // A stub says that another site has the call.
            Answer::Got(Some(record)) if is_stub(&record) => self.look_elsewhere(to),
            Answer::Got(Some(record))
            | Answer::Sites(PullAnswer::Copy(record) | PullAnswer::Yours(record)) => {
                Some(Found::Record(Box::new(record)))
            }
            Answer::Got(None) => self.ask_members(to),
            Answer::Confirmed(from) => self.note_confirmed(to, from),
            Answer::Sites(PullAnswer::NoSuch) => Some(Found::Nothing),
            // This is an answer to a pull. It says where the call is, and has no record.
            Answer::Sites(PullAnswer::Lives(_)) => Some(Found::Unknown),
            Answer::Busy | Answer::Sites(PullAnswer::AskLater) => {
                self.stage = Stage::Pause;
                None
            }
        }
    }

    fn ask_members(&mut self, to: &mut Asking<'_>) -> Option<Found> {
        let view = to.tier.map.view(self.of);
        let witnesses: Vec<_> = view.into_iter().flat_map(|view| view.witnesses()).collect();
        let Some(view) = view.filter(|_| !witnesses.is_empty()) else {
            return self.look_elsewhere(to);
        };
        let (partition, view, led_since) = (view.partition, view.number, view.led_since);
        self.stage = Stage::Members { by: BTreeSet::new(), led_since };
        for witness in witnesses {
            let command = Command::Confirm { view, key: self.of, turn: self.number };
            to.tier.push(Output::Command { to: witness, partition, command });
        }
        None
    }

    fn note_confirmed(&mut self, to: &mut Asking<'_>, from: ReplicaId) -> Option<Found> {
        let is_sure = match (&mut self.stage, to.tier.map.view(self.of)) {
            (Stage::Members { by, led_since }, Some(view)) if *led_since == view.led_since => {
                by.insert(from);
                view.witnesses().all(|witness| by.contains(&witness))
            }
            (Stage::Members { .. } | Stage::Primary | Stage::Sites | Stage::Pause, _) => false,
        };
        if is_sure { self.look_elsewhere(to) } else { None }
    }

    fn look_elsewhere(&mut self, to: &mut Asking<'_>) -> Option<Found> {
        if !to.sites.has_gate() {
            return Some(Found::Nothing);
        }
        self.ask_sites(to);
        None
    }

    fn ask_sites(&mut self, to: &mut Asking<'_>) {
        self.stage = Stage::Sites;
        to.stats.pulls += 1;
        let (key, turn, for_twin) = (self.of, self.number, self.scope == Scope::Twin);
        to.tier.push(Output::Gate(EngineMessage::Read { key, turn, for_twin }));
    }
}
