//! Holds back answers to other sites until all other replicas of the view have confirmed the view.
//!
//! A primary may have been removed without knowing it. It could then deny a call that lives at this
//! site, or hand out a copy that has been woken since. So its answer waits until each other replica
//! has confirmed that the view is still valid, as an engine's answer does when it finds no call. An
//! answer that is not confirmed in time becomes "ask later". The gate has its own messages
//! confirmed here, too.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tier_protocol::{PeerMessage, PullAnswer};
use vocab::{Instant, ReplicaId, ViewNumber};

use crate::context::Context;
use crate::input_output::GateBound;
use crate::view::View;

/// Answers that wait at a time.
const HELD_MAX: usize = 4_096;
/// How long an answer waits for the confirmation. Other sites wait longer for the answer.
const WAIT: Duration = Duration::from_secs(1);

#[derive(Debug)]
struct Held {
    view: ViewNumber,
    waiting: BTreeSet<ReplicaId>,
    until: Instant,
    message: GateBound,
}

/// The answers that wait, by when they were asked for.
#[derive(Debug, Default)]
pub(super) struct Unconfirmed {
    held: BTreeMap<u64, Held>,
    asked: u64,
}

impl View {
    /// Sends an answer to the gate when the others have confirmed the view.
    pub(crate) fn tell_gate_confirmed(&mut self, cx: &mut Context, message: GateBound) {
        let (view, waiting) = (cx.view_number(), cx.others_in_view());
        if waiting.is_empty() {
            return cx.tell_gate(message);
        }
        if self.unconfirmed.held.len() >= HELD_MAX {
            return put_off(cx, message);
        }
        self.unconfirmed.asked += 1;
        let ask = self.unconfirmed.asked;
        cx.tell_others(&PeerMessage::ViewAsk { view, ask });
        let held = Held { view, waiting, until: cx.now + WAIT, message };
        self.unconfirmed.held.insert(ask, held);
    }

    /// Another replica is in this view still.
    pub(crate) fn confirmed(&mut self, cx: &mut Context, from: ReplicaId, ask: u64) {
        let Some(held) = self.unconfirmed.held.get_mut(&ask) else {
            return;
        };
        held.waiting.remove(&from);
        if held.waiting.is_empty()
            && let Some(held) = self.unconfirmed.held.remove(&ask)
        {
            cx.tell_gate(held.message);
        }
    }

    /// When the first answer has waited for long enough.
    pub(super) fn unconfirmed_at(&self) -> Option<Instant> {
        self.unconfirmed.held.values().next().map(|held| held.until)
    }

    /// Puts off what was not confirmed in time, or was found in a view that is over.
    pub(crate) fn end_unconfirmed(&mut self, cx: &mut Context) {
        // Whatever was asked for later ends later, and in no earlier view.
        while let Some(first) = self.unconfirmed.held.first_entry()
            && (first.get().until <= cx.now || first.get().view != cx.view_number())
        {
            put_off(cx, first.remove().message);
        }
    }

    /// The gate asks whether this process is still the gatekeeper.
    pub(crate) fn gatekeeper_asked(&mut self, cx: &mut Context, asked: ReplicaId, ask: u64) {
        let me = cx.config.replica;
        // A question of the gatekeeper before, which came to this one.
        if asked != me {
            return;
        }
        if !cx.leads() || self.map.gatekeeper() != Some(me) {
            return cx.tell_gate(GateBound::Gatekeeper { ask, is_confirmed: false });
        }
        self.tell_gate_confirmed(cx, GateBound::Gatekeeper { ask, is_confirmed: true });
    }
}

fn put_off(cx: &mut Context, message: GateBound) {
    cx.counts.unconfirmed += 1;
    match message {
        GateBound::PullAnswer { site, ask, key, answer: _ } => {
            let answer = PullAnswer::AskLater;
            cx.tell_gate(GateBound::PullAnswer { site, ask, key, answer });
        }
        GateBound::Gatekeeper { ask, is_confirmed: _ } => {
            cx.tell_gate(GateBound::Gatekeeper { ask, is_confirmed: false });
        }
        // A page of a keyset is asked for again by itself.
        GateBound::KeysetPage { .. }
        | GateBound::Publish { .. }
        | GateBound::Pull { .. }
        | GateBound::Sweep { .. }
        | GateBound::Progress(_) => {}
    }
}
