//! Prints who talks, how callers are answered, what a process uses, and whether one site could
//! carry another.

use std::fmt::Write;

use admin_api::{Answers, Census, CrossingLag, Need, SitesReply, StatusReply, Takeover};

use super::{Lines, joined, span};

pub(super) fn of_status(lines: &mut Lines, status: &StatusReply) {
    if let Some(process) = &status.process {
        let (cpu, memory) =
            (span((process.cpu_seconds * 1e3) as u64), size(process.resident_bytes));
        let files = format!("{} of {} files", process.open_files, process.files_max);
        lines.add("process", format!("{cpu} of CPU, {memory} of memory, {files}"));
    }
    // A member that does not lead reports zeros, so that the numbers add up over a site.
    let leads = status.view.as_ref().is_none_or(|view| view.role == "primary");
    if let Some(census) = status.census.as_ref().filter(|_| leads) {
        lines.add("now", people(census));
        let Census { lingering, probes, .. } = census;
        lines.add("kept a while", format!("{lingering} that have ended, {probes} probes"));
    }
    status.answers.iter().for_each(|it| answers(lines, it));
}

fn people(Census { talking, ringing, registered, .. }: &Census) -> String {
    format!("{talking} talking, {ringing} ringing, {registered} registered")
}

fn answers(lines: &mut Lines, answers: &Answers) {
    if !answers.by_status.is_empty() {
        let counts = answers.by_status.iter().map(|(status, calls)| format!("{status}: {calls}"));
        lines.add("callers got", joined(counts));
    }
    if answers.set_up.iter().any(|range| range.calls > 0) {
        let times = CrossingLag { ranges: answers.set_up.clone(), sum_ms: 0 };
        let [half, most] = [500, 990].map(|per_mille| match times.quantile_ms(per_mille) {
            Some(ms) => format!("within {}", span(ms)),
            None => "in longer than is counted".to_owned(),
        });
        lines.add("set-up", format!("half {half}, 99 of 100 {most}"));
    }
}

pub(super) fn of_sites(lines: &mut Lines, sites: &SitesReply) {
    for (site, census) in &sites.census {
        lines.add(&format!("now at site {site}"), people(census));
    }
    for one in &sites.takeovers {
        lines.add(&format!("without site {}", one.home), takeover(one));
    }
}

fn takeover(takeover: &Takeover) -> String {
    let by = takeover.by;
    let mut text = if takeover.fits {
        let shares = takeover.needs.iter().map(|need| {
            let percent = need.needed.saturating_mul(100).div_ceil(need.room.max(1));
            format!("{} {percent} %", need.of.replace('_', " ").replace("cpu", "CPU"))
        });
        format!("site {by} could carry both, at {}", joined(shares))
    } else {
        let short = takeover.needs.iter().filter(|need| !need.is_met()).map(shortage);
        format!("site {by} COULD NOT carry both: {}", short.collect::<Vec<_>>().join("; "))
    };
    if let Some(us) = takeover.call_cpu_us {
        let (ms, pace) = (us as f64 / 1e3, takeover.calls_per_hour / 3_600);
        // Writing to a String cannot fail.
        let _ = write!(text, " ({pace} calls a second, {ms:.2} ms of CPU each)");
    }
    text
}

fn shortage(Need { of, needed, room }: &Need) -> String {
    let cores = |thousandths: &u64| *thousandths as f64 / 1e3;
    match of.as_str() {
        "calls" => format!("{needed} calls, and `limits.calls_max` allows {room}"),
        "record_bytes" => {
            let (needed, room) = (size(*needed), size(*room));
            format!("{needed} of records, and `limits.record_bytes_max` allows {room}")
        }
        "memory" => format!("{} of memory, and it has {}", size(*needed), size(*room)),
        "cpu" if *room == 0 => "it has no engine".into(),
        "cpu" => format!("{:.2} cores, and it may use {:.2}", cores(needed), cores(room)),
        "relay_calls" => {
            format!("{needed} relayed calls, and the relays that are left hold {room}")
        }
        "relay_packets" => {
            format!("{needed} RTP packets a second, and the relays that are left carry {room}")
        }
        of => format!("{needed} of {of}, and it has {room}"),
    }
}

fn size(bytes: u64) -> String {
    match bytes {
        0..10_000 => format!("{bytes} bytes"),
        10_000..10_000_000 => format!("{} kB", bytes / 1_000),
        10_000_000..10_000_000_000 => format!("{} MB", bytes / 1_000_000),
        _ => format!("{} GB", bytes / 1_000_000_000),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_takeover_names_its_shares_or_what_is_short() {
        let need = |of: &str, needed, room| Need { of: of.into(), needed, room };
        let needs = vec![need("calls", 1, 1_000), need("cpu", 400, 800)];
        let (calls_per_hour, call_cpu_us) = (360_000, Some(2_140));
        let fits = Takeover { home: 1, by: 2, fits: true, needs, calls_per_hour, call_cpu_us };
        let told = "site 2 could carry both, at calls 1 %, CPU 50 % (100 calls a second, 2.14 ms \
                    of CPU each)";
        assert_eq!(takeover(&fits), told);
        let needs = vec![need("calls", 1, 1), need("memory", 3 << 30, 2 << 30), need("cpu", 0, 0)];
        let short = Takeover { fits: false, needs, call_cpu_us: None, ..fits };
        let told = "site 2 COULD NOT carry both: 3221 MB of memory, and it has 2147 MB; it has no \
                    engine";
        assert_eq!(takeover(&short), told);
    }
}
