//! A name says all of a run, the lists leave no fault out, and the judge is strict.

mod ledger;
mod races;

use std::collections::BTreeSet;

use super::calls::Kind;
use super::detour::Application;
use super::net::Net;
use super::plan::Shape;
use super::world::World;
use super::{BadName, Excuse, List, Scenario, rng_of, run, workload};
use crate::mixed::Outcome;

/// Plays the ordinary calls. What applications suffer under a fault is in `known-faults.txt`.
fn play(name: &str) -> Outcome {
    let scenario: Scenario = name.parse().unwrap();
    let mut net = Net::new(rng_of(&scenario, 0), scenario.shape.plan(), None, None);
    let calls = workload::ordinary(&mut net.rng.fork(), &scenario);
    World::new(net, &scenario, calls).run()
}

#[test]
fn without_a_fault_each_kind_of_call_is_connected_and_billed_in_each_deployment() {
    for shape in Shape::ALL {
        let calm = Scenario { shape, episodes: Vec::new() };
        let Outcome { complaints, report, .. } = run(&calm, 0, None, None);
        assert_eq!(complaints, [], "{calm}");
        let direct = [Kind::Inbound, Kind::Outbound, Kind::BySpare, Kind::Emergency];
        for kind in [direct, Application::ALL.map(Kind::Through)].concat() {
            assert!(report.counted(kind.counter()) > 0, "{calm}: {}", kind.counter());
        }
        assert_eq!(report.counted("bills judged"), report.counted("calls"), "{calm}");
        assert!(report.counted("pings that a carrier answered") > 0, "{calm}");
    }
}

#[test]
fn two_runs_of_one_name_and_seed_are_the_same() {
    let scenario = "listener/a.line.lossy@0+2".parse().unwrap();
    let [one, other, third] = [1, 1, 2].map(|seed| run(&scenario, seed, None, None));
    assert_eq!(one.trace.hash(), other.trace.hash());
    assert_ne!(one.trace.hash(), third.trace.hash());
}

#[test]
fn each_scenario_is_read_back_from_its_name() {
    let listed = List::ALL.into_iter().flat_map(|(list, _)| list.scenarios(0));
    for scenario in listed.chain((0..1_000).map(Scenario::draw)) {
        assert_eq!(scenario.to_string().parse(), Ok(scenario));
    }
}

#[test]
fn a_wrong_name_is_refused() {
    let refusal = |name: &str| name.parse::<Scenario>().unwrap_err();
    assert_eq!(refusal("a.line.cut"), BadName::Shape);
    assert!(matches!(refusal("plain/c.link.cut"), BadName::Fault { .. }));
    for times in ["1", "-1+2", "1+1e12", "nan+1"] {
        assert_eq!(refusal(&format!("plain/a.line.cut@{times}")), BadName::Times(times.into()));
    }
}

#[test]
fn sixteen_seeds_give_each_pair_both_orders_at_each_offset() {
    let all = (5..21).flat_map(|seed| List::Pairs.scenarios(seed));
    let names: BTreeSet<String> = all.map(|scenario| scenario.to_string()).collect();
    assert_eq!(names.len(), 16 * List::Pairs.scenarios(0).len());
    assert!(names.contains("plain/w.host.dies@0+40,a.host.dies@6+35"));
    assert!(names.contains("large/c.host.dies@0+40,d.host.dies@0+35"));
}

#[test]
fn calls_that_nobody_could_serve_are_counted_and_followed_to_their_end() {
    let Outcome { complaints, report, .. } = play("plain/a.line.cut@0+8,b.line.cut@0+8");
    assert_eq!(complaints, []);
    assert!(report.counted(Excuse::NoWholeHost.counter()) >= 3, "{report}");
    assert!(report.counted("calls hung up at both phones, after an excuse") >= 3, "{report}");
}

#[test]
fn calls_move_to_another_relay_in_time_while_one_of_three_engines_hangs() {
    assert_eq!(play("large/c.engine.hangs@0+12,b.relay.dies@6+6").complaints, []);
}

#[test]
fn a_fenced_site_serves_when_only_its_host_can_have_the_address() {
    assert_eq!(play("listener/b.link.cut@0+40,a.bird.hangs@10+35").complaints, []);
}

#[test]
fn packet_loss_within_a_site_shortens_no_bill() {
    assert_eq!(play("large/c.link.lossy").complaints, []);
}

#[test]
fn the_address_does_not_leave_a_lossy_line_across_a_cut_link() {
    assert_eq!(play("plain/a.line.lossy,a.link.cut@1.7+35").complaints, []);
}

#[test]
fn no_call_is_refused_while_a_view_waits_for_an_election() {
    assert_eq!(play("large/a.service.dies@0+0.846,a.host.dies@4.454+0.267").complaints, []);
}

#[test]
fn a_backup_with_a_bad_disk_has_every_call() {
    for name in ["plain/b.disk.hangs,a.host.dies@6+10", "plain/b.disk.full,a.host.dies@6+10"] {
        let Outcome { complaints, report, .. } = play(name);
        assert_eq!(complaints, []);
        assert_eq!(report.counted(Excuse::SoleCopy.counter()), 0, "{report}");
    }
}

#[test]
fn a_rolling_restart_ends_no_relay_under_its_calls() {
    let ended = |report: &crate::mixed::Report| report.counted("relays that ended under calls");
    let Outcome { complaints, report, .. } = play("plain/a.service.stops@0+0,b.service.stops@12+0");
    assert_eq!(complaints, []);
    assert_eq!(ended(&report), 0, "{report}");
    assert_eq!(ended(&play("plain/a.service.dies@0+0").report), 1);
}

#[test]
fn a_planned_stop_harms_no_call_and_needs_no_excuse() {
    for name in ["dns/a.service.stops", "dns/b.service.stops@0+20", "floating/a.service.stops@0+20"]
    {
        let Outcome { complaints, report, .. } = run(&name.parse().unwrap(), 0, None, None);
        assert_eq!(complaints, [], "{name}");
        for excuse in Excuse::ALL {
            assert_eq!(report.counted(excuse.counter()), 0, "{name}: {report}");
        }
    }
}

#[test]
fn a_quiet_edge_takes_new_calls_after_the_other_edge_and_the_witness_are_lost() {
    assert_eq!(play("dns/a.service.dies,w.host.hangs@3.2+35").complaints, []);
}

#[test]
fn a_site_that_was_cut_off_refuses_no_call_when_the_cut_ends() {
    assert_eq!(play("dns/a.host.cut,b.disk.full@1.4+35").complaints, []);
}

#[test]
fn a_floating_address_leaves_a_dead_host_while_the_witness_is_away() {
    assert_eq!(play("floating/w.link.cut,a.host.hangs@3.2+35").complaints, []);
}

#[test]
fn an_edge_without_a_witness_asks_its_phones_whether_its_line_works() {
    for name in [
        "dns/w.host.dies,a.host.dies@10+35",
        "dns/a.line.cut,w.witness.dies@0.9+35",
        "floating/w.host.dies,b.line.cut@10+35",
        "listener/w.witness.dies,b.line.blackhole@1.4+35",
    ] {
        assert_eq!(play(name).complaints, [], "{name}");
    }
}

#[test]
fn a_floating_address_leaves_a_host_without_a_line_while_the_witness_is_away() {
    assert_eq!(play("floating/a.line.cut,w.witness.dies@0.9+35").complaints, []);
}

#[test]
fn a_site_behind_a_cut_link_is_given_up_in_time_if_its_edge_has_no_line() {
    assert_eq!(play("dns/a.line.cut,b.link.cut@0.9+35").complaints, []);
}

#[test]
fn an_edge_that_fails_behind_a_cut_link_gives_no_site_up() {
    for name in ["dns/b.link.cut,a.host.cut@10+35", "floating/b.link.cut,a.relay.hangs@1.7+35"] {
        assert_eq!(play(name).complaints, [], "{name}");
    }
}

#[test]
fn the_feed_has_each_leg_of_the_carriers_books_through_a_failover() {
    let Outcome { complaints, report, .. } = play("dns/a.host.cut@0+12");
    assert_eq!(complaints, []);
    assert!(report.counted("trunk legs that agree with the books within 2 s") >= 10, "{report}");
    assert!(report.counted("trunk legs read while a store was out of reach") > 0, "{report}");
}

#[test]
fn calls_that_both_hosts_have_lost_are_billed_and_hung_up() {
    // In the second one, host a has the older state, and serves alone before b is back.
    for name in
        ["dns/a.host.dies@70+5,b.host.dies@70+5", "plain/a.host.dies@0+75,b.host.dies@70+45"]
    {
        let Outcome { complaints, report, .. } = play(name);
        assert_eq!(complaints, [], "{name}");
        assert!(report.counted("lost trunk legs that were billed") >= 4, "{report}");
        assert!(report.counted("lost trunk legs that were hung up") >= 4, "{report}");
    }
}

#[test]
fn calls_fill_further_relays_and_leave_them_when_they_die_or_stop() {
    for (fault, ended) in
        [("d.host.dies", 1), ("c.host.dies", 1), ("d.service.stops", 0), ("d.line.cut", 0)]
    {
        let Outcome { complaints, report, .. } = play(&format!("grown/{fault}@0+8"));
        assert_eq!(complaints, [], "{fault}");
        assert_eq!(report.counted("relays that ended under calls"), ended, "{fault}: {report}");
        assert!(report.counted("phones moved to another session of a relay") > 0, "{report}");
    }
}

/// Some of the calls begin while host b is down, so only the disk of host a has them.
#[test]
fn both_sites_get_the_cdr_of_each_lost_call() {
    let Outcome { complaints, report, .. } = play("plain/b.host.dies@0+14,a.host.dies@8+6");
    assert_eq!(complaints, []);
    let lost = report.counted("lost calls with a CDR");
    assert!(lost > 0, "{report}");
    assert_eq!(report.counted("lost calls with a CDR at both sites"), lost);
}

#[test]
fn a_site_without_a_lease_connects_the_emergency_call_that_was_ringing() {
    // In the second scenario, the relay of that call is lost too.
    for name in ["plain/b.site.dies,w.host.hangs@0.9+35", "dns/b.service.dies,w.host.dies@0.9+35"] {
        let Outcome { complaints, report, .. } = run(&name.parse().unwrap(), 0, None, None);
        let of_emergency = complaints.iter().filter(|it| it.what.contains("[emergency]"));
        assert_eq!(of_emergency.count(), 0, "{name}: {complaints:?}");
        assert!(report.counted(Kind::Emergency.counter()) > 0, "{name}: {report}");
    }
}
