//! Answers a trunk's 401 or 407: the request is sent again with credentials, the same Call-ID and
//! the next CSeq (RFC 3261 §22.2, §22.3). The rest of the call sees only the answer to that one.
//!
//! Deliberately absent: nonces that are kept for later requests.

use sip_message::{CSeq, HeaderName, Method, Request, Response, StatusCode};

use super::state::{Answered, Login};
use super::{Trunk, named};
use crate::b2bua::{CSEQ_MAX, Launch};
use crate::bye::is_challenge;
use crate::compose::Outgoing;
use crate::local::{Asking, Cancel, Purpose};
use crate::next_hop::Fallback;
use crate::step::{Stepper, kept_request};
use crate::{Call, Destination, Notice, NoticeKind};

/// How often one request is sent again: for a proxy, for the server, and for a stale nonce.
const ROUNDS_MAX: u8 = 3;
/// Challenges that one request answers.
const ANSWERS_MAX: usize = 4;

/// What becomes of a response.
pub(crate) enum Verdict {
    /// It is no challenge of a trunk.
    Passes,
    /// The request was sent again.
    Answered,
    /// The call sees this in its place, so that no phone is asked for the carrier's password.
    Refused(Box<Response>),
}

/// Looks at a response to the request of this index.
pub(crate) fn judge(step: &mut Stepper<'_>, index: usize, response: &Response) -> Verdict {
    let trunk = trunk_of(step, index).filter(|it| it.has_password && is_challenge(response.status));
    let Some(trunk) = trunk else { return Verdict::Passes };
    let asking = &step.call.local.askings[index];
    let is_wanted = asking.cancel == Cancel::No
        && (asking.purpose != Purpose::Ending
            || !asking.is_invite() && step.call.crossing.leg(asking.leg).is_some()
            || matches!(asking.method(), Method::Bye | Method::Register));
    if !is_wanted {
        return refused(response, StatusCode::REQUEST_TERMINATED, "Request Terminated");
    }
    let (kind, text, verdict) = match with_credentials(step, index, trunk, response) {
        Ok((request, login)) => {
            send_again(step, index, response, request, login);
            (NoticeKind::TrunkChallenged, "", Verdict::Answered)
        }
        Err(why) => (NoticeKind::TrunkRefused, why, refused(response, StatusCode::FORBIDDEN, why)),
    };
    step.effects.push(Notice::effect(&trunk.name, step.call.key, kind, text.into()));
    verdict
}

fn refused(challenge: &Response, status: StatusCode, reason: &'static str) -> Verdict {
    let mut response = Box::new(challenge.clone());
    (response.status, response.reason) = (status, reason.into());
    response.headers.remove(&HeaderName::WwwAuthenticate);
    response.headers.remove(&HeaderName::ProxyAuthenticate);
    Verdict::Refused(response)
}

/// The trunk that a request was sent to. One that is found by its address is noted in the leg.
fn trunk_of<'a>(step: &mut Stepper<'a>, index: usize) -> Option<&'a Trunk> {
    let asking = &step.call.local.askings[index];
    let login =
        asking.login.as_ref().filter(|_| !matches!(asking.purpose, Purpose::Proxy { .. }))?;
    if !login.trunk.is_empty() {
        return named(step.setting, login.trunk.as_bytes());
    }
    let trunk = step.setting.trunks.iter().find(|trunk| leads_to(trunk, &asking.request().to))?;
    if let Some(leg) = step.call.crossing.leg_mut(asking.leg) {
        leg.trunk.clone_from(&trunk.name);
    }
    Some(trunk)
}

/// Whoever gets credentials can try passwords against them, so only the carrier does.
fn leads_to(trunk: &Trunk, to: &Destination) -> bool {
    matches!(to, Destination::Peer(peer) if trunk.carrier.is_at(peer.addr))
}

/// The request with its answers, or the reason phrase that says why there are none.
fn with_credentials(
    step: &Stepper<'_>,
    index: usize,
    trunk: &Trunk,
    response: &Response,
) -> Result<(Request, Login), &'static str> {
    const UNUSABLE: &str = "Trunk Asks For Another Realm Or Algorithm";
    let asking = &step.call.local.askings[index];
    if !leads_to(trunk, &asking.request().to) {
        return Err("Challenge Is Not From An Address Of The Trunk");
    }
    let mut request = kept_request(&asking.request().bytes).ok_or(UNUSABLE)?;
    let before = asking.login.as_deref().ok_or(UNUSABLE)?;
    let cnonce = step.setting.secret.authenticate(&[b"cnonce", &asking.request().bytes]);
    let asked = response.headers.iter().filter_map(|(name, challenge)| {
        let is_of_proxy = *name == HeaderName::ProxyAuthenticate;
        (is_of_proxy || *name == HeaderName::WwwAuthenticate).then_some((is_of_proxy, challenge, 1))
    });
    let earlier = before.answers.iter().map(|it| (it.is_of_proxy, &it.challenge, it.count + 1));
    let (mut answers, mut is_new) = (Vec::<Answered>::new(), false);
    for (is_of_proxy, challenge, count) in asked.chain(earlier) {
        let Some(proof) = trunk.carrier.prove(challenge, &request, count, cnonce) else { continue };
        let is_same = |it: &Answered| it.is_of_proxy == is_of_proxy && it.realm == proof.realm;
        // RFC 8760 §2.4: of the challenges of one realm, the topmost that is supported counts.
        if answers.iter().any(is_same) || answers.len() >= ANSWERS_MAX {
            continue;
        }
        is_new |= count == 1 && (proof.is_stale || !before.answers.iter().any(is_same));
        let (challenge, credentials) = (challenge.clone(), proof.credentials.into());
        answers.push(Answered { is_of_proxy, realm: proof.realm, challenge, count, credentials });
    }
    if answers.iter().all(|answer| answer.count > 1) {
        return Err(UNUSABLE);
    } else if !is_new || before.rounds >= ROUNDS_MAX {
        return Err("Trunk Refuses The Password");
    }
    let login = Login { trunk: trunk.name.clone(), rounds: before.rounds + 1, answers };
    write(&login, &mut request);
    Ok((request, login))
}

fn write(login: &Login, request: &mut Request) {
    request.headers.remove(&HeaderName::Authorization);
    request.headers.remove(&HeaderName::ProxyAuthorization);
    for answer in &login.answers {
        let name = match answer.is_of_proxy {
            true => HeaderName::ProxyAuthorization,
            false => HeaderName::Authorization,
        };
        request.headers.push(name, answer.credentials.clone());
    }
}

/// Begins the transaction that takes the place of the one that was challenged.
fn send_again(
    step: &mut Stepper<'_>,
    index: usize,
    challenge: &Response,
    mut request: Request,
    login: Login,
) {
    let before = step.call.local.askings[index].clone();
    let Asking { leg, fork, purpose, is_in_dialog, .. } = before;
    if before.is_invite() && !is_in_dialog {
        step.settles_next_hop(index, challenge);
    }
    let challenged = &mut step.call.local.askings[index];
    (challenged.purpose, challenged.sdp_before, challenged.login) = (Purpose::Ending, None, None);
    let (cseq, branch) = (next_cseq(step.call, &before), step.fresh_branch());
    let via = [&step.known().via(branch)[..], b";rport"].concat();
    request.headers.set(HeaderName::Via, via);
    let method = request.method.clone();
    request.headers.set(HeaderName::CSeq, CSeq { number: cseq, method }.print());
    let outgoing = Outgoing { request, to: before.request().to.clone() };
    step.answers_challenge = true;
    step.launch(Launch { outgoing, branch, cseq, leg, fork, purpose, is_in_dialog });
    let at = step.now + step.setting.timers.t1 * 2;
    let fallback = before.fallback.clone().map(|fallback| Fallback { at, ..fallback });
    let askings = &mut step.call.local.askings;
    if let Some(Asking { machine, .. }) = askings.pop() {
        let (login, reliable) = (Some(login.into()), Vec::new());
        askings.push(Asking { machine, cseq, fallback, login, reliable, ..before });
    }
}

fn next_cseq(call: &mut Call, before: &Asking) -> u32 {
    let dialog = call.crossing.dialog_mut(before.leg, before.fork);
    let last = dialog.as_ref().map_or(0, |dialog| dialog.local_cseq).max(before.cseq);
    let cseq = last.saturating_add(1).min(CSEQ_MAX);
    if let Some(dialog) = dialog {
        dialog.local_cseq = cseq;
        dialog.remote_tag.take_if(|_| !before.is_in_dialog);
    }
    let refers = call.crossing.leg_mut(before.leg).into_iter().flat_map(|leg| &mut leg.refers);
    refers.filter(|refer| refer.sent == before.cseq).for_each(|refer| refer.sent = cseq);
    if let Some(registration) = &mut call.crossing.registration {
        registration.cseq = cseq;
    }
    cseq
}

/// §13.2.2.4: "The ACK MUST contain the same credentials as the INVITE."
pub(crate) fn sign_ack(step: &Stepper<'_>, invite: usize, ack: &mut Outgoing) {
    if let Some(login) = &step.call.local.askings[invite].login
        && named(step.setting, login.trunk.as_bytes()).is_some_and(|it| leads_to(it, &ack.to))
    {
        write(login, &mut ack.request);
    }
}
