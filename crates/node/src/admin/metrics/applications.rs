//! The metrics that have the name of an application as a label.

use admin_api::Application;

use super::Page;

pub(super) fn print(page: &mut Page, all: &[Application]) {
    if all.is_empty() {
        return;
    }
    page.family("application_info", "gauge", "The applications that run here, or are missing.");
    for one in all {
        let version = one.versions.join(",");
        let more = [("kind", &*one.kind), ("state", one.state.as_str()), ("version", &version)];
        page.sample("application_info", &labels(one, &more), 1);
    }
    page.family("application_calls", "counter", "Calls in which an application took part.");
    for one in all {
        page.sample("application_calls_total", &labels(one, &[]), one.calls);
    }
    page.family("application_errors", "counter", "What went wrong with an application, by kind.");
    for one in all {
        for (kind, count) in &one.errors {
            page.sample("application_errors_total", &labels(one, &[("kind", kind)]), *count);
        }
    }
    page.family("application_told", "counter", "Events that programs told, by HTTP status.");
    for one in all {
        for (status, count) in &one.told {
            let labels = labels(one, &[("status", &status.to_string())]);
            page.sample("application_told_total", &labels, *count);
        }
    }
    let help = "The slowest callback of an application, or answer of its servers.";
    page.family("application_slowest_microseconds", "gauge", help);
    for one in all {
        page.sample("application_slowest_microseconds", &labels(one, &[]), one.slowest_us);
    }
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
