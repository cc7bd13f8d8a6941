//! The metrics of the census, of the responses to new calls, of whether a site could take over
//! another site's load, and of the process itself.

use std::fmt::{Display, Write};

use admin_api::{Answers, Census, Process, StatusReply, Takeover};

use super::Page;

pub(super) fn print(page: &mut Page, status: &StatusReply) {
    status.census.iter().for_each(|it| census(page, it));
    status.answers.iter().for_each(|it| answers(page, it));
    takeovers(page, status.site, &status.takeovers);
    status.process.iter().for_each(|it| process(page, it));
}

fn census(page: &mut Page, census: &Census) {
    page.gauge("calls_talking", "Calls in which somebody has answered.", census.talking);
    page.gauge("calls_ringing", "Calls that nobody has answered yet.", census.ringing);
    page.gauge("users_registered", "Users with a registered phone.", census.registered);
    let help = "Records of what has ended, kept to absorb repeated messages.";
    page.gauge("records_lingering", help, census.lingering);
    page.gauge("records_of_probes", "Records of the probes of witnesses.", census.probes);
}

fn answers(page: &mut Page, answers: &Answers) {
    let help = "Final responses to INVITEs that began calls, once for each. Every 2xx counts as \
        200, and an unusual status as the first of its class.";
    page.family("call_answers", "counter", help);
    // A series that begins at 1 has no rate yet, so the usual ones are there from the start.
    let mut by_status = answers.by_status.clone();
    for status in [200, 404, 408, 480, 486, 487, 500, 503] {
        by_status.entry(status).or_default();
    }
    for (status, count) in by_status {
        page.sample("call_answers_total", &format!(r#"{{status="{status}"}}"#), count);
    }
    let help = "From the INVITE of a call to its first response above 100.";
    page.family("call_set_up_seconds", "histogram", help);
    let mut calls = 0;
    for range in &answers.set_up {
        calls += range.calls;
        let end = range.up_to_ms.map_or("+Inf".into(), |ms| format!("{:?}", ms as f64 / 1e3));
        page.sample("call_set_up_seconds_bucket", &format!(r#"{{le="{end}"}}"#), calls);
    }
    page.sample("call_set_up_seconds_count", "", calls);
    page.sample("call_set_up_seconds_sum", "", answers.set_up_sum_us as f64 / 1e6);
}

/// Both sites know of a takeover. The one that would do it tells of it, so that it is told once.
fn takeovers(page: &mut Page, here: u16, takeovers: &[Takeover]) {
    let own: Vec<_> = takeovers.iter().filter(|takeover| takeover.by == here).collect();
    if own.is_empty() {
        return;
    }
    let labels = |it: &Takeover, more: &str| format!(r#"{{home="{}",by="{here}"{more}}}"#, it.home);
    let help = "Whether this site could carry the load of `home` beside its own.";
    page.family("takeover_fits", "gauge", help);
    for takeover in &own {
        page.sample("takeover_fits", &labels(takeover, ""), u64::from(takeover.fits));
    }
    let help = "What a takeover would need over what this site has, of `calls`, `record_bytes`, \
        `memory`, `cpu`, `relay_calls` and `relay_packets`.";
    page.family("takeover_need_ratio", "gauge", help);
    for takeover in &own {
        for need in &takeover.needs {
            let labels = labels(takeover, &format!(r#",of="{}""#, need.of));
            let ratio = (need.needed as f64 / need.room as f64).to_string();
            page.sample(
                "takeover_need_ratio",
                &labels,
                if need.room > 0 { &*ratio } else { "+Inf" },
            );
        }
    }
}

/// These have the names that the client libraries of Prometheus give them, so that dashboards and
/// rules for any process work.
fn process(page: &mut Page, process: &Process) {
    let mut family = |name: &str, kind: &str, help: &str, value: &dyn Display| {
        let (name, total) =
            (format!("process_{name}"), if kind == "counter" { "_total" } else { "" });
        // Writing to a String cannot fail.
        let _ =
            writeln!(page.0, "# TYPE {name} {kind}\n# HELP {name} {help}\n{name}{total} {value}");
    };
    family("cpu_seconds", "counter", "CPU time in user and kernel mode.", &process.cpu_seconds);
    family("resident_memory_bytes", "gauge", "The memory that it holds.", &process.resident_bytes);
    family("open_fds", "gauge", "Open files and sockets.", &process.open_files);
    family("max_fds", "gauge", "How many files and sockets it may have open.", &process.files_max);
}
