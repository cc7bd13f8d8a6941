//! Prints the first screen of the console: the verdict, the sites, and what to do next.

mod hosts;

use admin_api::{Health, Level, Overview, SiteOverview};

use super::span;

const COLUMNS: [&str; 10] = [
    "site",
    "state",
    "engines",
    "talking",
    "ringing",
    "registered",
    "copies",
    "queue",
    "at risk",
    "protection",
];

/// Text without the characters by which a peer could steer the terminal.
pub(crate) fn plain(text: &str) -> String {
    text.replace(super::steers, " ")
}

pub(crate) fn screen(overview: &Overview, has_colour: bool) -> String {
    let paint = |level: Level, text: &str| match (has_colour, level) {
        (false, _) => plain(text),
        (true, Level::Good) => format!("\x1b[32m{}\x1b[m", plain(text)),
        (true, Level::Warning) => format!("\x1b[1;33m{}\x1b[m", plain(text)),
        (true, Level::Alarm) => format!("\x1b[1;31m{}\x1b[m", plain(text)),
    };
    let seconds = overview.now_ms / 1_000;
    let (hour, minute) = (seconds / 3_600 % 24, seconds / 60 % 60);
    let Overview { role, address, .. } = overview;
    let who = match &overview.deployment {
        Some(deployment) => format!("seen from host {} ({address})", deployment.seen_from),
        None => format!("{address} (role {role})"),
    };
    let head = format!("{who} at {hour:02}:{minute:02}:{:02} UTC", seconds % 60);
    let mut lines = vec![plain(&head), String::new()];
    if overview.findings.is_empty() {
        lines.push(paint(overview.level, &overview.headline));
    }
    if let Some(deployment) = &overview.deployment {
        lines.extend(hosts::lines(deployment, &paint));
    } else {
        for finding in &overview.findings {
            lines.push(paint(finding.level, &headed(finding.level, &finding.title)));
            lines.push(plain(&format!("{:<8} {}", "", finding.detail)));
        }
    }
    lines.push(String::new());
    let rows = overview.sites.iter().map(row);
    let mut table = aligned(std::iter::once(COLUMNS.map(String::from)).chain(rows).collect());
    lines.push(table.remove(0));
    lines.extend(overview.sites.iter().zip(table).map(|(site, row)| paint(site.level, &row)));
    if let Some(route) = &overview.route {
        let shares = route.weights.iter().map(|(site, share)| format!("site {site}: {share}"));
        let automatic = if overview.auto_failover == Some(true) { "on" } else { "off" };
        let shares = super::joined(shares);
        lines.push(format!("\nshares of new calls: {shares}; automatic failover: {automatic}"));
    }
    for work in &overview.work {
        lines.push(plain(&format!("{}: {} left", work.title, work.left)));
    }
    for (place, step) in overview.steps.iter().enumerate() {
        let word = if place == 0 { "NEXT" } else { "then" };
        lines.push(String::new());
        lines.push(plain(&format!("{word:<8} {}", step.title)));
        lines.push(plain(&format!("{:<8} {}", "", step.command)));
    }
    lines.join("\n") + "\n"
}

fn headed(level: Level, title: &str) -> String {
    let word = if level == Level::Alarm { "ALARM" } else { "warning" };
    format!("{word:<8} {title}")
}

fn row(site: &SiteOverview) -> [String; COLUMNS.len()] {
    let shown = |count: Option<u64>| count.map_or_else(|| "-".into(), |count| count.to_string());
    let up = site.engines.iter().filter(|engine| engine.health == Health::Up).count();
    let numbers = site.numbers;
    [
        site.site.to_string(),
        site.state.clone(),
        if site.engines.is_empty() { "-".into() } else { format!("{up}/{}", site.engines.len()) },
        shown(numbers.and_then(|it| it.talking)),
        shown(numbers.and_then(|it| it.ringing)),
        shown(numbers.and_then(|it| it.registered)),
        shown(numbers.map(|it| it.dormant)),
        shown(numbers.map(|it| it.queue_batches)),
        match numbers.filter(|it| it.at_risk > 0) {
            Some(it) => format!("{} ({})", it.at_risk + it.in_set_up, span(it.at_risk_oldest_ms)),
            None => shown(numbers.map(|it| it.in_set_up)),
        },
        match &site.protection {
            Some(it) if it.unprotected().is_some() => "UNPROTECTED".into(),
            Some(it) => it.level.clone(),
            None => "-".into(),
        },
    ]
}

fn aligned<Row: AsRef<[String]>>(rows: Vec<Row>) -> Vec<String> {
    let width =
        |column: usize| rows.iter().map(|row| row.as_ref()[column].len()).max().unwrap_or(0);
    let line = |row: &Row| {
        let cells =
            row.as_ref().iter().enumerate().map(|(at, cell)| format!("{cell:<0$}", width(at)));
        cells.collect::<Vec<_>>().join("  ").trim_end().to_owned()
    };
    rows.iter().map(line).collect()
}

#[cfg(test)]
mod tests {
    use admin_api::{Finding, SiteNumbers};

    use super::*;

    #[test]
    fn the_screen_has_the_alarm_and_the_numbers_and_no_foreign_escapes() {
        let (title, detail) = ("Site 1 is dead".into(), "403 \x1b[2Jgone".into());
        let numbers = SiteNumbers {
            talking: Some(7),
            at_risk: 5,
            in_set_up: 2,
            at_risk_oldest_ms: 2_500,
            ..Default::default()
        };
        let site = |site, state: &str, numbers| SiteOverview {
            site,
            state: state.into(),
            numbers,
            ..Default::default()
        };
        let overview = Overview {
            findings: vec![Finding {
                level: Level::Alarm,
                site: 1,
                title,
                detail,
                ..Default::default()
            }],
            sites: vec![site(1, "dead", None), site(2, "healthy", Some(numbers))],
            ..Default::default()
        };
        let expected = [
            "ALARM    Site 1 is dead",
            "         403  [2Jgone",
            "",
            "site  state    engines  talking  ringing  registered  copies  queue  at risk    \
             protection",
            "1     dead     -        -        -        -           -       -      -          -",
            "2     healthy  -        7        -        -           0       0      7 (2.5 s)  -",
        ];
        assert_eq!(screen(&overview, false).lines().skip(2).collect::<Vec<_>>(), expected);
    }
}
