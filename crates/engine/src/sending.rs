//! Where the messages of an engine are sent: to an address as it is, or to the one that was chosen
//! for a host name or a group of next hops.
//!
//! If a request can be sent nowhere, it is answered here as if its receiver had refused it (RFC
//! 3261 §8.1.3.1), so that its call goes on at once.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use bytes::Bytes;
use call::{Chosen, Destination, Peer, Resolver, Transport, TransportAddress, Unsent, Wanted};
use vocab::{CallKey, Instant};

use crate::arrival::{Arrival, Origin};
use crate::config::Config;
use crate::engine::Engine;
use crate::input_output::Output;
use crate::next_hops::{Asker, Counts, Group, Hops, Query, Server, Waiting};
use crate::planted::Planted;
use crate::unreachable::{refused, unreachable};

/// Where the engine's own answers come from.
const NOBODY: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::UNSPECIFIED), 0);

/// The next hops of an engine that begins with these counters.
pub(crate) fn hops(config: &Config, groups: &[Group], counts: Counts) -> Hops {
    let call::Setting { secret, edge, .. } = &config.setting;
    let edge = format!("{}:{}", edge.host, edge.port);
    let asker = Asker { secret: secret.clone(), site: config.here, engine: config.engine, edge };
    Hops::new(asker, groups, counts)
}

/// Sends a message.
pub(crate) fn send(engine: &mut Engine, to: Destination, bytes: Bytes) {
    match to {
        // The ACK of the engine's own 503.
        Destination::Peer(to) if to.addr == NOBODY => {}
        Destination::Peer(to) if to.is_hairpin() => engine.hairpinned.push_back(bytes),
        Destination::Peer(to) => {
            // A dialog knows a carrier by its address, and certificates seldom have one. If the
            // connection has to be opened again, the name of that next hop is what it proves.
            let is_tls = to.transport == Transport::Tls;
            let name = if is_tls { engine.hops.name_of(None, to.into()) } else { None };
            transmit(engine, to, name, bytes);
        }
        Destination::Host { .. } if forgets(engine, &bytes) => {
            send_without_transaction(engine, to, bytes)
        }
        Destination::Host { name, at: Some(at), .. } => send_to(engine, name, at, bytes),
        Destination::Host { at: None, .. } => send_without_transaction(engine, to, bytes),
    }
}

fn forgets(engine: &Engine, bytes: &[u8]) -> bool {
    engine.planted == Some(Planted::AddressForgotten) && bytes.starts_with(b"INVITE ")
}

fn send_to(engine: &mut Engine, name: Bytes, at: TransportAddress, bytes: Bytes) {
    let name = engine.hops.host_of(name, at);
    transmit(engine, at.into(), name, bytes);
}

/// Only here is the address behind a name known, and so whether it may see asserted identities.
fn transmit(engine: &mut Engine, mut to: Peer, name: Option<Bytes>, mut bytes: Bytes) {
    engine.config.setting.leave_lost_edge(&mut to, &bytes);
    if let Some(rules) = &engine.config.admission {
        bytes = rules.peers.shown_to(to.addr, bytes);
    }
    engine.tier.push(Output::Transmit { to, name, bytes });
}

/// An ACK or a CANCEL of which nobody knows where its INVITE went goes to all addresses: those
/// that know of no such INVITE answer 481 (RFC 3261 §9.2), or nothing.
fn send_without_transaction(engine: &mut Engine, to: Destination, bytes: Bytes) {
    let Some(wanted) = Wanted::of(&to, &bytes) else { return };
    let (hops, now) = (&mut engine.hops, engine.now);
    let addresses = match bytes.starts_with(b"ACK ") || bytes.starts_with(b"CANCEL ") {
        true => hops.order(now, &wanted),
        false => match hops.choose(now, &wanted) {
            Chosen::At { place, has_more: _ } => Some(vec![place]),
            Chosen::Nowhere => Some(Vec::new()),
            Chosen::Later => None,
        },
    };
    match addresses {
        None => hops.keep(Waiting { call: None, to, bytes }),
        Some(none) if none.is_empty() => fail(engine, &bytes),
        Some(all) => {
            all.into_iter().for_each(|at| send_to(engine, wanted.name.clone(), at, bytes.clone()));
        }
    }
}

fn fail(engine: &mut Engine, request: &Bytes) {
    let answer = unreachable(request);
    engine.hops.counts.unreachable += u64::from(answer.is_some());
    engine.own_answers.extend(answer);
}

/// Takes the requests of a call's step that have no address. Nothing of this is heard outside, so
/// it need not wait for the put: what follows from it takes the call's lock again.
pub(crate) fn put_off(engine: &mut Engine, key: CallKey, unsent: &[Unsent]) {
    for Unsent { to, bytes, waits } in unsent.iter().cloned() {
        match waits {
            true => engine.hops.keep(Waiting { call: Some(key), to, bytes }),
            false => fail(engine, &bytes),
        }
    }
}

/// A name was looked up: what waited for it goes on.
pub(crate) fn on_found(
    engine: &mut Engine,
    now: Instant,
    name: &Query,
    found: Vec<Server>,
    is_partial: bool,
) {
    for Waiting { call, to, bytes } in engine.hops.note_found(now, name, found, is_partial) {
        match call {
            Some(key) => {
                let arrival = Arrival::of_unsent(bytes, &engine.config.setting.secret);
                engine.admit(now, key, arrival);
            }
            None => send(engine, to, bytes),
        }
    }
}

/// Nobody listens at an address: the requests that can go elsewhere need not wait for an answer.
pub(crate) fn on_refused(engine: &mut Engine, now: Instant, address: SocketAddr) {
    let requests = engine.hops.refuse(now, Peer::from(address).into());
    engine.own_answers.extend(requests.iter().filter_map(refused));
}

/// Whether [`serve`] has something to do.
pub(crate) fn is_due(engine: &Engine, now: Instant) -> bool {
    engine.hops.wake_at() <= now || engine.hops.has_outputs() || !engine.own_answers.is_empty()
}

/// Lets calls hear the engine's own answers, asks the next hops whose turn it is whether they live,
/// and tells what is new of them.
pub(crate) fn serve(engine: &mut Engine, now: Instant) {
    while let Some(answer) = engine.own_answers.pop_front() {
        engine.on_datagram(now, (NOBODY.into(), None), answer, Origin::Outside);
    }
    let Engine { hops, tier, config, .. } = engine;
    let asked = hops.wake(now);
    if let Some(picture) = hops.take_picture() {
        picture.note_dead(&mut config.setting.dead_trunks);
        tier.push(Output::NextHops(Box::new(picture)));
    }
    for (to, bytes) in asked {
        tier.push(Output::Transmit { to: to.into(), name: hops.name_of(None, to), bytes });
    }
    let asks = hops.take_asks().into_iter();
    tier.out.extend(asks.map(|(query, had_srv)| Output::LookUp { query, had_srv }));
}
