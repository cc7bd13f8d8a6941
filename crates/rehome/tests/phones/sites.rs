//! Rehome at the edge of the phones' network: first one site alone, then two behind a balancer.
//! The phones notice no difference.

use std::net::SocketAddr;
use std::time::Duration;

use crate::harness::config::{self, Intake};
use crate::harness::process::{Node, has_nothing_at_risk};
use crate::harness::stage::Stage;
use crate::harness::two_sites::{Addresses, TwoSites, whole_site};
use crate::network::{EDGE, sip_at};
use crate::trio;

/// Nobody answers there: who is called is found by `routes`.
const NOBODY: SocketAddr = sip_at(254);
const T1_MS: u64 = 500;
/// Rehome gives up a call that is not answered for so long. Two dozen phones that share two
/// processors can need seconds for their first answer.
const RINGS_S: u64 = 5;

/// `[sip]` and what applications need, with a way to each phone.
fn sip(intake: &Intake) -> String {
    let route =
        |(user, host)| format!("{{ user_prefix = \"{user}\", next_hop = \"{}\" }}", sip_at(host));
    let routes: Vec<String> = trio::users().map(route).collect();
    let sip = config::sip(EDGE, intake, NOBODY, T1_MS);
    let sip = sip.replace("[timers]\n", &format!("[timers]\nring_max_s = {RINGS_S}\n"));
    format!("{}\nroutes = [{}]\n\n", sip.trim_end(), routes.join(", "))
}

/// One process that the phones reach directly.
pub(crate) fn one(stage: &Stage) -> Node {
    let admin = stage.address();
    whole_site(stage, 9, admin, &sip(&Intake::Listen(EDGE)), "").serving()
}

/// Two sites that back each other up. New calls go to site 1.
pub(crate) fn two(stage: &Stage) -> TwoSites {
    two_with(stage, |_, intake| sip(intake))
}

/// The same, where `sip` gives the sections of a site from `[sip]` on.
pub(crate) fn two_with(stage: &Stage, sip: impl Fn(u16, &Intake) -> String) -> TwoSites {
    start(stage, sip, config::steady)
}

/// Two new sites at the level `acknowledged`, at which a phone may ring for long.
pub(crate) fn acknowledged(stage: &Stage) -> TwoSites {
    for data in ["data1", "data2"] {
        std::fs::remove_dir_all(stage.subfolder(data)).expect("the earlier sites have ended");
    }
    let short = format!("ring_max_s = {RINGS_S}\n");
    start(stage, |_, intake| sip(intake).replace(&short, ""), str::to_owned)
}

fn start(
    stage: &Stage,
    sip: impl Fn(u16, &Intake) -> String,
    level: fn(&str) -> String,
) -> TwoSites {
    let at = Addresses { edge: EDGE, ..Addresses::new(stage, NOBODY) };
    let balancer = at.start_balancer(stage, config::PATIENT);
    let [one, two] = [(1, at.engines[0]), (2, at.engines[1])].map(|(id, listen)| {
        let sip = sip(id, &Intake::Edge { listen, balancer: at.inner });
        whole_site(stage, id, at.admin(id), &sip, &level(&at.sites(id, "on_message")))
    });
    let mut sites = TwoSites { edge: EDGE, balancer, one, two };
    sites.wait_ready();
    sites
}

/// Kills site 1 once all its calls have crossed, and sends them to site 2.
pub(crate) fn lose_site_1(sites: &mut TwoSites) {
    wait_crossed(sites);
    sites.lose_site_1();
}

/// Waits until site 2 has all calls and registrations of site 1.
pub(crate) fn wait_crossed(sites: &mut TwoSites) {
    sites.one.wait_until("has nothing at risk", Duration::from_secs(30), has_nothing_at_risk);
    sites
        .two
        .wait_until("has stored all", Duration::from_secs(30), |status| status.inbox_batches == 0);
}
