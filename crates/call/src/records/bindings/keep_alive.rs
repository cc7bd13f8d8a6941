//! Pings that keep a NAT open, and show when a phone is gone (RFC 3261 §11).
//!
//! A ping has no transaction and advances no counter of the call, so pings make the record cross
//! only when a phone falls silent or answers again. A silent phone is still pinged, because it may
//! become reachable again.

use std::time::Duration;

use bytes::Bytes;
use sip_message::{HeaderName, Method, Request, Response, Uri};
use vocab::{CallKey, Instant, Token, TokenKind};

use super::notice;
use crate::io::input_output::Effect;
use crate::io::outbox::Outbox;
use crate::io::outside::NoticeKind;
use crate::message::destination::Destination;
use crate::message::fields::{MAGIC, MAX_FORWARDS, is_flow_gone};
use crate::message::flow;
use crate::setting::phones::KeepAlive;
use crate::setting::{Env, Setting};
use crate::state::binding::Binding;
use crate::state::servlet::ApplicationState;

/// A phone is silent after this many pings in a row without an answer.
const UNANSWERED_MAX: u8 = 5;
/// The next ping follows an unanswered one after this time, before the NAT has closed.
const AGAIN_AFTER: Duration = Duration::from_secs(4);
/// Half of this is left when the edge returns, which outlasts the pause of a phone that has failed.
const PROLONGED_BY: Duration = Duration::from_mins(30);

/// How this phone is pinged, if it is.
pub(super) fn of(kept: &Binding, setting: &Setting) -> Option<KeepAlive> {
    let is_for_it = |pings: &KeepAlive| match kept.connected {
        // An app that is woken by a push closes its connection, and must not count as silent.
        _ if flow::is_woken_by_push(&kept.phone.contact) => false,
        // Only a request shows that a connection is gone.
        Some(_) => pings.asks,
        None => pings.is_for_all || kept.is_at_source || cannot_register(kept, setting),
    };
    setting.phones.keep_alive.filter(|pings| kept.phone.path.is_empty() && is_for_it(pings))
}

/// The record has come to this site, and nobody knows when its phones were last pinged.
pub(crate) fn take_over(servlets: &mut [ApplicationState], env: &Env<'_>) {
    for kept in servlets.iter_mut().flat_map(|state| &mut state.phones) {
        let pings = of(kept, env.setting);
        (kept.ping_at, kept.unanswered) = (pings.map(|_| env.now), 0);
        if let Some(second) = &mut kept.second {
            second.due_at = Some(env.now);
        }
        // A phone that is not asked here could never show that it is back.
        kept.phone.is_silent &= pings.is_some_and(|pings| pings.asks);
    }
}

/// Sends the pings that are due.
pub(crate) fn fire(servlets: &mut [ApplicationState], env: &Env<'_>, effects: &mut Outbox) {
    let (now, setting, key) = (env.now, env.setting, env.key);
    let mut fell_silent = Vec::new();
    for state in servlets {
        state.forget_phones_without_timer();
        for kept in state.phones.iter_mut().filter(|it| it.ping_at.is_some_and(|at| at <= now)) {
            kept.ping_at = None;
            let (Some(pings), Some(source)) = (of(kept, setting), kept.peer()) else { continue };
            let request = pings.asks.then(|| options(kept, key, now, setting)).flatten();
            kept.unanswered = if request.is_some() { kept.unanswered.saturating_add(1) } else { 0 };
            if kept.unanswered > UNANSWERED_MAX && !kept.phone.is_silent {
                kept.phone.is_silent = true;
                fell_silent.push((state.index, kept.phone.contact.clone()));
            }
            let is_awaited = request.is_some() && !kept.phone.is_silent;
            let pause = if is_awaited { pings.every.min(AGAIN_AFTER) } else { pings.every };
            kept.ping_at = Some(now + pause);
            let to = Destination::Peer(source);
            let bytes = request.unwrap_or(Bytes::from_static(b"\r\n\r\n"));
            effects.push(Effect::printed(to, bytes));
        }
    }
    for (application, contact) in fell_silent {
        let what = "does not answer; it is not rung until it answers or registers again";
        notice(application, NoticeKind::PhoneSilent, &contact, what, env, effects);
    }
}

/// An answer to an OPTIONS whose branch has this salt. Any that the phone gives shows that the way
/// is open.
pub(crate) fn hear(
    servlets: &mut [ApplicationState],
    salt: u32,
    response: &Response,
    env: &Env<'_>,
) {
    if is_flow_gone(response) {
        return;
    }
    let (now, setting) = (env.now, env.setting);
    for ApplicationState { phones, timers, .. } in servlets {
        for kept in
            phones.iter_mut().filter(|kept| kept.unanswered > 0 && salt_of(kept, setting) == salt)
        {
            (kept.unanswered, kept.phone.is_silent) = (0, false);
            kept.ping_at = of(kept, setting).map(|pings| now + pings.every);
            if let Some(expires_at) = timers.get_mut(&kept.phone.timer) {
                prolong(kept, expires_at, env);
            }
        }
    }
}

/// A phone that knows only a lost edge cannot register, so its answer stands for its REGISTER.
fn prolong(kept: &Binding, expires_at: &mut Instant, env: &Env<'_>) {
    let Some(second) = &kept.second else { return };
    if cannot_register(kept, env.setting) && expires_at.since(env.now) < PROLONGED_BY / 2 {
        let left_ms = second.kept_until_ms.saturating_sub(env.setting.wall_ms(env.now));
        *expires_at = (*expires_at).max(env.now + PROLONGED_BY.min(Duration::from_millis(left_ms)));
    }
}

fn cannot_register(kept: &Binding, setting: &Setting) -> bool {
    kept.second.as_ref().is_some_and(|it| setting.edges.is_lost(it.registered_through))
}

/// What tells the answers of one phone from those of the record's other phones; 24 bits.
fn salt_of(kept: &Binding, setting: &Setting) -> u32 {
    // Two flows of one phone may have the same Contact.
    let flow = kept.peer().and_then(flow::number).unwrap_or(0).swap_bytes();
    let hash = setting.secret.authenticate(&[b"ping", &kept.phone.contact]) ^ flow;
    let [a, b, c, ..] = hash.to_be_bytes();
    u32::from_be_bytes([0, a, b, c])
}

fn options(kept: &Binding, key: CallKey, now: Instant, setting: &Setting) -> Option<Bytes> {
    let unique = setting.secret.authenticate(&[&key.0, &kept.phone.contact, &now.0.to_be_bytes()])
        ^ kept.peer().and_then(flow::number).unwrap_or(0);
    Some(ping(kept, salt_of(kept, setting), unique, &Env { key, now, setting })?.print())
}

/// The ordinal in the branch of a [`ping`].
pub(super) fn ordinal_of(unique: u64) -> u16 {
    let [high, low, ..] = unique.to_be_bytes();
    u16::from_be_bytes([high, low])
}

/// An OPTIONS for a phone. `unique` differs from one to the next.
pub(super) fn ping(kept: &Binding, salt: u32, unique: u64, env: &Env<'_>) -> Option<Request> {
    let Setting { secret, edge, here, .. } = env.setting;
    let ordinal = ordinal_of(unique);
    let branch =
        secret.mint(&Token { key: env.key, site: *here, kind: TokenKind::Branch, salt, ordinal });
    let ours = format!("{}:{}", edge.host, edge.port);
    let contact = Uri::parse(&kept.phone.contact).ok()?.without_headers();
    let mut request = Request::new(Method::Options, contact);
    let headers = &mut request.headers;
    headers.push(HeaderName::Via, format!("SIP/2.0/UDP {ours};branch={MAGIC}{branch}"));
    headers.push(HeaderName::MaxForwards, MAX_FORWARDS.to_string());
    headers.push(HeaderName::From, format!("<sip:keep-alive@{ours}>;tag={ordinal}"));
    headers.push(HeaderName::To, [b"<", &kept.phone.user[..], b">"].concat());
    headers.push(HeaderName::CallId, format!("{unique:016x}"));
    headers.push(HeaderName::CSeq, "1 OPTIONS");
    Some(request)
}
