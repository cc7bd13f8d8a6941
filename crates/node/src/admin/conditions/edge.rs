//! The conditions of balancers and witnesses: whether the death of a site would be acted on.

use admin_api::{EdgeEngine, Finding, Health, Overview, StatusReply};

use super::{Condition as C, Found, alarm_if, hosts};

pub(super) fn look(overview: &Overview) -> Vec<Finding> {
    let mut found = Found::of_site(0);
    for balancer in &overview.balancers {
        found.subject = format!("The edge {}", balancer.address);
        found.host = hosts::name_at(overview, &balancer.address);
        if let Some(why) = &balancer.error {
            let detail =
                format!("The reason: {why}. If it is dead, whoever uses only it is cut off.");
            found.alarm(C::BalancerAway, "cannot be asked", detail);
        }
        let Some(status) = &balancer.status else { continue };
        found.take_from(status);
        reach(&mut found, status, overview);
        if overview.sites.len() > 1 && status.balancer.as_ref().is_some_and(|it| !it.auto_failover)
        {
            let detail = "If a site dies, its calls wait for an operator. Run a witness, or \
                set `auto_failover = true` in [balancer].";
            found.warn(C::FailoverOff, "does not fail over by itself", detail);
        }
    }
    found.host = None;
    let judged = overview.route.iter().flat_map(|route| route.health.values());
    let observers = judged.flat_map(|health| &health.observers);
    let witnesses: Vec<_> = observers.filter(|it| it.kind == "witness").collect();
    if witnesses.is_empty() && overview.balancers.len() > 1 && overview.sites.len() > 1 {
        found.subject = "No witness".into();
        let detail = "Without one, several edges cannot tell a dead data centre from a cut link.";
        found.warn(C::WitnessAway, "reports", detail);
    }
    for witness in witnesses.into_iter().filter(|it| it.silent) {
        found.subject = format!("The witness {}", witness.name);
        found.host = overview.deployment.is_some().then(|| witness.name.clone());
        found.warn(C::WitnessAway, "is silent", "Sites are judged without it.");
    }
    found.all
}

/// Finds the sites of which another balancer misses more engines than the one that is asked.
fn reach(found: &mut Found, status: &StatusReply, overview: &Overview) {
    let is_down = |engine: &&EdgeEngine| engine.health == Health::Down;
    for site in overview.sites.iter().filter(|site| site.state != "dead") {
        let all =
            status.balancer.iter().flat_map(|it| &it.engines).filter(|it| it.site == site.site);
        let down: Vec<&str> = all.clone().filter(is_down).map(|it| it.address.as_str()).collect();
        if down.len() > site.engines.iter().filter(is_down).count() {
            let what = format!("misses engines of site {}", site.site);
            let detail =
                format!("No answer comes from {}. Compare `sip.edge` there.", down.join(", "));
            found.say(C::EngineDown, alarm_if(down.len() == all.count()), &what, detail);
        }
    }
}
