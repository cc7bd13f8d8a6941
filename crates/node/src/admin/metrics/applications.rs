//! The metrics that have the name of an application as a label.

use admin_api::Application;

use super::Page;

pub(super) fn print(page: &mut Page, all: &[Application]) {
    if all.is_empty() {
        return;
    }
    let help = "1 for each application, which is `active`, `retired` or `missing`.";
    page.family("application_info", "gauge", help);
    for one in all {
        let version = one.versions.join(",");
        let more = [("kind", &*one.kind), ("state", one.state.as_str()), ("version", &version)];
        page.sample("application_info", &labels(one, &more), 1);
    }
    figures(page, all);
    page.family("application_errors", "counter", "What went wrong with an application, by kind.");
    for one in all {
        for (kind, count) in &one.errors {
            page.sample("application_errors_total", &labels(one, &[("kind", kind)]), *count);
        }
    }
    let help = "Events that programs told it, by the HTTP status of the answer, except 401.";
    page.family("application_told", "counter", help);
    for one in all {
        for (status, count) in &one.told {
            let labels = labels(one, &[("status", &status.to_string())]);
            page.sample("application_told_total", &labels, *count);
        }
    }
}

/// The families that have one sample for each application.
fn figures(page: &mut Page, all: &[Application]) {
    let mut family = |name: &str, kind: &str, help: &str, value: fn(&Application) -> f64| {
        page.family(&format!("application_{name}"), kind, help);
        let total = if kind == "counter" { "_total" } else { "" };
        for one in all {
            page.sample(&format!("application_{name}{total}"), &labels(one, &[]), value(one));
        }
    };
    family("calls", "counter", "Calls in which it took part.", |one| one.calls as f64);
    let help = "Rust callbacks that returned.";
    family("callbacks", "counter", help, |one| one.callbacks.count as f64);
    let help = "The time that its callbacks took.";
    family("callback_seconds", "counter", help, |one| one.callbacks.total_us as f64 / 1e6);
    let help = "Its slowest callback, or the slowest answer of its servers, since the start.";
    family("slowest_callback_seconds", "gauge", help, |one| one.slowest_us as f64 / 1e6);
    let help = "Callbacks that ran for more than half a second.";
    family("slow_callbacks", "counter", help, |one| one.callbacks.slow as f64);
    let help = "Callbacks over which an engine was given up.";
    family("stuck_callbacks", "counter", help, |one| one.callbacks.stuck as f64);
    let help = "Threads that still hang in stuck callbacks.";
    family("abandoned_threads", "gauge", help, |one| one.callbacks.abandoned as f64);
}

fn labels(application: &Application, more: &[(&str, &str)]) -> String {
    // A version is any text that an author or a server has chosen.
    let label = |(name, value): &(&str, &str)| {
        let value = value.replace('\\', r"\\").replace('"', r#"\""#).replace('\n', r"\n");
        format!(r#"{name}="{value}""#)
    };
    let all: Vec<_> = [("application", &*application.name)].iter().chain(more).map(label).collect();
    format!("{{{}}}", all.join(","))
}
