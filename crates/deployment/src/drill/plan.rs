//! Which test calls a drill makes, and from which host.
//!
//! The witness calls each public address over each transport, as a phone would. A moving address
//! leads to a chosen edge only on that edge's own host, so each edge is also called from there.

use std::net::SocketAddr;

use node_stores::directory::Store;
use serde_json::Value;

use crate::Outcome;
use crate::entries::{Kind as _, State};
use crate::layout::{Host, Layout, SITES};
use crate::link::DrillListener;
use crate::records::Service;

/// One test call.
pub(super) struct Trial<'a> {
    pub(super) what: String,
    pub(super) caller: &'a Host,
    pub(super) to: SocketAddr,
    pub(super) site: u16,
    pub(super) listener: Option<DrillListener>,
    /// Each call of the drill to one site has its own number, and so its own users.
    pub(super) number: usize,
}

/// The host that is most like a phone to an edge.
pub(super) fn outsider<'a>(layout: &'a Layout, edge: &'a Host) -> &'a Host {
    let others = layout.edges().filter(|it| it.name != edge.name);
    layout.of_site(0).chain(others).next().unwrap_or(edge)
}

/// Each batch has one call at most for each site, since a site moves one call at a time.
pub(super) fn batches<'a>(
    layout: &'a Layout,
    file: &Value,
    store: &Store,
) -> Outcome<Vec<Vec<Trial<'a>>>> {
    let mut all = Vec::new();
    for edge in layout.edges() {
        let is_moving = layout.address.is_some();
        all.extend(SITES.map(|site| Trial {
            what: format!("call through edge {} to site {site}", edge.name),
            caller: if is_moving { edge } else { outsider(layout, edge) },
            to: if is_moving { layout.sip_here(edge) } else { layout.sip(edge) },
            site,
            listener: None,
            number: edge.site.into(),
        }));
    }
    for edge in layout.edges().take(if layout.address.is_some() { 1 } else { 2 }) {
        let caller = outsider(layout, edge);
        // A host that has not joined cannot call.
        if State::get(store, &caller.name)?.is_none() {
            continue;
        }
        for address in layout.sip_in_each_family(edge) {
            for service in Service::all(file).iter().filter(|it| it.transport != "sctp") {
                let to = SocketAddr::new(address.ip(), service.port);
                let listener = listener_of(service);
                if listener.is_none()
                    && all.iter().any(|it| it.to == to && it.caller.name == caller.name)
                {
                    continue;
                }
                let over = service.transport.to_uppercase();
                let what = format!("call from {} to {to} over {over}", caller.name);
                let number = all.len();
                all.push(Trial { what, caller, to, site: SITES[number % 2], listener, number });
            }
        }
    }
    let mut batches = Vec::new();
    while !all.is_empty() {
        batches.push(all.drain(..all.len().min(SITES.len())).collect());
    }
    Ok(batches)
}

fn listener_of(service: &Service) -> Option<DrillListener> {
    service.listener.as_object()?;
    let certificate = service.listener["certificate"].as_str();
    Some(DrillListener {
        transport: service.transport.clone(),
        certificate: certificate.map(Into::into),
        // Only a certificate that travels is known at the host that calls.
        is_only_dialled: service.wants_certificate()
            || certificate.is_some_and(|path| path.starts_with('/')),
    })
}
