//! Which host is blamed for what is seen.

use admin_api::{HostFitness, MachineStatus};

use super::super::causes::tests::deployment;
use super::*;

const A: usize = 0;
/// The host that answers.
const B: usize = 1;
const W: usize = 2;

fn silence(seen: &mut Seen, is_heard: bool) {
    seen.is_silent = true;
    seen.front_error = Some("no answer in time".into());
    seen.machine = None;
    seen.clock_ahead_ms = None;
    seen.fitness = HostFitness { heard: is_heard, ..HostFitness::default() };
}

fn machine(seen: &mut Seen) -> &mut MachineStatus {
    seen.machine.as_mut().unwrap()
}

/// The conditions and their hosts, after `fault` has struck three healthy hosts.
fn after(fault: impl FnOnce(&mut [Seen])) -> String {
    let healthy = |host: admin_api::HostOverview| Seen {
        is_own: host.name == "b",
        host,
        fitness: HostFitness { line: Grade::Fit, link: Grade::Fit, ..HostFitness::default() },
        machine: Some(MachineStatus::default()),
        clock_ahead_ms: Some(0),
        uptime_ms: 2 * PROBED_WITHIN_MS,
        ..Seen::default()
    };
    let mut all: Vec<_> = deployment().hosts.into_iter().map(healthy).collect();
    fault(&mut all);
    let word = |it: Finding| format!("{}:{}", it.condition, it.host.unwrap_or_default());
    look(&all).into_iter().map(word).collect::<Vec<_>>().join(" ")
}

#[test]
fn a_silent_host_is_down_only_if_it_is_not_heard_elsewhere() {
    assert_eq!(after(|_| {}), "");
    assert_eq!(after(|all| silence(&mut all[A], false)), "HostDown:a");
    assert_eq!(after(|all| silence(&mut all[A], true)), "LinkDown:a");
    let both =
        |is_heard| after(|all| [A, W].iter().for_each(|it| silence(&mut all[*it], is_heard)));
    assert_eq!(both(true), "LinkDown:b");
    assert_eq!(both(false), "HostDown:a HostDown:w");
}

#[test]
fn a_line_is_judged_only_while_its_probes_can_work() {
    assert_eq!(after(|all| all[A].fitness.line = Grade::Unfit), "LineDown:a");
    assert_eq!(after(|all| all[A].fitness.line_loss_percent = 20), "PacketLoss:a");
    assert_eq!(after(|all| all[A].fitness.link_loss_percent = 2), "");
    let with = |line, more: fn(&mut [Seen])| {
        after(|all| {
            all[A].fitness.line = line;
            more(all);
        })
    };
    assert_eq!(with(Grade::Unfit, |all| all[A].front_error = Some("refused".into())), "EdgeDown:a");
    assert_eq!(with(Grade::Unknown, |_| {}), "ProbeNeverWorked:a");
    assert_eq!(with(Grade::Unknown, |all| all[B].uptime_ms = 0), "");
    assert_eq!(with(Grade::Unknown, |all| all[A].machine = None), "", "it has not answered");
}

#[test]
fn a_host_that_is_out_of_the_dns_is_named_unless_a_fault_explains_it() {
    assert_eq!(after(|all| all[A].fitness.out_of_dns = true), "OutOfDns:a");
    let with_dead_line = after(|all| {
        all[A].fitness.out_of_dns = true;
        all[A].fitness.line = Grade::Unfit;
    });
    assert_eq!(with_dead_line, "LineDown:a");
}

#[test]
fn the_clock_that_differs_is_wrong_even_at_the_host_that_answers() {
    assert_eq!(after(|all| all[A].clock_ahead_ms = Some(-1_500)), "");
    for ahead_ms in [Some(3_600_000), Some(-6_000)] {
        assert_eq!(after(|all| all[A].clock_ahead_ms = ahead_ms), "ClockWrong:a");
        let others = after(|all| [A, W].iter().for_each(|it| all[*it].clock_ahead_ms = ahead_ms));
        assert_eq!(others, "ClockWrong:b");
    }
}

#[test]
fn a_date_that_breaks_tls_is_not_blamed_on_the_link() {
    let refuse = |seen: &mut Seen| {
        silence(seen, true);
        seen.front_error = Some(format!("TLS fails, as {}", node_tls::own::OUT_OF_TIME));
    };
    assert_eq!(after(|all| refuse(&mut all[A])), "ClockWrong:a");
    assert_eq!(after(|all| [A, W].iter().for_each(|it| refuse(&mut all[*it]))), "ClockWrong:b");
}

#[test]
fn disks_and_the_loss_of_all_memory_are_told() {
    assert_eq!(after(|all| machine(&mut all[A]).disk_waits_ms = 2_000), "");
    assert_eq!(after(|all| machine(&mut all[A]).disk_waits_ms = 10_000), "DiskFails:a");
    assert_eq!(after(|all| machine(&mut all[W]).disk_error = Some("EIO".into())), "DiskFails:w");
    assert_eq!(after(|all| machine(&mut all[B]).disk_write_ms = 900), "DiskSlow:b");
    assert_eq!(after(|all| machine(&mut all[A]).has_restored = true), "");
    let both = after(|all| all[A..=B].iter_mut().for_each(|it| machine(it).has_restored = true));
    assert_eq!(both, "Blackout:");
}

#[test]
fn a_late_answer_over_a_lossy_link_blames_no_process() {
    let found = after(|all| {
        silence(&mut all[A], true);
        all[A].site_error = Some("no answer in time".into());
        all[A].fitness.link = Grade::Fit;
        all[A].fitness.link_loss_percent = 20;
    });
    assert_eq!(found, "PacketLoss:a");
}
