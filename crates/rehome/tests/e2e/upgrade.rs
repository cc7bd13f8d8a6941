//! Versions side by side: D42 to D44 of the fault list.
//!
//! The other version is release 0.5, which only the full form builds. The short form shows that
//! the procedures lose nothing, with this version alone; `released.rs` has what a release wrote.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use crate::harness::direct_site::wait_linked;
use crate::harness::held::HeldCalls;
use crate::harness::many::{Many, Shape};
use crate::harness::older;
use crate::harness::process::{Node, PROGRAM};
use crate::harness::sipp::{Load, Sipp};
use crate::harness::stage::Stage;
use crate::harness::two_sites::TwoSites;
use crate::harness::{let_pass, sized, try_wait_for};
use crate::registrar::{self, INSTANCE, phone::Phone};

/// Longer than it takes to replace two processes, so that calls meet both versions.
const HOLD: Duration = Duration::from_secs(5);

/// The balancer, engines one by one, then state processes one by one, as
/// `docs/guide/upgrade.md` says.
fn roll(many: &mut Many, to: &Path) -> Duration {
    let began = Instant::now();
    // The balancer is always of this version.
    many.balancer.replace(Path::new(PROGRAM), "-TERM");
    many.wait_engines(2);
    for index in 0..many.engines.len() {
        many.engines[index].replace(to, "-TERM");
        wait_linked(&mut many.engines[index]);
        many.wait_engines(2);
    }
    for index in 0..many.states.len() {
        many.states[index].node.replace(to, "-TERM");
        many.wait_joined(index);
        many.wait_whole(1);
    }
    let states = many.states.iter().map(|state| &state.node);
    assert!(many.engines.iter().chain(states).all(|node| node.runs(to)), "all were replaced");
    began.elapsed()
}

#[test]
fn a_rolling_restart_loses_no_call() {
    roll_there_and_back(PROGRAM.into(), "this version");
}

#[test]
#[ignore = "needs the program of release 0.5: it builds that, unless REHOME_OLDER names it"]
fn d42_d43_a_rolling_upgrade_and_the_way_back_lose_no_call() {
    roll_there_and_back(older::program(), "release 0.5");
}

fn roll_there_and_back(old: PathBuf, name: &str) {
    let mut stage = Stage::new("d42");
    let new = PathBuf::from(PROGRAM);
    ["e", "s"].into_iter().for_each(|names| stage.run_as(names, &old));
    // At the short size other tests keep the machine busy.
    let (calls, per_second) = sized((1_500, 50), (10_000, 100));
    let [callee_at, caller_at] = stage.addresses();
    // Otherwise the balancer gives up the only engine that is left when that waits for a processor.
    let balancer = sized("down_after_ms = 4000\n", "");
    let shape = Shape { partitions: 1, balancer, ..Shape::default() };
    let mut many = Many::start(&stage, callee_at, shape);
    assert!(many.engines.iter().all(|engine| engine.runs(&old)));
    let mut callee = Sipp::callee(&stage, "uas_change", callee_at, calls);
    let load = Load { calls, per_second, hold: HOLD };
    let mut caller = Sipp::caller(&stage, "uac_hold_change", caller_at, many.edge, &load);
    let_pass(Duration::from_secs(3));
    let up = roll(&mut many, &new);
    // As long as a call stands: some have met nothing but the new version.
    let_pass(HOLD);
    let back = roll(&mut many, &old);
    let placed = caller.steps().len();
    let patience = Duration::from_secs(u64::from(calls / per_second)) + HOLD;
    let heard = caller.finish(patience + Duration::from_secs(45));
    let reached = callee.finish(Duration::from_secs(10));
    let overtaken = callee.steps().values().filter(|step| step.overtaken.is_some()).count();
    let [undecodable, newer] = ["engine_undecodable", "engine_needs_newer"].map(|counter| {
        let told = many.engines.iter_mut().filter_map(Node::try_status);
        told.map(|status| status.counters.get(counter).copied().unwrap_or_default()).sum::<u64>()
    });
    stage.say(&format!(
        "{calls} calls at {per_second}/s, each changed and hung up after {} s; the balancer, 2 \
         engines and 3 replicas replaced one by one, {name} to this version in {:.1} s, and back \
         in {:.1} s, {placed} calls placed by then; {} succeeded, {} failed, {} messages repeated \
         by SIPp, {overtaken} BYEs before their ACK; {} records could not be read",
        HOLD.as_secs(),
        up.as_secs_f64(),
        back.as_secs_f64(),
        heard.successful,
        heard.failed + reached.failed,
        heard.repeated + reached.repeated,
        undecodable + newer,
    ));
    assert!(placed < calls as usize, "the load ended before the last process was replaced");
    // A 5xx, or any other answer that the scenario does not want, fails the call.
    assert_eq!([heard.successful, reached.successful], [u64::from(calls); 2]);
    // Datagrams are lost while the only balancer restarts. A lost ACK is sent again only when the
    // callee repeats its 200, and the BYE may come before that.
    assert!(overtaken <= calls as usize / 100, "more ACKs were lost than a restart explains");
    assert_eq!(undecodable + newer, 0);
}

/// Site 1 dies, returns, and dies for good: its calls cross, are refilled, cross again, and are
/// hung up at site 2.
fn lost_and_taken_over(stage: &Stage, calls: u32) -> [u64; 3] {
    let callee_at = stage.address();
    let mut sites = TwoSites::start_behind(stage, callee_at, "");
    let hold = Duration::from_secs(u64::from(calls / 100) + 40);
    let load = Load { calls, per_second: 100, hold };
    let mut sipp = HeldCalls::place(stage, callee_at, sites.edge, &load);
    let all = u64::from(calls);
    sites.wait_crossed(all);
    sites.one.kill();
    sites.one.start_again();
    let came = try_wait_for(Duration::from_secs(20), || {
        let status = sites.one.try_status()?;
        (status.calls_active + status.calls_dormant.values().sum::<u64>() >= all).then_some(())
    });
    assert!(came.is_some(), "the calls did not come home");
    sites.wait_crossed(all);
    sites.lose_site_1();
    let [heard, reached] = sipp.finish(hold + Duration::from_secs(45));
    let status = sites.two.try_status().expect("it lives");
    let unread = ["engine_undecodable", "engine_needs_newer", "engine_entries_poison"];
    let unread = unread.map(|counter| status.counters.get(counter).copied().unwrap_or_default());
    assert_eq!(unread, [0; 3], "site 2 could not read what site 1 wrote");
    [heard.successful, reached.successful, status.activated]
}

#[test]
#[ignore = "needs the program of release 0.5: it builds that, unless REHOME_OLDER names it"]
fn d44_sites_of_two_versions_back_each_other_up() {
    let calls = sized(200, 1_000);
    let old = older::program();
    for old_site in ["site1", "site2"] {
        let mut stage = Stage::new("d44");
        stage.run_as(old_site, &old);
        let told = lost_and_taken_over(&stage, calls);
        stage.say(&format!(
            "{old_site} runs release 0.5, the other site this version; site 1 with {calls} calls \
             killed, returned, killed: {} BYEs answered, {} reached the callee, {} activated",
            told[0], told[1], told[2],
        ));
        assert_eq!(told[..2], [u64::from(calls); 2]);
    }
}

/// Each site in turn changes what the other one wrote, and is killed.
fn registered_to_and_fro(stage: &mut Stage, new_site: &'static str) {
    stage.configure("site", registrar::section(""));
    stage.configure(new_site, "keep_alive = \"crlf\"\n".into());
    let mut sites = TwoSites::start_behind(stage, stage.address(), "");
    let [mut desk, mut soft] = [(); 2].map(|()| Phone::new(stage, "al", sites.edge));
    desk.registers(&format!("<sip:desk@10.0.0.1>{INSTANCE}, <sip:gone@10.0.0.1>;q=0.1"));
    sites.wait_crossed(1);
    sites.lose_site_1();
    assert_eq!(soft.finds("al"), ["desk@10.0.0.1", "gone@10.0.0.1"]);
    soft.registers("<sip:gone@10.0.0.1>;expires=0, <sip:soft@10.0.0.2>;q=0.5");
    sites.one.start_again();
    sites.wait_ready();
    sites.balancer.admin().route(1, 1, &[(1, 1), (2, 0)]);
    sites.wait_crossed(1);
    sites.two.kill();
    assert_eq!(soft.finds("al"), ["desk@10.0.0.1", "soft@10.0.0.2"]);
    if new_site == "site1" {
        let phones = registrar::listed(&sites.one);
        assert_eq!(phones[0].source, Some(desk.at.to_string()), "it was carried along");
        assert_ne!(phones[1].source, phones[0].source, "that of the slot's earlier contact");
        let rebooted = desk.registers(&format!("<sip:desk@10.0.0.3>{INSTANCE}"));
        assert_eq!(rebooted, ["desk@10.0.0.3", "soft@10.0.0.2"]);
    }
}

#[test]
#[ignore = "needs the program of release 0.5: it builds that, unless REHOME_OLDER names it"]
fn d44_registrations_are_read_and_changed_by_both_versions() {
    let old = older::program();
    for old_site in ["site1", "site2"] {
        let mut stage = Stage::new("d44_registrations");
        stage.run_as(old_site, &old);
        registered_to_and_fro(&mut stage, if old_site == "site1" { "site2" } else { "site1" });
        stage.say(&format!("{old_site} runs release 0.5: registrations went there and back"));
    }
}

#[test]
fn registrations_are_read_and_changed_by_each_site_in_turn() {
    registered_to_and_fro(&mut Stage::new("registrations_in_turn"), "site1");
}
