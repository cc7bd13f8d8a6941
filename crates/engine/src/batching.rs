//! Turns that nobody waits for begin together, where a partition has several replicas (decision 54).
//!
//! Their commands then share frames, and a 180 shares its put with a 200 that follows at once.

use sip_message::{Message, Method};
use vocab::{CallKey, Instant};

use crate::arrival::{Arrival, Kind};
use crate::engine::Engine;
use crate::turn::{State, Turn};

/// Begins a turn, at once or with the next batch. Waiting unlocks show that the engine is busy with
/// several replicas; without them there is nothing to share.
pub(crate) fn begin_turn(engine: &mut Engine, now: Instant, key: CallKey, mut turn: Turn) {
    let may_wait = turn.is_batched || !engine.tier.unlocks.is_empty();
    if !may_wait || !turn.arrivals.iter().all(is_unawaited) {
        return engine.begin_turn(now, key, turn);
    }
    if !std::mem::replace(&mut turn.is_batched, true) {
        let at = engine.tier.unlocks.next_batch(now, engine.config.limits.batch_wait);
        (turn.state, turn.wake_at, turn.until) = (State::Pause, at, at);
    }
    engine.turns.keep(key, turn);
}

/// Whether a message is an ACK, a provisional response without early media, or a response to BYE.
fn is_unawaited(arrival: &Arrival) -> bool {
    match arrival.sip() {
        Some((Message::Request(request), _)) => {
            arrival.kind == Kind::Ack && request.body.is_empty()
        }
        Some((Message::Response(response), _)) => {
            response.status.is_provisional() && response.body.is_empty()
                || response.headers.cseq().is_ok_and(|it| it.method == Method::Bye)
        }
        None => false,
    }
}
