//! Asks each running site whether all its offices have a route for emergency calls. The check of
//! the site itself shows that the trunks of those routes answer.

use admin_api::{EmergencyRoutes, StatusReply};

use crate::Outcome;
use crate::home::Home;
use crate::layout::{Layout, SITES};

pub(super) fn check(home: &Home, layout: &Layout) -> Outcome<String> {
    let processes = SITES.into_iter().flat_map(|site| layout.processes_of_site(site));
    let mut seen = "not tried, because no site has told of its routes".to_owned();
    for process in processes.filter(|process| process.role.has_engine()) {
        // A site that does not answer fails its own check.
        let status = home.get::<StatusReply>(process.admin, "/v1/status").ok();
        let Some(routes) = status.and_then(|status| status.emergency_routes) else { continue };
        let EmergencyRoutes { offices, routed, missing, fails, .. } = routes;
        seen = format!("{routed} of {offices} offices have a route for each number");
        seen.extend(missing.iter().flat_map(|sentence| ["; ", sentence]));
        if fails {
            return Err(seen);
        }
    }
    Ok(seen)
}
