//! Which sites could carry which, and what they would be short of.

use super::*;

const GB: u64 = 1_000_000_000;

/// A process on a machine of four cores, with 1 GB free.
fn process(machine: u64, cpu: u64) -> Load {
    let (cpu, memory) = (Share { used: cpu, room: 4 * CORE }, Share { used: GB, room: 2 * GB });
    Load { machine, cpu, memory, ..Load::default() }
}

fn engine(machine: u64, cpu: u64) -> Load {
    Load { engines: Share { used: cpu, room: CORE }, ..process(machine, cpu) }
}

fn primary(machine: u64, cpu: u64, active: u64, copies: u64) -> Load {
    Load {
        primaries: Share { used: cpu, room: CORE },
        records: Share { used: active + copies, room: 1_000_000 },
        record_bytes: Share { used: (active + copies) * 500, room: 4 * GB },
        active,
        dormant: vec![(SiteId(1), copies)],
        ..process(machine, cpu)
    }
}

fn judged(home: &[Load], by: &[Load]) -> Takeover {
    judge((SiteId(1), &sum(home)), (SiteId(2), &sum(by)))
}

/// What is short: of what, needed, room.
fn short(home: &[Load], by: &[Load]) -> Vec<(String, u64, u64)> {
    let takeover = judged(home, by);
    let short = takeover.needs.into_iter().filter(|need| !need.is_met());
    let short: Vec<_> = short.map(|need| (need.of, need.needed, need.room)).collect();
    assert_eq!(takeover.fits, short.is_empty());
    short
}

#[test]
fn copies_that_are_there_need_no_more_room() {
    let home = [engine(1, 10), primary(1, 10, 600_000, 0)];
    assert_eq!(short(&home, &[engine(2, 10), primary(2, 10, 400_000, 590_000)]), []);
    let full = [engine(2, 10), primary(2, 10, 400_001, 590_000)];
    assert_eq!(short(&home, &full), [("calls".into(), 1_000_001, 1_000_000)]);
}

#[test]
fn the_processes_of_one_machine_share_its_free_memory() {
    let home = [engine(1, 10), primary(1, 10, 900_000, 0)];
    let (needed, room) = (2 * GB + 900_000 * 1_500, 3 * GB);
    assert_eq!(
        short(&home, &[engine(2, 0), primary(2, 0, 0, 0)]),
        [("memory".into(), needed, room)]
    );
    assert_eq!(short(&home, &[engine(2, 0), primary(3, 0, 0, 0)]), []);
}

#[test]
fn the_busiest_kind_of_process_decides() {
    let home = [engine(1, 500), engine(1, 500), primary(1, 300, 0, 0)];
    assert_eq!(short(&home, &[engine(2, 300), engine(2, 300), primary(2, 500, 0, 0)]), []);
    let one_engine = [engine(2, 0), primary(2, 0, 0, 0)];
    assert_eq!(short(&home, &one_engine), [("cpu".into(), 1_000, 800)]);
    let busy_primary = [engine(2, 0), engine(2, 0), primary(2, 501, 0, 0)];
    assert_eq!(short(&home, &busy_primary), [("cpu".into(), 801, 800)]);
    let small = |load: Load| Load { cpu: Share { room: CORE, ..load.cpu }, ..load };
    let one_core = [engine(2, 0), engine(2, 0), primary(2, 0, 0, 0)].map(small);
    assert_eq!(short(&home, &one_core), [("cpu".into(), 1_300, 800)]);
}

#[test]
fn a_site_without_an_engine_carries_nothing() {
    let home = [engine(1, 0), primary(1, 0, 0, 0)];
    assert_eq!(short(&home, &[primary(2, 0, 0, 0)]), [("cpu".into(), 0, 0)]);
}

#[test]
fn the_cost_of_a_call_is_told_from_one_call_a_second_on() {
    let home = |calls_per_hour| [Load { calls_per_hour, ..engine(1, 150) }, primary(1, 50, 0, 0)];
    assert_eq!(judged(&home(360_000), &[]).call_cpu_us, Some(2_000));
    assert_eq!(judged(&home(3_599), &[]).call_cpu_us, None);
}

#[test]
fn no_number_of_another_process_overflows() {
    let most = Share { used: u64::MAX, room: u64::MAX };
    let census = tier_protocol::Census { talking: u64::MAX, ..Default::default() };
    let load = Load { cpu: most, memory: most, record_bytes: most, census, ..Load::default() };
    let load = Load { active: u64::MAX, calls_per_hour: u64::MAX, ..load };
    let site = [load.clone(), load];
    assert!(!judged(&site, &site).fits);
}

#[test]
fn the_relays_that_are_left_need_room_for_the_sound_of_all() {
    let relay = |site, calls| RelayLoad {
        site: Some(SiteId(site)),
        calls: Share { used: calls, room: 2_499 },
        packets: Share { used: calls * 100, room: 200_000 },
    };
    let short_with = |relays| {
        let one = Load { relays, ..engine(2, 10) };
        short(&[engine(1, 10), primary(1, 10, 0, 0)], &[one.clone(), one, primary(2, 10, 0, 0)])
    };
    assert_eq!(short_with(vec![relay(1, 1_000), relay(2, 1_000)]), []);
    assert_eq!(
        short_with(vec![relay(1, 1_500), relay(1, 0), relay(2, 1_500)]),
        [("relay_calls".into(), 3_000, 2_499), ("relay_packets".into(), 300_000, 200_000)]
    );
    assert_eq!(short_with(vec![relay(1, 1_500), relay(2, 0), relay(2, 1_500)]), []);
    assert_eq!(short_with(vec![relay(1, 1)]), [("relay_calls".into(), 1, 0)]);
}
