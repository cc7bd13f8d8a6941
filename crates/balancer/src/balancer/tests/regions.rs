//! How regions route under operators' orders, when sites die, and when the regions change.

use super::*;
use crate::{Detour, Pattern};

const SITE3: SiteId = SiteId(3);

/// The domain of [`request`] is at home at this site.
fn at(home: SiteId) -> Input {
    let patterns = Pattern::domain("x").into_iter().collect();
    Input::SetRegions(vec![Region {
        name: "west".into(),
        home,
        patterns,
        plan: telephone::Plan::default(),
    }])
}

fn shares(version: u64, [one, two]: [u32; 2]) -> Policy {
    policy(version, [(SITE1, SITE1), (SITE2, SITE2)], [(SITE1, one), (SITE2, two)])
}

fn world(auto_failover: bool) -> World {
    let backups = [(SITE1, SITE2), (SITE2, SITE1)].into();
    let mut world = World::with(health::Config { backups, auto_failover, ..Default::default() });
    world.hears = vec![(SITE1, true), (SITE2, true)];
    world.set(shares(2, [1_000, 1]));
    world.input(at(SITE2));
    world
}

/// Once the last change is forgotten, requests go to the site that the balancer shows.
#[track_caller]
fn assert_served(world: &mut World, site: SiteId, detour: Option<Detour>) {
    world.pass(33_000);
    for method in ["INVITE", "REGISTER"] {
        let call = u32::try_from(world.now.0 / MS).expect("it is small");
        assert_eq!(world.outside(&request(method, call, None)), [Sent::In(site, None)]);
    }
    let shown = &world.balancer.regions()[0];
    assert_eq!((shown.site, shown.detour), (Some(site), detour));
}

#[test]
fn a_region_follows_orders_and_the_health_of_its_home() {
    let mut world = world(false);
    assert_served(&mut world, SITE2, None);
    assert_eq!(world.outside(&bye(SITE1)), [Sent::In(SITE1, None)], "a token counts first");
    world.kill(SITE2);
    assert_served(&mut world, SITE1, Some(Detour::Down));
    world.start(SITE2);
    assert_served(&mut world, SITE2, None);
    world.set(shares(3, [1, 0]));
    assert_served(&mut world, SITE1, Some(Detour::NoShare));
    world.set(policy(4, [(SITE1, SITE1), (SITE2, SITE1)], [(SITE1, 1), (SITE2, 1)]));
    assert_served(&mut world, SITE1, Some(Detour::Routed));
    world.set(shares(5, [1, 1]));
    assert_served(&mut world, SITE2, None);
    for _ in 0..3 {
        world.outside(&request("INVITE", 1, None));
    }
    let counted = &world.balancer.regions()[0];
    assert_eq!((counted.at_home, counted.elsewhere), (7, 6), "repetitions do not count");
}

#[test]
fn after_a_failover_the_recommended_order_brings_a_region_home() {
    let mut world = world(true);
    world.pass(6_000);
    world.hears = vec![(SITE1, true), (SITE2, false)];
    world.kill(SITE2);
    assert_served(&mut world, SITE1, Some(Detour::Routed));
    world.hears = vec![(SITE1, true), (SITE2, true)];
    world.start(SITE2);
    assert_served(&mut world, SITE1, Some(Detour::Routed));
    let advice = world.balancer.health(world.now).remove(1).advice.expect("it is healthy");
    let [health::Step::Route { serves, weights }] = <[_; 1]>::try_from(advice.steps).unwrap()
    else {
        panic!("no route is recommended")
    };
    world.set(Policy::new(9, serves, weights));
    assert_served(&mut world, SITE2, None);
}

#[test]
fn a_cancel_finds_its_call_after_the_regions_have_changed() {
    let mut world = world(false);
    assert_served(&mut world, SITE2, None);
    world.input(at(SITE1));
    // The same regions once more must not make the balancer forget the ones before.
    world.input(at(SITE1));
    assert_eq!(world.outside(&request("CANCEL", 1, None)), [Sent::In(SITE2, Some(SITE1))]);
    assert_served(&mut world, SITE1, None);
    assert_eq!(world.balancer.regions()[0].at_home, 5, "a region keeps its counts");
}

#[test]
fn of_three_sites_the_backup_stands_in() {
    let backups = [(SITE1, SITE3), (SITE2, SITE1), (SITE3, SITE2)].into();
    let sites = |serves: &[(SiteId, SiteId)], shares: [u32; 3]| {
        let weights = [SITE1, SITE2, SITE3].into_iter().zip(shares).collect();
        let policy = Policy::new(1, serves.iter().copied().collect(), weights);
        crate::regions::sites_of(SITE1, &policy, &backups)
    };
    assert_eq!(sites(&[], [1, 1, 0]), [SITE1, SITE3], "a standby takes over from the dead");
    assert_eq!(sites(&[], [0, 1, 1]), [SITE3]);
    assert_eq!(sites(&[], [0, 1, 0]), [], "the shares decide");
    assert_eq!(sites(&[(SITE1, SITE2)], [0, 1, 1]), [SITE2, SITE2]);
}
