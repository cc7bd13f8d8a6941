//! Rehome's own 180 for a caller who has heard nothing yet (RFC 3261 §13.3.1.1, RFC 3960 §3.2).
//!
//! People hang up on silence, and some carriers end a call that has not rung within 5 s. The timer
//! belongs to the caller's transaction, so it covers every wait: for a phone, a carrier, an
//! application or a relay. Deliberately absent: an event for applications, since no callee rings.

use sip_message::{HeaderName, Message, Method, Request, Response, StatusCode};
use vocab::{Instant, Peer};

use crate::message::fields::kept_message;
use crate::setting::Env;
use crate::state::server_transaction::{ServerMachine, ServerTransaction};
use crate::transaction::invite_server::State;

/// When the sender of an initial request gets ringback, if it may get any.
pub(super) fn deadline(request: &Request, source: Peer, env: &Env<'_>) -> Option<Instant> {
    // The record before a hairpin has the real caller, and would take a 180 for a ringing phone.
    if request.method != Method::Invite || source.is_hairpin() {
        return None;
    }
    // RFC 3312 §6: nobody is alerted before the preconditions are met.
    if request.headers.has_option_tag(&HeaderName::Require, "precondition") {
        return None;
    }
    Some(env.now + env.setting.timers.ringback_after?)
}

/// Whether a response gives its caller something to hear. A 183 without early media does not.
pub(super) fn ends_silence(response: &Response) -> bool {
    response.status.is_final()
        || response.status == StatusCode::RINGING
        || !response.body.is_empty()
}

impl ServerTransaction {
    /// Stops the ringback timer if it is due, and returns whether the caller needs the 180.
    pub(crate) fn take_due_ringback(&mut self, now: Instant) -> bool {
        if self.ringback_at.take_if(|at| *at <= now).is_none() {
            return false;
        }
        if let ServerMachine::Invite(machine) = &self.machine
            && let State::Proceeding { last: Some(last) } = &machine.state
            && let Some(Message::Response(last)) = kept_message(last)
        {
            return !ends_silence(&last);
        }
        false
    }
}
