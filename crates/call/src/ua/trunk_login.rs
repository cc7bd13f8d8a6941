//! Answers a trunk's 401 or 407: the request is sent again with credentials, the same Call-ID and
//! the next CSeq (RFC 3261 §22.2, §22.3). The rest of the call sees only the answer to that one.
//!
//! A carrier may pass on the challenge of a callee, who could then try passwords against our
//! response. So once a server has accepted a login, other realms are no longer answered.
//!
//! Deliberately absent: nonces that are kept for later requests.

use std::sync::Arc;

use sip_message::{HeaderName, Method, Request, Response, StatusCode};

use super::resend::resend;
use crate::io::outbox::Outbox;
use crate::io::outside::{Notice, NoticeKind};
use crate::message::destination::Destination;
use crate::message::fields::{is_challenge, kept_request};
use crate::outgoing::trunk::{leads_to, named, write_credentials};
use crate::setting::trunk::{Realms, Trunk};
use crate::setting::{Env, Setting};
use crate::state::client_transaction::{Cancel, ClientTransaction, Purpose};
use crate::state::crossing::Crossing;
use crate::state::trunk::{Answered, Login};
use crate::stepper::Stepper;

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
    let client_tx = &step.call.local.client_txs[index];
    report_accepted_realms(client_tx, response, &step.env, &mut step.effects);
    let trunk = trunk_of(client_tx, &mut step.call.crossing, step.env.setting)
        .filter(|it| it.has_password && is_challenge(response.status));
    let Some(trunk) = trunk else { return Verdict::Passes };

    let is_wanted = client_tx.cancel == Cancel::No
        && (client_tx.purpose != Purpose::Ending
            || !client_tx.is_invite() && step.call.crossing.leg(client_tx.leg).is_some()
            || matches!(client_tx.method(), Method::Bye | Method::Register));
    if !is_wanted {
        return refused(response, StatusCode::REQUEST_TERMINATED, "Request Terminated");
    }
    let (kind, text, verdict) = match with_credentials(step, index, &trunk, response) {
        Ok((request, login)) => {
            resend(step, index, response, request, Some(login.into()));
            (NoticeKind::TrunkChallenged, "", Verdict::Answered)
        }
        Err(why) => (NoticeKind::TrunkRefused, why, refused(response, StatusCode::FORBIDDEN, why)),
    };
    step.effects.push(Notice::effect(&trunk.name, step.call.key, kind, text.into()));
    verdict
}

/// Tells the shell of the new realms whose credentials have led to progress or to success.
fn report_accepted_realms(
    client_tx: &ClientTransaction,
    response: &Response,
    env: &Env<'_>,
    effects: &mut Outbox,
) {
    let Some(login) = client_tx.login.as_ref().filter(|login| !login.answers.is_empty()) else {
        return;
    };
    if (101..300).contains(&response.status.code())
        && let Destination::Peer(server) = &client_tx.request().to
        && let Some(trunk) = named(env.setting, login.trunk.as_bytes())
        && let Realms::Learned(known) = trunk.carrier.realms_of(server.addr.ip())
    {
        for answer in login.answers.iter().filter(|answer| !known.contains(&answer.realm)) {
            let text = format!("{} {}", server.addr.ip(), answer.realm);
            let kind = NoticeKind::TrunkRealmLearned;
            effects.push(Notice::effect(&trunk.name, env.key, kind, text));
        }
    }
}

/// Whether a challenge of this realm to this request is taken for the carrier's own.
fn is_carriers_realm(realm: &str, realms: &Realms, request: &Request, is_emergency: bool) -> bool {
    // A REGISTER has no callee.
    if request.method == Method::Register {
        return true;
    }
    match realms {
        Realms::Configured(only) => realm == only,
        Realms::Learned(known) => {
            // Many proxies use the domain of From as the realm, which differs in anonymous calls.
            let from_host = request.headers.parsed_from().and_then(|from| from.uri.host());
            known.is_empty()
                || known.iter().any(|known| known == realm)
                || from_host.is_some_and(|host| host.to_string().eq_ignore_ascii_case(realm))
                || is_emergency
        }
    }
}

fn refused(challenge: &Response, status: StatusCode, reason: &'static str) -> Verdict {
    let mut response = Box::new(challenge.clone());
    (response.status, response.reason) = (status, reason.into());
    response.headers.remove(&HeaderName::WwwAuthenticate);
    response.headers.remove(&HeaderName::ProxyAuthenticate);
    Verdict::Refused(response)
}

/// The trunk that a request was sent to. One that is found by its address is noted in the leg.
fn trunk_of(
    client_tx: &ClientTransaction,
    crossing: &mut Crossing,
    setting: &Setting,
) -> Option<Arc<Trunk>> {
    let login =
        client_tx.login.as_ref().filter(|_| !matches!(client_tx.purpose, Purpose::Proxy { .. }))?;
    if !login.trunk.is_empty() {
        return named(setting, login.trunk.as_bytes());
    }
    let Destination::Peer(peer) = &client_tx.request().to else { return None };
    let trunk = setting.trunks.at(peer.addr)?;
    if let Some(leg) = crossing.leg_mut(client_tx.leg) {
        leg.trunk.clone_from(&trunk.name);
    }
    Some(trunk)
}

/// The request with its answers, or the reason phrase that says why there are none.
fn with_credentials(
    step: &Stepper<'_>,
    index: usize,
    trunk: &Trunk,
    response: &Response,
) -> Result<(Request, Login), &'static str> {
    const UNUSABLE: &str = "Trunk Asks For Another Realm Or Algorithm";
    let client_tx = &step.call.local.client_txs[index];
    let realms = match &client_tx.request().to {
        to @ Destination::Peer(server) if leads_to(trunk, to) => {
            trunk.carrier.realms_of(server.addr.ip())
        }
        Destination::Peer(_) | Destination::Host { .. } => {
            return Err("Challenge Is Not From An Address Of The Trunk");
        }
    };
    let is_emergency = step.call.is_emergency();
    let mut request = kept_request(&client_tx.request().bytes).ok_or(UNUSABLE)?;
    let before = client_tx.login.as_deref().ok_or(UNUSABLE)?;
    let cnonce = step.env.setting.secret.authenticate(&[b"cnonce", &client_tx.request().bytes]);
    let asked = response.headers.iter().filter_map(|(name, challenge)| {
        let is_of_proxy = *name == HeaderName::ProxyAuthenticate;
        (is_of_proxy || *name == HeaderName::WwwAuthenticate).then_some((is_of_proxy, challenge, 1))
    });
    let earlier = before.answers.iter().map(|it| (it.is_of_proxy, &it.challenge, it.count + 1));
    let (mut answers, mut is_new) = (Vec::<Answered>::new(), false);
    for (is_of_proxy, challenge, count) in asked.chain(earlier) {
        let Some(proof) = trunk.carrier.prove(challenge, &request, count, cnonce) else { continue };
        if !is_carriers_realm(&proof.realm, &realms, &request, is_emergency) {
            continue;
        }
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
    write_credentials(&login, &mut request);
    Ok((request, login))
}
