//! Prints trunks, one on each line.

use admin_api::{TrunkState, TrunkStatus};

use super::Lines;

pub(super) fn add(lines: &mut Lines, trunks: &[TrunkStatus]) {
    for trunk in trunks {
        let mut parts = vec![match trunk.state {
            TrunkState::Unknown => "its registration is NOT KNOWN".to_owned(),
            TrunkState::Static => "needs no registration".to_owned(),
            TrunkState::Unregistered => "NOT REGISTERED".to_owned(),
            TrunkState::Registered => {
                format!("registered at {}", trunk.registrar.as_deref().unwrap_or_default())
            }
        }];
        parts.extend(trunk.site.map(|site| format!("kept by site {site}")));
        parts.extend(trunk.problem.as_ref().map(|problem| format!("last failure: {problem}")));
        if trunk.state == TrunkState::Unregistered && trunk.problem.is_none() {
            parts.push(trunk.why_unregistered().into());
        }
        parts.extend(trunk.next_in_s.map(|time| format!("next REGISTER in {time} s")));
        let refused = Some(trunk.logins_refused).filter(|count| *count > 0);
        parts.extend(refused.map(|count| format!("failed logins: {count}")));
        lines.add("trunk", format!("{}: {}", trunk.name, parts.join(", ")));
    }
}
