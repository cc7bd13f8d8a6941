//! A copy that may not be the call: it has woken at this site, no phone has sent it a request
//! since, and its old home may still be running the call behind a cut link.
//!
//! Such a copy misses the refreshes that go to the home (RFC 4028 §10, RFC 6665 §4.2.1.4, RFC 3261
//! §10.3). A BYE would then end a call in which people talk, so the copy expires in silence. Its
//! applications are not told, because they would end the call at their services. Only the
//! accounting record is written, which counts after any record of a real end.
//!
//! The home has the same doubt while its backup is silent and no balancer vouches for it: the
//! refreshes and responses that it misses may go to the backup. A timeout then *suspends* the leg's
//! session timer instead of ending the call. If the call is still here when the doubt is over, a
//! refresh finds out whether the phone is.

use std::time::Duration;

use servlet::EndReason;
use vocab::Instant;

use crate::dialog::leg::LegState;
use crate::dialog::session_timer::Refresher;
use crate::io::input_output::Effect;
use crate::query::census::Phase;
use crate::roles::proxy;
use crate::setting::Setting;
use crate::state::call::{Call, of_registrar};
use crate::state::client_transaction::{ClientMachine, ClientTransaction};
use crate::stepper::{Stepper, stepper};

impl Call {
    /// Whether it is in set-up, and no callee is known to have its INVITE. The caller may not have
    /// heard this site either, and its retransmission may have begun the call at another one.
    #[must_use]
    pub fn may_be_false_start(&self) -> bool {
        let is_heard = |it: &ClientTransaction| match &it.machine {
            ClientMachine::Invite(machine) => machine.may_be_cancelled(),
            ClientMachine::Other(_) => false,
        };
        self.phase() == Phase::Ringing && !self.local.client_txs.iter().any(is_heard)
    }

    /// The time since its first request.
    #[must_use]
    pub fn age(&self, now: Instant) -> Duration {
        now.since(self.crossing.begun_at)
    }

    /// Whether its parties are gone, and services have yet to be told so.
    #[must_use]
    pub fn only_settles(&self) -> bool {
        let questions = &self.crossing.chain.questions;
        !self.has_parties() && !questions.is_empty()
    }

    /// For a call that is awake and due, and whose old home may live. If it has heard no phone and
    /// now misses a refresh, returns all that is left to do; its record is then to be forgotten.
    #[must_use]
    pub fn expiry_in_doubt(&self, now: Instant, setting: &Setting) -> Option<Vec<Effect>> {
        if !self.local.is_unheard {
            return None;
        }
        let subscription = self.crossing.subscription.as_ref().and_then(|it| it.expires_at());
        let has_lapsed = self.has_lapsed(now)
            || self.have_contacts_expired(now)
            || subscription.is_some_and(|at| at <= now);
        self.accounts_if(now, setting, |trial| {
            // A refresh of ours may have had no answer, or a 2xx no ACK.
            trial.fire_server_txs();
            trial.fire_client_txs();
            trial.fire_sessions();
            let is_missed = |why| matches!(why, EndReason::Expired | EndReason::Lost);
            // No phone has answered the CANCEL of a set-up, which the home may have connected.
            let ends_unanswered = trial.call.has_ended() && !self.has_ended();
            has_lapsed || ends_unanswered || trial.ended.iter().any(|ended| is_missed(ended.why))
        })
    }

    /// The same for a dormant copy that is about to wake. If a peer's refresh is overdue already,
    /// it must not even send refreshes of its own: their CSeq would make phones refuse the home's.
    #[must_use]
    pub fn expiry_before_waking(&self, now: Instant, setting: &Setting) -> Option<Vec<Effect>> {
        let mut timers = self.crossing.legs.iter().filter_map(|leg| leg.timer);
        let is_overdue = timers.any(|it| it.refresher == Refresher::Peer && it.expire_at <= now);
        (is_overdue || self.has_lapsed(now)).then(|| self.accounts_if(now, setting, |_| true))?
    }

    /// Gives the peers of a call that goes home a whole interval for their next refresh. Behind a
    /// cut, the old home may have taken later refreshes than this copy knows.
    pub fn await_refreshes_anew(&mut self, now: Instant) {
        let timers = self.crossing.legs.iter_mut().filter_map(|leg| leg.timer.as_mut());
        for timer in timers.filter(|it| it.refresher == Refresher::Peer) {
            timer.restart(now);
        }
    }

    /// Whether a proxied call, or every contact of a registration, was not refreshed in time.
    fn has_lapsed(&self, now: Instant) -> bool {
        let contacts = of_registrar(self).map(|state| &state.timers).filter(|it| !it.is_empty());
        self.crossing.proxied.iter().any(|proxied| proxied.until <= now)
            || !self.has_parties() && contacts.is_some_and(|it| it.values().all(|at| *at <= now))
    }

    /// Whether every contact of a registration is past its true expiry. For a resting contact,
    /// that expiry is valid only once the record is awake.
    fn have_contacts_expired(&self, now: Instant) -> bool {
        let Some(state) = of_registrar(self) else { return false };
        !self.has_parties()
            && !state.timers.is_empty()
            && state.timers.keys().all(|timer| state.has_expired(timer, now))
    }

    /// The accounting records of all callers, if `expires` says so of a clone of the call.
    fn accounts_if(
        &self,
        now: Instant,
        setting: &Setting,
        expires: impl FnOnce(&mut Stepper<'_>) -> bool,
    ) -> Option<Vec<Effect>> {
        let mut clone = self.clone();
        clone.forget_spent(now);
        let mut trial = stepper(&mut clone, now, setting);
        trial.may_be_replaced = false;
        if !expires(&mut trial) {
            return None;
        }
        let legs = trial.call.crossing.legs.iter().filter(|leg| leg.state == LegState::Confirmed);
        for leg in legs.map(|leg| leg.id).collect::<Vec<_>>() {
            trial.note_end(leg, EndReason::Expired);
        }
        proxy::end_all(
            &mut trial.call.crossing,
            &mut trial.accounts,
            EndReason::Expired,
            |_| true,
            &trial.env,
        );
        let cdrs = trial.accounts.into_iter().map(|it| Effect::Cdr(Box::new(it)));
        let mut effects: Vec<Effect> = cdrs.collect();
        let tell = |events| effects.push(Effect::Events(events));
        trial.call.take_events(&trial.env, trial.is_of_former_customer, tell);
        Some(effects)
    }
}
