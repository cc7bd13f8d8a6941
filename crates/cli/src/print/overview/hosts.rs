//! Prints the faults of a deployment, and a row for each of its hosts.

use admin_api::{DeploymentOverview, Fault, Finding, HostOverview, Level};

use super::{aligned, headed, plain};

/// Characters of a line of text, behind its label.
const WIDTH: usize = 90;

pub(super) fn lines(
    DeploymentOverview { faults, hosts, .. }: &DeploymentOverview,
    paint: &dyn Fn(Level, &str) -> String,
) -> Vec<String> {
    let mut lines = Vec::new();
    for fault in faults {
        lines.push(paint(fault.level, &headed(fault.level, &fault.cause.title)));
        lines.extend(explanation(fault));
    }
    let mut table = table(hosts);
    lines.push(String::new());
    lines.push(plain(&table.remove(0)));
    lines.extend(hosts.iter().zip(table).map(|(host, row)| paint(host.level, &row)));
    lines
}

fn explanation(Fault { cause, cost, next_step, consequences, .. }: &Fault) -> Vec<String> {
    let titles: Vec<_> = consequences.iter().map(gist).collect();
    [
        labelled("", &cause.detail),
        labelled("  cost", cost.as_deref().unwrap_or_default()),
        labelled("  to do", next_step.as_deref().unwrap_or_default()),
        labelled("  hence", &titles.join("; ")),
    ]
    .concat()
}

/// The title of `HostFails` says only that there is a fault.
fn gist(finding: &Finding) -> &str {
    if finding.condition == "HostFails" { &finding.detail } else { &finding.title }
}

/// Wraps a text behind its label. An empty text has no line.
fn labelled(label: &str, text: &str) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for word in plain(text).split_whitespace() {
        match lines.last_mut() {
            Some(line) if line.len() + word.len() < WIDTH => *line += &format!(" {word}"),
            _ => lines.push(word.into()),
        }
    }
    let labels = std::iter::once(label).chain(std::iter::repeat(""));
    labels.zip(lines).map(|(label, line)| format!("{label:<8} {line}")).collect()
}

fn table(hosts: &[HostOverview]) -> Vec<String> {
    let fullest = hosts.iter().map(|host| &host.parts).max_by_key(|parts| parts.len());
    let names: Vec<_> = fullest.into_iter().flatten().map(|part| part.name.clone()).collect();
    let mut rows = vec![[vec!["host".into(), "role".into()], names.clone()].concat()];
    for host in hosts {
        let role = if host.site == 0 { "witness".into() } else { format!("site {}", host.site) };
        let mut row = vec![host.name.clone(), role];
        for name in &names {
            row.push(match host.parts.iter().find(|part| part.name == *name) {
                Some(part) if part.level == Level::Good => part.state.clone(),
                Some(part) => part.state.to_uppercase(),
                None => "-".into(),
            });
        }
        rows.push(row);
    }
    aligned(rows)
}
