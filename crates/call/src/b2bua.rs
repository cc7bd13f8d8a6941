//! The two legs of a back-to-back user agent (RFC 7092): what one leg's messages become on the
//! other. Which headers pass is in `headers`; RFC 7332 for Max-Forwards.

use bytes::Bytes;
use servlet::{EndReason, NextHop, OutboundLeg, Side};
use sip_message::{HeaderName, Headers, Method, Request, Response, StatusCode};

use crate::Destination;
use crate::bye::has_credentials;
use crate::compose::{Answer, MAX_FORWARDS, Outgoing, at, destination, hop, untagged};
use crate::contact::Described;
use crate::crossing::{Dialog, Leg};
use crate::identity::{is_withheld_from, withheld};
use crate::line::Line;
use crate::local::{Asking, Cancel, ClientMachine, Purpose};
use crate::named_dialog::way_to_a_dialog;
use crate::next_hop::Fallback;
use crate::outgoing::{Staged, Withheld};
use crate::reach::Way;
use crate::retry::{self, Origin};
use crate::step::{Known, Stepper};
use crate::transaction::{Client, ClientKey, InviteClient, Packet, Reliability};
use crate::way_back::{WayBack, is_unreached};
use crate::{headers, session_description, sips};

/// The largest CSeq: "MUST be less than 2**31" (RFC 3261 §8.1.1.5).
pub(crate) const CSEQ_MAX: u32 = (1 << 31) - 1;

/// Between the numbers of the first dialogs of two callees; more than `CallLimits::forks_max`.
const FORKS_APART: u16 = 16;

/// What is sent and what is remembered of a request of ours.
pub(crate) struct Launch {
    pub(crate) outgoing: Outgoing,
    pub(crate) branch: u16,
    pub(crate) cseq: u32,
    pub(crate) leg: u16,
    pub(crate) fork: u16,
    pub(crate) purpose: Purpose,
    pub(crate) is_in_dialog: bool,
}

impl Known<'_> {
    /// Phones write their own transport into the URI that they call. A next hop would take that for
    /// the way on from there.
    fn without_callers_transport(
        &self,
        serving: u16,
        request: &Request,
        mut leg: OutboundLeg,
    ) -> OutboundLeg {
        let caller = self.call.local.serving(serving).and_then(|it| it.peer());
        if caller.is_some_and(|it| it.transport.is_stream())
            && leg.next_hop.is_some()
            && leg.target.param("transport") == request.uri.param("transport")
        {
            leg.target = leg.target.without_param("transport");
        }
        leg
    }

    /// Has our Contact say what the Contact of a relayed request says.
    fn describe(&self, request: &Request, made: &mut Headers) {
        if let Some(described) = Described::by(&request.headers)
            && made.contains(&HeaderName::Contact)
        {
            made.set(HeaderName::Contact, described.print(&self.setting.edge));
        }
    }
}

impl Stepper<'_> {
    /// Opens the callee's leg for a request that is served, and the caller's if it has none.
    /// Returns the callee's; `None` when the request was refused instead.
    pub(crate) fn open_callee(
        &mut self,
        serving: u16,
        request: &Request,
        outbound: OutboundLeg,
        to_phone: Option<&Way>,
    ) -> Option<u16> {
        let Some(forwards) = remaining_forwards(request) else {
            self.respond(serving, Answer::new(StatusCode::TOO_MANY_HOPS));
            return None;
        };
        // A request for the phone that has a dialog goes there, whoever the routes would call.
        let way = way_to_a_dialog(request, &self.setting.secret);
        let fits = |it: &Way| way.is_none() || self.aimed_at.as_ref() == Some(&it.to);
        let to_phone = to_phone.filter(|it| it.is_the_only() && fits(it));
        let (to, outbound, routes) = match way {
            Some((target, routes)) => {
                self.routed = None;
                let to = self.aimed_at.clone().or_else(|| destination(&hop(&target, &routes)?));
                (to, OutboundLeg { target, next_hop: None, ..outbound }, routes)
            }
            None => {
                let to = self.known().next_route(serving, request).or_else(|| chosen(&outbound));
                let outbound = match to_phone {
                    Some(_) => outbound,
                    None => self.known().without_callers_transport(serving, request, outbound),
                };
                (to, outbound, self.known().remaining_routes(serving, request))
            }
        };
        let Some(to) = to_phone.map(|way| way.to.clone()).or(to) else {
            self.respond(serving, Answer::new(StatusCode::UNSUPPORTED_URI_SCHEME));
            return None;
        };
        let legs = self.open_pair(serving, request, &outbound);
        let launch = legs.and_then(|(callee, fork)| {
            let branch = self.fresh_branch();
            let dialog = self.call.crossing.dialog_mut(callee, fork)?;
            let cseq = dialog.local_cseq;
            dialog.line = Line::handed_on(&request.headers, &to);
            match to_phone {
                Some(way) => way.lead(dialog),
                None => dialog.routes = routes,
            }
            let leg = self.call.crossing.leg(callee)?;
            let method = request.method.clone();
            let (mut made, _) =
                self.known().along_dialog(leg, leg.dialog(fork)?, method, cseq, branch)?;
            made.headers.set(HeaderName::MaxForwards, forwards.to_string());
            headers::pass_request(&request.headers, &mut made.headers);
            headers::edit(&mut made.headers, &outbound.edits);
            self.known().propose_session(callee, &request.method, &mut made.headers);
            crate::reliable::pass_support(self.setting, request, &mut made.headers);
            made.body = self.pass_body(callee, &request.headers, &request.body);
            let outgoing = Outgoing { request: made, to };
            let purpose = Purpose::Relay { serving };
            let leg = callee;
            Some(Launch { outgoing, branch, cseq, leg, fork, purpose, is_in_dialog: false })
        });
        let callee = launch.as_ref().map(|launch| launch.leg);
        match launch {
            Some(launch) => self.launch(launch),
            None => {
                self.respond(serving, Answer::new(StatusCode::SERVER_INTERNAL_ERROR));
                self.forget_pair_of(serving, EndReason::Failed(StatusCode::SERVER_INTERNAL_ERROR));
            }
        }
        callee
    }

    /// Returns the callee's leg, and the number of its first dialog.
    fn open_pair(
        &mut self,
        serving: u16,
        request: &Request,
        out: &OutboundLeg,
    ) -> Option<(u16, u16)> {
        let caller = self.open_caller(serving, request)?;
        let earlier = retry::origin(self.known(), request, &out.target);
        let crossing = &mut self.call.crossing;
        let Origin { leg: id, tag: local_tag, cseq } = earlier.unwrap_or_else(|| Origin {
            leg: crossing.fresh_ordinal(),
            tag: crossing.fresh_ordinal(),
            cseq: 1,
        });
        let addresses =
            (untagged(request.headers.parsed_from()?), untagged(request.headers.parsed_to()?));
        let calling = crossing.leg_mut(caller)?;
        calling.peer = Some(id);
        let addresses = (withheld(calling).unwrap_or(addresses.0), addresses.1);
        let (application, is_steered) = (calling.application, calling.is_steered);
        // Applications may ring several callees for one caller, who needs a dialog for each of
        // theirs.
        let fork = if is_steered { id.wrapping_mul(FORKS_APART) } else { 0 };
        let dialog = Dialog::begin(local_tag, out.target.as_bytes().clone());
        crossing.legs.push(Leg {
            peer: Some(caller),
            dialogs: vec![Dialog { fork, local_cseq: cseq, ..dialog }],
            is_challenging: has_credentials(&request.headers),
            is_steered,
            ..Leg::open(id, self.setting.here, Side::Uac, application, addresses)
        });
        Some((id, fork))
    }

    /// Forgets the leg of a served request, and the one that is linked with it.
    fn forget_pair_of(&mut self, serving: u16, why: EndReason) {
        if let Some(caller) = self.call.local.serving(serving).and_then(|serving| serving.leg) {
            self.forget_pair(caller, why);
        }
    }

    /// Forgets a leg, and the one that is linked with it; the caller's first.
    pub(crate) fn forget_pair(&mut self, id: u16, why: EndReason) {
        let Some(leg) = self.call.crossing.leg(id) else { return };
        let (first, second) = match (leg.side, leg.peer) {
            (Side::Uac, Some(peer)) => (peer, Some(id)),
            (Side::Uac | Side::Uas, peer) => (id, peer),
        };
        self.forget_leg(first, why);
        if let Some(second) = second {
            self.forget_leg(second, why);
        }
    }

    /// Passes a request within a dialog on to the other leg.
    pub(crate) fn relay_request(&mut self, serving: u16, request: &Request, peer: u16, fork: u16) {
        let Some(forwards) = remaining_forwards(request) else {
            return self.respond(serving, Answer::new(StatusCode::TOO_MANY_HOPS));
        };
        let purpose = Purpose::Relay { serving };
        let before = self.call.crossing.leg(peer).map(|leg| leg.sdp.clone());
        let is_sent = self.ask_within(peer, fork, &request.method, purpose, |stepper, made| {
            made.headers.set(HeaderName::MaxForwards, forwards.to_string());
            headers::pass_request(&request.headers, &mut made.headers);
            if !is_withheld_from(&stepper.call.crossing, peer) {
                stepper.known().describe(request, &mut made.headers);
            }
            stepper.pass_subscription(request, peer, &mut made.headers);
            stepper.known().propose_session(peer, &request.method, &mut made.headers);
            made.body = stepper.pass_body(peer, &request.headers, &request.body);
        });
        if !is_sent {
            return self.respond(serving, Answer::new(StatusCode::SERVER_INTERNAL_ERROR));
        }
        if has_credentials(&request.headers) {
            self.note_challenging(peer);
        }
        let after = self.call.crossing.leg(peer).map(|leg| leg.sdp.clone());
        if let Some(asking) = self.call.local.askings.last_mut() {
            asking.sdp_before = if before == after { None } else { before };
        }
    }

    /// Sends a request of ours within a dialog, which takes the dialog's next CSeq.
    pub(crate) fn ask_within(
        &mut self,
        leg: u16,
        fork: u16,
        method: &Method,
        purpose: Purpose,
        fill: impl FnOnce(&mut Self, &mut Request),
    ) -> bool {
        let Some(dialog) = self.call.crossing.dialog_mut(leg, fork) else { return false };
        // §12.2.1.1: "the value of the local sequence number MUST be incremented by one".
        dialog.local_cseq = dialog.local_cseq.saturating_add(1).min(CSEQ_MAX);
        let cseq = dialog.local_cseq;
        let branch = self.fresh_branch();
        let outgoing = self.call.crossing.leg(leg).and_then(|leg| {
            self.known().within_dialog(leg, leg.dialog(fork)?, method.clone(), cseq, branch)
        });
        let Some(mut outgoing) = outgoing else { return false };
        fill(self, &mut outgoing.request);
        self.launch(Launch { outgoing, branch, cseq, leg, fork, purpose, is_in_dialog: true });
        true
    }

    /// Sends a request of ours and begins its client transaction.
    pub(crate) fn launch(&mut self, mut launch: Launch) {
        let Staged { withheld, login, negotiation } = crate::outgoing::request(self, &mut launch);
        let Launch { outgoing, branch, cseq, leg, fork, purpose, is_in_dialog } = launch;
        let way_back = WayBack::of(self, leg, &outgoing.to);
        let (now, timers) = (self.now, &self.setting.timers);
        let method = outgoing.request.method.clone();
        let begins_leg = method == Method::Invite && !is_in_dialog;
        let try_next_at = now + timers.t1 * crate::next_hop::FALLBACK_T1;
        let fallback = Some(()).filter(|()| begins_leg);
        let fallback = fallback.and_then(|()| Fallback::behind(&outgoing.to, try_next_at));
        let packet = Packet { bytes: outgoing.request.print(), to: outgoing.to };
        let key = ClientKey { branch, method: method.clone() };
        let udp = Reliability::Unreliable;
        let (machine, outcome, give_up_at) = if method == Method::Invite {
            let (machine, outcome) = InviteClient::begin(key, packet, udp, now, timers);
            (ClientMachine::Invite(machine), outcome, Some(now + timers.ring_max))
        } else {
            let (machine, outcome) = Client::begin(key, packet, udp, now, timers);
            (ClientMachine::Other(machine), outcome, None)
        };
        self.call.local.askings.push(Asking {
            machine,
            leg,
            fork,
            purpose,
            cseq,
            is_in_dialog,
            cancel: Cancel::No,
            give_up_at,
            is_acknowledged: false,
            acks: Vec::new(),
            sdp_before: None,
            login,
            reliable: Vec::new(),
            fallback,
            tried: None,
            cancelled_by: None,
            way_back,
            withheld_at: withheld.map(|_| now),
            is_barred: withheld == Some(Withheld::ByPolicy),
            newer: Bytes::new(),
        });
        if let (Some(packet), None) = (outcome.send, withheld) {
            self.effects.transmit(packet.to, packet.bytes, negotiation);
        }
    }

    /// What one leg answered, for the other leg.
    pub(crate) fn relayed_answer(&mut self, leg: Option<u16>, response: &Response) -> Answer {
        if is_unreached(response) && sips::is_asked_for(self.call) {
            return sips::refusal(self.setting);
        }
        let mut answer = Answer::new(response.status);
        answer.reason = Some(response.reason.clone());
        let is_withheld = leg.is_some_and(|leg| is_withheld_from(&self.call.crossing, leg));
        answer.described = Described::by(&response.headers).filter(|_| !is_withheld);
        headers::pass_response(&response.headers, &mut answer.headers, response.status);
        if response.status == StatusCode::SERVICE_UNAVAILABLE {
            // §21.5.4: the caller "SHOULD NOT forward any other requests to that server" for a
            // while, which is one next hop of ours and not us. §16.7: "a proxy which receives a 503
            // … SHOULD NOT forward it upstream unless it can determine that any subsequent requests
            // it might proxy will also generate a 503", but answer 500.
            answer.status = StatusCode::SERVER_INTERNAL_ERROR;
            answer.reason = None;
            answer.headers.remove(&HeaderName::RetryAfter);
        }
        // The caller gets another number, or none: `reliable::sending`.
        if let Some(rseq) = response.headers.get(&HeaderName::RSeq) {
            answer.headers.push(HeaderName::RSeq, rseq.clone());
        }
        if response.status.is_redirection() {
            for contact in response.headers.get_all(&HeaderName::Contact) {
                answer.headers.push(HeaderName::Contact, contact.clone());
            }
        }
        answer.body = match leg {
            Some(leg) => self.pass_body(leg, &response.headers, &response.body),
            None => response.body.clone(),
        };
        answer
    }

    /// A body as it is sent on `leg`. A session description is kept for refreshes, and its version
    /// is raised by what activation added.
    pub(crate) fn pass_body(&mut self, leg: u16, headers: &Headers, body: &Bytes) -> Bytes {
        let Some(at) = session_description::find(headers, body) else { return body.clone() };
        let bytes_max = self.setting.limits.sdp_bytes_max;
        let Some(leg) = self.call.crossing.leg_mut(leg) else { return body.clone() };
        let (mut body, mut at) = (body.clone(), at);
        if leg.keeps_origin {
            let next = session_description::continued(&leg.sdp, &body[at.clone()], leg.streams);
            body = [&body[..at.start], &next, &body[at.end..]].concat().into();
            at.end = at.start + next.len();
        }
        leg.sdp = if at.len() <= bytes_max { body.slice(at.clone()) } else { Bytes::new() };
        session_description::raised(&body, at, leg.sdp_offset)
    }
}

/// Where an application has said that a leg goes.
fn chosen(outbound: &OutboundLeg) -> Option<Destination> {
    match &outbound.next_hop {
        Some(NextHop::Addr(addr)) => Some(Destination::from(*addr)),
        Some(NextHop::Host { host, port }) => Some(at(host.clone(), *port)),
        None => destination(&outbound.target),
    }
}

/// RFC 7332 §5: "B2BUAs … MUST copy the Max-Forwards header field … decrement it"; `None` at 0.
pub(crate) fn remaining_forwards(request: &Request) -> Option<u8> {
    match request.headers.max_forwards() {
        Ok(Some(forwards)) => forwards.checked_sub(1),
        Ok(None) | Err(_) => Some(MAX_FORWARDS),
    }
}
