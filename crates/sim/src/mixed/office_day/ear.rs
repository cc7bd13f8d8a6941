//! What a party hears, by its SDP and the sessions of the relays that this leads through.

use std::time::Duration;

use super::handset::Handset;
use crate::mixed::line::State;
use crate::mixed::relays::{Farm, port_in, seat_in};

/// No chain has so many records, so a longer way is a loop.
const SESSIONS_MAX: usize = 16;

#[derive(Debug, Default, PartialEq, Eq)]
pub(super) enum Source {
    #[default]
    Nothing,
    /// The call that has this port.
    Party(u16),
    Sound(String),
}

#[derive(Debug, Default)]
pub(super) struct Heard {
    pub(super) source: Source,
    /// A tap records one of the sessions on the way.
    pub(super) is_recorded: bool,
}

pub(super) fn listen(now: Duration, farm: &Farm, call: &Handset) -> Heard {
    let mut heard = Heard::default();
    let sdp = String::from_utf8_lossy(&call.line.remote_sdp);
    let is_mute = sdp.contains("a=inactive") || sdp.contains("a=recvonly");
    if is_mute || sdp.contains("SAVP") != call.is_secure {
        return heard;
    }
    let mut next = seat_in(&sdp);
    let mut port = port_in(&sdp);
    let mut before = None;
    for _ in 0..SESSIONS_MAX {
        let Some(seat) = next else {
            heard.source = port.map_or(Source::Nothing, Source::Party);
            break;
        };
        let Some(sides) = farm.sides.get(&seat) else { break };
        let near = sides.iter().position(|side| {
            side.next_seat == before && (before.is_some() || side.port == Some(call.port))
        });
        let Some(near) = near else { break };
        if !farm.relays(now, &seat) {
            break;
        }
        heard.is_recorded |= farm.taps.records(&seat);
        if let Some((sound, until)) = farm.sounds.get(&(seat.clone(), near))
            && now < *until
        {
            heard.source = Source::Sound(sound.clone());
            break;
        }
        if farm.blocked.contains(&(seat.clone(), near)) {
            break;
        }
        next = sides[1 - near].next_seat.clone();
        port = sides[1 - near].port;
        before = Some(seat);
    }
    heard
}

/// Whether a callee that rings sends early media, and no relay drops that.
pub(super) fn is_announcing(farm: &Farm, call: &Handset) -> bool {
    let seat = seat_in(&String::from_utf8_lossy(&call.line.remote_sdp));
    call.line.state == State::Ringing
        && call.line.has_early_media
        && seat.is_none_or(|seat| !farm.blocked.contains(&(seat, 0)))
}
