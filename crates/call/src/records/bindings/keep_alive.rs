//! Pings that keep a NAT open, and show when a phone is gone (RFC 3261 §11).
//!
//! A ping has no transaction and advances no counter of the call, so pings make the record cross
//! only when a phone falls silent or answers again. A silent phone is still pinged, because it may
//! become reachable again.

use std::time::Duration;

use bytes::Bytes;
use sip_message::{HeaderName, Method, Request, Response, Uri};
use vocab::{CallKey, Instant, Token, TokenKind};

use super::{notice, rest};
use crate::io::input_output::Effect;
use crate::io::outbox::Outbox;
use crate::io::outside::NoticeKind;
use crate::message::destination::Destination;
use crate::message::fields::{MAGIC, MAX_FORWARDS, is_flow_gone};
use crate::message::flow;
use crate::setting::phones::KeepAlive;
use crate::setting::{Env, Setting};
use crate::state::binding::{Binding, Rest};
use crate::state::servlet::ApplicationState;

/// A phone is silent after this many pings in a row without an answer.
const UNANSWERED_MAX: u8 = 5;
/// The pings of so long a time leave together, so that site and edge wake once for all of them.
const TICK: Duration = Duration::from_millis(20);
/// The next ping follows an unanswered one after this time, before the NAT has closed.
const AGAIN_AFTER: Duration = Duration::from_secs(4);
/// Each phone is pinged within this time after its record has come to this site.
const SPREAD_MAX: Duration = Duration::from_secs(2);
/// Half of this is left when the edge returns, which outlasts the pause of a phone that has failed.
const PROLONGED_BY: Duration = Duration::from_mins(30);

/// How this phone is pinged, if it is.
pub(super) fn of(kept: &Binding, setting: &Setting) -> Option<KeepAlive> {
    let is_for_it = |pings: &KeepAlive| match kept.connected {
        // An app that is woken by a push closes its connection, and must not count as silent.
        _ if flow::is_woken_by_push(&kept.phone.contact) => false,
        // Only a request shows that a connection is gone.
        Some(_) => pings.asks,
        None => setting.phones.suspects_nat || needs_pings(kept, *pings, setting),
    };
    setting.phones.keep_alive.filter(|pings| kept.phone.path.is_empty() && is_for_it(pings))
}

/// Whether a phone is pinged for a known reason. Any other one may be reachable although it ignores
/// OPTIONS, and so never counts as silent.
fn needs_pings(kept: &Binding, pings: KeepAlive, setting: &Setting) -> bool {
    pings.is_for_all
        || kept.connected.is_some()
        || kept.is_at_source
        || cannot_register(kept, setting)
}

/// The record has come to this site, and nobody knows when its phones were last pinged.
pub(crate) fn take_over(servlets: &mut [ApplicationState], env: &Env<'_>) {
    // The pings of a whole site are spread, but only over a tenth of their interval, because a NAT
    // may have been quiet for the whole of it.
    let spread = env.setting.phones.keep_alive.map_or(Duration::ZERO, |pings| pings.every / 10);
    let [.., lot] = env.key.0;
    let first_at = env.now + spread.min(SPREAD_MAX) * u32::from(lot) / 256;
    for kept in servlets.iter_mut().flat_map(|state| &mut state.phones) {
        let pings = of(kept, env.setting);
        kept.ping_at = pings.map(|_| first_at);
        kept.unanswered = 0;
        if let Some(second) = &mut kept.second {
            second.due_at = Some(first_at);
        }
        // A phone that is not asked here could never show that it is back.
        kept.phone.is_silent &=
            pings.is_some_and(|pings| pings.asks && needs_pings(kept, pings, env.setting));
    }
}

/// When a phone that has just been heard is pinged next.
fn next_at(pings: KeepAlive, env: &Env<'_>) -> Instant {
    rest::tick_before(env.now + pings.every, TICK, env)
}

/// The first ping after a REGISTER. `earlier` is how the binding has rested until then.
///
/// A phone that needs one ping between two refreshes gets it together with that of its second
/// flow, which saves a turn. That makes no ping later, and adds none at a steady pace.
pub(super) fn after_register(
    kept: &Binding,
    earlier: Option<Rest>,
    env: &Env<'_>,
) -> Option<Instant> {
    let pings = of(kept, env.setting)?;
    let latest = next_at(pings, env);
    let Some(earlier) = earlier else { return Some(latest) };
    let pace = earlier.lasts.saturating_sub(earlier.ends_at.since(env.now));
    let refresh_at = env.now + pace;
    if let Some(shared) = kept.second.as_ref().and_then(|second| second.due_at)
        && latest < refresh_at
        && refresh_at < shared + pings.every
    {
        return Some(shared.min(latest));
    }
    Some(latest)
}

/// The next *slot* of this record: the moment of each interval that its key chooses.
///
/// No REGISTER spreads the pings of second flows. If each counted from its last answer, those that
/// a busy moment or a takeover has brought together would stay together.
pub(super) fn next_slot(pings: KeepAlive, env: &Env<'_>) -> Instant {
    let [.., high, low, _] = env.key.0;
    let ticks = pings.every.as_millis() / TICK.as_millis();
    let lot = (ticks * u128::from(u16::from_be_bytes([high, low]))) >> u16::BITS;
    let lead = TICK * u32::try_from(lot).unwrap_or_default();
    let slot = rest::tick_before(env.now + pings.every + lead, pings.every, env) - lead;
    // A ping that has left a little before its slot needs no second one in that slot.
    if slot.since(env.now) <= TICK { next_at(pings, env) } else { slot }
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
            let must_answer = request.is_some() && needs_pings(kept, pings, setting);
            kept.unanswered = if must_answer { kept.unanswered.saturating_add(1) } else { 0 };
            if kept.unanswered > UNANSWERED_MAX && !kept.phone.is_silent {
                kept.phone.is_silent = true;
                fell_silent.push((state.index, kept.phone.contact.clone()));
            }
            let is_awaited = must_answer && !kept.phone.is_silent;
            let pause = if is_awaited { pings.every.min(AGAIN_AFTER) } else { pings.every };
            kept.ping_at = Some(now + pause);
            let to = Destination::Peer(source);
            let bytes = request.unwrap_or(Bytes::from_static(b"\r\n\r\n"));
            effects.push(Effect::printed(to, bytes));
            replace_silent_flow(kept, env);
        }
    }
    for (application, contact) in fell_silent {
        let what = "does not answer; it is not rung until it answers or registers again";
        notice(application, NoticeKind::PhoneSilent, &contact, what, env, effects);
    }
}

/// Lets a second flow that answers take the place of a silent first one. As both are pinged
/// together, the next turn may be a whole interval away.
pub(super) fn replace_silent_flow(kept: &mut Binding, env: &Env<'_>) {
    if kept.phone.is_silent && kept.take_living_flow(&env.setting.edges).is_some() {
        kept.ping_at = of(kept, env.setting).map(|_| env.now);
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
    let setting = env.setting;
    for ApplicationState { phones, timers, .. } in servlets {
        for kept in
            phones.iter_mut().filter(|kept| kept.unanswered > 0 && salt_of(kept, setting) == salt)
        {
            (kept.unanswered, kept.phone.is_silent) = (0, false);
            kept.ping_at = of(kept, setting).map(|pings| next_at(pings, env));
            if let Some(expires_at) = timers.get_mut(&kept.phone.timer) {
                prolong(kept, expires_at, env);
            }
        }
    }
}

/// A phone that knows only a lost edge cannot register, so its answer stands for its REGISTER.
fn prolong(kept: &mut Binding, timer: &mut Instant, env: &Env<'_>) {
    let Some(kept_until_ms) = kept.second.as_ref().map(|it| it.kept_until_ms) else { return };
    let expires_at = kept.rest.map_or(*timer, |rest| rest.ends_at);
    if !cannot_register(kept, env.setting) || expires_at.since(env.now) >= PROLONGED_BY / 2 {
        return;
    }
    let left_ms = kept_until_ms.saturating_sub(env.setting.wall_ms(env.now));
    let prolonged = expires_at.max(env.now + PROLONGED_BY.min(Duration::from_millis(left_ms)));
    match &mut kept.rest {
        Some(rest) => rest.ends_at = prolonged,
        None => *timer = prolonged,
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
