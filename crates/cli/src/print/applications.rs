//! Prints the applications of a process.

use admin_api::{Application, ApplicationState};

use super::{Lines, joined, span};

/// One line of `rehome status`.
pub(super) fn add(lines: &mut Lines, all: &[Application]) {
    let named = |one: &Application| match one.state {
        ApplicationState::Active => one.name.clone(),
        ApplicationState::Retired | ApplicationState::Missing => {
            format!("{} ({})", one.name, state(one))
        }
    };
    if !all.is_empty() {
        lines.add("applications", joined(all.iter().map(named)));
    }
}

/// A row for each application, and below them what went wrong.
pub(crate) fn table(all: &[Application]) -> String {
    if all.is_empty() {
        return "Only the built-in applications run here.\n".into();
    }
    let head = ["application", "state", "kind", "version", "calls", "slowest", "errors"];
    let rows: Vec<_> = std::iter::once(head.map(String::from)).chain(all.iter().map(row)).collect();
    let padded = |(column, cell): (usize, &String)| {
        let width = rows.iter().map(|row| row[column].chars().count()).max().unwrap_or(0);
        format!("{cell:<width$}  ")
    };
    let lines = rows.iter().map(|row| row.iter().enumerate().map(padded).collect::<String>());
    lines
        .chain(all.iter().filter_map(remark))
        .map(|line| line.trim_end().to_owned() + "\n")
        .collect()
}

pub(crate) fn versions(one: &Application) -> String {
    joined(one.versions.iter().map(|version| version.replace(super::steers, " ")))
}

fn row(one: &Application) -> [String; 7] {
    let slowest = match one.slowest_us {
        0 => "-".into(),
        us @ 1..1_000 => format!("{us} µs"),
        us => span(us / 1_000),
    };
    let kind = if one.kind.is_empty() { "-".into() } else { one.kind.clone() };
    let timing = [("slow", one.callbacks.slow), ("stuck", one.callbacks.stuck)];
    let errors = one.errors.iter().map(|(kind, count)| (kind.as_str(), *count)).chain(timing);
    let errors = joined(
        errors.filter(|(_, count)| *count > 0).map(|(kind, count)| format!("{count} {kind}")),
    );
    [
        one.name.clone(),
        state(one).into(),
        kind,
        versions(one),
        one.calls.to_string(),
        slowest,
        errors,
    ]
}

fn state(one: &Application) -> &'static str {
    if one.state == ApplicationState::Missing { "MISSING" } else { one.state.as_str() }
}

fn remark(one: &Application) -> Option<String> {
    let name = &one.name;
    if one.state == ApplicationState::Missing {
        return Some(format!(
            "Calls have `{name}`, which this process lacks. Their state is kept: start the program \
             that has it, or add [application.{name}]."
        ));
    }
    Some(format!("The last error of `{name}`: {}", one.last_error.as_ref()?))
}
