//! Starts and moves the session timer of a leg (RFC 4028). `ua::refresh` sends the refreshes.

use std::time::Duration;

use sip_message::{Headers, Method, Request, Response};
use vocab::Instant;

use super::crossing::Crossing;
use crate::dialog::session_timer::{INTERVAL_MAX, Refresher, SessionTimer, seconds};
use crate::setting::Env;

impl Crossing {
    /// The interval within which the other leg has to be refreshed by this one's peer, as it asks
    /// for a password that we do not have.
    fn interval_beyond(&self, leg: u16) -> Option<u32> {
        let beyond = self.leg(self.leg(leg)?.peer?)?;
        let timer = beyond.timer.filter(|timer| timer.refresher == Refresher::Us);
        timer.filter(|_| beyond.is_challenging).map(|timer| seconds(timer.interval))
    }

    /// Starts the timer of a leg whose peer answered our INVITE or UPDATE with a 2xx (§7.2).
    pub(crate) fn note_session(&mut self, leg: u16, headers: &Headers, env: &Env<'_>) {
        if let Some(leg) = self.leg_mut(leg) {
            leg.timer = Some(SessionTimer::accepted(headers, &env.setting.session, env.now));
        }
    }

    /// Adds what our 2xx to an INVITE or UPDATE of the leg's peer says, and starts the timer (§9).
    pub(crate) fn grant_session(
        &mut self,
        leg: u16,
        request: &Request,
        headers: &mut Headers,
        env: &Env<'_>,
    ) {
        if !matches!(request.method, Method::Invite | Method::Update) {
            return;
        }
        let beyond_s = self.interval_beyond(leg);
        let timer =
            SessionTimer::granted(request, headers, beyond_s, &env.setting.session, env.now);
        if let Some(leg) = self.leg_mut(leg) {
            leg.timer = Some(timer);
        }
    }

    /// Starts the timer of a leg anew, if it has one.
    pub(crate) fn restart_timer(&mut self, leg: u16, now: Instant) {
        if let Some(timer) = self.leg_mut(leg).and_then(|leg| leg.timer.as_mut()) {
            *timer = SessionTimer::start(timer.interval.min(INTERVAL_MAX), timer.refresher, now);
        }
    }

    /// Remembers the Min-SE of a 422; `false` when it asks for nothing longer than before.
    pub(crate) fn learn_min_se(&mut self, leg: u16, response: &Response) -> bool {
        let Some(min_se_s) = response.headers.min_se().ok().flatten() else { return false };
        let Some(leg) = self.leg_mut(leg) else { return false };
        if min_se_s <= leg.min_se_s {
            return false;
        }
        leg.min_se_s = min_se_s;
        true
    }

    /// No refresh of ours is due on this leg.
    pub(crate) fn leave_refresh(&mut self, id: u16) {
        if let Some(timer) = self.leg_mut(id).and_then(|leg| leg.timer.as_mut()) {
            timer.refresh_at = None;
        }
    }

    pub(crate) fn refresh_again(&mut self, id: u16, after: Duration, now: Instant) {
        let at = now + after;
        if let Some(timer) = self.leg_mut(id).and_then(|leg| leg.timer.as_mut()) {
            timer.refresh_at = Some(at).filter(|at| *at < timer.expire_at);
        }
    }
}
