//! Wakes a call at this site. The numbers that its old home may have used since the copy was made
//! (CSeq, ordinals of tokens, SDP versions) are skipped, and this site takes over its deadlines.
//!
//! A call that crossed whole is *resumed*: its transactions go on. Of any other call, a leg that
//! was not answered is lost, unless it crossed while it rang (`early`).

use std::time::Duration;

use servlet::EndReason;
use sip_message::StatusCode;
use vocab::{CallKey, Instant};

use crate::dialog::leg::LegState;
use crate::dialog::session_timer::Refresher;
use crate::incoming::response;
use crate::message::answer::Answer;
use crate::message::fields::CSEQ_MAX;
use crate::records::bindings::{keep_alive, rest};
use crate::records::subscription;
use crate::records::trunk::registration;
use crate::roles::proxy;
use crate::setting::{Env, Setting};
use crate::state::call::Call;
use crate::state::crossing::{Crossing, ORDINAL_GAP};
use crate::state::news::News;
use crate::stepper::Stepper;

impl Call {
    /// Leaves out the numbers that one dead site may have used after this state: "a UAS … MUST be
    /// prepared to receive and process requests with CSeq values more than one higher than the
    /// previous" (RFC 3261 §12.2.2).
    ///
    /// [`Input::Activate`](crate::Input::Activate) does so once, for the home of this state. If
    /// that home was given the call, it has left out as many itself when it woke the call: whoever
    /// wakes the same state after it has to call this first.
    pub fn step_over(&mut self, setting: &Setting) {
        let gap = setting.cseq_gap;
        let crossing = &mut self.crossing;
        crossing.next_ordinal = crossing.next_ordinal.wrapping_add(ORDINAL_GAP).max(1);
        if let Some(registration) = &mut crossing.registration {
            registration.cseq = registration.cseq.saturating_add(gap).min(CSEQ_MAX);
        }
        if let Some(sound) = &mut crossing.sound {
            sound.step_over(gap);
        }
        for dialog in crossing.subscription_legs_mut().flat_map(|leg| &mut leg.dialogs) {
            dialog.local_cseq = dialog.local_cseq.saturating_add(gap).min(CSEQ_MAX);
        }
        for leg in &mut crossing.legs {
            leg.sdp_offset = leg.sdp_offset.saturating_add(gap.into());
            for dialog in &mut leg.dialogs {
                dialog.local_cseq = dialog.local_cseq.saturating_add(gap).min(CSEQ_MAX);
            }
        }
    }

    fn take_over(&mut self, env: &Env<'_>) {
        self.local.is_unheard = true;
        self.step_over(env.setting);
        self.adopt_legs(env.setting);
        self.crossing.journal.note_takeover();
        self.local.doubt_rseqs();
        rest::take_over(&mut self.crossing.applications, env);
        self.crossing.spread_deadlines(env);
        self.await_lost_answers(env);
        self.suspect_other_answer(env);
        keep_alive::take_over(&mut self.crossing.applications, env);
    }
}

/// What a call brings along when it wakes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Waking {
    /// Only its crossing section.
    Trimmed,
    /// Also its transactions, which peers have given up by now if it `is_overdue`.
    Whole { is_overdue: bool },
}

impl Stepper<'_> {
    pub(super) fn on_activate(&mut self, waking: Waking) {
        let has_transactions = waking != Waking::Trimmed;
        if !has_transactions {
            self.call.local = self.call.early_transactions().unwrap_or_default();
        }
        self.call.take_over(&self.env);
        self.call.resume_walks(waking == Waking::Whole { is_overdue: true }, &self.env);
        // The carrier may know only a way to the site that is gone.
        registration::drive(self, |it| it.refresh());
        if !self.call.crossing.chain.is_empty() {
            self.news.push_back(News::TakenOver { has_transactions });
        }
        if waking == (Waking::Whole { is_overdue: true }) {
            self.call.forget_overdue_answers();
            for index in 0..self.call.local.client_txs.len() {
                let Some(client_tx) = self.call.local.client_txs.get_mut(index) else { break };
                if client_tx.give_up_overdue(self.env.now) {
                    response::fail_here(
                        self,
                        index,
                        Answer::new(StatusCode::SERVER_INTERNAL_ERROR),
                    );
                }
            }
        }
        if has_transactions {
            self.call.local.restart_timers(&self.env);
        } else {
            proxy::end_all(
                &mut self.call.crossing,
                &mut self.accounts,
                EndReason::Lost,
                |proxied| proxied.server_tx.is_some(),
                &self.env,
            );
            self.end_unanswered();
        }
        subscription::take_over(self, has_transactions);
        let states = &self.call.crossing.applications;
        let applications: Vec<u16> = states.iter().map(|state| state.index).collect();
        for index in applications {
            self.consult_and_follow(index, None, |application, cx| application.on_activate(cx));
        }
    }

    /// What was not answered when it crossed has lost its transactions, and what was linked with it
    /// has lost its other side.
    fn end_unanswered(&mut self) {
        let legs = self.call.crossing.legs.iter();
        let unanswered: Vec<_> = legs
            .filter(|leg| leg.state != LegState::Confirmed && !self.call.is_early(leg))
            .map(|leg| (leg.id, leg.state, leg.peer))
            .collect();
        for (id, state, peer) in unanswered {
            match state {
                LegState::Leaving => self.say_bye(id, None),
                LegState::Opening | LegState::Confirmed => self.forget_leg(id, EndReason::Lost),
            }
            if let Some(peer) = peer {
                self.end_leg(peer, EndReason::Lost, None);
            }
        }
    }
}

impl Crossing {
    /// Deadlines that passed while the call slept fire once each, late, in their order, and not all
    /// calls' at once. Timers of an author's application are not put off: one may end a paid call.
    fn spread_deadlines(&mut self, env: &Env<'_>) {
        let (now, key) = (env.now, env.key);
        let spread = env.setting.limits.activation_spread;
        let mut passed: Vec<&mut Instant> = Vec::new();
        for timer in self.legs.iter_mut().filter_map(|leg| leg.timer.as_mut()) {
            let is_overdue = timer.refresh_at.is_none_or(|at| at <= now);
            let third = timer.expire_at.since(now) / 3;
            match timer.refresher {
                // The phone ends the session when it expires, so the refresh cannot wait as long.
                Refresher::Us if is_overdue && !third.is_zero() && third < spread => {
                    timer.refresh_at = Some(now + offsets(key, third, 1)[0]);
                }
                // A refresh that was on its way when the old home died has no answer to wait for.
                Refresher::Us => passed.push(timer.refresh_at.get_or_insert(now)),
                Refresher::Peer => passed.push(&mut timer.expire_at),
            }
        }
        let built_in = self.applications.iter_mut().filter(|state| state.name.is_empty());
        passed.extend(built_in.flat_map(|state| state.timers.values_mut()));
        passed.retain(|at| **at <= now);
        passed.sort_by_key(|at| **at);
        let offsets = offsets(key, spread, passed.len());
        for (at, later) in passed.into_iter().zip(offsets) {
            *at = now + later;
        }
        // Whoever wakes late gives its own refresh time to be answered.
        for timer in self.legs.iter_mut().filter_map(|leg| leg.timer.as_mut()) {
            if let Some(refresh_at) = timer.refresh_at {
                timer.expire_at = timer.expire_at.max(refresh_at + spread);
            }
        }
    }
}

/// `count` moments within `spread`, in order and apart; the same for the same call, and of many
/// calls all over it.
fn offsets(key: CallKey, spread: Duration, count: usize) -> Vec<Duration> {
    let nanos = u64::try_from(spread.as_nanos()).unwrap_or(u64::MAX).max(1);
    let mut seed = u64::from_be_bytes(*key.0.last_chunk().expect("a key has 16 bytes"));
    let mut drawn: Vec<u64> = (0..count)
        .map(|_| {
            seed = seed.rotate_left(7).wrapping_mul(0x9e37_79b9_7f4a_7c15);
            seed % nanos
        })
        .collect();
    drawn.sort_unstable();
    let mut last = 0;
    let apart = drawn.into_iter().map(|nanos| {
        last = nanos.max(last) + 1;
        Duration::from_nanos(last)
    });
    apart.collect()
}
