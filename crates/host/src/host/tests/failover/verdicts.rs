//! What a process makes of the sites that its balancers hear.

use super::*;

const OTHER: SiteId = SiteId(2);

#[test]
fn a_pong_errs_towards_doubt_about_the_other_balancer_and_the_sites_that_it_hears() {
    for (after_ms, misses_balancer, heard) in
        [(400, false, vec![OTHER]), (450, true, vec![OTHER]), (650, true, vec![])]
    {
        let mut rig = Rig::started(&[8, 9]);
        rig.tell(false);
        rig.ping_hearing(8, &[], vec![OTHER]);
        rig.ping_from(8, &[]);
        rig.run(after_ms);
        let report = rig.ping(&[]).into_iter().find_map(|it| {
            let Output::Edge { bytes, .. } = it else { return None };
            let Ok(EdgeFrame::Pong { report, .. }) = EdgeFrame::decode(&bytes, &secret()) else {
                return None;
            };
            report
        });
        let report = report.expect("a ping has its pong");
        assert_eq!((report.misses_balancer, report.heard_by_others), (misses_balancer, heard));
    }
}

#[test]
fn a_message_of_a_moved_call_goes_back_to_the_balancer_only_if_that_hears_its_home() {
    for (heard, bounced, taken_here) in [(vec![OTHER], true, 0), (vec![], false, 1)] {
        let mut rig = Rig::new();
        rig.tell_of(&[], Condition::default());
        rig.ping_hearing(9, &[], heard);
        let (source, bytes) = (Peer::from(at(5060)), Bytes::from_static(b"BYE"));
        let bounce = engine::Output::Bounce { source, bytes, to: OTHER, is_of_dialog: true };
        rig.host.engine_mut().unwrap().says.push_back(bounce);
        let said = rig.give(Input::Engine(engine::Input::Wake));
        let is_bounced = said.iter().any(|it| matches!(it, Output::Edge { .. }));
        assert_eq!((is_bounced, rig.got().0), (bounced, taken_here));
    }
}
