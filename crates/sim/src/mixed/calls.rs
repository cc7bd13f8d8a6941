//! The workload of calls between two peers, which the routing table connects. Some of their phones
//! speak PRACK, and some callers use TCP or end with a transfer.

use super::actor::{Cast, Seat};
use super::layout::{EDGE, Front};
use super::talk::Talk;

pub(super) fn cast(cast: &mut Cast<'_>, calls: usize) {
    for _ in 0..calls {
        cast.add(|cast, seat| {
            let mut talk = between_peers(cast, seat, "peer");
            for line in &mut talk.lines {
                line.manner.is_reliable = cast.rng.chance(300);
            }
            talk.refers_to = cast.rng.chance(200).then(|| format!("sip:elsewhere@{EDGE}"));
            if cast.layout.front != Front::Foreign && cast.rng.chance(200) {
                talk.lines[0].agent.transport = "tcp";
                talk.cover.has_connection = true;
                talk.kind = "calls connected: from a phone over TCP";
            }
            talk
        });
    }
}

/// A call from a trusted peer to a number that begins with `prefix`.
pub(super) fn between_peers(cast: &mut Cast<'_>, seat: Seat, prefix: &str) -> Talk {
    let number = format!("{prefix}-{}-", seat.number);
    cast.setup.peers.push(seat.phone(0).ip());
    cast.setup.routes.push((number.clone(), seat.phone(1)));
    let from = format!("sip:caller{}@{}", seat.number, seat.phone(0));
    Talk::new(cast, seat, from, format!("sip:{number}@{EDGE}"))
}
