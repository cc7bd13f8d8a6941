//! The order in which one call tries the members of a group and the servers of a name. It is drawn
//! from the Call-ID, so that all requests of a call and all engines agree.

use call::{TransportAddress, draw_by_weight};
use vocab::TokenSecret;

use super::Server;

/// The places of a name: rank by rank, and within a rank by weight (RFC 2782).
pub(super) fn of_servers(
    servers: &[Server],
    secret: &TokenSecret,
    of_call: &[u8],
) -> Vec<TransportAddress> {
    // Another seed than that of the group, or a member would always meet the same servers.
    let seed = [b"srv", of_call].concat();
    let mut order = Vec::with_capacity(servers.len());
    for rank in servers.chunk_by(|one, other| one.rank == other.rank) {
        let weights: Vec<_> = rank.iter().map(|server| server.weight).collect();
        order.extend(draw_by_weight(&weights, secret, &seed).into_iter().map(|at| rank[at].place));
    }
    order
}
