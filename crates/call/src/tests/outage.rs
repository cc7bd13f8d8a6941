//! What remains of a resource that is restored from a disk after all calls were lost.

use interface::{Body, Package, RESOURCES, json};

use super::*;
use crate::Told;

/// A package whose state lists the texts of its parts.
struct Listing;

impl Package for Listing {
    fn name(&self) -> &str {
        "dialog"
    }

    fn merge(&self, _: &str, parts: &[&Body]) -> Body {
        let texts: Vec<&str> = parts.iter().map(|part| part.text.as_str()).collect();
        Body::new("text/plain", texts.join(" "))
    }
}

fn publish(world: &mut World, part: &str, text: &str) {
    let change = json!({ "part": part, "body": Body::new("text/plain", text), "expires_s": 600 });
    let told = Told {
        ticket: 1,
        application: RESOURCES.into(),
        key: "dialog:ann@example.com".into(),
        idempotency_key: String::new(),
        body: change.to_string().into(),
    };
    let _ = world.call.step(world.now, Input::Told(&told), &world.setting);
}

/// A resource with the lamps of two calls and the part of a program, as it comes from the disk.
fn restored() -> World {
    let mut world = World::with(Setting { packages: vec![Arc::new(Listing)], ..setting() });
    publish(&mut world, "lamp-in-1", "called");
    publish(&mut world, "lamp-out-2", "calling");
    publish(&mut world, "calendar", "meeting");
    assert_eq!(state_for_applications(&world), "called calling meeting");
    let restored = world.call.clone().after_outage(world.now).expect("the resource stays");
    world.call = twin(&restored, world.now);
    world
}

fn state_for_applications(world: &World) -> String {
    let state = world.call.clone().unexpired_state(world.now, &world.setting);
    state.expect("it is a resource").body.text
}

#[test]
fn applications_see_no_restored_lamp_even_while_the_resource_is_dormant() {
    assert_eq!(state_for_applications(&restored()), "meeting");
}

#[test]
fn watchers_get_a_new_version_without_the_restored_lamps() {
    let mut world = restored();
    let before = world.call.published().expect("it is a resource");
    world.input(Input::Activate);
    world.input(Input::Due);
    let after = world.call.published().expect("it is a resource");
    assert_eq!(after.body.text, "meeting");
    assert!(after.version > before.version);
}

#[test]
fn a_call_that_has_survived_lights_its_lamp_again() {
    let mut world = restored();
    publish(&mut world, "lamp-in-1", "called");
    assert_eq!(state_for_applications(&world), "meeting called");
}
