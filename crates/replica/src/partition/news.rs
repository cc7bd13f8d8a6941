//! Hands the watchers that lack the newest version of their resource to engines.

use tier_protocol::resource::Edition;
use tier_protocol::{Cause, Reply};
use vocab::{CallKey, EngineId, Instant};

use crate::calls::call::Call;
use crate::partition::Partition;
use crate::pushes::Pass;
use crate::spill::Why;

/// Watchers that one input looks at.
const STEP: usize = 256;

/// Notes that these versions may be sent to watchers.
pub(super) fn hear(partition: &mut Partition, editions: &[Edition]) {
    for edition in editions {
        if partition.calls.watchers_mut().raise(*edition) && partition.cx.leads() {
            partition.pushes.begin(Some(edition.resource));
        }
    }
}

/// An engine reads a record, which may be a resource, without its lock.
pub(super) fn read(partition: &mut Partition, engine: EngineId, key: CallKey, turn: u64) {
    let Partition { cx, calls, homes, editions, .. } = partition;
    let call = calls.get(key);
    let record = call.and_then(|call| editions.shown(cx.now, key, call));
    let dormant = call.is_some_and(Call::is_dormant);
    // The version that a dead home sent to its watchers may still lie on the queue.
    let is_stale =
        || call.and_then(Call::home).is_some_and(|home| homes.has_left_batches(cx, home));
    match calls.watchers().is_resource(key) && (record.is_none() || is_stale()) {
        true => cx.reply(engine, Reply::Busy { key, turn }),
        false => cx.reply(engine, Reply::Got { key, turn, record, dormant }),
    }
}

/// Does the work for watchers that has become due, at any member.
pub(super) fn run(partition: &mut Partition) {
    let Partition { cx, calls, outbound, editions, .. } = partition;
    let released = editions.release(cx, calls, outbound);
    hear(partition, &released);
    let Partition { cx, calls, homes, editions, pushes, .. } = partition;
    if !cx.leads() {
        return;
    }
    editions.announce(cx, calls, released);
    if calls.watchers().is_empty() && pushes.len() == 0 {
        return;
    }
    let routed = cx.routed_at.keys().copied();
    pushes.stand_in_for(routed.filter(|home| homes.stands_in_for(cx, *home)).collect());
    for _ in 0..STEP {
        let (fetched, lined) = (step(partition, Pass::Spilled), step(partition, Pass::InMemory));
        if !fetched && !lined {
            break;
        }
    }
    while may_hand(partition)
        && !partition.cx.is_held()
        && let Some(key) = partition.pushes.next(partition.cx.now)
    {
        hand(partition, key);
    }
}

fn may_step(Partition { cx, pushes, spilling, .. }: &Partition, pass: Pass) -> bool {
    pushes.may_step(pass) && (pass == Pass::InMemory || spilling.may_want(cx.now))
}

fn step(partition: &mut Partition, pass: Pass) -> bool {
    if !may_step(partition, pass) {
        return false;
    }
    match partition.pushes.step(&partition.calls, pass) {
        Some(key) if partition.calls.is_spilled(key) => partition.want_row(key, Why::Needed),
        Some(key) => partition.pushes.line_up(key),
        None => {}
    }
    true
}

/// Whether another watcher may be handed. Only `telling_max` are with engines at a time, so that a
/// call never waits behind many of them.
fn may_hand(Partition { cx, calls, homes, .. }: &Partition) -> bool {
    calls.may_hand(cx)
        && calls.handed().news() < cx.config.limits.telling_max
        && !homes.is_site_returning()
}

/// Hands a watcher to an engine. A locked watcher is looked at again when its lock ends.
fn hand(partition: &mut Partition, key: CallKey) {
    let Partition { cx, calls, pushes, .. } = partition;
    let due = calls.watchers().watcher(key).filter(|it| pushes.is_due(calls, *it));
    let Some((resource, _)) = due else { return };
    let Some(call) = calls.get(key) else { return pushes.begin(Some(resource)) };
    if call.is_locked() || call.is_set_aside() {
        return;
    }
    if cx.now < call.not_before() {
        return pushes.put_off(key, call.not_before());
    }
    let version = calls.watchers().newest(resource);
    if let Some(engine) = calls.next_engine() {
        cx.counts.watchers_handed += 1;
        calls.grant(cx, key, engine, Cause::News { version }, None, None);
    }
}

/// When a primary has something to do by time alone.
pub(super) fn next_wake(partition: &Partition) -> Option<Instant> {
    let Partition { cx, calls, editions, pushes, .. } = partition;
    if calls.watchers().is_empty() {
        return None;
    }
    if may_step(partition, Pass::InMemory) || may_step(partition, Pass::Spilled) {
        return Some(cx.now);
    }
    let hand_at = pushes.next_wake(cx.now).filter(|_| may_hand(partition));
    let hand_at = hand_at.map(|at| at.max(cx.held_until));
    hand_at.into_iter().chain(editions.next_wake(calls)).min()
}
