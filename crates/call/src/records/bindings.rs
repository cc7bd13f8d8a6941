//! The phones that applications keep ([`servlet::Phone`]), and the address or connection at which
//! each phone is reached.
//!
//! The phones are stored beside the application's attributes in the record. `keep_alive` pings the
//! phones, so that their NATs stay open.

pub(crate) mod keep_alive;
pub(crate) mod reg_event;
pub(crate) mod rest;
pub(crate) mod second_flow;

use std::net::SocketAddr;

use bytes::Bytes;
use interface::identity::Identity;
use servlet::Phone;
use servlet::container::PhoneChanges;
use sip_message::{HeaderName, NameAddr, Request, Uri, Via};
use vocab::Peer;

use crate::io::outbox::Outbox;
use crate::io::outside::{Notice, NoticeKind};
use crate::message::destination::Destination;
use crate::message::fields::fingerprint_of;
use crate::message::flow;
use crate::message::routing::destination;
use crate::setting::phones::Nat;
use crate::setting::{Env, Setting};
use crate::state::binding::{Binding, Connected};
use crate::state::crossing::Crossing;

/// Carries out what an application did with phones while it saw `request`.
pub(crate) fn change(
    crossing: &mut Crossing,
    application: u16,
    (sender, made_by): (Peer, u64),
    request: &Request,
    changes: PhoneChanges,
    env: &Env<'_>,
    effects: &mut Outbox,
) {
    for contact in &changes.evicted {
        let what = "has made room for a newer one; `registrar.contacts_max` allows more";
        notice(application, NoticeKind::PhoneEvicted, contact, what, env, effects);
    }
    let (now, setting) = (env.now, env.setting);
    for phone in changes.kept {
        let state = crossing.application_mut(application);
        let Some(&expires_at) = state.timers.get(&phone.timer) else { continue };
        let source = Some(sender.addr);
        let before = state.phones.extract_if(.., |kept| kept.phone.timer == phone.timer).last();
        let before = before.filter(|it| {
            it.phone.contact == phone.contact
                || !phone.instance.is_empty() && it.phone.instance == phone.instance
        });
        let connected = Connected::after(before.as_ref(), sender);
        let has_logged_in = || Identity::of(&request.headers).is_some_and(|it| it.user.is_some());
        let mut second = None;
        if setting.edges.are_fixed() && phone.path.is_empty() && has_logged_in() {
            second = second_flow::after_register(before.as_ref(), sender, expires_at, env);
        }
        // A phone that has been there all the time has heard of each change of its mailbox.
        let knows_its_mail = before.as_ref().is_some_and(|it| {
            !it.phone.is_silent
                && it.peers().any(|peer| peer == sender)
                && it.rest.is_some_and(|rest| rest::is_same_boot(&rest, request, env))
        });
        let earlier_rest = before.as_ref().and_then(|it| it.rest);
        let same = before.filter(|it| it.phone.contact == phone.contact && it.source == source);
        let mut kept = Binding {
            is_at_source: is_at_source(&phone, request, sender.addr, setting),
            phone: Phone { is_silent: false, ..phone },
            source,
            flow: flow::edge_of(sender),
            connected,
            behind_peer: behind_peer(request),
            since_ms: same.map_or_else(|| setting.wall_ms(now), |same| same.since_ms),
            ping_at: None,
            unanswered: 0,
            made_by,
            fingerprint: fingerprint_of(request),
            second,
            refreshes: 0,
            rest: None,
            newer: Bytes::new(),
        };
        kept.ping_at = keep_alive::after_register(&kept, earlier_rest, env);
        if !knows_its_mail {
            super::mwi::tell(&kept.phone.user, made_by, env, effects);
        }
        state.phones.reserve_exact(1);
        state.phones.insert(0, kept);
    }
}

fn behind_peer(request: &Request) -> Option<SocketAddr> {
    let via = Via::parse(&request.headers.values(&HeaderName::Via).nth(1)?).ok()?;
    Identity::of(&request.headers)?.peer?;
    let port = via.rport().flatten().or(via.port).unwrap_or(5060);
    Some(SocketAddr::new(via.received().or(via.host.ip())?, port))
}

/// A Contact or a path is followed only on the host that sent it. That covers phones behind NAT,
/// and a thief who registers an expensive number at the trunk as a user's phone.
fn is_at_source(phone: &Phone, request: &Request, source: SocketAddr, setting: &Setting) -> bool {
    let (first, is_believed) = match phone.path.first() {
        Some(proxy) => (NameAddr::parse(proxy).ok().map(|it| it.uri), setting.follows_routes),
        None => (Uri::parse(&phone.contact).ok(), setting.nat == Nat::Never),
    };
    let host = source.ip().to_canonical();
    match first.as_ref().and_then(destination) {
        // An application that dials this Contact would call any number at the operator's cost.
        Some(_) if first.as_ref().is_some_and(|uri| setting.is_hairpinned(uri)) => true,
        Some(_) if is_believed => false,
        Some(Destination::Peer(named)) if named.addr.ip().to_canonical() == host => {
            // A phone that has learned its public address still has the private one in its Via.
            let via = request.headers.parsed_via().and_then(|via| via.host.ip());
            via.is_some_and(|ip| ip.to_canonical() != host)
                || setting.nat == Nat::Always && named.addr.port() != source.port()
        }
        Some(Destination::Peer(_) | Destination::Host { .. }) | None => true,
    }
}

fn notice(
    application: u16,
    kind: NoticeKind,
    contact: &[u8],
    what: &str,
    env: &Env<'_>,
    effects: &mut Outbox,
) {
    if let Some(servlet) = env.setting.servlet(application) {
        let text = format!("the phone {} {what}", String::from_utf8_lossy(contact));
        effects.push(Notice::effect(servlet.name(), env.key, kind, text));
    }
}
