//! A takeover is undone when the site is back, is made again at the next death, and is not made
//! while the death is in doubt.

use super::*;

fn whole() -> SiteReport {
    SiteReport { is_whole: true, ..SiteReport::default() }
}

impl World {
    fn report(&mut self, site: SiteId, report: SiteReport) {
        let (peers, valid_for) = (Vec::new(), Duration::ZERO);
        self.input(Input::Reported { site, peers, valid_for, report: Some(report) });
    }

    fn order(&mut self, home: SiteId, by: SiteId) {
        self.input(Input::Order(RouteOrder { serves: [(home, by)].into(), ..Default::default() }));
    }

    fn fail_over(&mut self, site: SiteId) {
        self.kill(site);
        self.pass(6 * SECOND);
        assert_ne!(self.judge.policy.serves(site), site);
    }

    /// Seconds until the route of a site that comes back now is its own again.
    fn way_home(&mut self, site: SiteId) -> Option<u64> {
        self.revive(site);
        (0..2_000).find(|_| {
            self.pass(SECOND);
            self.judge.policy.serves(site) == site
        })
    }
}

#[test]
fn the_route_goes_home_by_itself_and_later_after_each_relapse() {
    let mut world = World::new(true);
    world.report(S1, whole());
    for seconds in [30, 60, 120, 240, 480, 960, 960] {
        world.fail_over(S1);
        assert_eq!(world.way_home(S1), Some(seconds));
        assert_eq!(world.judge.policy.weights, own(&[S1, S2]).weights);
    }
    world.pass(3_600 * SECOND);
    world.fail_over(S1);
    assert_eq!(world.way_home(S1), Some(30));
    let orders = world.acts.iter().filter(|act| matches!(act, Output::Activate { .. }));
    assert_eq!(orders.count(), 8);
}

#[test]
fn a_refill_a_paused_return_and_an_operator_s_route_keep_it_away() {
    let paused = SiteReport { is_return_paused: true, ..whole() };
    for (home, backup, is_ordered) in [
        (SiteReport::default(), whole(), false),
        (paused.clone(), whole(), false),
        (whole(), paused, false),
        (whole(), whole(), true),
    ] {
        let mut world = World::new(true);
        world.report(S1, home);
        world.report(S2, backup);
        world.fail_over(S1);
        if is_ordered {
            world.order(S1, S2);
        }
        assert_eq!(world.way_home(S1), None);
        assert_eq!(world.advice(S1).expect("it is away").steps.len(), 1);
    }
}

#[test]
fn no_order_is_advised_while_the_route_goes_home_by_itself() {
    let mut world = World::new(true);
    world.report(S1, whole());
    world.fail_over(S1);
    world.way_home(S1);
    world.fail_over(S1);
    world.revive(S1);
    world.pass(45 * SECOND);
    assert_eq!(world.standing(S1), Standing::Healthy);
    let advice = world.advice(S1).expect("it is away");
    assert!(advice.what.contains("by themselves"), "{}", advice.what);
    assert_eq!(advice.steps, []);
}

#[test]
fn a_standby_that_was_rebooted_takes_over_even_while_it_is_fenced() {
    let mut world = World::new(true);
    world.report(S1, whole());
    world.report(S2, SiteReport::default());
    world.fail_over(S2);
    world.revive(S2);
    world.pass(SECOND);
    assert!(world.judge.policy.is_fenced(S2));
    world.fail_over(S1);
    let policy = &world.judge.policy;
    assert_eq!((policy.serves(S2), policy.is_fenced(S2), policy.is_fenced(S1)), (S2, false, true));
    assert_eq!(world.acts.last(), Some(&Output::Activate { home: S1, at: S2 }));
}

#[test]
fn a_cut_before_the_route_is_home_fences_the_site_again() {
    let mut world = World::new(true);
    world.fail_over(S1);
    world.revive(S1);
    world.pass(SECOND);
    let merged = vec![world.judge.policy.failover.fences[&S1].id];
    world.report(S2, SiteReport { merged, ..whole() });
    assert!(!world.judge.policy.is_fenced(S1));
    world.acts.clear();
    world.set(S1, Says { peer: Some(false), ..ALL_HEAR });
    world.pass(SECOND);
    assert!(world.judge.policy.is_fenced(S1));
    assert!(world.advice(S1).expect("it is told").what.contains("is fenced"));
    assert_eq!(world.acts.last(), Some(&Output::Activate { home: S1, at: S2 }));
}

#[test]
fn a_blind_witness_forbids_neither_the_takeover_nor_the_way_home() {
    let mut world = World::new(true);
    world.report(S1, whole());
    let blind = Says { witness: Some(false), ..ALL_HEAR };
    world.set(S2, blind);
    world.pass(SECOND);
    world.set(S1, ALL_MISS);
    world.pass(6 * SECOND);
    assert_eq!(world.judge.policy.serves(S1), S2);
    world.set(S1, blind);
    world.pass(31 * SECOND);
    assert_eq!(world.judge.policy.serves(S1), S1);
}

#[test]
fn a_site_that_may_serve_another_balancer_is_not_taken_over() {
    let silent = SiteReport { misses_balancer: true, ..whole() };
    let heard = SiteReport { heard_by_others: vec![S1], ..whole() };
    // What a witness says of site 1 and of site 2.
    for (report, witness, is_taken_over) in [
        (&silent, [None, None], false),
        (&silent, [Some(false), Some(false)], false),
        (&silent, [Some(false), Some(true)], true),
        (&heard, [Some(false), Some(true)], false),
    ] {
        let mut world = World::new(true);
        world.report(S2, report.clone());
        world.set(S1, Says { witness: witness[0], ..ALL_MISS });
        world.set(S2, Says { witness: witness[1], peer: None, ..ALL_HEAR });
        world.pass(20 * SECOND);
        assert_eq!(world.standing(S1), Standing::Dead);
        assert_eq!(!world.acts.is_empty(), is_taken_over, "{report:?}, {witness:?}");
        if !is_taken_over {
            assert_eq!(world.judge.detour(world.now, S1), Some(S2));
            assert_eq!(world.advice(S1).expect("it is told").steps.len(), 2);
            world.report(S2, whole());
            assert_eq!(world.judge.policy.serves(S1), S2, "the doubt is gone");
        }
    }
}

#[test]
fn a_dead_site_that_an_operator_routes_away_is_fenced() {
    let mut world = World::new(false);
    world.kill(S1);
    world.pass(6 * SECOND);
    world.order(S1, S2);
    assert_eq!((world.judge.policy.version, world.judge.policy.is_fenced(S1)), (2, true));
    world.order(S1, S1);
    assert!(!world.judge.policy.is_fenced(S1));
}

#[test]
fn the_advice_says_where_the_calls_are_while_the_route_is_still_away() {
    for (returned, words) in [(&[S1][..], "has its calls back"), (&[], "are served by site 2")] {
        let mut world = merged(returned);
        world.pass(2 * SECOND);
        let advice = world.advice(S1).expect("its route is away").what;
        assert!(advice.contains(words), "{advice}");
    }
}

/// Site 1 was taken over, and has just merged. Site 2 reports whose calls it has given back.
fn merged(returned: &[SiteId]) -> World {
    let mut world = World::new(true);
    world.report(S1, whole());
    world.fail_over(S1);
    let merged = vec![world.judge.policy.failover.fences[&S1].id];
    world.revive(S1);
    world.pass(200);
    world.report(S2, SiteReport { merged, returned: returned.to_vec(), ..whole() });
    world.acts.clear();
    world
}

#[test]
fn a_cut_fences_no_site_that_has_its_calls_back_or_has_had_time_for_that() {
    for (returned, ms, is_fenced) in
        [(&[S1][..], 1_200, false), (&[S1], 500, true), (&[], 1_200, true), (&[], 5_200, false)]
    {
        let mut world = merged(returned);
        world.pass(ms);
        world.set(S1, Says { peer: Some(false), ..ALL_HEAR });
        world.pass(10 * SECOND);
        assert_eq!(world.judge.policy.is_fenced(S1), is_fenced);
        assert_eq!(world.acts.contains(&Output::Activate { home: S1, at: S2 }), is_fenced);
    }
}

#[test]
fn a_second_death_fences_a_site_that_has_its_calls_back() {
    let mut world = merged(&[S1]);
    world.pass(2 * SECOND);
    assert_eq!(world.judge.policy.runner_of(S1), S1);
    world.fail_over(S1);
    assert_eq!((world.judge.policy.runner_of(S1), world.judge.policy.is_fenced(S1)), (S2, true));
    assert_eq!(world.acts.last(), Some(&Output::Activate { home: S1, at: S2 }));
}

#[test]
fn no_route_goes_home_while_the_site_that_took_over_is_unheard() {
    let mut world = merged(&[S1]);
    world.set(S2, Says { balancer: Some(false), ..ALL_HEAR });
    world.pass(60 * SECOND);
    assert_eq!(world.judge.policy.serves(S1), S2);
    world.set(S2, ALL_HEAR);
    world.pass(31 * SECOND);
    assert_eq!(world.judge.policy.serves(S1), S1);
    assert!(world.judge.policy.failover.returned.is_empty());
}

#[test]
fn a_detour_leads_through_a_third_site_unless_the_backup_hears_the_home() {
    let mut world = World::of(&[S1, S2, S3], [(S1, S3)].into(), true);
    world.set(S1, Says { balancer: Some(false), ..ALL_HEAR });
    world.pass(6 * SECOND);
    for (answers, through) in [(false, S2), (true, S3)] {
        let (observer, valid_for) = (Observer::Peer(S3), Duration::from_secs(2));
        world.input(Input::Observed { observer, site: S1, answers, valid_for });
        assert_eq!(world.judge.detour(world.now, S1), Some(through));
    }
}

#[test]
fn new_calls_follow_the_registrations_when_the_link_stays_cut() {
    let mut world = merged(&[S1]);
    world.pass(2 * SECOND);
    world.set(S1, Says { peer: Some(false), ..ALL_HEAR });
    world.pass(2 * SECOND);
    assert_eq!(world.judge.policy.serves(S1), S2);
    world.pass(2 * SECOND);
    assert_eq!((world.judge.policy.serves(S1), world.judge.policy.is_fenced(S1)), (S1, false));
}

#[test]
fn a_site_that_is_about_to_stop_loses_its_route_without_a_fence_or_an_activation() {
    let mut world = World::new(true);
    world.pass(SECOND);
    world.report(S1, SiteReport { is_stopping: true, ..SiteReport::default() });
    world.pass(40 * SECOND);
    assert_eq!(world.judge.policy.runner_of(S1), S2);
    assert!(!world.judge.policy.has_share(S1) && !world.judge.policy.is_fenced(S1));
    assert!(!world.acts.iter().any(|act| matches!(act, Output::Activate { .. })));
    assert_eq!(world.judge.takeovers(), 0);
    let advice = world.advice(S1).expect("the handover is explained");
    assert!(advice.what.contains("is being stopped") && advice.steps.is_empty(), "{advice:?}");
    world.report(S1, whole());
    assert_eq!(world.judge.policy.serves(S1), S1);
}
