//! Lists the requests of which no event tells, each with its response, such as those that were
//! refused before they had a record.
//!
//! All slices of messages are in the order of time.

use std::collections::{BTreeMap, BTreeSet};

use admin_api::{Attempt, SipLine};

use crate::selection::{host, is_challenge};

/// A challenge without an answer for so long has failed.
const ANSWERED_WITHIN_US: u64 = 2_000_000;
/// A stranger with more refusals than this gets one line. A few phones with wrong passwords may
/// share the address of their office.
const LINES_OF_STRANGER_MAX: usize = 5;

/// Whether [`untold_calls`] needs this message.
#[must_use]
pub fn is_of_call(line: &SipLine) -> bool {
    line.method == "INVITE" || line.method == "BYE" && line.status == 0
}

/// The INVITEs that came and got a response, except those with a Call-ID that events have `told`.
#[must_use]
pub fn untold_calls(lines: &[SipLine], told: &BTreeSet<String>, now_us: u64) -> Vec<Attempt> {
    let proofs = Proofs::among(lines, now_us);
    let mut byes = BTreeMap::new();
    let mut refusals_of_callees = BTreeMap::new();
    for line in lines {
        if line.method == "BYE" {
            byes.entry(&line.call_id).or_insert(line);
        } else if line.is_inbound && line.status >= 300 && line.key.is_some() {
            refusals_of_callees.insert((&line.key, line.status), line);
        }
    }
    let mut listed = Vec::new();
    for exchange in exchanges(lines, "INVITE") {
        let Exchange { request, response } = exchange;
        if !request.is_inbound || told.contains(&request.call_id) || proofs.answer(exchange) {
            continue;
        }
        let passed_on = refusals_of_callees.get(&(&response.key, response.status));
        let refusal = Exchange { request, response: passed_on.copied().unwrap_or(response) };
        let mut attempt = match (response.status, byes.get(&request.call_id)) {
            (..300, Some(bye)) => exchange.ended_by(bye),
            (..200, None) => exchange.attempt("ringing", String::new()),
            (..300, None) => exchange.attempt("talking", String::new()),
            (487, _) => exchange.attempt("cancelled", "the caller gave up".into()),
            // A carrier gives up at once, and whoever looks for its call then must find it.
            _ if proofs.may_follow(exchange) => exchange.attempt("challenged", refusal.refusal()),
            _ => exchange.attempt("failed", refusal.refusal()),
        };
        attempt.to.clone_from(&request.subject);
        if response.status < 300 {
            attempt.key = response.key.clone().or_else(|| request.likely_key.clone());
            attempt.codec.clone_from(&response.codec);
        }
        listed.push((response, attempt));
    }
    with_one_line_for_each_scanner(listed)
}

/// The phones and trunks whose last REGISTER was refused, each once for each reason.
#[must_use]
pub fn refused_logins(lines: &[SipLine], now_us: u64) -> Vec<Attempt> {
    let proofs = Proofs::among(lines, now_us);
    let mut last = BTreeMap::new();
    for exchange in exchanges(lines, "REGISTER") {
        let Exchange { request, response } = exchange;
        if response.status >= 300 && !proofs.answer(exchange) && !proofs.may_follow(exchange) {
            let attempt = exchange.attempt("login refused", exchange.refusal());
            last.insert((&request.from, &request.peer, exchange.refusal()), (response, attempt));
        }
    }
    with_one_line_for_each_scanner(last.into_values().collect())
}

fn with_one_line_for_each_scanner(all: Vec<(&SipLine, Attempt)>) -> Vec<Attempt> {
    let mut listed = Vec::new();
    let mut of_strangers = BTreeMap::<_, Vec<_>>::new();
    for (response, attempt) in all {
        if response.is_stranger {
            of_strangers.entry(host(response)).or_default().push(attempt);
        } else {
            listed.push(attempt);
        }
    }
    for attempts in of_strangers.into_values() {
        let count = attempts.len();
        if count <= LINES_OF_STRANGER_MAX {
            listed.extend(attempts);
        } else if let Some(newest) = attempts.into_iter().max_by_key(|it| it.began_ms) {
            listed.push(Attempt { earlier_refusals: count as u64 - 1, ..newest });
        }
    }
    listed
}

/// A request outside a dialog, and the response that counts.
#[derive(Clone, Copy)]
struct Exchange<'a> {
    request: &'a SipLine,
    response: &'a SipLine,
}

/// A request with a higher CSeq, as after a challenge, takes the place of the earlier one.
fn exchanges<'a>(lines: &'a [SipLine], method: &str) -> Vec<Exchange<'a>> {
    let mut open = BTreeMap::<_, (&SipLine, Option<&SipLine>)>::new();
    for line in lines.iter().filter(|line| line.method == method) {
        let is_request = line.status == 0;
        let name = (&line.call_id, line.is_inbound == is_request);
        if is_request && (!line.has_to_tag || method == "REGISTER") {
            let known = open.entry(name).or_insert((line, None));
            if known.0.cseq < line.cseq {
                *known = (line, None);
            }
        } else if !is_request
            && let Some((request, response)) = open.get_mut(&name)
            && request.cseq == line.cseq
            && response.is_none_or(|earlier| earlier.status < 200)
        {
            *response = Some(line);
        }
    }
    let mut all = Vec::new();
    for (request, response) in open.into_values() {
        all.extend(response.map(|response| Exchange { request, response }));
    }
    all.sort_by_key(|exchange| exchange.request.at_us);
    all
}

impl Exchange<'_> {
    fn is_first_challenge(self) -> bool {
        is_challenge(self.response) && !self.request.has_credentials
    }

    fn refusal(self) -> String {
        let SipLine { status, subject, cause, peer, is_inbound, .. } = self.response;
        let by = if *is_inbound { peer } else { "Rehome" };
        let cause = match cause {
            Some(cause) => cause,
            None if self.is_first_challenge() => "no password followed",
            None if is_challenge(self.response) => "the name or password was not accepted",
            None => return format!("{by}: {status} {subject}"),
        };
        format!("{by}: {status} {subject} ({cause})")
    }

    fn ended_by(self, bye: &SipLine) -> Attempt {
        let who = if bye.is_inbound { &bye.from } else { "the callee or Rehome" };
        Attempt {
            duration_ms: Some(bye.at_us.saturating_sub(self.response.at_us) / 1_000),
            ..self.attempt("ended", format!("{who} hung up"))
        }
    }

    fn attempt(self, state: &str, reason: String) -> Attempt {
        let SipLine { at_us, from, peer, is_inbound, .. } = self.request;
        Attempt {
            began_ms: at_us / 1_000,
            from: from.clone(),
            source: if *is_inbound { peer.clone() } else { String::new() },
            state: state.into(),
            status: self.response.status,
            reason,
            ..Attempt::default()
        }
    }
}

/// The requests that have credentials. Some clients answer a challenge under a new Call-ID.
struct Proofs<'a> {
    /// From, address and time.
    all: BTreeSet<(&'a str, &'a str, u64)>,
    now_us: u64,
}

impl<'a> Proofs<'a> {
    fn among(lines: &'a [SipLine], now_us: u64) -> Self {
        let all = lines.iter().filter(|it| it.has_credentials);
        Self { all: all.map(|it| (&it.from[..], &it.address[..], it.at_us)).collect(), now_us }
    }

    /// Whether this is a first challenge that has been answered.
    fn answer(&self, exchange: Exchange<'a>) -> bool {
        let Exchange { request, response } = exchange;
        let after = |us| (&request.from[..], &request.address[..], response.at_us + us);
        let mut answers = self.all.range(after(0)..after(ANSWERED_WITHIN_US));
        exchange.is_first_challenge() && answers.next().is_some()
    }

    /// Whether this is a first challenge that still may be answered.
    fn may_follow(&self, exchange: Exchange<'_>) -> bool {
        exchange.is_first_challenge() && self.now_us < exchange.response.at_us + ANSWERED_WITHIN_US
    }
}
