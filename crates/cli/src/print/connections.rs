//! Prints the listeners of an edge, one on each line, and its connections.

use std::collections::BTreeMap;

use admin_api::ConnectionsStatus;

use super::Lines;

pub(super) fn add(lines: &mut Lines, status: Option<&ConnectionsStatus>) {
    let Some(status) = status else { return };
    for one in &status.listeners {
        let name = one.advertise.as_ref().map(|name| format!(" as {name}")).unwrap_or_default();
        let ends = match one.certificate_ends_in_s {
            Some(0) => "; its certificate HAS ENDED".into(),
            Some(left) => format!("; its certificate ends in {} days", left / 86_400),
            None => String::new(),
        };
        let (transport, listen, accepted) = (&one.transport, &one.listen, one.accepted);
        lines.add("listener", format!("{transport} {listen}{name}: {accepted} accepted{ends}"));
    }
    let ConnectionsStatus { strangers, outward, connections_max: most, .. } = status;
    let open = listed(&status.open);
    lines.add(
        "connections",
        format!("{open} ({strangers} before login, {outward} outward); at most {most}"),
    );
    lines.add("closed", listed(&status.closed));
}

fn listed(counts: &BTreeMap<String, u64>) -> String {
    let some = counts.iter().filter(|(_, count)| **count > 0);
    let some: Vec<_> = some.map(|(name, count)| format!("{count} {name}")).collect();
    if some.is_empty() { "none".into() } else { some.join(", ") }
}
