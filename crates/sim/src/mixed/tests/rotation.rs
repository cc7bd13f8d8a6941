//! The secret is rotated, process by process, under all workloads and in the midst of faults.

use std::time::Duration;

use vocab::TokenSecret;

use crate::mixed::actor::Cast;
use crate::mixed::{
    Outcome, Weather, calls, charging, draw, gateways, net, sound, trunk, users, watchers, world,
};

const AFTERWARDS: &str = "calls connected: after a rotation";
/// A step reaches all processes within this time.
const STEP: Duration = Duration::from_secs(2);

/// The operator removes the old secret when its calls are over, or at once.
fn rotate(seed: u64, is_patient: bool) -> Outcome {
    let (mut rng, layout, script) = draw(seed, Weather::Stories);
    let (mut draws, over) = (rng.fork(), script.closing + Duration::from_secs(60));
    let mut cast = Cast::new(&mut draws, &layout, &script);
    calls::cast(&mut cast, 8);
    for workload in
        [users::cast, charging::cast, watchers::cast, gateways::cast, trunk::cast, sound::cast]
    {
        workload(&mut cast);
    }
    (0..2).for_each(|_| users::cast_late(&mut cast, over + 2 * STEP, AFTERWARDS));
    let (first, old, new) = (cast.moment().min(cast.moment()), [38; 32], [39; 32]);
    let last = if is_patient { over } else { first + 2 * STEP };
    let mut net = net::Net::new(rng, layout, None, None);
    for (at, current, second) in
        [(first, old, Some(new)), (first + STEP, new, Some(old)), (last, new, None)]
    {
        for place in layout.processes() {
            let at = at + cast.rng.between_us(0, STEP.as_micros() as u64);
            net.secrets.push((at, place, TokenSecret::rotated([38; 16], current, second)));
        }
    }
    world::Simulation::new(net, cast.setup, cast.actors, &script).run()
}

#[test]
fn a_rotation_loses_no_call_and_no_registration() {
    let (seeds, mut afterwards) = (6, 0);
    for seed in 0..seeds {
        let Outcome { complaints, report, .. } = rotate(seed, true);
        assert!(complaints.is_empty(), "seed {seed}: {complaints:?}");
        afterwards += report.counted(AFTERWARDS);
    }
    assert!(afterwards > seeds, "only {afterwards} users were reached afterwards");
}

#[test]
fn the_tokens_of_a_removed_secret_find_no_call() {
    let mut complaints = (0..12).flat_map(|seed| rotate(seed, false).complaints);
    assert!(complaints.any(|complaint| complaint.what.contains("481")));
}
