//! Wakes a call at this site. The numbers that its old home may have used since the copy was made
//! (CSeq, ordinals of tokens, SDP versions) are skipped, and this site takes over its deadlines.
//!
//! A call that crossed whole is *resumed*: its transactions go on. Of any other call, a leg that
//! was not answered is lost, unless it crossed while it rang (`early`).

use std::time::Duration;

use servlet::EndReason;
use vocab::{CallKey, Instant};

use super::resumed;
use crate::dialog::leg::LegState;
use crate::dialog::session_timer::Refresher;
use crate::message::fields::CSEQ_MAX;
use crate::records::bindings::keep_alive;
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
}

/// Wakes a call that has its transactions.
pub(super) fn resume(step: &mut Stepper<'_>, is_overdue: bool) {
    take_over(step, true);
    if is_overdue {
        resumed::give_up_overdue(step);
    }
    step.call.local.restart_timers(&step.env);
    tell_applications(step, true);
}

fn take_over(step: &mut Stepper<'_>, has_transactions: bool) {
    step.call.local.is_unheard = true;
    step.call.step_over(step.env.setting);
    step.call.local.doubt_rseqs(step.env.setting);
    step.call.crossing.spread_deadlines(&step.env);
    step.call.await_lost_answers(&step.env);
    keep_alive::take_over(&mut step.call.crossing.applications, &step.env);
    // The carrier may know only a way to the site that is gone.
    registration::drive(step, |it| it.refresh());
    if !step.call.crossing.chain.is_empty() {
        step.news.push_back(News::TakenOver { has_transactions });
    }
}

fn tell_applications(step: &mut Stepper<'_>, has_transactions: bool) {
    subscription::take_over(step, has_transactions);
    let states = &step.call.crossing.applications;
    let applications: Vec<u16> = states.iter().map(|state| state.index).collect();
    for index in applications {
        step.consult_and_follow(index, None, |application, cx| application.on_activate(cx));
    }
}

impl Stepper<'_> {
    pub(crate) fn on_activate(&mut self) {
        self.call.local = self.call.early_transactions().unwrap_or_default();
        take_over(self, false);
        proxy::end_all(
            &mut self.call.crossing.proxied,
            &mut self.accounts,
            EndReason::Lost,
            |proxied| proxied.server_tx.is_some(),
            &self.env,
        );
        self.end_unanswered();
        tell_applications(self, false);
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
