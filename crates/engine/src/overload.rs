//! Refuses new calls while messages wait too long for the processor or the state tier, so that
//! the calls that were taken go on (RFC 5390, RFC 7339; decision 40).
//!
//! It stands in front of the parser, because a server at ten times its load refuses nine calls for
//! each one that it takes. It only ever refuses, and grants nothing: what it lets pass is parsed
//! and admitted like any other message.
//!
//! Deliberately absent: the client's side of RFC 7339, and any defence against a sender who makes
//! its requests look like those of a call.

mod flood;
#[cfg(test)]
mod fuzzed;
mod glance;
mod memory;
mod pressure;
mod urgent;
mod via;

use std::io::Write;
use std::time::Duration;

use bytes::Bytes;
use call::Peer;
use sip_message::{Method, Request};
use vocab::{Instant, TokenSecret};

use crate::config::Config;
use crate::registrations::Registrations;
use crate::stats::Stats;
use crate::takeover::Takeover;
pub use flood::Flood;
use glance::Glance;
use memory::Memory;
use pressure::{Pressure, TierLag};

/// The methods whose first requests are refused. OPTIONS is not among them: next hops and
/// witnesses ask with it whether the site lives.
const REFUSED: [&str; 5] = ["INVITE", "REGISTER", "SUBSCRIBE", "PUBLISH", "MESSAGE"];
/// A request is repeated for 64 T1.
const TAKEN_FOR: Duration = Duration::from_secs(32);
/// A repetition that comes later than this did not cross its 503, which was lost. Its caller still
/// waits, so it does no harm to take it.
const REFUSED_FOR: Duration = Duration::from_secs(4);
/// For how long after a request with `oc` each response is searched for that parameter.
const CLIENTS_FOR: Duration = Duration::from_secs(600);

/// What becomes of a datagram.
#[derive(Debug)]
pub(crate) enum Verdict {
    /// It is parsed.
    Passes,
    /// It needs no answer.
    Ends,
    /// It is a request of this method, and this 503 goes to that peer.
    Refused(&'static str, Peer, Bytes),
}

/// The overload control of one engine.
pub(crate) struct Overload {
    /// As [`crate::Input::Waited`] said last.
    pub(crate) waited: Duration,
    /// As [`crate::Input::Repeats`] said of the next datagram.
    pub(crate) repeats: bool,
    pub(crate) takeover: Takeover,
    lag: TierLag,
    pressure: Pressure,
    /// Call-IDs, so that the request that answers a challenge passes like a repetition.
    taken: Memory,
    /// Transactions, so that a caller who tries again is judged anew.
    refused: Memory,
    /// Spreads the phones that are sent away over the time that it takes to serve them.
    phones: Registrations,
    /// Until when there may be responses for clients of RFC 7339.
    clients_until: Instant,
    /// The emergency numbers are gathered once for an overload, as there may be many tenants.
    emergency: Vec<String>,
}

impl Overload {
    pub(crate) fn new(config: &Config) -> Self {
        Self {
            waited: Duration::ZERO,
            repeats: false,
            takeover: Takeover::default(),
            lag: TierLag::default(),
            pressure: Pressure::default(),
            taken: Memory::new(TAKEN_FOR),
            refused: Memory::new(REFUSED_FOR),
            phones: Registrations::new(config.limits.registrations_per_s),
            clients_until: Instant::default(),
            emergency: Vec::new(),
        }
    }

    /// The state tier has answered the question of this number.
    pub(crate) fn hear_answer(&mut self, number: u64) {
        self.lag.hear(number);
    }

    /// Judges a datagram from outside. `asked` is the number of the last question to the tier.
    pub(crate) fn screen(
        &mut self,
        (now, asked): (Instant, u64),
        (source, bytes): (Peer, &Bytes),
        config: &Config,
        stats: &mut Stats,
    ) -> Verdict {
        let (max, repeats) = (config.limits.backlog.wait_max, std::mem::take(&mut self.repeats));
        if max.is_zero() {
            self.clients_until = Instant::default();
            return Verdict::Passes;
        }
        let wait = self.waited.max(self.lag.wait(now, asked, max));
        if self.pressure.observe(now, wait, max) {
            stats.backlogs += 1;
            self.emergency = urgent::emergency_numbers(config);
        }
        self.pressure.renew_advice(now, &config.setting);
        if self.pressure.share() == 0.0 && self.refused.is_empty(now) {
            return Verdict::Passes;
        }
        let secret = &config.setting.secret;
        if bytes.starts_with(b"ACK ") {
            let is_ours = Glance::of(bytes).is_some_and(|ack| {
                ack.to_tag().is_some_and(|tag| tag == hex(name_of(ack.call_id, secret)))
            });
            return if is_ours { Verdict::Ends } else { Verdict::Passes };
        }
        let has = |method: &&str| {
            bytes.strip_prefix(method.as_bytes()).is_some_and(|rest| rest.starts_with(b" "))
        };
        let Some(method) = REFUSED.into_iter().find(has) else { return Verdict::Passes };
        match Glance::of(bytes).filter(|request| request.is_first(secret)) {
            Some(request) => self.judge(now, (method, &request), (source, repeats), config, stats),
            None => Verdict::Passes,
        }
    }

    fn judge(
        &mut self,
        now: Instant,
        (method, request): (&'static str, &Glance<'_>),
        (source, repeats): (Peer, bool),
        config: &Config,
        stats: &mut Stats,
    ) -> Verdict {
        let secret = &config.setting.secret;
        let call = name_of(request.call_id, secret);
        let transaction = call ^ secret.authenticate(&[request.via]);
        let via = via::Top::of(request.via);
        let is_invite = method == "INVITE";
        if !self.refused.has(transaction) {
            // A client of RFC 7339 has held back its share already. Of a repetition only the
            // engine that got the first copy knows whether it was taken.
            let lot = match via.has_oc || repeats {
                true => u16::MAX,
                false => (transaction >> 48) as u16,
            };
            if f64::from(lot) >= self.pressure.share() * 65_536.0 || self.taken.has(call) {
                return Verdict::Passes;
            }
            if urgent::is_urgent(request, source, config, &self.emergency) {
                stats.urgent_in_backlog += 1;
                return Verdict::Passes;
            }
            if self.takeover.puts_off(now, is_invite, stats) {
                stats.surplus_invites += u64::from(is_invite);
                return Verdict::Ends;
            }
            if repeats {
                stats.dropped_overload += 1;
                return Verdict::Ends;
            }
            self.refused.note(now, transaction);
        }
        stats.refused_overload += 1;
        stats.refused_backlog += 1;
        stats.surplus_invites += u64::from(is_invite);
        if via.has_oc {
            self.clients_until = now + CLIENTS_FOR;
        }
        let says_when = config.limits.backlog.says_retry_after && !via.has_oc;
        let away_s = says_when.then(|| self.away_s(now, method, call, config.limits.retry_after));
        Verdict::Refused(method, via.way_back(source), refusal(request, &via, source, call, away_s))
    }

    /// The seconds of a Retry-After, spread by the name of the call.
    fn away_s(&mut self, now: Instant, method: &str, call: u64, least: Duration) -> u64 {
        let storm = match method {
            "INVITE" | "MESSAGE" => None,
            _ => self.phones.come(now, least).err(),
        };
        let (least, most) = (least.as_secs().max(1), storm.unwrap_or(least * 2).as_secs());
        least + call % (most.saturating_sub(least) + 1)
    }

    /// Remembers a request that has passed. That begins before the overload, when the repetitions
    /// of these requests come.
    pub(crate) fn note_taken(&mut self, now: Instant, request: &Request, config: &Config) {
        if config.limits.backlog.wait_max.is_zero() || request.method == Method::Ack {
            return;
        }
        if !matches!(request.method, Method::Bye | Method::Cancel)
            && let Ok(call_id) = request.headers.call_id()
        {
            self.taken.note(now, name_of(call_id, &config.setting.secret));
        }
        // The response to any request with `oc` has to give it a value (RFC 7339 §4.1).
        if request.headers.parsed_via().is_some_and(|via| via.params.contains("oc")) {
            self.clients_until = now + CLIENTS_FOR;
        }
    }

    /// Whether [`Self::advise`] may have something to do.
    pub(crate) fn has_clients(&self) -> bool {
        self.pressure.seen_at() < self.clients_until
    }

    /// Tells the receiver of a response how much to hold back, if its Via asks for that.
    pub(crate) fn advise(&self, message: &mut Bytes) {
        if let Some(advised) = via::advised(message, self.pressure.advice()) {
            *message = advised;
        }
    }
}

/// The same number that `stateless::tag` prints, so that both know each other's ACKs.
fn name_of(call_id: &[u8], secret: &TokenSecret) -> u64 {
    secret.authenticate(&[b"refusal", call_id])
}

fn hex(number: u64) -> [u8; 16] {
    std::array::from_fn(|at| b"0123456789abcdef"[(number >> (60 - 4 * at)) as usize & 15])
}

/// The 503, made of the request's own lines (RFC 3261 §8.2.6.2).
fn refusal(
    request: &Glance<'_>,
    via: &via::Top<'_>,
    source: Peer,
    call: u64,
    away_s: Option<u64>,
) -> Bytes {
    let tag = hex(call);
    let echoed = [request.via, request.from, request.to, request.call_id, request.cseq];
    let mut out = Vec::with_capacity(echoed.iter().map(|it| it.len()).sum::<usize>() + 192);
    out.extend_from_slice(b"SIP/2.0 503 Service Unavailable\r\nVia: ");
    via.print_seen(source.addr, &mut out);
    let mut put = |parts: &[&[u8]]| parts.iter().for_each(|part| out.extend_from_slice(part));
    if request.has_more_vias {
        request.values("via", "v").skip(1).for_each(|via| put(&[b"\r\nVia: ", via]));
    }
    put(&[b"\r\nFrom: ", request.from, b"\r\nTo: ", request.to, b";tag=", &tag]);
    put(&[b"\r\nCall-ID: ", request.call_id, b"\r\nCSeq: ", request.cseq]);
    if let Some(seconds) = away_s {
        write!(out, "\r\nRetry-After: {seconds}").expect("a vector takes all");
    }
    out.extend_from_slice(b"\r\nContent-Length: 0\r\n\r\n");
    out.into()
}

#[cfg(test)]
mod tests;
