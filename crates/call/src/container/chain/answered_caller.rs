//! A caller whom an application has answered, and then gives to the next one, as a menu does.
//!
//! To the applications behind it the caller still waits, and they see the caller's first request.
//! But that request has no transaction and no offer any more, so phones are called without an offer
//! and linked to the caller later.

use servlet::{Decision, NextHop};
use sip_message::{HeaderName, Request, StatusCode};

use super::Chain;
use crate::container::identity;
use crate::message::answer::Answer;
use crate::message::destination::Destination;
use crate::message::fields::untagged;
use crate::message::routing::{TargetRoute, at, destination};
use crate::outgoing::new_leg::{Cause, NewLeg};
use crate::roles::third_party;
use crate::setting::{NO_SERVLET, Setting};
use crate::state::chain::{Applications, First, To};

/// In place of the name of a transaction.
const NO_SERVER_TX: u16 = u16::MAX;

impl Applications {
    /// Keeps the first request of a caller who is answered here, where there is sound to hear.
    pub(super) fn keep_first_request(&mut self, at: usize, request: &Request, setting: &Setting) {
        let has_sound = setting.media.is_some();
        if let Some(first) = self.member(at).first.as_mut().filter(|_| has_sound) {
            first.keep_answered(request.clone());
        }
    }
}

impl First {
    /// Keeps the request without its offer, because its transaction is about to end.
    pub(super) fn keep_answered(&mut self, mut request: Request) {
        request.body.clear();
        request.headers.remove(&HeaderName::ContentType);
        self.server_tx = NO_SERVER_TX;
        self.answered = request.print();
    }
}

impl Chain<'_, '_> {
    /// Asks the routes where such a caller goes. `from` is the member that waits for the result.
    pub(super) fn route_answered(&mut self, from: To, first: &First, request: &Request) {
        let To::Member { id } = from else { return };
        let Some(member) = self.all.position(id) else { return };
        let onward = self.all.members[member].onward_leg();
        let (number, _) = self.step.env.setting.servlet_for(request);
        if let Some(reply) = identity::barred(number, request, self.step.env.setting) {
            return self.failed(member, onward, reply.into());
        }
        let (decision, asked) =
            self.step.consult(number, None, |servlet, cx| servlet.on_initial_request(cx, request));
        let mut refusal = Answer::new(StatusCode::NOT_FOUND);
        match decision {
            Some(Decision::BackToBack(outbound)) => {
                let routed = outbound.next_hop.is_some().then_some(asked.routed);
                let caller = self.all.phones(member, interface::CALLER).first().copied();
                let new = NewLeg { cause: Cause::of(request), routed, ..NewLeg::default() };
                if let Some(leg) = self.call_for((first, caller), request, &outbound, new) {
                    self.all.point_next(from, To::Leg { leg });
                    return;
                }
            }
            Some(Decision::Respond(reply)) if reply.status.code() >= 300 => refusal = reply.into(),
            Some(Decision::Respond(_) | Decision::Defer) | None => {}
        }
        self.failed(member, onward, refusal);
    }

    fn call_for(
        &mut self,
        (first, caller): (&First, Option<u16>),
        request: &Request,
        outbound: &servlet::OutboundLeg,
        new: NewLeg,
    ) -> Option<u16> {
        let to = match &outbound.next_hop {
            Some(NextHop::Addr(addr)) => Destination::from(*addr),
            Some(NextHop::Host { host, port }) => at(host.clone(), *port),
            None => destination(&outbound.target)?,
        };
        let way = TargetRoute { to, path: Vec::new(), is_behind_nat: false, peer_flow: None };
        let (from, forwards) =
            (untagged(request.headers.parsed_from()?), first.forwards.checked_sub(1)?);
        let from = identity::withheld_in(request).unwrap_or(from);
        let edits = identity::asserted(Some(request), &first.edits);
        let leg = third_party::call(
            self.step,
            [&outbound.target; 2],
            &way,
            (from, caller),
            &edits,
            forwards,
            new,
        )?;
        self.step.call.crossing.leg_mut(leg)?.application = NO_SERVLET;
        Some(leg)
    }
}
