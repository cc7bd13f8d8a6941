//! Compares the records at the sites with the calls that the callee knows. They must match after
//! each fault, and no record but the trunk's may be left at the end.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use admin_api::{CallsReply, StatusReply};

use super::callee::Callee;
use super::faults::Struck;
use super::plan::Plan;
use crate::harness::deployment::{Deployment, Site};
use crate::harness::{let_pass, try_wait_for};

/// The copy of a call whose end was lost with its site talks until its session is refreshed, which
/// is at most 40 s later.
const EQUAL_WITHIN: Duration = Duration::from_secs(60);
/// What is not equal after this is named, so that the wait is understood.
const TOLD_AFTER: Duration = Duration::from_secs(3);
const TOLD_MAX: usize = 5;
/// Lists and statuses take the time of those that work the calls.
const PAUSE: Duration = Duration::from_millis(250);

#[derive(Default)]
pub(super) struct Records {
    /// Keys that were found wrong before, and are not waited for again.
    told: BTreeSet<String>,
    problems: Vec<String>,
}

/// One comparison.
#[derive(Default)]
struct Look {
    talking: usize,
    held: usize,
    /// The key, and what is wrong with it.
    wrong: Vec<(String, &'static str)>,
}

impl Records {
    /// Waits until each call that talks lives at exactly one site, and each record that talks has
    /// its call. Returns how many calls talk, and how many of them have their record.
    pub(super) fn compare(
        &mut self,
        sites: &mut [Site; 2],
        callee: &Callee,
        struck: &[Struck],
    ) -> (usize, usize) {
        // What was at risk in a lost site may be gone, or be back in an older state.
        let is_exempt = |key: &String| {
            self.told.contains(key) || struck.iter().any(|one| one.at_risk.contains(key))
        };
        let (mut last, mut slow) = (Look::default(), BTreeSet::new());
        let began = Instant::now();
        try_wait_for(EQUAL_WITHIN, || {
            last = look(sites, callee, is_exempt);
            for (key, what) in last.wrong.iter().filter(|_| began.elapsed() > TOLD_AFTER) {
                if slow.len() < TOLD_MAX && slow.insert(key.clone()) {
                    println!("            waiting: call {key} {what}");
                }
            }
            if !last.wrong.is_empty() {
                let_pass(PAUSE);
            }
            last.wrong.is_empty().then_some(())
        });
        let after = struck.last().expect("it follows a fault").fault;
        for (key, what) in last.wrong {
            self.problems.push(format!("after \"{after}\": call {key} {what}"));
            self.told.insert(key);
        }
        (last.talking, last.held)
    }

    /// Waits until only the trunk's registration is left. Returns all that was wrong in the run.
    pub(super) fn wait_for_none(mut self, ground: &Deployment, plan: &Plan) -> Vec<String> {
        // The copy of a call whose end was lost is refreshed in vain, is ended, and lingers.
        let patience = Duration::from_secs(plan.session_s().into()) + 3 * plan.patience();
        let mut left = Vec::new();
        try_wait_for(patience, || {
            let_pass(PAUSE);
            let mut keys = BTreeSet::new();
            let keepers = ground.processes().into_iter();
            let keepers = keepers.filter(|(role, _)| matches!(*role, "state" | "all"));
            let of_keeper = keepers.filter_map(|(_, node)| {
                let listed = node.admin().get::<CallsReply>("/v1/calls?limit=2");
                keys.extend(listed.into_iter().flat_map(|it| it.calls).map(|call| call.key));
                let what =
                    node.admin().status().map_or(Some("no answer".into()), |it| leftovers(&it));
                Some(format!("{} at the end: {}", node.identity()?.0, what?))
            });
            left = of_keeper.collect();
            left.extend(
                (keys.len() != 1).then(|| format!("not the trunk's record alone: {keys:?}")),
            );
            left.is_empty().then_some(())
        });
        self.problems.extend(left);
        self.problems
    }
}

/// Calls go on meanwhile, so the callee is asked before and after the sites are.
fn look(sites: &mut [Site; 2], callee: &Callee, is_exempt: impl Fn(&String) -> bool) -> Look {
    let before = callee.open();
    let mut records = Vec::new();
    for (id, site) in [1, 2].into_iter().zip(sites) {
        let living = site.calls("").into_iter().filter(|call| call.home == id && !call.dormant);
        let talking = living.filter(|call| call.phase.as_deref() == Some("talking"));
        records.push(talking.map(|call| call.key).collect::<BTreeSet<_>>());
    }
    let after: BTreeSet<String> = callee.open().into_iter().map(|(key, _)| key).collect();
    let mut look = Look::default();
    for (key, _) in before.iter().filter(|(key, talks)| *talks && after.contains(key)) {
        if is_exempt(key) {
            continue;
        }
        look.talking += 1;
        match records.iter().filter(|keys| keys.contains(key)).count() {
            0 => look.wrong.push((key.clone(), "talks, and no site has it")),
            1 => look.held += 1,
            _ => look.wrong.push((key.clone(), "lives at both sites")),
        }
    }
    let open: BTreeSet<&String> = before.iter().map(|(key, _)| key).chain(&after).collect();
    let over = records.iter().flatten().filter(|key| !open.contains(key) && !is_exempt(key));
    look.wrong.extend(over.map(|key| (key.clone(), "is over, and its record talks")));
    look
}

/// What a process holds that belongs to calls.
fn leftovers(status: &StatusReply) -> Option<String> {
    // One record may be the trunk's registration, or its copy.
    let trunk = status.calls_held.min(1);
    let counts = [
        (status.calls_held - trunk, "records"),
        (status.held_bytes * (1 - trunk), "bytes of records"),
        (status.calls_dormant.values().sum::<u64>().saturating_sub(trunk), "copies"),
        (status.calls_moved_away, "calls that have moved away"),
        (status.at_risk.values().map(|risk| risk.calls + risk.in_set_up).sum(), "marks"),
        (status.locks + status.waiters, "locks and waiters"),
        (status.inbox_batches, "batches"),
        (status.quarantined, "calls in quarantine"),
    ];
    let left = counts.iter().filter(|(count, _)| *count > 0);
    let left: Vec<String> = left.map(|(count, what)| format!("{count} {what}")).collect();
    (!left.is_empty()).then(|| left.join(", "))
}
