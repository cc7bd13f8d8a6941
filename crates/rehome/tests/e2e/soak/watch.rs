//! Memory and open files of Rehome's processes, as Linux tells them.
//!
//! Memory is judged for each run of a process, from the end of the warm-up (the plateau) on. That
//! time is cut into three parts. A leak grows from each part to the next, whereas a table that a
//! fault has enlarged grows only once.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::harness::deployment::Deployment;
use crate::harness::process::Node;
use crate::harness::sipp::clock;
use crate::harness::try_wait_for;

/// A life that is shorter than this after the plateau says nothing about a leak.
pub(super) const JUDGED_AFTER: Duration = Duration::from_secs(180);
/// Growth from one part to the next counts above both of these.
const STEP_PER_CENT: u64 = 5;
const STEP_KIB: u64 = 2_048;
/// A replica keeps a tombstone of each ended call up to a bound that few runs reach, so their
/// memory is left out. This is an estimate: key and stamp, in a map and in a queue.
const TOMBSTONE_BYTES: u64 = 160;
/// Files that a process may have beyond those of its role at the start: links that are dialled
/// only when they are needed, such as those to etcd.
const FILES_MORE: usize = 4;
/// The links of a peer that fell silent are closed after this.
const CLOSED_WITHIN: Duration = Duration::from_secs(60);

pub(super) struct Watch {
    /// By name and process id: seconds since 1970, and KiB.
    lives: BTreeMap<(String, u32), Vec<(f64, u64)>>,
    files_at_start: BTreeMap<&'static str, usize>,
}

/// One life of a process that was long enough.
pub(super) struct Memory {
    pub(super) name: String,
    pub(super) seconds: f64,
    /// The median of each part.
    pub(super) kib: [u64; 3],
}

/// The most open files of a process of this role.
pub(super) struct Files {
    pub(super) role: &'static str,
    pub(super) at_start: usize,
    pub(super) at_end: usize,
}

impl Watch {
    pub(super) fn begin(ground: &Deployment) -> Self {
        let mut watch = Self { lives: BTreeMap::new(), files_at_start: most_files(ground) };
        watch.look(ground);
        watch
    }

    /// Notes the memory of each process; returns the sum, in KiB.
    pub(super) fn look(&mut self, ground: &Deployment) -> u64 {
        let mut sum = 0;
        for (_, node) in ground.processes() {
            let (name, id) = identity(node);
            let tombstones = node.admin().status().map_or(0, |status| status.tombstones);
            let kib = own_kib(id).unwrap_or_else(|| panic!("{name} has ended by itself"));
            let judged = kib.saturating_sub(tombstones * TOMBSTONE_BYTES / 1_024);
            self.lives.entry((name.to_owned(), id)).or_default().push((clock(), judged));
            sum += kib;
        }
        sum
    }

    /// Waits until no process has more files than at the start. Roles are compared, not processes,
    /// because the links of a gatekeeper move with its task.
    pub(super) fn files(&self, ground: &Deployment, problems: &mut Vec<String>) -> Vec<Files> {
        let has_grown = |files: &Files| files.at_end > files.at_start + FILES_MORE;
        let mut all = Vec::new();
        try_wait_for(CLOSED_WITHIN, || {
            let of = |(role, at_end)| Files { role, at_start: self.files_at_start[role], at_end };
            all = most_files(ground).into_iter().map(of).collect();
            (!all.iter().any(has_grown)).then_some(())
        });
        for Files { role, at_start, at_end } in all.iter().filter(|files| has_grown(files)) {
            problems.push(format!("open files of role {role} grew from {at_start} to {at_end}"));
        }
        all
    }

    /// The lives that can be judged.
    pub(super) fn memory(&self, plateau: Duration, problems: &mut Vec<String>) -> Vec<Memory> {
        let of = |((name, _), looks): (&(String, u32), &Vec<(f64, u64)>)| {
            Memory::of(name, looks, plateau)
        };
        let all: Vec<Memory> = self.lives.iter().filter_map(of).collect();
        for Memory { name, kib, .. } in all.iter().filter(|memory| memory.is_leaking()) {
            problems.push(format!("the memory of {name} keeps growing: {kib:?} KiB"));
        }
        all
    }
}

impl Memory {
    fn of(name: &str, looks: &[(f64, u64)], plateau: Duration) -> Option<Self> {
        let (born, last) = (looks.first()?.0, looks.last()?.0);
        let from = born + plateau.as_secs_f64();
        if last - from < JUDGED_AFTER.as_secs_f64() {
            return None;
        }
        let mut parts = [Vec::new(), Vec::new(), Vec::new()];
        for (at, kib) in looks.iter().filter(|(at, _)| *at >= from) {
            parts[((3.0 * (at - from) / (last - from)) as usize).min(2)].push(*kib);
        }
        let [first, second, third] = parts.map(|mut part| {
            part.sort_unstable();
            part.get(part.len() / 2).copied()
        });
        Some(Self { name: name.to_owned(), seconds: last - born, kib: [first?, second?, third?] })
    }

    fn is_leaking(&self) -> bool {
        let grows = |two: &[u64]| two[1] > two[0] + STEP_KIB.max(two[0] * STEP_PER_CENT / 100);
        self.kib.windows(2).all(grows)
    }
}

fn identity(node: &Node) -> (&str, u32) {
    node.identity().expect("all run between two faults")
}

/// Resident memory without the pages of the program's file, which come as code is first used.
fn own_kib(id: u32) -> Option<u64> {
    let status = std::fs::read_to_string(format!("/proc/{id}/status")).ok()?;
    status.split_whitespace().skip_while(|word| *word != "RssAnon:").nth(1)?.parse().ok()
}

fn most_files(ground: &Deployment) -> BTreeMap<&'static str, usize> {
    let mut most = BTreeMap::new();
    for (role, node) in ground.processes() {
        let (_, id) = identity(node);
        let files = std::fs::read_dir(format!("/proc/{id}/fd")).expect("it is our child").count();
        let known = most.entry(role).or_insert(files);
        *known = files.max(*known);
    }
    most
}

#[cfg(test)]
mod tests;
