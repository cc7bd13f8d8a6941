//! Asks the kernel for SCTP, if the process itself would open such sockets.

use std::io::ErrorKind;
use std::net::Ipv4Addr;

use engine::next_hops::Query;
use node_config::Config;
use node_config::sections::{next_hops, trunk};
use vocab::Transport;

use super::Notes;
use crate::net::streams::sctp;

/// `false` if a key needs SCTP and the kernel lacks it; the first such key is then noted.
pub(super) fn is_there(config: &Config, notes: &mut Notes<'_>) -> bool {
    // To ask loads the module, which is not done to a machine that has no use for it.
    let Some(key) = needed_by(config) else { return true };
    let made = sctp::socket((Ipv4Addr::UNSPECIFIED, 0).into());
    let is_missing = made.is_err_and(|error| error.kind() == ErrorKind::Unsupported);
    if is_missing {
        notes.obstacle(&key, sctp::MISSING.into(), sctp::REMEDY.into());
    }
    !is_missing
}

fn needed_by(config: &Config) -> Option<String> {
    if let Some(at) = config.listener.iter().position(|one| one.transport == Transport::Sctp) {
        return Some(format!("listener.{at}.transport"));
    }
    // The connections of an engine behind balancers are opened by those.
    let sip = config.sip.as_ref().filter(|sip| config.role.has_engine() && sip.listen.is_some())?;
    let is_sctp = |hop: &str| {
        Query::read(hop).is_some_and(|hop| hop.choice.transport == Some(Transport::Sctp))
    };
    let has_sctp = |hops: &[next_hops::Hop]| hops.iter().any(|hop| is_sctp(hop.at()));
    let mut routes = config.b2bua.iter().flat_map(next_hops::hops);
    let route = routes.find(|(_, hop, _)| hop.texts().iter().any(|text| is_sctp(text)));
    let trunk = config.trunk.iter().position(|one| {
        matches!(one.transport, Some(trunk::Transport::Sctp))
            || one.to.as_deref().is_some_and(has_sctp)
    });
    let group = config.next_hops.iter().position(|group| has_sctp(&group.to));
    route
        .map(|(path, ..)| path.join("."))
        .or(trunk.map(|at| format!("trunk.{at}")))
        .or(group.map(|at| format!("next_hops.{at}.to")))
        .or(sip.dns_sctp.then(|| "sip.dns_sctp".into()))
}
