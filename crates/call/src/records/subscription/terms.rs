//! What a SUBSCRIBE or PUBLISH asks for, and what it is granted (RFC 6665 §4.2.1, RFC 3903 §6).

use std::time::Duration;

use bytes::Bytes;
use interface::{Intervals, Package};
use sip_message::{HeaderName, Headers, Request, StatusCode};

use crate::io::valid;
use crate::message::answer::Answer;
use crate::setting::Setting;

/// An interval is shortened by up to this share, so that phones which began together drift apart.
const SPREAD: u32 = 5;

pub(crate) type Refusal = Box<Answer>;

pub(crate) fn refusal(status: StatusCode, name: HeaderName, value: String) -> Refusal {
    let mut answer = Answer::new(status);
    answer.headers.push(name, value);
    answer.into()
}

pub(crate) fn bad(reason: &'static str) -> Refusal {
    Answer { reason: Some(reason.into()), ..Answer::new(StatusCode::BAD_REQUEST) }.into()
}

/// The value of a header like `active;expires=60`.
#[derive(Clone, Copy)]
pub(crate) struct Parameters<'a>(&'a str);

impl<'a> Parameters<'a> {
    pub(crate) fn new(value: &'a [u8]) -> Self {
        Self(str::from_utf8(value).unwrap_or_default())
    }

    pub(crate) fn of(headers: &'a Headers, name: &HeaderName) -> Self {
        Self::new(headers.get(name).map_or(&[], |value| value))
    }

    /// What stands before the parameters; empty if there is no such header.
    pub(crate) fn word(self) -> &'a str {
        self.0.split(';').next().unwrap_or_default().trim()
    }

    pub(crate) fn is(self, word: &str) -> bool {
        self.word().eq_ignore_ascii_case(word)
    }

    /// The value of a parameter; empty if there is none.
    pub(crate) fn get(self, name: &str) -> &'a str {
        let mut all = self.0.split(';').skip(1).filter_map(|one| one.split_once('='));
        all.find(|(its, _)| its.trim().eq_ignore_ascii_case(name)).map_or("", |(_, it)| it.trim())
    }
}

/// The header by which a REFER makes no subscription (RFC 4488).
pub(crate) fn refer_sub() -> HeaderName {
    HeaderName::parse(b"Refer-Sub")
}

/// Equal for the repetitions of a request, whichever way they take between sites.
pub(crate) fn hash(request: &Request, setting: &Setting) -> u64 {
    let vias = request.headers.vias().unwrap_or_default();
    let branch = vias.last().and_then(|via| via.branch()).map_or(&[][..], |branch| branch);
    let names = [HeaderName::From, HeaderName::CallId, HeaderName::CSeq];
    let [from, id, cseq] = names.map(|name| request.headers.get(&name).map_or(&[][..], |it| it));
    setting.secret.authenticate(&[b"event", branch, from, id, cseq])
}

/// The package of a request, and the full name of the resource that an application calls `name`.
pub(crate) fn resource<'s>(
    request: &Request,
    name: &str,
    setting: &'s Setting,
) -> Result<(&'s dyn Package, String), Refusal> {
    let event = Parameters::of(&request.headers, &HeaderName::Event);
    let Some(package) = setting.all_packages().find(|package| event.is(package.name())) else {
        let known: Vec<&str> = setting.all_packages().map(Package::name).collect();
        return Err(refusal(StatusCode::BAD_EVENT, HeaderName::AllowEvents, known.join(", ")));
    };
    let prefix = format!("{}:", package.name());
    let name = name.strip_prefix(&prefix).unwrap_or(name);
    // The name is usually the sender's, so a bad one is no mistake of the application.
    valid::name(name).map_err(|_| Answer::new(StatusCode::NOT_FOUND))?;
    Ok((package, prefix + name))
}

/// Refuses a watcher that reads none of the types. Without an Accept header it reads the usual one.
pub(crate) fn check_accept(request: &Request, types: &[&str]) -> Result<(), Refusal> {
    let takes = |range: Bytes| {
        let range = Parameters::new(&range).word().to_ascii_lowercase();
        let kind = range.strip_suffix('*').filter(|kind| kind.ends_with('/'));
        range == "*/*" || types.iter().any(|it| kind.map_or(*it == range, |of| it.starts_with(of)))
    };
    let (headers, accept) = (&request.headers, HeaderName::Accept);
    if types.is_empty() || !headers.contains(&accept) || headers.values(&accept).any(takes) {
        return Ok(());
    }
    Err(refusal(StatusCode::NOT_ACCEPTABLE, accept, types.join(", ")))
}

/// The seconds that a request is granted: never more than it asks for.
pub(crate) fn grant(request: &Request, intervals: Intervals, hash: u64) -> Result<u32, Refusal> {
    let [min, default, max] = [intervals.min, intervals.default, intervals.max]
        .map(|time| u32::try_from(time.as_secs()).unwrap_or(u32::MAX));
    let asked = request.headers.expires().map_err(|_| bad("Unusable Expires"))?;
    if asked.is_some_and(|asked| asked != 0 && asked < min) {
        let status = StatusCode::INTERVAL_TOO_BRIEF;
        return Err(refusal(status, HeaderName::MinExpires, min.to_string()));
    }
    let most = asked.unwrap_or(default).min(max);
    let room = (most / SPREAD).min(most.saturating_sub(min));
    Ok(most - u32::try_from(hash % u64::from(room + 1)).expect("it is at most `room`"))
}

pub(super) fn seconds(count: u32) -> Duration {
    Duration::from_secs(count.into())
}

/// The responses after which a subscription is over (RFC 6665 §4.1.2.2, §4.2.2).
pub(super) fn ends_subscription(status: StatusCode) -> bool {
    matches!(status.code(), 404 | 405 | 410 | 416 | 480..=485 | 489 | 501 | 604)
}
