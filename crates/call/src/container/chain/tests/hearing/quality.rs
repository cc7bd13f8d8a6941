//! What a call tells of the quality of its sound. Alice is the party 0, and the desk the party 1.

use super::*;
use crate::Changed;
use crate::events::{Event, Quality};
use crate::media::order::{Reading, Report};

impl Scene {
    /// So many packets of alice and of the desk come in a second; 50 are all.
    fn measured(per_second: [u64; 2]) -> Self {
        let mut scene = Self::new(Relay::Always);
        scene.stage.world.setting.emits_events = true;
        scene.relay.per_second = per_second;
        scene.call(&[dial("desk"), link("caller", "desk")]);
        scene
    }

    fn hang_up_after(&mut self, seconds: u64) {
        self.run(seconds);
        self.stage.sends("alice", Method::Bye);
        self.run(1);
    }

    fn stretches(&self, party: usize) -> Vec<Quality> {
        let mut leg_of_alice = 0;
        let mut all = Vec::new();
        for effect in &self.stage.world.accounts {
            let Effect::Events(events) = effect else { continue };
            for event in &events.list {
                if let Event::Admitted(caller) = event {
                    leg_of_alice = caller.leg;
                } else if let Event::Quality(quality) = event
                    && usize::from(quality.leg != leg_of_alice) == party
                {
                    all.push(Quality::clone(quality));
                }
            }
        }
        all
    }
}

#[test]
fn loss_is_found_without_rtcp_in_short_and_long_calls() {
    for seconds in [5, 15, 100] {
        let mut scene = Scene::measured([40, 50]);
        scene.hang_up_after(seconds - 1);
        let [alice, desk] = [0, 1].map(|party| scene.stretches(party));
        assert_eq!((alice[0].loss, alice[0].mos), (Some(200), Some(26)), "{alice:?}");
        assert_eq!((desk[0].loss, desk[0].mos), (Some(0), Some(44)), "{desk:?}");
        assert!(alice[0].is_estimated);
        assert_eq!(alice.iter().map(|it| it.packets_in).sum::<u64>(), 40 * seconds);
    }
}

#[test]
fn a_party_that_sends_nothing_is_silent_unless_it_is_on_hold() {
    for (direction, silent_ms) in [("sendrecv", 8_000), ("sendonly", 0)] {
        let mut scene = Scene::measured([0, 50]);
        scene.offer("desk", direction);
        scene.hang_up_after(6);
        let alice = &scene.stretches(0)[0];
        assert_eq!((alice.silent_ms, alice.mos), (silent_ms, None), "{alice:?}");
    }
}

#[test]
fn what_a_dead_relay_has_measured_is_told_beside_that_of_the_next() {
    let mut scene = Scene::measured([40, 50]);
    scene.run(12);
    scene.relay.per_second = [50, 50];
    scene.kill_relay();
    scene.hang_up_after(30);
    let told: Vec<_> = scene.stretches(0).into_iter().map(|it| (it.relay, it.loss)).collect();
    assert_eq!(told, [("relay-0".into(), Some(200)), ("relay-1".into(), Some(0))]);
}

#[test]
fn bad_sound_is_told_while_the_call_goes_on_and_good_sound_costs_no_copy() {
    let mut scene = Scene::measured([40, 50]);
    scene.run(20);
    assert_eq!([0, 1].map(|party| scene.stretches(party).len()), [1, 0]);

    let World { mut call, setting, .. } = Scene::measured([50, 50]).stage.world;
    let now = call.next_deadline().expect("the watch");
    let step = call.step(now, Input::Due, &setting);
    let Effect::Ask(count) = &step.effects[0] else { panic!("{:?}", step.effects) };
    let reading = Reading { packets: 500, ..Reading::default() };
    let result = Ok(json!({ "readings": [reading, reading] }).to_string().into());
    let replied = Replied { id: count.id, result, affinity: None };
    assert_eq!(call.step(now, Input::Replied(&replied), &setting).changed, Changed::Local);
}

#[test]
fn rtcp_tells_pauses_from_loss_and_finds_the_loss_towards_a_phone() {
    let mut scene = Scene::measured([35, 50]);
    let lossy = Report { loss_percent: 10, worst_loss_percent: 10, ..Report::default() };
    scene.relay.reports = [Some(lossy), Some(Report { jitter_ms: 30, ..Report::default() })];
    scene.hang_up_after(12);
    let [alice, desk] = [0, 1].map(|party| scene.stretches(party).remove(0));
    assert_eq!([alice.loss, alice.loss_out, alice.jitter_ms], [Some(0), Some(100), Some(30)]);
    assert_eq!([desk.loss, desk.loss_out], [Some(0); 2]);
    assert!(!alice.is_estimated);
}

#[test]
fn sequence_numbers_tell_pauses_from_loss() {
    let mut scene = Scene::measured([20, 40]);
    scene.relay.numbered_per_second = Some(40);
    scene.hang_up_after(25);
    let [alice, desk] = [0, 1].map(|party| scene.stretches(party).remove(0));
    assert_eq!((alice.loss, desk.loss, alice.is_estimated), (Some(500), Some(0), false));
}

#[test]
fn a_reading_that_a_busy_engine_takes_late_is_no_loss() {
    let mut scene = Scene::measured([50, 50]);
    scene.run(18);
    (0..4).for_each(|_| scene.relay.receive());
    // The relay is asked after the first second, and has counted nothing of the next.
    for _ in 0..2 {
        let sent = scene.stage.world.after(secs(1));
        scene.stage.note(sent);
    }
    scene.hang_up_after(2);
    assert_eq!(scene.stretches(0)[0].loss, Some(0));
}

#[test]
fn packets_from_before_the_meter_began_do_not_pass_for_good_sound() {
    let mut scene = Scene::measured([40, 50]);
    (0..40).for_each(|_| scene.relay.receive());
    scene.hang_up_after(4);
    assert_eq!(scene.stretches(0)[0].loss, None);
}
