//! Lets phones talk that did not call each other: third party call control (RFC 3725).
//!
//! One phone gets an INVITE without an offer. The offer in its 2xx goes to the other phone in a
//! re-INVITE, and that one's answer comes back in the ACK. A phone without anybody to talk with has
//! a session without sound. [`connect`] compares the legs with what is wanted after each step, so
//! that another engine or site goes on from wherever the work stopped.
//!
//! A carrier is never asked for an offer. It is called with a stand-in, and its answer then goes to
//! the other phone as a refresh with new SDP, whose answer comes back in the same way.

use std::time::Duration;

use bytes::Bytes;
use servlet::{EndReason, Side};
use sip_message::{HeaderName, Method, NameAddr, Request, Response, StatusCode, Uri};
use vocab::Instant;

use crate::dialog::Dialog;
use crate::dialog::leg::{Leg, LegState};
use crate::message::answer::Answer;
use crate::message::fields::kept_request;
use crate::message::header_rules::Edit;
use crate::message::routing::{Outgoing, TargetRoute};
use crate::message::sdp;
use crate::outgoing::new_leg::NewLeg;
use crate::outgoing::{Launch, trunk};
use crate::setting::Env;
use crate::setting::{NO_SERVLET, extensions};
use crate::state::call::Call;
use crate::state::client_transaction::Purpose;
use crate::state::crossing::Crossing;
use crate::state::news::News;
use crate::state::reserve_usual;
use crate::stepper::Stepper;
use crate::ua::invite::{acknowledge_offer, describe};

/// The pause after a 491, within the range of RFC 3261 §14.1.
const AFTER_GLARE: Duration = Duration::from_millis(2_600);
/// Another record of ours has sent its 491 because it moves to another relay, which is soon done.
const AFTER_OWN_GLARE: Duration = Duration::from_millis(600);

/// Calls a phone for nobody who waits. `called` is the URI of the To header, and `partner` the leg
/// that it is going to talk with.
pub(crate) fn call(
    step: &mut Stepper<'_>,
    [uri, called]: [&Uri; 2],
    way: &TargetRoute,
    (from, partner): (Bytes, Option<u16>),
    edits: &[Edit],
    forwards: u8,
    new: NewLeg,
) -> Option<u16> {
    let crossing = &mut step.call.crossing;
    let (id, tag) = (crossing.fresh_ordinal(), crossing.fresh_ordinal());
    let addresses = (from, NameAddr::new(called.clone()).print());
    let mut leg = Leg {
        dialogs: vec![Dialog { local_cseq: 1, ..Dialog::begin(tag, uri.as_bytes().clone()) }],
        is_steered: true,
        keeps_origin: true,
        edits: edits.to_vec(),
        ..Leg::open(id, step.env.setting.here, Side::Uac, NO_SERVLET, addresses)
    };
    way.lead(&mut leg.dialogs[0]);
    let branch = step.call.fresh_branch();
    let (mut request, _) =
        step.known().along_dialog(&leg, &leg.dialogs[0], Method::Invite, 1, branch)?;
    if leg.is_hairpin() || trunk::at(step.env.setting, &way.to).is_some() {
        let known = partner.and_then(|partner| step.call.crossing.sdp_of(partner));
        leg.sdp = known.unwrap_or_else(sdp::offer_without_sound);
        describe(&mut request.headers, &leg.sdp);
        request.body = leg.sdp.clone();
    }
    reserve_usual(&mut step.call.crossing.legs, 2);
    step.call.crossing.legs.push(leg);
    request.headers.set(HeaderName::MaxForwards, forwards.to_string());
    step.known().propose_session(id, &Method::Invite, &mut request.headers);
    let (outgoing, purpose) = (Outgoing { request, to: way.to.clone() }, Purpose::Own);
    let launch =
        Launch { outgoing, branch, cseq: 1, leg: id, fork: 0, purpose, is_in_dialog: false };
    step.launch_leg(launch, Some(new));
    Some(id)
}

/// The INVITE of [`call`] has its 2xx. Says whether the ACK needs no SDP, and so can leave.
pub(crate) fn on_answered(
    call: &mut Call,
    env: &Env<'_>,
    index: usize,
    response: &Response,
) -> bool {
    let client_tx = &mut call.local.client_txs[index];
    let described = sdp::of(&response.headers, &response.body);
    if kept_request(&client_tx.request().bytes).is_none_or(|invite| invite.body.is_empty()) {
        client_tx.sdp_before = Some(described);
        return false;
    }
    if let Some(leg) = call.crossing.leg_mut(client_tx.leg)
        && described.len() <= env.setting.limits.sdp_bytes_max
    {
        leg.remote_sdp = described;
    }
    true
}

/// Whether a leg can be sent a re-INVITE now.
fn is_free(step: &Stepper<'_>, id: u16) -> bool {
    let (local, leg) = (&step.call.local, step.call.crossing.leg(id));
    leg.is_some_and(|leg| leg.state == LegState::Confirmed && leg.glare_until.is_none())
        && local.open_invite_to(id).is_none()
        && local.open_invite_from(id).is_none()
}

/// Brings each answered phone nearer to talking with the one that `wanted` names, or with nobody.
pub(crate) fn connect(step: &mut Stepper<'_>, wanted: &[(u16, Option<u16>)]) {
    for &(id, far) in wanted {
        if step.call.crossing.leg(id).is_some_and(|leg| leg.peer != far) {
            step.call.crossing.keep_remote_sdp(id);
        }
    }
    for &(id, far) in wanted {
        if step.call.crossing.leg_mut(id).is_some_and(|leg| leg.part(far, step.env.now)) {
            step.refresh(id);
        }
    }
    for &(id, far) in wanted {
        pass_offer(step, id, far);
    }
    for &(id, far) in wanted {
        if let Some(far) = far {
            invite_for(step, id, far);
        }
    }
}

impl Leg {
    fn note_glare(&mut self, now: Instant) {
        let pause = if self.is_hairpin() { AFTER_OWN_GLARE } else { AFTER_GLARE };
        self.glare_until = Some(now + pause);
    }

    /// Takes a phone away from one that it is not to talk with any more.
    ///
    /// Returns whether the leg was put on hold, and so needs a re-INVITE.
    fn part(&mut self, far: Option<u16>, now: Instant) -> bool {
        if self.state != LegState::Confirmed {
            return false;
        }
        self.glare_until.take_if(|until| *until <= now);
        if far.is_some() && self.peer == far {
            return false;
        }
        (self.peer, self.keeps_origin) = (None, true);
        if far.is_none() && std::mem::take(&mut self.has_sound) && !self.sdp.is_empty() {
            self.sdp = sdp::continued(&self.sdp, &sdp::on_hold(&self.sdp), self.streams);
            self.has_news = true;
            return true;
        }
        false
    }
}

/// The INVITE without an offer whose 2xx waits for the answer to the phone's own.
fn unanswered_offer(step: &Stepper<'_>, id: u16) -> Option<usize> {
    step.call.local.client_txs.iter().position(|client_tx| {
        let is_own = client_tx.leg == id && client_tx.purpose == Purpose::Own;
        is_own && client_tx.is_accepted() && !client_tx.is_acknowledged
    })
}

fn pass_offer(step: &mut Stepper<'_>, id: u16, far: Option<u16>) -> Option<()> {
    let index = unanswered_offer(step, id)?;
    let (client_txs, purpose) = (&step.call.local.client_txs, Purpose::Offer { of: id });
    if client_txs.iter().any(|client_tx| client_tx.purpose == purpose && client_tx.is_pending()) {
        return None;
    }
    let offer = client_txs[index].sdp_before.clone().unwrap_or_default();
    match far.filter(|far| is_free(step, *far)) {
        Some(far) if !offer.is_empty() => reinvite(step, far, purpose, &offer),
        // A phone that offers nothing has nothing to agree on.
        Some(far) => {
            step.acknowledge(index, None);
            step.call.crossing.join(id, far);
        }
        None => acknowledge_offer(step, index, sdp::without_sound(&offer)),
    }
    Some(())
}

fn invite_for(step: &mut Stepper<'_>, id: u16, far: u16) -> Option<()> {
    if step.call.crossing.leg(id)?.peer == Some(far) || !is_free(step, id) {
        return None;
    }
    if step.call.crossing.leg(far)?.state == LegState::Opening {
        // A caller that still waits has made the offer, and gets the response as its own.
        let server_tx = step.call.local.open_invite_from(far)?;
        let (server_tx, request) = (server_tx.id, kept_request(server_tx.request.as_ref()?)?);
        if let Some(refusal) = extensions::unsupported(&request) {
            step.respond(server_tx, refusal);
            return None;
        }
        step.call.crossing.join(id, far);
        let offer = sdp::of(&request.headers, &request.body);
        step.call.crossing.note_streams(far, &offer);
        reinvite(step, id, Purpose::Relay { server_tx }, &offer);
    } else if is_free(step, far) {
        join_answered(step, id, far);
    }
    Some(())
}

/// A phone that can make an offer is asked for one. Between two others, a known SDP serves as that.
fn join_answered(step: &mut Stepper<'_>, one: u16, other: u16) -> Option<()> {
    let crossing = &mut step.call.crossing;
    let is_phone = |id: &u16| {
        crossing.leg(*id).is_some_and(|leg| !leg.needs_offer())
            && !crossing
                .sound
                .iter()
                .flat_map(|it| &it.phones)
                .any(|it| it.leg == *id && it.knows_usual_fingerprint())
    };
    let asked = [one, other].into_iter().find(is_phone);
    // The newer leg has the newer SDP.
    let pairs = [(one.min(other), one.max(other)), (one.max(other), one.min(other))];
    let known = pairs.into_iter().find_map(|(to, of)| Some((to, crossing.sdp_of(of)?)));
    let Some((to, offer)) = known.filter(|_| asked.is_none()) else {
        reinvite(step, asked.unwrap_or(one), Purpose::Own, &Bytes::new());
        return Some(());
    };
    crossing.join(one, other);
    let leg = crossing.leg_mut(to)?;
    (leg.sdp, leg.has_news) = (sdp::continued(&leg.sdp, &offer, leg.streams), true);
    step.refresh(to);
    Some(())
}

impl Crossing {
    /// Keeps the offer of a party that is alone. The record before a hairpin names another session
    /// once it has joined its own party, who has heard nothing of a prompt until then.
    fn keep_offer(&mut self, id: u16, offer: Bytes) -> Option<()> {
        let leg = self.leg_mut(id)?;
        let before = std::mem::replace(&mut leg.remote_sdp, offer);
        let is_same = sdp::is_same_session(&sdp::resumed(&before), &sdp::resumed(&leg.remote_sdp));
        if leg.is_hairpin() && !is_same {
            for verb in &mut self.sound.as_mut()?.doings {
                if verb.leg == Some(id) && verb.is_prompt() && !verb.is_stopped {
                    verb.place = None;
                }
            }
        }
        Some(())
    }

    fn join(&mut self, one: u16, other: u16) {
        for (id, peer) in [(one, other), (other, one)] {
            if let Some(leg) = self.leg_mut(id) {
                (leg.peer, leg.has_news) = (Some(peer), false);
                (leg.has_sound, leg.keeps_origin) = (true, true);
                leg.remote_sdp.clear();
                // Linked dialogs have the same number.
                leg.dialogs[0].fork = 0;
            }
        }
    }
}

fn reinvite(step: &mut Stepper<'_>, id: u16, purpose: Purpose, offer: &Bytes) {
    let fork = step.call.crossing.confirmed_fork(id).unwrap_or_default();
    let is_sent = step.ask_within(id, fork, &Method::Invite, purpose, |step, made| {
        step.known().propose_session(id, &Method::Invite, &mut made.headers);
        describe(&mut made.headers, offer);
        made.body = step.call.crossing.pass_body(id, &made.headers, offer, &step.env);
    });
    if !is_sent {
        step.end_leg(id, EndReason::Lost, None);
    }
}

/// Whether another INVITE is in the way, such as one whose ACK was lost (RFC 3261 §14.2).
fn is_glare(response: &Response) -> bool {
    response.status == StatusCode::REQUEST_PENDING
        || response.status == StatusCode::SERVER_INTERNAL_ERROR
            && response.headers.contains(&HeaderName::RetryAfter)
}

/// A response to a request of [`Purpose::Own`] or [`Purpose::Offer`] within a dialog.
pub(crate) fn on_response(step: &mut Stepper<'_>, index: usize, response: &Response) {
    let client_tx = &step.call.local.client_txs[index];
    let (leg, fork, purpose, status) =
        (client_tx.leg, client_tx.fork, client_tx.purpose, response.status);
    if status.is_provisional() {
        return;
    }
    if client_tx.is_invite() && is_glare(response) {
        return on_status(step, index, StatusCode::REQUEST_PENDING);
    }
    if !client_tx.is_invite() || !status.is_success() {
        return on_status(step, index, status);
    }
    step.call.crossing.refresh_target(
        leg,
        fork,
        &Method::Invite,
        step.heard,
        &response.headers,
        &step.env,
    );
    step.call.crossing.note_session(leg, &response.headers, &step.env);
    let described = sdp::of(&response.headers, &response.body);
    let Purpose::Offer { of } = purpose else {
        step.call.local.client_txs[index].sdp_before = Some(described);
        return;
    };
    step.acknowledge(index, None);
    if let Some(offered) = unanswered_offer(step, of) {
        acknowledge_offer(step, offered, described);
        step.call.crossing.join(leg, of);
    }
}

/// Such a request has failed or timed out, or was no INVITE.
pub(crate) fn on_status(step: &mut Stepper<'_>, index: usize, status: StatusCode) {
    let client_tx = &step.call.local.client_txs[index];
    let (leg, method) = (client_tx.leg, client_tx.method().clone());
    if method != Method::Invite {
        step.news.push_back(News::Responded { leg, method, status });
    } else if status != StatusCode::REQUEST_PENDING {
        step.end_leg(leg, EndReason::Lost, None);
    } else if let Some(leg) = step.call.crossing.leg_mut(leg) {
        leg.note_glare(step.env.now);
    }
}

impl Call {
    /// The offer of a caller who still waits has met glare. That caller has no dialog in which to
    /// try again, so the link is undone, and [`connect`] makes it anew after a pause.
    pub(crate) fn retry_link(
        &mut self,
        index: usize,
        server_tx: u16,
        response: &Response,
        now: Instant,
    ) -> Option<()> {
        let served =
            self.local.server_tx(server_tx).filter(|it| it.is_invite() && is_glare(response))?;
        self.crossing.leg_mut(served.leg?).filter(|it| it.state == LegState::Opening)?.peer = None;
        let client_tx = &mut self.local.client_txs[index];
        client_tx.purpose = Purpose::Own;
        let leg = self.crossing.leg_mut(client_tx.leg)?;
        leg.peer = None;
        leg.note_glare(now);
        Some(())
    }
}

/// Passes a request within a dialog on to the linked phone. A phone that is alone is answered here.
pub(crate) fn relay(step: &mut Stepper<'_>, server_tx: u16, request: &Request) {
    let crossing = &step.call.crossing;
    let Some(served) = step.call.local.server_tx(server_tx) else { return };
    let Some(leg) = served.leg.and_then(|leg| crossing.leg(leg)) else { return };
    let fork = step.call.crossing.confirmed_fork(leg.id).unwrap_or(served.fork);
    // Of the callees that ring for a caller, the request is for the one that has its early dialog.
    let mut legs = crossing.legs.iter();
    let peer = legs.find(|other| other.peer == Some(leg.id) && other.dialog(fork).is_some());
    let peer = peer.map(|peer| peer.id).or(leg.peer);
    if peer.is_some() || leg.state != LegState::Confirmed {
        return step.pass_on(server_tx, request, peer, fork);
    }
    let is_for_somebody =
        matches!(request.method, Method::Refer | Method::Subscribe | Method::Message);
    let status = if is_for_somebody { StatusCode::FORBIDDEN } else { StatusCode::OK };
    answer_here(step, server_tx, request, Answer::new(status));
}

/// Answers the requests that were passed on to a leg which ends while their senders stay.
pub(crate) fn refuse_relayed(step: &mut Stepper<'_>, leg: u16) {
    for index in 0..step.call.local.client_txs.len() {
        let client_tx = &step.call.local.client_txs[index];
        let Purpose::Relay { server_tx } = client_tx.purpose else { continue };
        if client_tx.leg == leg
            && client_tx.is_in_dialog
            && !matches!(client_tx.method(), Method::Bye | Method::Prack)
        {
            step.respond(server_tx, Answer::new(StatusCode::REQUEST_TERMINATED));
        }
    }
}

/// Answers a request of a leg in the place of a phone. A 2xx gets a session description if it needs
/// one and has none.
pub(crate) fn answer_here(
    step: &mut Stepper<'_>,
    server_tx: u16,
    request: &Request,
    mut answer: Answer,
) {
    let leg = step.call.local.server_tx(server_tx).and_then(|it| step.call.crossing.leg(it.leg?));
    if let Some(leg) = leg.filter(|_| answer.status.is_success()) {
        let (id, offer) = (leg.id, sdp::of(&request.headers, &request.body));
        let is_invite = request.method == Method::Invite;
        let is_kept = leg.needs_offer() && leg.peer.is_none() && !offer.is_empty();
        // What a waiting caller was sent last is the early media of a callee that has gone.
        let is_first = leg.sdp.is_empty() || leg.state == LegState::Opening;
        if answer.body.is_empty()
            && (is_invite || request.method == Method::Update && !offer.is_empty())
        {
            answer.body = match (offer.is_empty(), is_first) {
                (true, true) => sdp::offer_without_sound(),
                (false, _) if is_first || sdp::is_on_hold(&leg.sdp) => sdp::without_sound(&offer),
                (_, _) => leg.sdp.clone(),
            };
            describe(&mut answer.headers, &answer.body);
        }
        if is_invite && leg.state == LegState::Opening {
            step.call.crossing.confirm_caller(id, 0, &step.env);
        }
        if is_kept && offer.len() <= step.env.setting.limits.sdp_bytes_max {
            step.call.crossing.keep_offer(id, offer);
        }
        step.call.crossing.grant_session(id, request, &mut answer.headers, &step.env);
        answer.body = step.call.crossing.pass_body(id, &answer.headers, &answer.body, &step.env);
    }
    step.respond_to(server_tx, request, answer);
}
