//! Prints the media relays, one on each line.

use admin_api::{HopState, RelayStatus};

use super::{Lines, span};

pub(super) fn add(lines: &mut Lines, relays: &[RelayStatus]) {
    for RelayStatus { name, control, site, state, for_ms, sessions, .. } in relays {
        // In a deployment, each site may prefer the relay that stands at the other one.
        let place = site.map_or("at an edge".into(), |site| format!("preferred by site {site}"));
        let state = match state {
            HopState::Alive => format!("answers, for {}", span(*for_ms)),
            HopState::Silent => format!("SILENT for {}", span(*for_ms)),
            _ => "not known yet".into(),
        };
        lines.add(
            "relay",
            format!("{name} ({control}) {place}: {state}; {sessions} sessions begun"),
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_site_of_a_relay_is_not_told_as_its_place() {
        let mut lines = Lines(String::new());
        add(&mut lines, &[Some(2), None].map(|site| RelayStatus { site, ..Default::default() }));
        let text = lines.0;
        assert!(
            text.contains(" preferred by site 2: ") && text.contains(" at an edge: "),
            "{text}"
        );
    }
}
