//! CPU time, disk writes and memory of each process of the hosts, from `/proc`.

use std::collections::BTreeMap;

use xtask::process::{Server, Threads, own_bytes};

/// `/proc` counts in hundredths of a second on all architectures that Rehome is built for.
const TICK_S: f64 = 0.01;
pub(super) const RELAY: &str = "relay";

struct Process {
    host: &'static str,
    role: String,
    threads: Threads,
    ticks: u64,
    written_bytes: u64,
}

/// The counters of all processes at one moment, by their ids.
pub(super) struct Reading(BTreeMap<String, Process>);

/// What one process has used between two readings.
pub(super) struct Used {
    id: String,
    pub(super) host: &'static str,
    pub(super) role: String,
    pub(super) cpu_s: f64,
    pub(super) written_bytes: u64,
}

impl Used {
    /// Asking holds the process up, so it is done between rounds.
    pub(super) fn memory_bytes(&self) -> u64 {
        own_bytes(&self.id).unwrap_or(0)
    }
}

impl Reading {
    /// Each server has the name of its host.
    pub(super) fn of(servers: &[Server]) -> Result<Self, String> {
        let mut all = BTreeMap::new();
        for server in servers {
            for id in server.members()? {
                if let Some(process) = read(server.name, &id) {
                    all.insert(id, process);
                }
            }
        }
        Ok(Self(all))
    }

    pub(super) fn since(&self, earlier: &Self) -> Result<Vec<Used>, String> {
        let mut all = Vec::new();
        for (id, old) in &earlier.0 {
            let Some(new) = self.0.get(id) else {
                return Err(format!("the {} of host {} has ended", old.role, old.host));
            };
            // Ticks are coarse, but only they include the threads that have ended meanwhile.
            let at_least = new.ticks.saturating_sub(old.ticks + 2) as f64 * TICK_S;
            all.push(Used {
                id: id.clone(),
                host: new.host,
                role: new.role.clone(),
                cpu_s: at_least.max(new.threads.ns_since(&old.threads) as f64 / 1e9),
                written_bytes: new.written_bytes.saturating_sub(old.written_bytes),
            });
        }
        Ok(all)
    }
}

/// `None` if the process has ended.
fn read(host: &'static str, id: &str) -> Option<Process> {
    let file = |name: &str| std::fs::read_to_string(format!("/proc/{id}/{name}")).ok();
    let stat = file("stat")?;
    let times = stat.rsplit_once(") ")?.1.split(' ').skip(11).take(2);
    let io = file("io")?;
    let written = io.lines().find_map(|line| line.strip_prefix("write_bytes: "))?;
    Some(Process {
        host,
        role: role(&file("cmdline")?).to_owned(),
        threads: Threads::of(id).ok()?,
        ticks: times.filter_map(|ticks| ticks.parse::<u64>().ok()).sum(),
        written_bytes: written.parse().ok()?,
    })
}

fn role(command_line: &str) -> &str {
    let mut words = command_line.split('\0');
    match words.next().and_then(|program| program.rsplit('/').next()) {
        Some("rtpengine") => RELAY,
        Some("kamailio") => "proxy",
        _ => words.skip_while(|word| *word != "--name").nth(1).unwrap_or("service"),
    }
}
