//! Pauses the turn of an INVITE until the partitions have counted the calls of its user, peer or
//! source, and refuses the INVITE if it exceeds a limit.

use admission::Refusal;
use tier_protocol::Count;
use vocab::{CallKey, Instant, Label, LabelKind};

use crate::arrival::Arrival;
use crate::engine::Engine;
use crate::stateless;
use crate::turn::{State, Turn};

/// The partition of the key `of` has counted. An older replica answers without counts.
pub(crate) fn hear(engine: &mut Engine, now: Instant, of: CallKey, number: u64, counts: &[Count]) {
    let (partition, _) = engine.tier.map.find(of);
    if let Some(key) = engine.bounds.hear(number, partition, counts)
        && engine.turns.get(key).is_some_and(|turn| matches!(turn.state, State::Pause))
        && let Some(turn) = engine.turns.take(key)
    {
        engine.ask(now, key, turn);
    }
}

/// Lets messages wait without the lock: in the call's turn if it goes on, else in one that asks
/// again when the counts have come.
pub(crate) fn put_off(engine: &mut Engine, key: CallKey, waiting: Vec<Arrival>, until: Instant) {
    let paused = || Turn { state: State::Pause, until, wake_at: until, ..Turn::new(Vec::new()) };
    let mut turn = engine.turns.take(key).unwrap_or_else(paused);
    turn.arrivals.extend(waiting);
    engine.turns.keep(key, turn);
}

/// Answers an INVITE for which the quota of this label has no room.
pub(crate) fn refuse(engine: &mut Engine, invite: &Arrival, label: Label, refusal: Refusal) {
    let stats = &mut engine.stats;
    stats.bound_user += u64::from(label.is(LabelKind::User) || label.is(LabelKind::Subscriber));
    stats.bound_peer += u64::from(label.is(LabelKind::Peer));
    stats.bound_source += u64::from(label.is(LabelKind::Source));
    stats.bound_emergency += u64::from(label.is(LabelKind::Emergency));
    if let Some((request, (_, source))) = invite.request().zip(invite.sip()) {
        let (to, bytes) =
            stateless::answer(request, source, refusal, &engine.config.setting.secret);
        engine.send(to, bytes);
    }
}
