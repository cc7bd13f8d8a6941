//! Adds up what relays have measured of each party, and names what was wrong with the sound.

use admin_api::LegSound;
use admin_api::call_event::Quality;

use crate::legs::{Leg, Legs};
use crate::steps::seconds;

/// People hear a loss of this share of the packets.
const LOSS_HEARD_PERCENT: f64 = 3.0;
/// The usual jitter buffer does not even out more.
const JITTER_HEARD_MS: f64 = 40.0;
/// A phone may take a moment to begin sending.
const SILENCE_HEARD_MS: u64 = 3_000;

pub(crate) fn of_legs(legs: &Legs<'_>) -> Vec<LegSound> {
    let mut all = Vec::new();
    for leg in legs.of_parties() {
        // The sound of a party may pass a relay only in the record before its hairpin.
        let carries_it = |other: &&Leg<'_>| {
            !other.sound.is_empty() && legs.speaker(other).is_some_and(|it| std::ptr::eq(it, leg))
        };
        if let Some(measured) = std::iter::once(leg).chain(&legs.0).find(carries_it) {
            all.push(sum(leg, &measured.sound));
        }
    }
    all
}

/// A leg has one stretch for each session at a relay, and several for a long one.
fn sum(leg: &Leg<'_>, stretches: &[&Quality]) -> LegSound {
    let total = |of: fn(&Quality) -> u64| stretches.iter().map(|it| of(it)).sum();
    let mut relays: Vec<_> = stretches.iter().map(|it| it.relay.clone()).collect();
    relays.dedup();
    let loss = |it: &&Quality| it.loss_percent.unwrap_or(0.0);
    let worst = stretches.iter().copied().max_by(|one, other| loss(one).total_cmp(&loss(other)));
    LegSound {
        party: leg.party.to_owned(),
        via: leg.via.to_owned(),
        relays,
        codec: stretches.iter().rev().find_map(|it| it.codec.clone()),
        duration_ms: total(|it| it.duration_ms),
        silent_ms: total(|it| it.silent_ms),
        packets_in: total(|it| it.packets_in),
        packets_out: total(|it| it.packets_out),
        loss_percent: mean(stretches, |it| it.loss_percent),
        worst_loss_percent: worst.and_then(|it| it.loss_percent),
        estimated: worst.is_some_and(|it| it.estimated && loss(&it) > 0.0),
        loss_out_percent: mean(stretches, |it| it.loss_out_percent),
        jitter_ms: mean(stretches, |it| it.jitter_ms),
        mos: mean(stretches, |it| it.mos),
    }
}

/// The mean over time, with one decimal.
fn mean(stretches: &[&Quality], of: fn(&Quality) -> Option<f64>) -> Option<f64> {
    let mut sum = 0.0;
    let mut time = 0.0;
    for stretch in stretches {
        if let Some(value) = of(stretch) {
            sum += value * stretch.duration_ms as f64;
            time += stretch.duration_ms as f64;
        }
    }
    (time > 0.0).then(|| (sum / time * 10.0).round() / 10.0)
}

pub(crate) fn faults(all: &[LegSound]) -> Vec<String> {
    let is_mute = |it: &LegSound| {
        it.silent_ms >= SILENCE_HEARD_MS && it.silent_ms + SILENCE_HEARD_MS > it.duration_ms
    };
    if all.len() > 1 && all.iter().all(is_mute) {
        return vec!["no sound: the relay got nothing from any party".to_owned()];
    }
    let mut faults = Vec::new();
    for sound in all {
        let party = &sound.party;
        if is_mute(sound) {
            faults.push(format!("one-way sound: nothing came from {party}"));
        } else if sound.silent_ms >= SILENCE_HEARD_MS {
            let time = seconds(sound.silent_ms);
            faults.push(format!("one-way sound: nothing came from {party} for {time}"));
        }
        let about = if sound.estimated { "about " } else { "" };
        let heard = |loss: Option<f64>| loss.filter(|loss| *loss >= LOSS_HEARD_PERCENT);
        if let Some(loss) = heard(sound.loss_percent) {
            faults.push(format!("loss: {about}{loss:.0} % of the packets from {party}"));
        } else if let Some(loss) = heard(sound.worst_loss_percent) {
            faults.push(format!("loss: at times {about}{loss:.0} % of the packets from {party}"));
        }
        if let Some(loss) = heard(sound.loss_out_percent) {
            faults.push(format!("loss: {loss:.0} % of the packets to {party}"));
        }
        if let Some(jitter) = sound.jitter_ms.filter(|jitter| *jitter >= JITTER_HEARD_MS) {
            faults.push(format!("jitter: {jitter:.0} ms in the packets from {party}"));
        }
    }
    faults
}
