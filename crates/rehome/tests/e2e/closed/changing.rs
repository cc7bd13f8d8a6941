//! A running site goes from plain links to TLS, one process at a time.

use admin_api::Overview;

use super::SOON;
use super::site::{NAME, issue, table};
use crate::harness::certificates::Authority;
use crate::harness::config::{self, Intake};
use crate::harness::process::Node;
use crate::harness::stage::Stage;
use crate::harness::wait_for;

#[test]
fn with_allow_plain_a_process_speaks_with_those_before_and_after_the_change() {
    let stage = Stage::new("closed_changing");
    let strict = table(&issue(&Authority::new("ca"), stage.folder(), NAME, 30));
    let mixed = format!("{strict}allow_plain = true\n");
    let (plain, strict, mixed) = ("", strict.as_str(), mixed.as_str());
    for (of_state, of_others) in
        [(plain, mixed), (mixed, plain), (mixed, mixed), (mixed, strict), (strict, mixed)]
    {
        let [tier, intake, edge, inner, admin, own, front] = stage.addresses();
        let text =
            config::head("state", 1, Some(&stage.path("data")), admin) + &config::tier_listen(tier);
        let _state = Node::start(&stage, "state", &(text + of_state), admin);
        let text = config::head("engine", 1, None, own)
            + &config::sip(
                edge,
                &Intake::Edge { listen: intake, balancer: inner },
                stage.address(),
                500,
            )
            + &config::tier_connect(tier, "e1");
        let mut engine = Node::start(&stage, "engine", &(text + of_others), own);
        let text = config::balancer(front, edge, inner, &[(1, &[intake], 1)]);
        let text = config::judging(&text, false, [SOON; 2], &[(1, &[admin])]);
        let balancer = Node::start(&stage, "balancer", &(text + of_others), front);
        engine.wait_until("is linked", SOON, |status| status.engine.is_some_and(|it| it.tier_up));
        wait_for("the balancer to reach the state process", SOON, || {
            let seen: Overview = balancer.admin().get("/v1/overview").ok()?;
            seen.sites[0].processes[0].status.is_some().then_some(())
        });
    }
}
