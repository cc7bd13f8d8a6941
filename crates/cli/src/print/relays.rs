//! Prints the relays of sound, one on each line.

use admin_api::{HopState, RelayStatus};

use super::{Lines, span};

pub(super) fn add(lines: &mut Lines, relays: &[RelayStatus]) {
    for RelayStatus { name, control, site, state, for_ms, sessions, .. } in relays {
        let place = site.map_or("an edge".into(), |site| format!("site {site}"));
        let state = match state {
            HopState::Alive => format!("answers, for {}", span(*for_ms)),
            HopState::Silent => format!("SILENT for {}", span(*for_ms)),
            _ => "not known yet".into(),
        };
        lines.add(
            "relay",
            format!("{name} ({control}) at {place}: {state}; {sessions} sessions begun"),
        );
    }
}
