//! What a site is working through: waking, moving, fetching and giving back calls.

use admin_api::{SiteOverview, Work};

pub(super) fn of(site: &SiteOverview) -> Vec<Work> {
    let mut all = Vec::new();
    let mut add = |what: String, left: u64| {
        if left > 0 {
            all.push(Work { title: format!("Site {} {what}", site.site), left });
        }
    };
    let kept = site.backup.iter().flat_map(|backup| &backup.kept);
    for (home, kept) in kept.filter(|(_, kept)| kept.activating) {
        add(format!("wakes the calls of site {home}"), kept.calls);
    }
    if let Some(sites) = &site.sites {
        if let Some(evacuation) = sites.evacuation {
            add(format!("moves its calls to site {}", evacuation.to), evacuation.left);
        }
        if sites.returning.state == "runs" {
            add("fetches its calls".into(), sites.returning.refill_left);
            for (home, left) in &sites.returning.hand_back_left {
                if sites.peers.get(home).is_some_and(|peer| peer.alive && !peer.evacuating) {
                    add(format!("gives calls back to site {home}"), *left);
                }
            }
        }
    }
    all
}
