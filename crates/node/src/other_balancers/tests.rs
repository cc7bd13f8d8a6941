//! Balancers that ask each other for their policies agree on one policy, and then stop changing it.

use super::*;

fn route(version: u64, by: u16) -> Route {
    Route { version, serves: [(1, by)].into(), weights: [(by, 1)].into() }
}

#[test]
fn the_newer_policy_wins_and_a_tie_is_settled() {
    for (mut both, agreed) in [
        ([route(5, 1), route(2, 2)], route(5, 1)),
        ([route(2, 1), route(2, 2)], route(3, 2)),
        ([route(2, 2), route(2, 1)], route(3, 2)),
    ] {
        for turn in [0, 1, 0, 1, 0, 1] {
            if let Some(order) = order_to_follow(&both[turn], both[1 - turn].clone()) {
                let (version, weights) = (order.version.unwrap(), order.weights.unwrap());
                both[turn] = Route { version, serves: order.serves, weights };
            }
        }
        assert_eq!(both, [agreed.clone(), agreed]);
    }
}
