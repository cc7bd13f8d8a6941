//! Challenges a request, or finds the user whose password it proves (RFC 3261 §22.2, §22.3).
//!
//! A password is checked only if a wrong guess would be counted. So a stale nonce, a replay and a
//! source that has to wait after too many guesses are all refused before the password is checked.

mod throttle;

use std::sync::Arc;

use interface::identity;
use sip_message::{HeaderName, Method, Request, StatusCode, Uri};
use vocab::TokenSecret;

use crate::config::Config;
use crate::digest::{Algorithm, Fields};
use crate::guesses::Guesser;
use crate::known::Known;
use crate::nonce::{Nonce, Used};
use crate::sender::{credentials_of, sender};
use crate::stats::Stats;
use crate::user::{Name, User};
use crate::verdict::{Arrived, Refusal, Stop, forbidden};
use throttle::{Attempt, Throttle};

/// What a password is checked against when there is no user, so that it takes as long.
const NO_HASH: &str = "----------------------------------------------------------------";
/// These bits of a nonce's request are set when it comes with the challenge by SHA-256 that follows
/// one by MD5. A client that answers by MD5 again is then refused, and does not loop.
const SECOND_CHALLENGE: u64 = u32::MAX as u64;

pub(crate) struct Login {
    config: Arc<Config>,
    secret: TokenSecret,
    used: Used,
    throttle: Throttle,
    /// The fingerprint of the password that the last REGISTER or SUBSCRIBE has proven.
    fingerprint: u32,
}

/// Credentials for one of our nonces.
struct Offered<'a> {
    fields: Fields<'a>,
    algorithm: Algorithm,
    nonce: Nonce,
    name: Name,
}

fn is_second(nonce: Nonce) -> bool {
    nonce.request & SECOND_CHALLENGE == SECOND_CHALLENGE
}

/// The name is part of the stored hash, so no other spelling of it can be checked.
fn wrong_login(name: &Name) -> Stop {
    forbidden(match name.name.contains('@') {
        true => "Log In Without The Domain In The Name",
        false => "Wrong User Or Password",
    })
}

fn outlasts_its_login(request: &Request) -> bool {
    matches!(request.method, Method::Register | Method::Subscribe)
}

impl Login {
    pub(crate) fn new(config: Arc<Config>, secret: TokenSecret) -> Self {
        let throttle = Throttle::new(&config, secret.clone());
        Self { used: Used::new(config.nonce_life), throttle, config, secret, fingerprint: 0 }
    }

    pub(crate) fn change(&mut self, config: Arc<Config>) {
        self.config = config;
    }

    pub(crate) fn set_secret(&mut self, secret: &TokenSecret) {
        self.secret.clone_from(secret);
    }

    pub(crate) fn has_credentials(&self, request: &Request) -> bool {
        self.offered(request).is_some()
    }

    /// The user who has sent a request.
    pub(crate) fn prove(
        &mut self,
        request: &Request,
        arrived: &Arrived,
        known: &mut Known,
        stats: &mut Stats,
    ) -> Result<(Name, Arc<User>), Stop> {
        let sender = sender(request, arrived, &self.config);
        let source = known.host_key(sender.ip());
        let config = self.config.clone();
        let realm = config.realm_for(request, arrived, known);
        let next = Nonce { made_s: arrived.wall_s, source, request: arrived.id };
        let Some(Offered { fields, algorithm, nonce, name }) = self.offered(request) else {
            return Err(self.without_credentials(request, (realm, next), stats).into());
        };
        // Without `qop` the digest does not cover the count, so a replay could raise that.
        let count: &str = if fields.qop.is_empty() { "" } else { &fields.nc };
        let parts = ["use", &fields.nonce, count, &fields.username].map(str::as_bytes);
        let (credentials, content) =
            (self.secret.authenticate(&parts), self.content(request, arrived));
        let used_by = self.used.by(credentials);
        let is_replayed = used_by.is_some_and(|other| other != content);
        let is_in_time = match used_by {
            Some(_) => self.used.may_repeat(nonce, arrived.wall_s),
            None => self.used.is_fresh(nonce, arrived.wall_s),
        };
        if is_replayed || !is_in_time || nonce.source != source {
            *(if is_replayed { &mut stats.replayed } else { &mut stats.stale }) += 1;
            return Err(self.challenge(request, (realm, next), true, stats).into());
        }
        if !self.is_for(&fields.uri, &request.uri) {
            return Err(Refusal::new(StatusCode::BAD_REQUEST, "Digest Is For Another URI").into());
        }
        let is_from_peer = config.peers.at(arrived.source).is_some();
        let attempt = Attempt { arrived, name: &name, sender, host: source, is_from_peer };
        let permit = self.throttle.permit(&attempt, known, stats)?;
        let user = &permit.user;
        let hash = user.as_ref().and_then(|user| user.hashes.by(algorithm));
        let stand_in = if algorithm == Algorithm::Md5 { &NO_HASH[..32] } else { NO_HASH };
        let long = user.as_ref().filter(|_| name.name.contains('@'));
        let proven = long.and_then(|user| user.with_domain.by(algorithm)).or(hash);
        let is_right =
            fields.prove(algorithm, proven.unwrap_or(stand_in), &request.method.as_str());
        match (user, hash) {
            (Some(user), Some(hash)) if is_right => {
                if outlasts_its_login(request) {
                    self.fingerprint = crate::user::fingerprint(hash, &self.secret);
                }
                self.used.note(arrived, nonce, credentials, content);
                match algorithm {
                    Algorithm::Md5 => stats.proven_md5 += 1,
                    Algorithm::Sha256 => stats.proven_sha256 += 1,
                }
                return Ok((user.own_name(), user.clone()));
            }
            (Some(_), Some(_)) => stats.wrong_passwords += 1,
            (Some(user), None)
                if self.config.is_md5_first
                    && user.hashes.sha256.is_some()
                    && !is_second(nonce) =>
            {
                let second = Nonce { request: next.request | SECOND_CHALLENGE, ..next };
                return Err(self.challenge(request, (realm, second), true, stats).into());
            }
            (Some(_), None) => stats.no_hash += 1,
            (None, _) => stats.unknown_users += 1,
        }
        let told_to_wait = self.throttle.note_wrong(&attempt, &permit, &fields.response, known);
        Err(told_to_wait.unwrap_or_else(|| wrong_login(&name)))
    }

    pub(crate) fn take_guesser(&mut self) -> Option<Guesser> {
        self.throttle.guesser.take()
    }

    /// Adds the fingerprint to the identity of the request that was just proven.
    pub(crate) fn write_fingerprint(&self, request: &mut Request) {
        if outlasts_its_login(request)
            && let Some(words) = request.headers.get(&identity::HEADER)
        {
            let (name, value) = (identity::FINGERPRINT.as_bytes(), self.fingerprint.to_string());
            let words = [&words[..], b" ", name, b"=", value.as_bytes()].concat();
            request.headers.set(identity::HEADER.clone(), words);
        }
    }

    /// The newest and strongest credentials: baresip answers every challenge that it is offered.
    fn offered<'a>(&self, request: &'a Request) -> Option<Offered<'a>> {
        let all =
            credentials_of(request).filter(|it| self.has_known_form(it)).filter_map(|fields| {
                let domain = self.config.domains.iter().find(|domain| **domain == fields.realm)?;
                Some(Offered {
                    algorithm: fields
                        .algorithm()
                        .filter(|it| self.config.algorithms.contains(it))?,
                    nonce: Nonce::read(&fields.nonce, &self.secret)?,
                    name: Name::new(fields.username.as_bytes(), domain)?,
                    fields,
                })
            });
        let rank = |offered: &Offered<'_>| (offered.nonce.made_s, offered.algorithm);
        let mut best = None;
        for offered in all {
            if best.as_ref().is_none_or(|best| rank(best) <= rank(&offered)) {
                best = Some(offered);
            }
        }
        best
    }

    fn has_known_form(&self, fields: &Fields<'_>) -> bool {
        fields.are_complete() || self.config.is_qop_optional && fields.are_without_qop()
    }

    /// The answer to a request without usable credentials. If it has tried to answer a challenge of
    /// ours, the reason phrase says what was wrong, or its user would doubt the password.
    fn without_credentials(
        &self,
        request: &Request,
        next: (&str, Nonce),
        stats: &mut Stats,
    ) -> Refusal {
        let is_for_us = |fields: &Fields<'_>| Nonce::read(&fields.nonce, &self.secret).is_some();
        let Config { algorithms, domains, is_qop_optional, .. } = &*self.config;
        let Some(tried) = credentials_of(request).find(is_for_us) else {
            // The nonce may be from before a rotation of the secret. Without `stale`, its phone
            // could take the challenge for a wrong password (RFC 7616 §3.3).
            let is_stale = self.secret.current().id() != 0
                && credentials_of(request).any(|fields| !fields.nonce.is_empty());
            return self.challenge(request, next, is_stale, stats);
        };
        let reason = if tried.are_without_qop() && !is_qop_optional {
            // Such a client would answer another challenge in the same way, without end.
            stats.without_qop += 1;
            return Refusal::new(StatusCode::FORBIDDEN, "Digest Without qop Is Not Allowed");
        } else if !self.has_known_form(&tried) {
            "Digest Needs qop=auth, nc, cnonce, uri And response"
        } else if !tried.algorithm().is_some_and(|it| algorithms.contains(&it)) {
            "Digest Algorithm Is Not Offered"
        } else if !domains.iter().any(|domain| *domain == tried.realm) {
            "Digest Is For Another Realm"
        } else {
            "Digest Has No Usable User Name"
        };
        Refusal { reason: reason.into(), ..self.challenge(request, next, false, stats) }
    }

    /// Equal for repetitions of a request, but not for a copy that asks for something else.
    fn content(&self, request: &Request, arrived: &Arrived) -> u64 {
        let id = arrived.id.to_be_bytes();
        let mut parts = Vec::with_capacity(8);
        parts.extend([&b"content"[..], &id, request.uri.as_bytes()]);
        // baresip raises the version in the `o=` line with each retransmission.
        let body = &request.body[..];
        let origin = memchr::memmem::find(body, b"\no=").map_or(body.len(), |at| at + 1);
        let end = memchr::memchr2(b'\r', b'\n', &body[origin..]).map_or(origin, |at| origin + at);
        parts.extend([&body[..origin], &body[end..]]);
        let asking = request.headers.iter().filter(|(name, _)| {
            matches!(name, HeaderName::Contact | HeaderName::Expires | HeaderName::ReferTo)
        });
        parts.extend(asking.map(|(_, value)| &value[..]));
        self.secret.authenticate(&parts)
    }

    /// RFC 7616 §3.4.6, with the leniency of RFC 3261 §22.4: a proxy may have changed the host, and
    /// SIPp names only the address of the server.
    fn is_for(&self, signed: &str, asked: &Uri) -> bool {
        let is_like = |signed: Uri| {
            let is_address = signed.host().is_some_and(|host| host.ip().is_some());
            let is_user = signed.user().is_none() || signed.decoded_user() == asked.decoded_user();
            signed.equivalent(asked)
                || signed.is_sip() && is_user && (is_address || self.config.is_ours(&signed))
        };
        asked.as_bytes() == signed || signed.parse().is_ok_and(is_like)
    }

    fn challenge(
        &self,
        request: &Request,
        (realm, nonce): (&str, Nonce),
        is_stale: bool,
        stats: &mut Stats,
    ) -> Refusal {
        stats.challenged += 1;
        let algorithms = self.algorithms_for(request, nonce);
        let (status, header) = match request.method == Method::Register {
            true => (StatusCode::UNAUTHORIZED, HeaderName::WwwAuthenticate),
            false => (StatusCode::PROXY_AUTHENTICATION_REQUIRED, HeaderName::ProxyAuthenticate),
        };
        let (nonce, stale) =
            (nonce.print(&self.secret), if is_stale { ", stale=true" } else { "" });
        let mut refusal = Refusal::new(status, status.default_reason());
        for algorithm in algorithms {
            let parts = [
                "Digest realm=\"",
                realm,
                "\", nonce=\"",
                &nonce,
                "\", qop=\"auth\", algorithm=",
                algorithm.as_str(),
                stale,
            ];
            refusal.headers.push(header.clone(), parts.concat());
        }
        refusal
    }

    /// PJSIP takes the first challenge, as RFC 8760 §2.4 asks. SIPp reads only the first, and gives
    /// up unless that is MD5. A request that says nothing of its agent is taken for such a script.
    fn algorithms_for(&self, request: &Request, nonce: Nonce) -> &[Algorithm] {
        let Config { algorithms, md5_agents, .. } = &*self.config;
        let begins = |agent: &[u8], text: &String| {
            agent.get(..text.len()).is_some_and(|it| it.eq_ignore_ascii_case(text.as_bytes()))
        };
        match request.headers.get(&HeaderName::UserAgent) {
            _ if algorithms.len() < 2 => algorithms,
            _ if self.config.is_md5_first && is_second(nonce) => &[Algorithm::Sha256],
            _ if self.config.is_md5_first => &[Algorithm::Md5],
            Some(agent) if md5_agents.iter().any(|it| begins(agent, it)) => &[Algorithm::Md5],
            None if !request.headers.contains(&HeaderName::Allow) => {
                &[Algorithm::Md5, Algorithm::Sha256]
            }
            Some(_) | None => algorithms,
        }
    }
}
