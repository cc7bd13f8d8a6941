//! Brings a run to its end, wherever the scenario stopped, and finds legs that are left up.

use std::time::Duration;

use crate::phones::{Line, Standing};
use crate::report::{Finding, Guarantee};
use crate::world::World;

const PAUSE: Duration = Duration::from_secs(1);
/// How long a phone may be alone in a call. It is longer than a phone may ring.
const ALONE_MAX: Duration = Duration::from_secs(300);
/// Time for what is told to reach a service that was away.
pub(crate) const AFTERMATH: Duration = Duration::from_secs(120);
/// Bounds the hang-ups, because an application may dial again after each of them.
const MORE_LINES_MAX: usize = 16;

/// Hangs up one phone after the other, except those that the application should end.
pub(crate) fn hang_up(world: &mut World) -> Option<Finding> {
    world.pass_until(world.now + PAUSE);
    world.services.behaviour.clear();
    let limit = replica::Pace::default().disregarded_max;
    world.wait(limit + PAUSE, |world| world.held_back.is_empty());
    for _ in 0..world.phones.lines.len() + MORE_LINES_MAX {
        let lines = &world.phones.lines;
        let next = lines.iter().position(|line| is_open(line) && !is_left_alone(line, lines));
        let Some(next) = next else { break };
        world.ladder.note(world.now, &lines[next].phone, "   is hung up by the kit".into());
        world.phones.lines[next].hang_up(world.now);
        world.pass_until(world.now + PAUSE);
    }
    world.wait(ALONE_MAX, |world| !world.phones.lines.iter().any(is_open));
    let left = world.phones.lines.iter().find(|line| is_open(line) && !world.is_stuck())?;
    let (standing, alone) = (world.phones.describe(&left.phone), ALONE_MAX.as_secs());
    Some((Guarantee::NoLegLeft, format!("{standing}, {alone} s after all others have left")))
}

fn is_open(line: &Line) -> bool {
    line.standing != Standing::Over
}

/// Whether all others have left its call. A callee who never answered was never in it.
fn is_left_alone(line: &Line, lines: &[Line]) -> bool {
    let mut others = lines
        .iter()
        .filter(|it| it.record == line.record && !it.is_subscription() && !std::ptr::eq(*it, line));
    !others.clone().any(is_open) && others.any(|it| it.was_up || it.is_caller || !line.is_caller)
}
