//! What groups, queues and parking share for a caller who waits: the clock, the music, the report
//! of the wait, and the way on when nobody takes the call.

use std::time::{Duration, SystemTime};

use interface::{CALLER, Call, Refused, Waypoint};

/// The leg to the destination of a caller whom nobody has taken.
pub(crate) const OTHERWISE: &str = "otherwise";
/// The timer after which music that has failed is played again.
pub(crate) const MUSIC: &str = "music";
const TONES: &str = "tone:523/300+659/300+784/400+0/2500";

pub(crate) fn now_ms<S>(call: &Call<S>) -> u64 {
    call.now().duration_since(SystemTime::UNIX_EPOCH).map_or(0, |it| it.as_millis() as u64)
}

pub(crate) fn play_music<S>(call: &mut Call<S>, music: Option<&String>) -> Result<(), Refused> {
    call.play_repeating(CALLER, music.map_or(TONES, String::as_str))
}

/// A sound has failed, as while the relay restarts. Each new try waits twice as long.
pub(crate) fn retry_music<S>(call: &mut Call<S>, failures: &mut u8) -> Result<(), Refused> {
    *failures = failures.saturating_add(1);
    call.timer(MUSIC, Duration::from_secs(1 << (*failures).min(6)))
}

/// Adds a step to the events of the call. No call fails for the sake of its statistics.
pub(crate) fn note<S>(call: &mut Call<S>, step: Waypoint) {
    let _unnoted = call.note_route(step);
}

/// Notes how a wait has ended that began at `since_ms`.
pub(crate) fn note_end<S>(call: &mut Call<S>, place: Waypoint, outcome: &str, since_ms: u64) {
    let waited_ms = now_ms(call).saturating_sub(since_ms);
    note(call, place.outcome(outcome).waited_ms(waited_ms));
}

/// A leg of its own also reaches the menus and queues that the caller has passed already.
pub(crate) fn hand_over<S>(call: &mut Call<S>, uri: &str) -> Result<(), Refused> {
    call.dial(OTHERWISE, crate::in_office(uri), crate::HANDED_OVER_RINGS)?;
    call.link(CALLER, OTHERWISE)
}
