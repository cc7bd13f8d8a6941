//! Tries the next address when a next hop does not answer, or answers 503 (RFC 3263 §4.3).
//!
//! A next hop that is a name may stand for several addresses. "If a failure occurs …, the client
//! SHOULD create a new request, which is identical to the previous, but has a different value of
//! the Via branch ID …. That request is sent to the next element in the list". Only the
//! engine knows that list ([`address`]). When no address is left, the engine answers the request
//! itself with a 503, which has no To tag because nobody was reached (RFC 3261 §8.1.3.1).

pub(crate) mod address;

use bytes::Bytes;
use sip_message::{HeaderName, Response, StatusCode};
use vocab::Instant;

use crate::b2bua::Launch;
use crate::call::to_tag;
use crate::compose::Outgoing;
use crate::local::{Cancel, ClientMachine, Purpose};
use crate::step::{Known, Stepper, kept_request};
use crate::{Destination, Place};

/// Addresses of one next hop that are tried for a call.
const ATTEMPTS_MAX: u8 = 4;
/// The next address gets an INVITE after this many T1 without an answer.
pub(crate) const FALLBACK_T1: u32 = 2;
/// The same for the REGISTER of a trunk.
pub(crate) const REGISTER_FALLBACK_T1: u32 = 8;

/// Whom an INVITE of ours is sent to when nobody is heard.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Fallback {
    /// When it is tried without having been refused.
    pub(crate) at: Instant,
    pub(crate) name: Bytes,
    pub(crate) port: u16,
    pub(crate) attempt: u8,
    pub(crate) choice: crate::Choice,
}

/// Where a request for a name has been sent, by this transaction and by those that it follows.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Tried {
    /// One address for each attempt. One for the present attempt, before that has left, is a wish.
    pub(crate) addresses: Vec<Place>,
    /// When the request was first sent to the last of them.
    pub(crate) since: Instant,
    /// The name had a further address then.
    pub(crate) has_more: bool,
    /// The last of them has answered or refused.
    pub(crate) has_answered: bool,
}

impl Fallback {
    /// Behind a request that is sent to `to` and begins a leg.
    pub(crate) fn behind(to: &Destination, at: Instant) -> Option<Self> {
        match to {
            Destination::Peer(_) => None,
            Destination::Host { name, port, attempt, choice, at: _ } => {
                let attempt = attempt + 1;
                (attempt < ATTEMPTS_MAX).then(|| Self {
                    at,
                    name: name.clone(),
                    port: *port,
                    attempt,
                    choice: *choice,
                })
            }
        }
    }
}

impl Fallback {
    pub(crate) fn to(&self) -> Destination {
        let Self { at: _, name, port, attempt, choice } = self;
        let (name, port, attempt, choice) = (name.clone(), *port, *attempt, *choice);
        Destination::Host { name, port, attempt, choice, at: None }
    }
}

impl Known<'_> {
    /// Other requests for the same leg that have no final response.
    pub(crate) fn others(&self, index: usize, purpose: Purpose) -> Vec<usize> {
        let own = &self.call.local.askings[index];
        let askings = self.call.local.askings.iter().enumerate();
        let others = askings.filter(|(at, asking)| {
            *at != index
                && (asking.purpose, asking.leg, asking.fork) == (purpose, own.leg, own.fork)
                && asking.is_invite()
                && !asking.is_in_dialog
                && asking.is_pending()
        });
        others.map(|(at, _)| at).collect()
    }
}

impl Stepper<'_> {
    /// A response to the INVITE that began a leg. Whoever answers is the next hop from here on;
    /// `true`: another one is asked, and nobody hears of this answer.
    pub(crate) fn settles_next_hop(&mut self, index: usize, response: &Response) -> bool {
        let asking = &mut self.call.local.askings[index];
        let fallback = asking.fallback.take();
        let purpose = asking.purpose;
        if purpose == Purpose::Ending {
            return false;
        }
        if response.status != StatusCode::SERVICE_UNAVAILABLE {
            self.give_up_others(index, purpose);
            return false;
        }
        let was_reached = to_tag(&response.headers).is_some_and(|tag| !tag.is_empty());
        if let Some(fallback) = fallback.filter(|_| was_reached)
            && self.call_next_hop(index, fallback)
        {
            self.call.local.askings[index].purpose = Purpose::Ending;
            return true;
        }
        // One that was asked before may still answer.
        let is_last = self.known().others(index, purpose).is_empty();
        if !is_last {
            self.call.local.askings[index].purpose = Purpose::Ending;
        }
        !is_last
    }

    /// The INVITE was not answered for long: the next address is tried beside it.
    pub(crate) fn fire_fallback(&mut self, index: usize) {
        let Some(asking) = self.call.local.askings.get_mut(index) else { return };
        if asking.fallback.as_ref().is_none_or(|fallback| fallback.at > self.now) {
            return;
        }
        if let Some(fallback) = asking.fallback.take() {
            self.call_next_hop(index, fallback);
        }
    }

    fn give_up_others(&mut self, index: usize, purpose: Purpose) {
        for other in self.known().others(index, purpose) {
            let asking = &mut self.call.local.askings[other];
            asking.purpose = Purpose::Ending;
            if let ClientMachine::Invite(machine) = &mut asking.machine {
                machine.rest();
            }
            self.cancel(other, None);
        }
    }

    fn call_next_hop(&mut self, index: usize, fallback: Fallback) -> bool {
        let asking = &self.call.local.askings[index];
        let (leg, fork, purpose, cseq) = (asking.leg, asking.fork, asking.purpose, asking.cseq);
        let (request, tried) = (kept_request(&asking.request().bytes), asking.tried.clone());
        let Some(mut request) = request.filter(|_| asking.cancel == Cancel::No) else {
            return false;
        };
        let branch = self.fresh_branch();
        request.headers.pop_via();
        request.headers.push_front(HeaderName::Via, self.known().via(branch));
        let outgoing = Outgoing { request, to: fallback.to() };
        self.launch(Launch { outgoing, branch, cseq, leg, fork, purpose, is_in_dialog: false });
        if let Some(asking) = self.call.local.askings.last_mut() {
            asking.tried = tried;
        }
        true
    }
}
