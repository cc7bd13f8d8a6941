//! A call is active at one site, or a split is settled in bounded time once the sites hear each
//! other.
//!
//! While the sites do not hear each other, both may own a call, because each was told that the
//! other is gone. Once they hear each other, the higher epoch wins. Source: `vocab::Epoch`.

use std::time::Duration;

use super::Violation;
use crate::world::World;

/// A link, one batch each way, and a yield that waits for a lock, with room.
const SETTLED_AFTER: Duration = Duration::from_secs(45);
/// The same where views have to change before.
const SETTLED_AFTER_VIEWS: Duration = Duration::from_secs(90);

pub(super) fn check(world: &World) -> Result<(), Violation> {
    let settled_after = match world.sizes.has_fixed_views() {
        true => SETTLED_AFTER,
        false => SETTLED_AFTER_VIEWS,
    };
    let together_for = world.seen().works_for().min(world.now.since(world.wan.apart_at));
    let since = |since| world.now.since(since).min(together_for);
    let mut double = world.survey.sites.double_since.iter();
    match double.find(|(_, at)| since(**at) > settled_after) {
        None => Ok(()),
        Some((key, since)) => Err(Violation {
            invariant: "one_active_home",
            seen: format!("{key} is active at both sites since {since:?}"),
        }),
    }
}
