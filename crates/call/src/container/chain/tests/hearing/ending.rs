//! Whether the end of a session concerns the tap.

use super::*;
use crate::media::order::Task;

fn ends_untapped(meanwhile: impl FnOnce(&mut Scene)) -> bool {
    let mut scene = Scene::talking(Relay::Always);
    meanwhile(&mut scene);
    scene.stage.sends("alice", Method::Bye);
    scene.run(1);
    let delete = scene.relay.orders.iter().rfind(|order| order.task == Task::Delete);
    delete.expect("the session has ended").ends.is_untapped
}

#[test]
fn a_call_that_only_had_offers_and_answers_ends_without_the_tap() {
    assert!(ends_untapped(|_| {}));
    assert!(ends_untapped(|scene| scene.offer("alice", "sendrecv")));
}

#[test]
fn the_tap_is_told_after_a_verb_and_after_orders_that_this_engine_cannot_know() {
    assert!(!ends_untapped(|scene| scene.offer("alice", "sendonly")), "music on hold");
    let order_of_older_engine = |scene: &mut Scene| {
        scene.stage.world.call.crossing.sound.as_mut().expect("sound").counter += 1;
    };
    assert!(!ends_untapped(order_of_older_engine));
}
