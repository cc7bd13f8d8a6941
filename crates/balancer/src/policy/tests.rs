//! Takeovers are undone in any order, an operator's routes prevail, and balancers agree.

use super::*;

const S1: SiteId = SiteId(1);
const S2: SiteId = SiteId(2);
const S3: SiteId = SiteId(3);

fn shown(policy: &Policy) -> (Vec<u16>, Vec<u32>) {
    (policy.serves.values().map(|by| by.0).collect(), policy.weights.values().copied().collect())
}

#[test]
fn takeovers_are_undone_in_any_order() {
    for (first, then, between) in
        [(S1, S2, (vec![1, 3, 3], vec![1, 0, 2])), (S2, S1, (vec![2, 2, 3], vec![0, 2, 1]))]
    {
        let mut policy = Policy::own_calls([S1, S2, S3]);
        policy.take_over(S1, S2);
        policy.take_over(S2, S3);
        assert_eq!(shown(&policy), (vec![3, 3, 3], vec![0, 0, 3]));
        policy.give_back(first);
        assert_eq!(shown(&policy), between);
        policy.give_back(then);
        assert_eq!(policy, Policy { version: 5, ..Policy::own_calls([S1, S2, S3]) });
    }
}

#[test]
fn a_site_that_takes_over_gets_its_own_calls_back() {
    let mut policy = Policy::own_calls([S1, S2]);
    policy.take_over(S2, S1);
    policy.take_over(S1, S2);
    assert_eq!(shown(&policy), (vec![2, 2], vec![0, 2]));
    assert_eq!(policy.failover.takeovers, [(S1, S2)].into());
}

#[test]
fn an_order_ends_only_the_takeovers_that_it_names() {
    let mut policy = Policy::own_calls([S1, S2, S3]);
    policy.take_over(S1, S2);
    let weights = Some([(S1, 5), (S2, 1), (S3, 1)].into());
    policy.obey(RouteOrder { weights, ..RouteOrder::default() });
    assert_eq!(shown(&policy), (vec![2, 2, 3], vec![0, 6, 1]));
    let mut undone = policy.clone();
    undone.give_back(S1);
    assert_eq!(shown(&undone), (vec![1, 2, 3], vec![5, 1, 1]));
    policy.obey(RouteOrder { serves: [(S1, S2)].into(), ..RouteOrder::default() });
    assert_eq!(shown(&policy), (vec![2, 2, 3], vec![0, 6, 1]));
    assert_eq!(policy.failover, Failover::default(), "the route is the operator's now");
}

#[test]
fn the_newer_policy_wins_and_a_tie_is_settled() {
    let route = |version, by| Policy::new(version, [(S1, by)].into(), [(by, 1)].into());
    let mut fenced = route(2, S2);
    fenced.failover.revision = 1;
    fenced.failover.fences.insert(S1, Fence { by: S2, id: 7 });
    for (mut both, agreed) in [
        ([route(5, S1), route(2, S2)], route(5, S1)),
        ([route(2, S1), route(2, S2)], route(3, S2)),
        ([route(2, S2), route(2, S1)], route(3, S2)),
        ([route(2, S2), fenced.clone()], fenced.clone()),
    ] {
        for turn in [0, 1, 0, 1, 0, 1] {
            if let Some(next) = both[turn].following(both[1 - turn].clone()) {
                both[turn] = next;
            }
        }
        assert_eq!(both, [agreed.clone(), agreed]);
    }
}
