//! The arithmetic of a takeover: the sum of a site's processes, and whether one site could carry
//! the load of another. `docs/guide/large-sites.md` tells it to operators.
//!
//! The numbers come from other processes, so no sum may overflow.

use std::collections::BTreeMap;

use admin_api::{Need, Takeover};
use tier_protocol::{Load, RelayLoad, Share};
use vocab::SiteId;

/// One core, in the unit of a [`Load`].
pub const CORE: u64 = 1_000;
/// Of its CPU a site may plan to use this many percent. Above it, messages begin to queue.
const CPU_PERCENT: u64 = 80;
/// The memory that a record takes beyond its own bytes, by `cargo xtask bench memory`.
const BYTES_BESIDE_RECORD: u64 = 1_000;

fn add(sum: &mut Share, one: Share) {
    sum.used = sum.used.saturating_add(one.used);
    sum.room = sum.room.saturating_add(one.room);
}

/// The load of a site, from those of its processes.
pub(super) fn sum(loads: &[Load]) -> Load {
    let mut sum = Load::default();
    let mut dormant: BTreeMap<SiteId, u64> = BTreeMap::new();
    // Processes, cores and free memory: the processes of one machine share the last two.
    let mut machines: BTreeMap<u64, (u64, u64, u64)> = BTreeMap::new();
    for load in loads {
        add(&mut sum.engines, load.engines);
        add(&mut sum.primaries, load.primaries);
        add(&mut sum.records, load.records);
        add(&mut sum.record_bytes, load.record_bytes);
        add(&mut sum.cpu, Share { room: 0, ..load.cpu });
        add(&mut sum.memory, Share { room: load.memory.used, ..load.memory });
        sum.active = sum.active.saturating_add(load.active);
        sum.calls_per_hour = sum.calls_per_hour.saturating_add(load.calls_per_hour);
        sum.census = sum.census.plus(load.census);
        // All engines tell of the same relays, as far as they reach them.
        if load.relays.len() > sum.relays.len() {
            sum.relays.clone_from(&load.relays);
        }
        for (home, calls) in &load.dormant {
            let kept = dormant.entry(*home).or_default();
            *kept = kept.saturating_add(*calls);
        }
        let (processes, cores, free) = machines.entry(load.machine).or_default();
        // A process with a pool counts once for each thread.
        *processes += (load.engines.room / CORE).clamp(1, 1 << 16);
        *cores = load.cpu.room.max(*cores);
        *free = load.memory.room.saturating_sub(load.memory.used).max(*free);
    }
    for (processes, cores, free) in machines.into_values() {
        add(&mut sum.cpu, Share { used: 0, room: cores.min(processes * CORE) });
        add(&mut sum.memory, Share { used: 0, room: free });
    }
    Load { dormant: dormant.into_iter().collect(), ..sum }
}

/// Whether `by` could carry the load of `home` beside its own.
pub(super) fn judge((home, lost): (SiteId, &Load), (by, left): (SiteId, &Load)) -> Takeover {
    let copies = left.dormant.iter().find(|(of, _)| *of == home).map_or(0, |(_, calls)| *calls);
    // The copies are there already. What rings or lingers would come on top of them.
    let more = lost.active.saturating_sub(copies);
    let each = lost.record_bytes.used / lost.records.used.max(1);
    let need = |of: &str, has: Share, each: u64| {
        let needed = has.used.saturating_add(more.saturating_mul(each));
        Need { of: of.into(), needed, room: has.room }
    };
    let cpu = |of: fn(&Load) -> Share| Need {
        of: "cpu".into(),
        needed: of(left).used.saturating_add(of(lost).used),
        room: of(left).room / 100 * CPU_PERCENT,
    };
    let tighter = |one: Need, other: Need| {
        let weighed = |a: &Need, b: &Need| u128::from(a.needed) * u128::from(b.room);
        let is_other = other.room == 0 || weighed(&other, &one) > weighed(&one, &other);
        if is_other && one.room > 0 { other } else { one }
    };
    let processes = tighter(cpu(|load| load.engines), cpu(|load| load.primaries));
    let mut needs = vec![
        need("calls", left.records, 1),
        need("record_bytes", left.record_bytes, each),
        need("memory", left.memory, each.saturating_add(BYTES_BESIDE_RECORD)),
        tighter(processes, cpu(|load| load.cpu)),
    ];
    needs.extend(needs_of_relays(home, &left.relays));
    let calls_per_hour = lost.calls_per_hour;
    // A thousandth of a core is 3.6 s of CPU time in an hour.
    let call_cpu_us = || lost.cpu.used.saturating_mul(3_600_000) / calls_per_hour;
    Takeover {
        home: home.0,
        by: by.0,
        fits: needs.iter().all(Need::is_met),
        needs,
        calls_per_hour,
        call_cpu_us: (calls_per_hour >= 3_600).then(call_cpu_us),
    }
}

/// What the relays that outlive `home` would have to carry.
fn needs_of_relays(home: SiteId, relays: &[RelayLoad]) -> Vec<Need> {
    let left = || relays.iter().filter(|relay| relay.site != Some(home));
    let need = |of: &str, share: fn(&RelayLoad) -> Share| Need {
        of: of.into(),
        needed: relays.iter().map(|relay| share(relay).used).fold(0, u64::saturating_add),
        room: left().map(|relay| share(relay).room).fold(0, u64::saturating_add),
    };
    let mut needs = vec![need("relay_calls", |relay| relay.calls)];
    if left().map(|relay| relay.packets.room).min() > Some(0) {
        needs.push(need("relay_packets", |relay| relay.packets));
    }
    needs.retain(|need| need.needed > 0);
    needs
}

#[cfg(test)]
mod tests;
