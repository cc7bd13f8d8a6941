//! Loads the hosts of `rehome init`. All programs of the first host are in one control group.

use serde_json::Value;
use xtask::folder::Folder;

use super::Rig;
use super::callee::Callee;
use super::callers::{self, Outcome, Pace};
use super::dialling::{self, Dialling};
use crate::call::deployment::Deployed;

/// Starts fresh hosts, and loads them. Callers who wait are never refused.
pub(super) fn measure(rig: &Rig<'_>, pace: Pace, seconds: u32) -> Result<Outcome, String> {
    let callee = Callee::new()?;
    let folder = Folder::new("bench-overload-hosts")?;
    let mut sections = dialling::sections();
    if matches!(pace, Pace::Waits) {
        sections += "[limits]\nbacklog_ms = 0\n";
    }
    let files = folder.below("files")?;
    let deployed = Deployed::start(rig.program, &files, callee.at.port(), &sections)?;
    for process in deployed.parts[0].members()? {
        rig.share.take_process(&process)?;
    }
    let before = routing(&deployed)?;
    let outcome = callers::place(callee, deployed.sip(), Dialling::Users, pace, seconds)?;
    Ok(Outcome { has_failed_over: routing(&deployed)? != before, ..outcome })
}

/// What changes if a site is given up, or if the standby serves a single call.
fn routing(deployed: &Deployed) -> Result<[Value; 2], String> {
    let edge = deployed.active.edge()?;
    let standby = deployed.standby.site()?;
    let cdrs = standby["counters"].get("accounting_written").ok_or("the standby counts no CDRs")?;
    Ok([edge["balancer"]["policy_version"].clone(), cdrs.clone()])
}
