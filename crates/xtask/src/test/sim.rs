//! The step `sim`. While the workload stays the same, each `--excused-max` may only fall.

use super::{Run, programs};
use crate::run;

/// The short form has the same seeds each time, so that a change is judged by itself.
const SHORT: &[&str] = &[
    "--seeds 300 --from 10000",
    "--world wide --seeds 100 --from 10000",
    "--scenario every-message --seeds 1 --one-blow",
    "--scenario office-day --seeds 200 --from 0",
    "--world hosts --scenario singles --every 9 --from 0 --excused-max 2",
    "--world hosts --scenario rented-singles --every 11 --from 0 --excused-max 0",
    "--world hosts --seeds 20 --from 0 --excused-max 4",
    "--world hosts --scenario paths --every 37 --from 0 --excused-max 4",
    // These faults of the guide's deployment pass the beacons, or part the hosts.
    "--world hosts --scenario paths --only dns/b.carrier.cut --from 0",
    "--world hosts --scenario paths --only dns/a.carriers.cut --from 0",
    "--world hosts --scenario paths --only dns/a.sip.deaf --from 0",
    "--world hosts --scenario paths --only dns/b.line.stutters --from 0",
    "--world hosts --scenario paths --only dns/a.hosts.cut --from 0",
    "--world hosts --scenario no-witness --only a.b.cut --from 0",
    "--world hosts --scenario paths --only dns/a.link.stutters@0+40 --from 0",
    // The lease holds on each transport, whatever phones do with a Via.
    "--world hosts --scenario partitions --every 23 --from 0",
    "--world hosts --scenario tls --every 47 --from 0",
    // Connections hold stale INVITEs, and those that an edge opens do not follow a moving address.
    "--world hosts --scenario tls-dns/a.carrier.cut@0+40 --from 0",
    "--world hosts --scenario tls-dns/a.phones.cut@0+40 --from 0",
    "--world hosts --scenario tls-dns/a.hosts.mute@0+40 --from 0",
    "--world hosts --scenario tls-floating/a.edge.hangs@0+40 --from 0",
    "--world hosts --scenario tls-floating/a.b.mute@0+6 --from 0",
    // A moving address follows the parties, and leaves a host that starves.
    "--world hosts --scenario paths --only floating/a.carrier.cut@0+40 --from 0",
    "--world hosts --scenario paths --only listener/b.phones.cut@0+6 --from 0",
    "--world hosts --scenario paths --only listener/a.cpu.starves@0+40 --from 0",
    // A site or an engine that was cut off begins and ends no call by what it has missed.
    "--world hosts --scenario floating/a.edge.hangs@0+40,a.host.cut@0+35 --from 0",
    "--world hosts --scenario large/d.link.cut@0+2 --from 0",
    "--world hosts --scenario singles --only link.lossy@0+40 --from 0",
    "--world hosts --scenario large/c.engine.hangs@0+2 --from 0",
    "--world hosts --scenario floating/w.host.away@0+40,a.cpu.starves@0+40 --from 0",
    "--world hosts --scenario floating/a.cpu.starves@0+40 --from 0",
    "--world hosts --scenario floating/w.host.away@0+40,b.line.mute@0+40 --from 0",
    // One host is whole in these pairs, and has to serve alone.
    "--world hosts --scenario listener/a.edge.hangs@0+40,a.service.hangs@1.7+35 --from 0",
    "--world hosts --scenario plain/a.service.hangs@0+40,a.line.blackhole@1.4+35 --from 0",
    "--world hosts --scenario dns/b.edge.dies@0+40,b.line.cut@0+35 --from 0",
    "--world hosts --scenario plain/a.line.cut@0+40,a.link.cut@3.2+35 --from 0",
    "--world hosts --scenario plain/a.link.lossy@0+40,a.site.dies@6+35 --from 0",
    "--world hosts --scenario dns/a.edge.dies@0+40,b.edge.hangs@1.7+35 --from 0",
    "--world hosts --scenario large/c.link.lossy@0+40,d.host.dies@6+35 --from 0",
    "--world hosts --scenario large/d.link.lossy@0+40,a.site.dies@0+35 --from 0",
    "--world hosts --scenario large/b.disk.hangs@0+40,a.link.lossy@3.2+35 --from 0",
    "--world hosts --scenario large/b.relay.dies@0+40,d.engine.hangs@0.3+35 --from 0",
    "--world hosts --scenario large/b.host.cut@0+40,c.host.dies@0+35 --from 0",
    // A host without its link gets the vote of the witness over its line.
    "--world hosts --scenario listener/b.link.cut@0+40,a.line.blackhole@6+35 --from 0",
    "--world hosts --scenario dns/a.line.cut,b.link.cut@0.9+35 --from 0",
    "--world hosts --scenario floating/b.link.cut,a.relay.hangs@1.7+35 --from 0",
    // SIP passes a lossy link, and phones stay at a lossy edge while the other one is new to them.
    "--world hosts --scenario plain/a.site.dies@0+40,b.link.lossy@0.3+35 --from 0",
    "--world hosts --scenario dns/a.line.lossy@0+40,b.host.dies@0.3+35 --from 0",
    "--world hosts --scenario dns/b.link.cut@0+40,a.line.lossy@6+35 --from 0",
    // A trunk's calls do not move to and fro over a lossy link, during its cut or after it.
    "--world hosts --scenario dns/a.carrier.cut@0+40,b.link.lossy@14+12 --from 0 --seeds 2",
    "--world hosts --scenario dns/a.carrier.cut@0+8,b.link.lossy@14+12 --from 0 --seeds 2",
    // A host that has only just recovered has to take over.
    "--world hosts --scenario dns/b.link.cut@0+40,a.host.dies@46+30 --from 0",
    "--world hosts --scenario dns/b.phones.cut@0+15,a.carrier.cut@25+35 --from 0",
    "--world hosts --scenario dns/b.line.cut@0+15,a.carrier.cut@25+35 --from 0",
    // An emergency call is hung up while all sites are down.
    "--world hosts --scenario listener/b.site.dies@0+40,a.host.dies@8+2 --from 0",
    // A disk goes back, and a clock is wrong.
    "--world hosts --scenario going-back --only dns/a. --from 0",
    // An engine hangs while it holds a call that has to leave its relay.
    "--world hosts --scenario large/b.relay.dies@0+40,a.engine.hangs@0+35 --from 0",
];
/// A line without `--from` draws seeds that no run has had. The hosts have fixed seeds, because
/// their known faults are listed by seed.
const FULL: &[&str] = &[
    "--seeds 5000",
    "--scenario every-message --seeds 11 --from 0",
    "--scenario office-day --seeds 10000",
    "--world wide --seeds 1000",
    // Duplicated, reordered and stale deliveries, a million of each seed.
    "--scenario deliveries --seeds 1 --from 0",
    "--world mixed --seeds 2000",
    "--world hosts --scenario singles --from 0 --excused-max 14",
    "--world hosts --scenario rented-singles --from 0 --excused-max 15",
    "--world hosts --scenario grown-singles --from 0 --excused-max 4",
    "--world hosts --scenario paths --from 0 --excused-max 19",
    "--world hosts --scenario partitions --from 0",
    "--world hosts --scenario tls --from 0",
    "--world hosts --scenario no-witness --from 0 --excused-max 35",
    "--world hosts --scenario going-back --from 0 --excused-max 27",
    "--world hosts --scenario stops --from 0 --excused-max 0",
    "--world hosts --scenario flaps --from 0 --excused-max 2",
    "--world hosts --scenario twins --from 0 --excused-max 661",
    "--world hosts --scenario reboots --from 0 --excused-max 1256",
    "--world hosts --scenario pairs --from 0 --excused-max 7888",
    "--world hosts --scenario rented-pairs --from 0 --excused-max 4462",
    "--world hosts --seeds 500 --from 0 --excused-max 90",
    "--world hosts --scenario known",
];
const BOTH: &[&str] = &[
    "--world mixed --seeds 60 --from 0 --excused-max 72",
    "--scenario steady --seeds 40 --from 60",
    "--scenario flapping --seeds 2 --from 0",
    "--scenario blackout --seeds 20 --from 0",
    "--prove-the-tester",
];

/// Runs every line, so that one violation hides no other.
pub(super) fn step(run: &Run) -> Result<(), String> {
    let own = if run.is_full() { FULL } else { SHORT };
    let mut outcome = Ok(());
    for line in own.iter().chain(BOTH) {
        let mut command = programs::program(run.root, run.is_full(), "sim");
        command.args(line.split(' ')).args(["--known", "crates/sim/known-faults.txt"]);
        outcome = outcome.and(run::finish(command));
    }
    outcome
}
