//! The order in which one call tries the members of a group and the servers of a name. It is drawn
//! from the Call-ID, so that all requests of a call and all engines agree.

use call::TransportAddress;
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
        order.extend(draw(&weights, secret, &seed).into_iter().map(|at| rank[at].place));
    }
    order
}

/// The positions of `weights` in the order in which one call tries them: as they stand, or drawn by
/// weight. Those with weight 0 come last.
pub(super) fn draw(weights: &[Option<u32>], secret: &TokenSecret, of_call: &[u8]) -> Vec<usize> {
    let mut left: Vec<(usize, u64)> =
        weights.iter().enumerate().map(|(at, weight)| (at, weight.unwrap_or(1).into())).collect();
    let mut order = Vec::with_capacity(weights.len());
    if weights.iter().any(Option::is_some) {
        while let total @ 1.. = left.iter().map(|(_, weight)| weight).sum::<u64>() {
            let round = left.len().to_be_bytes();
            let mut drawn = secret.authenticate(&[b"draw", of_call, &round]) % total;
            let is_it = |(_, weight): &(usize, u64)| {
                let is_below = drawn < *weight;
                drawn = drawn.saturating_sub(*weight);
                is_below
            };
            let at = left.iter().position(is_it).unwrap_or_default();
            order.push(left.remove(at).0);
        }
    }
    order.extend(left.into_iter().map(|(at, _)| at));
    order
}
