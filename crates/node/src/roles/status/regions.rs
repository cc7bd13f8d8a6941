//! The regions of a balancer, in the types of the admin API.

use admin_api::RegionStatus;
use balancer::{Balancer, Detour, RegionStats};

pub(crate) fn of(balancer: &Balancer) -> Vec<RegionStatus> {
    balancer.regions().into_iter().map(status).collect()
}

fn status(RegionStats { region, site, detour, at_home, elsewhere }: RegionStats) -> RegionStatus {
    let home = region.home.0;
    RegionStatus {
        name: region.name,
        home,
        members: region.patterns.iter().map(ToString::to_string).collect(),
        site: site.map(|site| site.0),
        detour: detour.map(|detour| match detour {
            Detour::Routed => format!("the calls of site {home} are routed away"),
            Detour::NoShare => format!("site {home} has no share of new calls"),
            Detour::Down => format!("no engine of site {home} serves"),
        }),
        at_home,
        elsewhere,
    }
}
