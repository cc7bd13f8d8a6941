//! Prints the media relays, one on each line.

use admin_api::{HopState, RelayStatus, RelayUsage};

use super::{Lines, span};

pub(super) fn add(lines: &mut Lines, relays: &[RelayStatus]) {
    for RelayStatus { name, control, site, state, for_ms, sessions, usage, .. } in relays {
        // In a deployment, each site may prefer the relay that stands at the other one.
        let place = site.map_or("at an edge".into(), |site| format!("preferred by site {site}"));
        let state = match state {
            HopState::Alive => format!("answers, for {}", span(*for_ms)),
            HopState::Silent => format!("SILENT for {}", span(*for_ms)),
            _ => "not known yet".into(),
        };
        let now = usage.map(carried).unwrap_or_default();
        lines.add(
            "relay",
            format!("{name} ({control}) {place}: {state}; {sessions} sessions begun{now}"),
        );
    }
}

fn carried(usage: RelayUsage) -> String {
    let mut text = format!("; {} of {} calls", usage.calls, usage.calls_max);
    if usage.kernel_packets_per_s > 0 {
        text += ", in the kernel";
    }
    if usage.crowded {
        text += ", CROWDED";
    }
    text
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
