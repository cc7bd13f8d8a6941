//! Scenarios that are expected to fail, each for a known reason. Their failure does not fail the
//! run. If such a scenario passes, the run fails, so that the scenario gets removed from this list.

use crate::trio::Cast;

/// A fault, and where it shows.
#[allow(dead_code, reason = "there may be none")]
struct Known {
    scenarios: &'static [&'static str],
    is_hit: fn(&Cast) -> bool,
    why: &'static str,
}

/// What Rehome cannot do yet.
const KNOWN: &[Known] = &[];

/// Why this is expected to fail, if it is.
pub(crate) fn known(scenario: &str, cast: &Cast) -> Option<&'static str> {
    let is_it = |known: &&Known| known.scenarios.contains(&scenario) && (known.is_hit)(cast);
    KNOWN.iter().find(is_it).map(|known| known.why)
}
