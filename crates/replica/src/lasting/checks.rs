//! Asks the other sites about each record of this site that has come from the disk.
//!
//! The question is the pull of a refill, and so is the answer's effect: a newer copy replaces the
//! record, and a higher epoch elsewhere leaves a stub. Nothing is asked of silent sites.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tier_protocol::{GateBound, PullAnswer};
use vocab::{CallKey, Instant};

use crate::context::Context;
use crate::homes::Homes;

/// Questions without an answer; with 40 ms between the sites, 12,800 a second.
const OPEN_MAX: usize = 512;
const AGAIN_AFTER: Duration = Duration::from_millis(100);
const ANSWER_WAIT: Duration = Duration::from_secs(3);
/// The checks are given up when none has succeeded for this long.
const PATIENCE: Duration = Duration::from_secs(10);
/// For this long the checked records wait for the others. Each that wakes crosses, and a site
/// answers no pull while batches lie on its queue.
const HEAD_START: Duration = Duration::from_secs(15);

#[derive(Debug, Default)]
pub(crate) struct Checks {
    unasked: BTreeSet<CallKey>,
    /// When each of these is asked for next.
    open: BTreeMap<CallKey, Instant>,
    look_at: Instant,
    began_at: Option<Instant>,
    answered_at: Option<Instant>,
}

impl Checks {
    pub(crate) fn add(&mut self, key: CallKey) {
        self.unasked.insert(key);
    }

    pub(super) fn is_done(&self) -> bool {
        self.unasked.is_empty() && self.open.is_empty()
    }

    pub(super) fn keeps_asleep(&self, now: Instant, key: CallKey) -> bool {
        let is_early = !self.is_done() && self.began_at.is_none_or(|at| now < at + HEAD_START);
        is_early || self.unasked.contains(&key) || self.open.contains_key(&key)
    }

    /// Moves a record that a turn needs to the front. Returns whether it is still unchecked.
    pub(crate) fn hurry(&mut self, now: Instant, key: CallKey) -> bool {
        if self.unasked.remove(&key) {
            self.open.insert(key, now);
        }
        self.open.contains_key(&key)
    }

    pub(crate) fn hear(&mut self, now: Instant, key: CallKey, answer: &PullAnswer) {
        let Some(again_at) = self.open.get_mut(&key) else { return };
        if *answer == PullAnswer::AskLater {
            *again_at = now + AGAIN_AFTER;
        } else {
            self.open.remove(&key);
            self.answered_at = Some(now);
        }
    }

    pub(super) fn run(&mut self, cx: &mut Context, homes: &Homes) {
        let now = cx.now;
        if self.is_done() || !homes.is_site_serving() {
            return self.answered_at = None;
        }
        self.began_at.get_or_insert(now);
        let is_in_vain = *self.answered_at.get_or_insert(now) + PATIENCE <= now;
        if is_in_vain || cx.sites.is_empty() {
            cx.counts.disk_unchecked += (self.unasked.len() + self.open.len()) as u64;
            return *self = Self::default();
        }
        if self.look_at <= now {
            self.look_at = now + AGAIN_AFTER / 2;
            for (key, at) in self.open.iter_mut().filter(|(_, at)| **at <= now) {
                *at = now + ANSWER_WAIT;
                cx.tell_gate(GateBound::Pull { key: *key });
            }
        }
        while self.open.len() < OPEN_MAX
            && let Some(key) = self.unasked.pop_first()
        {
            self.open.insert(key, now + ANSWER_WAIT);
            cx.tell_gate(GateBound::Pull { key });
        }
    }
}
