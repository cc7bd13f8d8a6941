//! Whose wish to drop new calls counts.

use super::*;
use crate::{Shedding, SiteReport};

fn ask(world: &mut World, engine: SocketAddr, share: f64, emergency: &str) {
    let shedding = Shedding::new(share, &[emergency.to_owned()]);
    world.report = Some(SiteReport { shedding, ..SiteReport::default() });
    world.answer_ping(engine, world.now.0);
}

#[test]
fn only_what_all_engines_with_new_calls_ask_for_is_dropped() {
    let mut world = World::new();
    ask(&mut world, engine(SITE1, 0), 0.9, "112");
    assert_eq!(world.balancer.shedding(), None, "the other engine keeps up");
    ask(&mut world, engine(SITE1, 1), 0.5, "116117");
    assert_eq!(world.balancer.shedding(), Shedding::new(0.5, &["112".into(), "116".into()]));
    for (dead, left) in [(1, Some(0.9)), (0, None)] {
        let addr = engine(SITE1, dead);
        world.balancer.handle_input(world.now, Input::EngineUnreachable { addr });
        assert_eq!(world.balancer.shedding().map(|it| it.share()), left);
    }
    (0..2).for_each(|nth| ask(&mut world, engine(SITE2, nth), 0.7, "112"));
    assert!(world.balancer.shedding().is_some(), "the standby gets the calls now");
    ask(&mut world, engine(SITE2, 0), 0.0, "112");
    assert_eq!(world.balancer.shedding(), None);
}

#[test]
fn nothing_is_dropped_unless_all_emergency_numbers_fit_a_pong() {
    let numbers: Vec<String> = (100..229).map(|number| number.to_string()).collect();
    assert_eq!(Shedding::new(0.5, &numbers), None);
    assert!(Shedding::new(0.5, &numbers[1..]).is_some());
}
