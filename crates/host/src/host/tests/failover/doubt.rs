//! When an engine is told that its site may have been replaced, and when that is over.

use super::*;

impl Rig {
    /// Site 2 has just fallen silent, while the balancers at these ports are in touch.
    fn alone(ports: &[u16]) -> Self {
        let mut rig = Self::started(ports);
        rig.tell(false);
        assert!(!rig.doubts_after(500, ports, &[]));
        rig.tell_of(&[], Condition::default());
        rig
    }

    /// Runs while the balancers at `ports` ping. Returns what the engine was last told.
    fn doubts_after(&mut self, ms: u64, ports: &[u16], fenced: &[u16]) -> bool {
        for _ in 0..ms / 100 {
            for port in ports {
                self.ping_from(*port, fenced);
            }
            self.run(100);
        }
        let mut heard = self.host.engine().unwrap().heard.iter();
        let last = heard.rfind(|it| matches!(it, engine::Input::MayBeReplaced(_)));
        matches!(last, Some(engine::Input::MayBeReplaced(true)))
    }
}

#[test]
fn the_doubt_needs_a_silent_site_and_a_silent_balancer_and_lingers() {
    assert!(!Rig::new().doubts_after(3_000, &[], &[]));
    let mut rig = Rig::alone(&[9]);
    assert!(!rig.doubts_after(3_000, &[9], &[]));
    assert!(rig.doubts_after(1_200, &[], &[]));
    assert!(rig.doubts_after(4_900, &[9], &[]));
    assert!(!rig.doubts_after(200, &[9], &[]));
}

#[test]
fn a_fence_begins_the_doubt_and_a_merge_only_prolongs_it() {
    let mut rig = Rig::new();
    rig.tell(true);
    assert!(!rig.doubts_after(500, &[9], &[]));
    assert!(rig.doubts_after(100, &[9], &[1]));
    assert!(rig.doubts_after(6_000, &[9], &[]));
    rig.tell(false);
    assert!(!rig.doubts_after(5_100, &[9], &[]));
}

#[test]
fn the_doubt_ends_after_four_hours_of_silence() {
    let mut rig = Rig::alone(&[9]);
    rig.stand_still((4 * 3_600 - 20) * 1_000);
    assert!(rig.doubts_after(20_000, &[], &[]));
    assert!(!rig.doubts_after(5_200, &[], &[]));
}

#[test]
fn after_one_of_two_balancers_was_away_the_doubt_lasts_until_the_other_site_is_fenced() {
    let mut rig = Rig::alone(&[8, 9]);
    assert!(!rig.doubts_after(3_000, &[8, 9], &[]));
    assert!(rig.doubts_after(1_200, &[9], &[]));
    assert!(rig.doubts_after(10_000, &[8, 9], &[]));
    assert!(!rig.doubts_after(5_200, &[8, 9], &[2]));
}

#[test]
fn without_balancers_an_order_to_wake_the_silent_site_s_calls_ends_the_doubt() {
    let mut rig = Rig::alone(&[]);
    for (site, doubts) in [(3, true), (2, false)] {
        rig.tell_of(&[], Condition { activated: vec![SiteId(site)], ..Condition::default() });
        assert_eq!(rig.doubts_after(5_200, &[], &[]), doubts);
    }
}
