//! Prints the regions of a balancer.

use admin_api::RegionStatus;

use super::Lines;

/// For each region, a line that says where it goes, and one that says who belongs to it.
pub(super) fn add(lines: &mut Lines, regions: &[RegionStatus]) {
    for RegionStatus { name, members, site, detour, at_home, elsewhere, .. } in regions {
        let place = site.map_or("spread by the shares".into(), |site| format!("at site {site}"));
        let state = match detour {
            None => format!("at home {place}"),
            Some(why) => format!("AWAY, {place}: {why}"),
        };
        let counts = format!("{at_home} requests went home, {elsewhere} elsewhere");
        lines.add(&format!("region {name}"), format!("{state}; {counts}"));
        lines.add("", members.join(", "));
    }
}
