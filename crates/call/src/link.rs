//! Lets phones talk that did not call each other: third party call control (RFC 3725).
//!
//! One phone gets an INVITE without an offer. The offer in its 2xx goes to the other phone in a
//! re-INVITE, and that one's answer comes back in the ACK. A phone without anybody to talk with has
//! a session without sound. [`connect`] compares the legs with what is wanted after each step, so
//! that another engine or site goes on from wherever the work stopped.

use std::time::Duration;

use bytes::Bytes;
use servlet::{EndReason, Side};
use sip_message::{HeaderName, Headers, Method, NameAddr, Request, Response, StatusCode, Uri};

use crate::b2bua::Launch;
use crate::chain::{NO_SERVLET, News};
use crate::compose::{Answer, Outgoing};
use crate::crossing::{Dialog, Leg, LegState};
use crate::headers::Edit;
use crate::local::Purpose;
use crate::reach::Way;
use crate::session_description as sdp;
use crate::step::{Stepper, kept_request};

/// The pause after a 491, within the range of RFC 3261 §14.1.
const AFTER_GLARE: Duration = Duration::from_millis(2_600);

/// Calls a phone for nobody who waits. `called` is the URI of the To header.
pub(crate) fn call_without_offer(
    step: &mut Stepper<'_>,
    [uri, called]: [&Uri; 2],
    way: &Way,
    from: Bytes,
    edits: &[Edit],
    forwards: u8,
) -> Option<u16> {
    let crossing = &mut step.call.crossing;
    let (id, tag) = (crossing.fresh_ordinal(), crossing.fresh_ordinal());
    let addresses = (from, NameAddr::new(called.clone()).print());
    let mut leg = Leg {
        dialogs: vec![Dialog { local_cseq: 1, ..Dialog::begin(tag, uri.as_bytes().clone()) }],
        is_steered: true,
        keeps_origin: true,
        edits: edits.to_vec(),
        ..Leg::open(id, step.setting.here, Side::Uac, NO_SERVLET, addresses)
    };
    way.lead(&mut leg.dialogs[0]);
    let branch = step.fresh_branch();
    let (mut request, _) =
        step.known().along_dialog(&leg, &leg.dialogs[0], Method::Invite, 1, branch)?;
    step.call.crossing.legs.push(leg);
    request.headers.set(HeaderName::MaxForwards, forwards.to_string());
    step.known().propose_session(id, &Method::Invite, &mut request.headers);
    let (outgoing, purpose) = (Outgoing { request, to: way.to.clone() }, Purpose::Own);
    step.launch(Launch {
        outgoing,
        branch,
        cseq: 1,
        leg: id,
        fork: 0,
        purpose,
        is_in_dialog: false,
    });
    Some(id)
}

/// The dialog of a leg that is answered.
pub(crate) fn confirmed_fork(step: &Stepper<'_>, id: u16) -> Option<u16> {
    let leg = step.call.crossing.leg(id).filter(|leg| leg.state == LegState::Confirmed)?;
    Some(leg.dialogs.first()?.fork)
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
        part(step, id, far);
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

/// Takes a phone away from one that it is not to talk with any more.
fn part(step: &mut Stepper<'_>, id: u16, far: Option<u16>) -> Option<()> {
    let now = step.now;
    let leg = step.call.crossing.leg_mut(id).filter(|leg| leg.state == LegState::Confirmed)?;
    leg.glare_until.take_if(|until| *until <= now);
    if far.is_some() && leg.peer == far {
        return None;
    }
    (leg.peer, leg.keeps_origin) = (None, true);
    if far.is_none() && std::mem::take(&mut leg.has_sound) && !leg.sdp.is_empty() {
        leg.sdp = sdp::continued(&leg.sdp, &sdp::on_hold(&leg.sdp), leg.streams);
        leg.has_news = true;
        step.refresh(id);
    }
    Some(())
}

/// The INVITE without an offer whose 2xx waits for the answer to the phone's own.
fn unanswered_offer(step: &Stepper<'_>, id: u16) -> Option<usize> {
    step.call.local.askings.iter().position(|asking| {
        let is_own = asking.leg == id && asking.purpose == Purpose::Own;
        is_own && asking.is_accepted() && !asking.is_acknowledged
    })
}

fn pass_offer(step: &mut Stepper<'_>, id: u16, far: Option<u16>) -> Option<()> {
    let index = unanswered_offer(step, id)?;
    let (askings, purpose) = (&step.call.local.askings, Purpose::Offer { of: id });
    if askings.iter().any(|asking| asking.purpose == purpose && asking.is_pending()) {
        return None;
    }
    let offer = askings[index].sdp_before.clone().unwrap_or_default();
    match far.filter(|far| is_free(step, *far)) {
        Some(far) if !offer.is_empty() => reinvite(step, far, purpose, &offer),
        // A phone that offers nothing has nothing to agree on.
        Some(far) => {
            step.acknowledge(index, None);
            join(step, id, far);
        }
        None => acknowledge(step, index, sdp::without_sound(&offer)),
    }
    Some(())
}

fn invite_for(step: &mut Stepper<'_>, id: u16, far: u16) -> Option<()> {
    if step.call.crossing.leg(id)?.peer == Some(far) || !is_free(step, id) {
        return None;
    }
    if step.call.crossing.leg(far)?.state == LegState::Opening {
        // A caller that still waits has made the offer, and gets the response as its own.
        let serving = step.call.local.open_invite_from(far)?;
        let (serving, request) = (serving.id, kept_request(serving.request.as_ref()?)?);
        if let Some(refusal) = crate::initial::unsupported(&request, step.setting) {
            step.respond(serving, refusal);
            return None;
        }
        join(step, id, far);
        let offer = sdp::of(&request.headers, &request.body);
        note_streams(step, far, &offer);
        reinvite(step, id, Purpose::Relay { serving }, &offer);
    } else if is_free(step, far) {
        reinvite(step, id, Purpose::Own, &Bytes::new());
    }
    Some(())
}

fn join(step: &mut Stepper<'_>, one: u16, other: u16) {
    for (id, peer) in [(one, other), (other, one)] {
        if let Some(leg) = step.call.crossing.leg_mut(id) {
            (leg.peer, leg.has_news) = (Some(peer), false);
            (leg.has_sound, leg.keeps_origin) = (true, true);
            // Linked dialogs have the same number.
            leg.dialogs[0].fork = 0;
        }
    }
}

fn reinvite(step: &mut Stepper<'_>, id: u16, purpose: Purpose, offer: &Bytes) {
    let fork = confirmed_fork(step, id).unwrap_or_default();
    let is_sent = step.ask_within(id, fork, &Method::Invite, purpose, |step, made| {
        step.known().propose_session(id, &Method::Invite, &mut made.headers);
        describe(&mut made.headers, offer);
        made.body = step.pass_body(id, &made.headers, offer);
    });
    if !is_sent {
        step.end_leg(id, EndReason::Lost, None);
    }
}

fn describe(headers: &mut Headers, body: &Bytes) {
    if !body.is_empty() {
        headers.set(HeaderName::ContentType, "application/sdp");
    }
}

/// Acknowledges the 2xx to an INVITE without an offer, with the answer to the phone's offer.
pub(crate) fn acknowledge(step: &mut Stepper<'_>, index: usize, answer: Bytes) {
    let asking = &mut step.call.local.askings[index];
    let (leg, offer) = (asking.leg, asking.sdp_before.take().unwrap_or_default());
    note_streams(step, leg, &offer);
    let mut ack = Request::new(Method::Ack, Uri::sip(None, "invalid", None));
    describe(&mut ack.headers, &answer);
    ack.body = answer;
    step.acknowledge(index, Some(&ack));
}

/// A response to a request of [`Purpose::Own`] or [`Purpose::Offer`] within a dialog.
pub(crate) fn on_response(step: &mut Stepper<'_>, index: usize, response: &Response) {
    let asking = &step.call.local.askings[index];
    let (leg, fork, purpose, status) = (asking.leg, asking.fork, asking.purpose, response.status);
    if status.is_provisional() {
        return;
    }
    if !asking.is_invite() || !status.is_success() {
        return on_status(step, index, status);
    }
    step.refresh_target(leg, fork, &Method::Invite, step.heard, &response.headers);
    step.note_session(leg, &response.headers);
    let described = sdp::of(&response.headers, &response.body);
    let Purpose::Offer { of } = purpose else {
        step.call.local.askings[index].sdp_before = Some(described);
        return;
    };
    step.acknowledge(index, None);
    if let Some(offered) = unanswered_offer(step, of) {
        acknowledge(step, offered, described);
        join(step, leg, of);
    }
}

/// Such a request has failed or timed out, or was no INVITE.
pub(crate) fn on_status(step: &mut Stepper<'_>, index: usize, status: StatusCode) {
    let asking = &step.call.local.askings[index];
    let (leg, method) = (asking.leg, asking.method().clone());
    if method != Method::Invite {
        step.news.push_back(News::Responded { leg, method, status });
    } else if status != StatusCode::REQUEST_PENDING {
        step.end_leg(leg, EndReason::Lost, None);
    } else if let Some(leg) = step.call.crossing.leg_mut(leg) {
        leg.glare_until = Some(step.now + AFTER_GLARE);
    }
}

/// Passes a request within a dialog on to the linked phone. A phone that is alone is answered here.
pub(crate) fn relay(step: &mut Stepper<'_>, serving: u16, request: &Request) {
    let crossing = &step.call.crossing;
    let Some(served) = step.call.local.serving(serving) else { return };
    let Some(leg) = served.leg.and_then(|leg| crossing.leg(leg)) else { return };
    let fork = confirmed_fork(step, leg.id).unwrap_or(served.fork);
    // Of the callees that ring for a caller, the request is for the one that has its early dialog.
    let mut legs = crossing.legs.iter();
    let peer = legs.find(|other| other.peer == Some(leg.id) && other.dialog(fork).is_some());
    let peer = peer.map(|peer| peer.id).or(leg.peer);
    if peer.is_some() || leg.state != LegState::Confirmed {
        return step.pass_on(serving, request, peer, fork);
    }
    let is_for_somebody =
        matches!(request.method, Method::Refer | Method::Subscribe | Method::Message);
    let status = if is_for_somebody { StatusCode::FORBIDDEN } else { StatusCode::OK };
    answer_here(step, serving, request, Answer::new(status));
}

/// Answers the requests that were passed on to a leg which ends while their senders stay.
pub(crate) fn refuse_relayed(step: &mut Stepper<'_>, leg: u16) {
    for index in 0..step.call.local.askings.len() {
        let asking = &step.call.local.askings[index];
        let Purpose::Relay { serving } = asking.purpose else { continue };
        if asking.leg == leg
            && asking.is_in_dialog
            && !matches!(asking.method(), Method::Bye | Method::Prack)
        {
            step.respond(serving, Answer::new(StatusCode::REQUEST_TERMINATED));
        }
    }
}

/// Notes how many streams the session of a phone has, by a description that it has sent.
pub(crate) fn note_streams(step: &mut Stepper<'_>, leg: u16, described: &[u8]) {
    if let Some(leg) = step.call.crossing.leg_mut(leg).filter(|leg| leg.keeps_origin) {
        leg.streams = leg.streams.max(u8::try_from(sdp::streams(described)).unwrap_or(u8::MAX));
    }
}

/// Answers a request of a leg in the place of a phone. A 2xx gets a session description if it needs
/// one and has none.
pub(crate) fn answer_here(
    step: &mut Stepper<'_>,
    serving: u16,
    request: &Request,
    mut answer: Answer,
) {
    let leg = step.call.local.serving(serving).and_then(|it| step.call.crossing.leg(it.leg?));
    if let Some(leg) = leg.filter(|_| answer.status.is_success()) {
        let (id, offer) = (leg.id, sdp::of(&request.headers, &request.body));
        let is_invite = request.method == Method::Invite;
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
            step.confirm_caller(id, 0);
        }
        step.grant_session(id, request, &mut answer.headers);
        answer.body = step.pass_body(id, &answer.headers, &answer.body);
    }
    step.respond_to(serving, request, answer);
}
