//! Which requests are emergency calls (RFC 5031), and the bound on those of strangers.

use std::collections::VecDeque;
use std::time::Duration;

use interface::identity::Identity;
use sip_message::{Method, Request, Uri};
use vocab::Instant;

use crate::config::Config;
use crate::destination::Dialled;
use crate::nonce::REPEATS_FOR;
use crate::verdict::Arrived;

const MINUTE: Duration = Duration::from_secs(60);

/// The emergency number that a request calls.
pub(crate) fn number<'a>(request: &Request, config: &'a Config) -> Option<&'a String> {
    if request.method != Method::Invite {
        return None;
    }
    let service = request.uri.as_bytes().split(|byte| *byte == b'.').next()?;
    if service.eq_ignore_ascii_case(b"urn:service:sos") {
        return config.emergency.first();
    }
    let dialled = Dialled::by(&request.uri);
    config.emergency.iter().find(|number| Some(number.as_str()) == dialled.number())
}

/// The domain of an emergency call, which chooses its trunk and so the address that help is sent
/// to. What is known of the caller counts before what the request claims. `of_host` is the domain
/// of the phone that last registered from the sender's host.
pub(crate) fn domain<'a>(
    request: &Request,
    caller: &Identity,
    of_host: Option<&'a str>,
    config: &'a Config,
) -> Option<&'a str> {
    let known = caller.uri().and_then(|uri| config.domain_of(&uri.parse().ok()?));
    known
        .or_else(|| config.domain_of(&request.uri))
        .or_else(|| config.domain_of(&request.headers.from().ok()?.uri))
        .or(of_host)
        .or(config.domains.first().map(String::as_str))
}

/// The URI that the routes get. Nothing in it is the caller's choice but the number, so that it
/// opens no way to another host.
pub(crate) fn uri(number: &str, domain: Option<&str>, config: &Config) -> Option<Uri> {
    let host = domain.map(Into::into).or(config.edge.clone())?;
    Some(Uri::sip(Some(number), host, None))
}

/// The emergency calls of strangers in the last minute: when each came, and its request.
#[derive(Default)]
pub(crate) struct Strangers(VecDeque<(Instant, u64)>);

impl Strangers {
    /// Counts a call if there is room for it. A repetition needs none.
    pub(crate) fn take(&mut self, arrived: &Arrived, per_minute: usize) -> bool {
        let now = arrived.now;
        self.0.retain(|(at, _)| now < *at + MINUTE);
        if self.0.iter().any(|(at, id)| *id == arrived.id && now < *at + REPEATS_FOR) {
            return true;
        }
        let has_room = self.0.len() < per_minute;
        self.0.extend(has_room.then_some((now, arrived.id)));
        has_room
    }
}
