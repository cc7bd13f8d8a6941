//! Scenarios that fail for a reason that is known. They do not fail the run; one that begins to
//! pass does, so that it is taken from here.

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
