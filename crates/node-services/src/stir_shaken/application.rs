//! The built-in application that has calls verified, and applies the operator's policy
//! (RFC 8224 §6.2.2). It is the first of the chain, and leaves a call once it has decided.

use std::time::Duration;

use bytes::Bytes;
use interface::host::Deployed;
use interface::identity::VERDICT;
use interface::{Application, Begin, Call, Event, EventKind, NEXT, Refused, Reply, Request, json};
use node_config::Config;
use node_config::sections::stir_shaken::Policy;
use serde::Deserialize;
use sip_message::{HeaderName, Headers};

use super::numbers::Numbers;
use super::verifier::{Asked, Fault, Found};
use super::{NAME, passport};

/// Bytes of the value of an Identity header. One of SHAKEN has about 500.
const IDENTITY_BYTES_MAX: usize = 2_048;
/// Identity headers of one call that are verified. Each may cost a fetch.
const IDENTITIES_MAX: usize = 3;
/// Bytes of all of them, which have to fit a question even if each byte is escaped.
const IDENTITIES_BYTES_MAX: usize = 3_072;
/// A reply is waited for this much longer than a certificate.
const MARGIN: Duration = Duration::from_secs(2);
const NOT_VERIFIED: &str = "No-TN-Validation";

#[derive(Deserialize)]
pub(super) struct Verification {
    from: Vec<String>,
    on_failure: Policy,
    on_missing: Policy,
    within: Duration,
    numbers: Numbers,
}

/// `None` where no calls are verified.
pub(crate) fn application(config: &Config) -> Option<Deployed> {
    let verify = config.stir_shaken.as_ref()?.verify.as_ref()?;
    Some(Deployed::of(Verification {
        from: verify.from.clone(),
        on_failure: verify.on_failure,
        on_missing: verify.on_missing,
        within: Duration::from_millis(verify.fetch_ms) + MARGIN,
        numbers: Numbers::of(config),
    }))
}

impl Verification {
    fn question(&self, request: &Request) -> Asked {
        let mut headers = Headers::default();
        for (name, value) in &request.headers {
            headers.push(HeaderName::parse(name.as_bytes()), Bytes::from(value.clone()));
        }
        let shaken = headers.values(&HeaderName::Identity).filter(|it| passport::is_shaken(it));
        let shaken: Vec<Bytes> = shaken.collect();
        let count = shaken.len();
        // What cannot be a PASSporT is asked about as an empty one, and so fits a question.
        let fits = |it: &String| {
            it.len() <= IDENTITY_BYTES_MAX && !it.contains(|c: char| c.is_control() && c != '\t')
        };
        let text = |it: Bytes| String::from_utf8(it.to_vec()).ok().filter(fits).unwrap_or_default();
        let mut bytes = 0;
        let mut identities =
            shaken.into_iter().take(IDENTITIES_MAX).map(text).take_while(|identity| {
                bytes += identity.len();
                bytes <= IDENTITIES_BYTES_MAX
            });
        let (identity, further) = (identities.next(), identities.collect::<Vec<_>>());
        Asked {
            has_more: count > 1 + further.len(),
            identity,
            further,
            caller: self.numbers.caller(&headers, &[HeaderName::PAssertedIdentity]),
            callee: self.numbers.callee(&headers),
            target: request.uri.parse().ok().and_then(|uri| self.numbers.public(&uri)),
        }
    }

    fn decide(&self, call: &mut Call<()>, found: Found) -> Result<Begin, Refused> {
        const FAILED: &str = "TN-Validation-Failed";
        let (policy, verstat, status, reason) = match found {
            Ok(attestation) => return pass(call, &format!("TN-Validation-Passed {attestation}")),
            Err(Fault::Missing | Fault::Retargeted) => {
                (self.on_missing, NOT_VERIFIED, 428, "Use Identity Header")
            }
            Err(Fault::Unavailable) => (self.on_failure, FAILED, 436, "Bad Identity Info"),
            Err(Fault::Untrusted) => (self.on_failure, FAILED, 437, "Unsupported Credential"),
            Err(Fault::Invalid) => (self.on_failure, FAILED, 438, "Invalid Identity Header"),
            Err(Fault::Stale) => (self.on_failure, FAILED, 403, "Stale Date"),
        };
        match policy {
            Policy::Pass => pass(call, verstat),
            Policy::Refuse => Ok(Begin::Answer(Reply::new(status).reason(reason))),
        }
    }
}

fn pass(call: &mut Call<()>, verdict: &str) -> Result<Begin, Refused> {
    call.header(NEXT, VERDICT, Some(verdict)).map(|()| Begin::Pass)
}

impl Application for Verification {
    const NAME: &'static str = NAME;
    const SERVICES: &'static [&'static str] = &[NAME];
    const EVENTS: &'static [EventKind] = &[EventKind::Replied];
    type Settings = Self;
    type State = ();

    fn new(settings: Self) -> Result<Self, String> {
        Ok(settings)
    }

    fn on_begin(&self, call: &mut Call<()>, request: &Request) -> Result<Begin, Refused> {
        let peer = request.caller.peer.as_ref().filter(|_| !request.caller.proven);
        if !peer.is_some_and(|peer| self.from.contains(peer)) {
            // Only a peer is believed that it has verified a call. Escapes could hide the word.
            let from = request.header("From").unwrap_or_default().to_ascii_lowercase();
            let claims = peer.is_none() && (from.contains("verstat") || from.contains('%'));
            return if claims { pass(call, "") } else { Ok(Begin::Pass) };
        }
        // An emergency call waits for no certificate.
        if request.emergency {
            return pass(call, NOT_VERIFIED);
        }
        call.ask("verify", NAME, json!(self.question(request)), self.within)?;
        Ok(Begin::Hold)
    }

    fn on_event(&self, call: &mut Call<()>, event: Event) -> Result<(), Refused> {
        let Event::Replied(_, reply) = event else { return Ok(()) };
        let found = reply.ok().and_then(|reply| Found::deserialize(reply).ok());
        let begin = self.decide(call, found.unwrap_or(Err(Fault::Unavailable)))?;
        call.decide(begin)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_question_says_that_identities_were_too_many_or_too_long() {
        let verification = Verification {
            from: Vec::new(),
            on_failure: Policy::Pass,
            on_missing: Policy::Pass,
            within: MARGIN,
            numbers: Numbers::default(),
        };
        for (count, bytes, has_more) in
            [(0, 9, false), (3, 9, false), (4, 9, true), (2, 2_000, true)]
        {
            let mut request = Request::default();
            request.headers.resize(count, ("Identity".into(), "a".repeat(bytes) + ";ppt=shaken"));
            assert_eq!(verification.question(&request).has_more, has_more, "{count}");
        }
    }
}
