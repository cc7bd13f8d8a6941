//! Opens a phone's flow to the other edge, and keeps it open (decision 56).
//!
//! A NAT admits only an edge to which the phone has sent something. So the first edge sends a
//! *probe*: an OPTIONS whose Via leads the answer to the other edge (RFC 3261 §18.2.2). That edge
//! then pings the source of the answer, and the flow counts when the phone answers there too.
//! While that edge is lost, probes take the place of its pings, so that the NAT stays open to it.
//!
//! **Deviation** from §18.2.1: the probe has `received` already, because linphone ignores `maddr`.

use std::time::Duration;

use sip_message::{HeaderName, Host, Request, Response};
use vocab::{Flow, Instant, Peer};

use super::keep_alive;
use crate::io::input_output::Effect;
use crate::io::outbox::Outbox;
use crate::message::destination::Destination;
use crate::message::fields::{MAGIC, is_flow_gone};
use crate::message::flow::{edge_of, is_woken_by_push};
use crate::setting::edges::FixedEdge;
use crate::setting::{Env, Setting};
use crate::state::binding::{Binding, SecondFlow};
use crate::state::servlet::ApplicationState;

/// A binding whose phone cannot register outlasts its expiry by at most this time.
const KEPT_FOR: Duration = Duration::from_hours(24);
/// The first probe lets the answer to the REGISTER go ahead.
const FIRST_AFTER: Duration = Duration::from_millis(200);
/// A PBX that refuses the other edge is asked again after this time. It may ban a sender that it
/// has to refuse every few minutes.
const AFTER_REFUSAL: Duration = Duration::from_hours(1);
/// A flow is forgotten after this many pings in a row without an answer.
const MISSES_MAX: u8 = 4;
/// The pause after a miss begins at a second, and doubles so often.
const DOUBLINGS_MAX: u8 = 9;

/// What a binding knows of the other edge after a REGISTER from `sender`.
pub(super) fn after_register(
    before: Option<&Binding>,
    sender: Peer,
    expires_at: Instant,
    env: &Env<'_>,
) -> Option<Box<SecondFlow>> {
    let mut second = SecondFlow {
        peer: None,
        is_proven: false,
        accepts_pings: false,
        registered_through: sender.flow?.edge,
        kept_until_ms: env.setting.wall_ms(expires_at + KEPT_FOR),
        due_at: Some(env.now + FIRST_AFTER),
        awaited: None,
        misses: 0,
    };
    let Some(before) = before else { return Some(Box::new(second)) };
    if let Some(known) = &before.second
        && before.peer() == Some(sender)
    {
        let SecondFlow { registered_through, kept_until_ms, .. } = second;
        second = SecondFlow { registered_through, kept_until_ms, ..**known };
    } else if !before.phone.is_silent {
        second.peer = before.peers().find(|peer| {
            edge_of(*peer) != edge_of(sender)
                && peer.transport == sender.transport
                && peer.addr.ip() == sender.addr.ip()
        });
        second.is_proven = second.peer.is_some();
    }
    Some(Box::new(second))
}

/// Takes the phones off lost edges, and sends the pings and probes that are due.
pub(crate) fn fire(servlets: &mut [ApplicationState], env: &Env<'_>, effects: &mut Outbox) {
    for kept in servlets.iter_mut().flat_map(|state| &mut state.phones) {
        if kept.take_living_flow(&env.setting.edges).is_some() {
            kept.ping_at = keep_alive::of(kept, env.setting).map(|_| env.now);
        }
        let Some(second) = &mut kept.second else { continue };
        if second.due_at.take_if(|at| *at <= env.now).is_some()
            && let Some(request) = ask(kept, env)
        {
            effects.push(request);
        }
    }
}

/// The ping of a known flow, or else the probe for one.
fn ask(kept: &mut Binding, env: &Env<'_>) -> Option<Effect> {
    let Env { now, setting, key } = *env;
    let pings = setting.phones.keep_alive.filter(|pings| pings.asks)?;
    if !setting.edges.are_fixed() || is_woken_by_push(&kept.phone.contact) {
        return None;
    }
    let first = kept.peer()?;
    let salt = salt_of(kept, setting);
    let misses = kept.second.as_ref()?.misses;
    let unique = setting.secret.authenticate(&[
        &key.0,
        &salt.to_be_bytes(),
        &now.0.to_be_bytes(),
        &[misses],
    ]);
    let mut request = keep_alive::ping(kept, salt, unique, env)?;
    let second = kept.second.as_mut()?;
    let other_edge = setting.edges.other_than(first.flow?.edge);
    let is_replaced =
        second.peer.and_then(edge_of).is_some_and(|it| setting.edges.get(it.edge).is_none());
    if is_replaced || second.awaited.is_some() && misses >= MISSES_MAX {
        second.peer = None;
        second.is_proven = false;
    }
    let Some(other_edge) = other_edge else {
        // The NAT may close all the same, so the flow has to prove itself when its edge is back.
        second.misses = MISSES_MAX / 2;
        second.due_at = Some(now + pings.every);
        let lost_edge = setting.edges.get(second.peer?.flow?.edge)?;
        // An edge drops an answer without a token. With one, it would wake the record's copy.
        let branch = format!("{MAGIC}{unique:016x}");
        lead_answer_away(&mut request, first, lost_edge, &branch, setting)?;
        return Some(Effect::printed(Destination::Peer(first), request.print()));
    };
    if second.peer.is_none() {
        let branch = request.headers.top_branch().ok()??.escape_ascii().to_string();
        lead_answer_away(&mut request, first, other_edge, &branch, setting)?;
    }
    second.awaited = Some(keep_alive::ordinal_of(unique));
    second.misses = misses.saturating_add(1);
    second.due_at = Some(now + Duration::from_secs(1 << misses.min(DOUBLINGS_MAX)));
    Some(Effect::printed(Destination::Peer(second.peer.unwrap_or(first)), request.print()))
}

/// Makes a probe of a ping, to be answered at the edge `to`. `None` if this phone gets no probes.
fn lead_answer_away(
    ping: &mut Request,
    phone: Peer,
    to: &FixedEdge,
    branch: &str,
    setting: &Setting,
) -> Option<()> {
    if !setting.phones.second_flow || phone.transport.is_stream() {
        return None;
    }
    let edge = phone.flow?.edge;
    // A phone overwrites `received` unless the Via names the very address of the sender.
    let sender = setting.edges.get(edge)?.public_for(phone.addr)?;
    let other = to.public_for(phone.addr)?.ip();
    let via = format!(
        "SIP/2.0/UDP {sender};branch={branch};maddr={};received={other}{}",
        Host::Ip(other),
        Flow::VIA_AS_WRITTEN
    );
    ping.headers.set(HeaderName::Via, via);
    Some(())
}

/// Takes an answer to an OPTIONS whose branch has this ordinal and salt.
pub(crate) fn hear(
    servlets: &mut [ApplicationState],
    (ordinal, salt): (u16, u32),
    response: &Response,
    source: Peer,
    env: &Env<'_>,
) -> Option<()> {
    let setting = env.setting;
    let awaits = |kept: &&mut Binding| {
        kept.second.as_ref().is_some_and(|it| it.awaited == Some(ordinal))
            && salt_of(kept, setting) == salt
    };
    let kept = servlets.iter_mut().flat_map(|state| &mut state.phones).find(awaits)?;
    let first = kept.peer()?;
    // An answer with a forged source must not lead the user's calls to a trunk.
    let is_phone = source.addr.ip() == first.addr.ip()
        && setting.is_trusted(source.addr) == setting.is_trusted(first.addr);
    if !is_phone || source.transport != first.transport || is_flow_gone(response) {
        return None;
    }
    let second = kept.second.as_mut()?;
    let is_refusal = matches!(response.status.code(), 401 | 403 | 407);
    match second.peer {
        Some(peer) if peer.flow != source.flow => return None,
        Some(_) if is_refusal && second.accepts_pings => {
            second.peer = None;
            second.is_proven = false;
            second.misses = 0;
            second.due_at = Some(env.now + AFTER_REFUSAL);
        }
        Some(_) => {
            let slot = keep_alive::next_slot(setting.phones.keep_alive?, env);
            // The first flow joins at once. Later, the pings of a whole site would move together.
            if !second.is_proven {
                kept.ping_at = kept.ping_at.map(|at| at.min(slot));
            }
            second.is_proven = true;
            second.misses = 0;
            second.due_at = Some(slot);
        }
        // A phone that has answered to the first edge may have no filter before it.
        None => {
            let other = setting.edges.other_than(first.flow?.edge)?;
            second.peer = Some(Peer { flow: Some(other.flow()), ..source });
            second.accepts_pings = !is_refusal;
            second.due_at = Some(env.now);
        }
    }
    second.awaited = None;
    keep_alive::replace_silent_flow(kept, env);
    Some(())
}

/// What tells these answers from those of other phones and of the first flow; 24 bits.
fn salt_of(kept: &Binding, setting: &Setting) -> u32 {
    let parts = [&b"second flow"[..], kept.phone.timer.as_bytes(), &kept.phone.contact];
    let [a, b, c, ..] = setting.secret.authenticate(&parts).to_be_bytes();
    u32::from_be_bytes([0, a, b, c])
}

#[cfg(test)]
mod tests;
