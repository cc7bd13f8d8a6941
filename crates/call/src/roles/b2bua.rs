//! The two legs of a back-to-back user agent (RFC 7092): what one leg's messages become on the
//! other. Which headers pass is in `message::header_rules`; RFC 7332 for Max-Forwards.

mod bye;
pub(crate) mod prack;
pub(crate) mod responses;

use interface::identity;
use servlet::{EndReason, OutboundLeg, Side};
use sip_message::{HeaderName, Headers, Method, Request, Response, StatusCode};

use crate::dialog::leg::{Leg, withheld};
use crate::dialog::{Dialog, FORKS_APART};
use crate::media::dtmf;
use crate::message::answer::Answer;
use crate::message::contact::Described;
use crate::message::fields::{has_credentials, is_unreached, remaining_forwards, untagged};
use crate::message::flow::PeerFlow;
use crate::message::header_rules;
use crate::message::routing::{Outgoing, TargetRoute, chosen, destination, hop};
use crate::outgoing::new_leg::NewLeg;
use crate::outgoing::{Launch, sips};
use crate::query::Known;
use crate::query::challenged_invite::{self, Origin};
use crate::query::named_dialog::way_to_a_dialog;
use crate::setting::Env;
use crate::setting::rel100::pass_support;
use crate::state::client_transaction::Purpose;
use crate::state::crossing::Crossing;
use crate::state::legs::is_withheld_from;
use crate::stepper::Stepper;

impl Known<'_> {
    /// Phones write their own transport into the URI that they call. A next hop would take that for
    /// the way on from there.
    fn without_callers_transport(
        &self,
        server_tx: u16,
        request: &Request,
        mut leg: OutboundLeg,
    ) -> OutboundLeg {
        let caller = self.call.local.server_tx(server_tx).and_then(|it| it.peer());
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
        server_tx: u16,
        request: &Request,
        outbound: OutboundLeg,
        to_phone: Option<&TargetRoute>,
        mut new: NewLeg,
    ) -> Option<u16> {
        let Some(forwards) = remaining_forwards(request) else {
            self.respond(server_tx, Answer::new(StatusCode::TOO_MANY_HOPS));
            return None;
        };
        // A request for the phone that has a dialog goes there, whoever the routes would call.
        let way = way_to_a_dialog(request, &self.env.setting.secret);
        let fits = |it: &TargetRoute| way.is_none() || new.aimed_at.as_ref() == Some(&it.to);
        let to_phone = to_phone.filter(|it| it.is_the_only() && fits(it));
        let (to, outbound, routes) = match way {
            Some((target, routes)) => {
                new.routed = None;
                let to = new.aimed_at.clone().or_else(|| destination(&hop(&target, &routes)?));
                (to, OutboundLeg { target, next_hop: None, ..outbound }, routes)
            }
            None => {
                let to = self.known().next_route(server_tx, request).or_else(|| chosen(&outbound));
                let outbound = match to_phone {
                    Some(_) => outbound,
                    None => self.known().without_callers_transport(server_tx, request, outbound),
                };
                (to, outbound, self.known().remaining_routes(server_tx, request))
            }
        };
        let Some(to) = to_phone.map(|way| way.to.clone()).or(to) else {
            self.respond(server_tx, Answer::new(StatusCode::UNSUPPORTED_URI_SCHEME));
            return None;
        };
        let legs = self.open_pair(server_tx, request, &outbound);
        let launch = legs.and_then(|(callee, fork)| {
            let branch = self.call.fresh_branch();
            let dialog = self.call.crossing.dialog_mut(callee, fork)?;
            let cseq = dialog.local_cseq;
            dialog.peer_flow = PeerFlow::handed_on(&request.headers, &to);
            match to_phone {
                Some(way) => way.lead(dialog),
                None => dialog.routes = routes,
            }
            let leg = self.call.crossing.leg(callee)?;
            let method = request.method.clone();
            let (mut made, _) =
                self.known().along_dialog(leg, leg.dialog(fork)?, method, cseq, branch)?;
            made.headers.set(HeaderName::MaxForwards, forwards.to_string());
            header_rules::pass_request(&request.headers, &mut made.headers);
            header_rules::edit(&mut made.headers, &outbound.edits);
            self.known().propose_session(callee, &request.method, &mut made.headers);
            pass_support(request, &mut made.headers);
            made.body =
                self.call.crossing.pass_body(callee, &request.headers, &request.body, &self.env);
            let outgoing = Outgoing { request: made, to };
            let (leg, purpose) = (callee, Purpose::Relay { server_tx });
            Some(Launch { outgoing, branch, cseq, leg, fork, purpose, is_in_dialog: false })
        });
        let Some(launch) = launch else {
            let status = StatusCode::SERVER_INTERNAL_ERROR;
            self.respond(server_tx, Answer::new(status));
            self.forget_pair_of(server_tx, EndReason::Failed(status));
            return None;
        };
        let callee = launch.leg;
        self.launch_leg(launch, Some(new));
        Some(callee)
    }

    /// Returns the callee's leg, and the number of its first dialog.
    fn open_pair(
        &mut self,
        server_tx: u16,
        request: &Request,
        out: &OutboundLeg,
    ) -> Option<(u16, u16)> {
        let caller = self.open_caller(server_tx, request)?;
        let earlier = challenged_invite::origin(self.known(), request, &out.target);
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
            ..Leg::open(id, self.env.setting.here, Side::Uac, application, addresses)
        });
        Some((id, fork))
    }

    /// Passes a request within a dialog on to the other leg.
    pub(crate) fn relay_request(
        &mut self,
        server_tx: u16,
        request: &Request,
        peer: u16,
        fork: u16,
    ) {
        let Some(forwards) = remaining_forwards(request) else {
            return self.respond(server_tx, Answer::new(StatusCode::TOO_MANY_HOPS));
        };
        let purpose = Purpose::Relay { server_tx };
        let before = self.call.crossing.leg(peer).map(|leg| leg.sdp.clone());
        let is_sent = self.ask_within(peer, fork, &request.method, purpose, |stepper, made| {
            made.headers.set(HeaderName::MaxForwards, forwards.to_string());
            header_rules::pass_request(&request.headers, &mut made.headers);
            if !is_withheld_from(&stepper.call.crossing, peer) {
                stepper.known().describe(request, &mut made.headers);
            }
            // The call beyond a hairpin may carry out a REFER, with the rights proven here.
            if let Some(identity) = identity::Identity::of(&request.headers)
                && stepper.call.crossing.leg(peer).is_some_and(Leg::is_hairpin)
            {
                // Only this record knows whom a failed transfer is to come back to.
                let call = &*stepper.call;
                let sender = || call.party_at(call.crossing.leg(call.crossing.leg(peer)?.peer?)?);
                identity::Identity { user: identity.user.or_else(sender), ..identity }
                    .write(&mut made.headers);
            }
            stepper.call.crossing.pass_subscription(request, peer, &mut made.headers);
            stepper.known().propose_session(peer, &request.method, &mut made.headers);
            made.body = stepper.call.crossing.pass_body(
                peer,
                &request.headers,
                &request.body,
                &stepper.env,
            );
        });
        if !is_sent {
            return self.respond(server_tx, Answer::new(StatusCode::SERVER_INTERNAL_ERROR));
        }
        if has_credentials(&request.headers) {
            self.call.crossing.note_challenging(peer);
        }
        let after = self.call.crossing.leg(peer).map(|leg| leg.sdp.clone());
        if let Some(client_tx) = self.call.local.client_txs.last_mut() {
            client_tx.sdp_before = if before == after { None } else { before };
        }
    }

    pub(crate) fn pass_on(
        &mut self,
        server_tx: u16,
        request: &Request,
        peer: Option<u16>,
        fork: u16,
    ) {
        let dialog = peer.and_then(|peer| self.call.crossing.dialog(peer, fork));
        let Some(peer) = peer.filter(|_| dialog.is_some_and(|dialog| dialog.remote_tag.is_some()))
        else {
            // Nobody is there to hear it, or not yet.
            return self.respond(server_tx, not_yet());
        };
        if dtmf::take_info(&mut self.call.crossing, peer, request, self.env.setting).is_some() {
            return self.respond_to(server_tx, request, Answer::new(StatusCode::OK));
        }
        let is_busy = request.method == Method::Invite
            && (self.call.local.open_invite_to(peer).is_some()
                || self.call.local.open_invite_from(peer).is_some());
        if is_busy {
            // An INVITE of ours is under way there: a refresh. §14.1 forbids a second one.
            return self.respond(server_tx, Answer::new(StatusCode::REQUEST_PENDING));
        }
        self.relay_request(server_tx, request, peer, fork);
    }
}

impl Crossing {
    /// What one leg answered, for the other leg.
    pub(crate) fn relayed_answer(
        &mut self,
        leg: Option<u16>,
        response: &Response,
        env: &Env<'_>,
    ) -> Answer {
        if is_unreached(response) && sips::is_asked_for(self) {
            return sips::refusal(env.setting);
        }
        let mut answer = Answer::new(response.status);
        answer.reason = Some(response.reason.clone());
        let is_withheld = leg.is_some_and(|leg| is_withheld_from(self, leg));
        answer.described = Described::by(&response.headers).filter(|_| !is_withheld);
        header_rules::pass_response(&response.headers, &mut answer.headers, response.status);
        if response.status == StatusCode::SERVICE_UNAVAILABLE {
            // §21.5.4: the caller "SHOULD NOT forward any other requests to that server" for a
            // while, which is one next hop of ours and not us. §16.7: "a proxy which receives a 503
            // … SHOULD NOT forward it upstream unless it can determine that any subsequent requests
            // it might proxy will also generate a 503", but answer 500.
            answer.status = StatusCode::SERVER_INTERNAL_ERROR;
            answer.reason = None;
            answer.headers.remove(&HeaderName::RetryAfter);
        }
        // The caller gets another number, or none: `ua::prack::uas`.
        if let Some(rseq) = response.headers.get(&HeaderName::RSeq) {
            answer.headers.push(HeaderName::RSeq, rseq.clone());
        }
        if response.status.is_redirection() {
            for contact in response.headers.get_all(&HeaderName::Contact) {
                answer.headers.push(HeaderName::Contact, contact.clone());
            }
        }
        answer.body = match leg {
            Some(leg) => self.pass_body(leg, &response.headers, &response.body, env),
            None => response.body.clone(),
        };
        answer
    }
}

/// What may be sent while the other leg has not answered: §8.2.1 wants it listed.
fn not_yet() -> Answer {
    let mut answer = Answer::new(StatusCode::METHOD_NOT_ALLOWED);
    answer.headers.push(HeaderName::Allow, "INVITE, ACK, CANCEL, BYE");
    answer
}
