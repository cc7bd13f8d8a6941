//! Puts trunks or servers in order by their weights (RFC 2782). The order is drawn from a name of
//! the call, so that all engines and sites agree.

use vocab::TokenSecret;

/// The positions of `weights` in the order in which one call tries them: as they stand, or drawn by
/// weight. Those with weight 0 come last.
#[must_use]
pub fn draw_by_weight(weights: &[Option<u32>], secret: &TokenSecret, of_call: &[u8]) -> Vec<usize> {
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
