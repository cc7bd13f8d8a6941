//! Tests of routes with a choice of trunks, and of the keys that fit calls to a trunk.

use crate::fixtures::{node_config, node_text};
use crate::{cores, parse};

/// The trunks `a` to `d`. Further keys are those of `d`.
fn trunks() -> String {
    ["a", "b", "c", "d"]
        .map(|it| format!("[[trunk]]\nname = '{it}'\ndomain = '{it}.test'\n"))
        .concat()
}

#[test]
fn a_route_or_trunk_that_cannot_work_is_told() {
    for (more, told) in [
        ("[b2bua]\nnext_hop = ['a', 'x']", "`x` is no trunk"),
        ("[b2bua]\nnext_hop = ['a', '192.0.2.1:5060']", "is no trunk"),
        ("[b2bua]\nnext_hop = ['a', 'a']", "listed twice"),
        ("[b2bua]\nnext_hop = [{ trunk = 'a', weight = 65536 }]", "is above"),
        ("[b2bua]\nnext_hop = ['a', 'b']\nhost = 'x.test'", "its own `domain`"),
        ("[b2bua]\nnext_hop = 'a'\nask = 'x'", "no service `x`"),
        ("[b2bua]\nnext_hop = 'a'\ntable = 'x'", "no route table `x`"),
        ("[b2bua]\ntable = 'x'", "needs trunks"),
        ("prefix = '1@'", "no technical prefix"),
        ("move_on = [200]", "refuses no call"),
        ("headers = { From = 'x' }", "writes `From` itself"),
        ("headers = { X = \"a\\r\\nB: c\" }", "does not fit"),
        ("drop_headers = ['*']", "no name of a header"),
        ("profile = 'srtp'", "needs a relay"),
    ] {
        let mistakes = parse("site.toml", &node_text(&(trunks() + more)), None).expect_err(more);
        assert!(mistakes.iter().any(|it| it.what.contains(told)), "{more}: {mistakes:?}");
    }
}

#[test]
fn an_emergency_call_has_the_trunks_of_its_route_and_then_those_of_the_others() {
    let routes = "emergency = false\n[b2bua]\nnext_hop = ['d', 'a']\nroutes = [
        { user_prefix = '112', next_hop = 'b' }, { domain = 'branch.test', next_hop = 'c' }]";
    let config = node_config(&(trunks() + routes));
    let office = config.office();
    let routes = applications::b2bua::B2bua::new(crate::cores::routes_of(&office));
    assert_eq!(office.emergency_hops(&routes, "112", "d.test"), ["b", "a"]);
    assert_eq!(office.emergency_hops(&routes, "911", "d.test"), ["a", "b"]);
    assert_eq!(cores::hops(&config).len(), 4, "a list of trunks is no group");
}

#[test]
fn failures_of_a_carrier_move_a_call_on_unless_its_trunk_lists_others() {
    let config = node_config(&format!("{}move_on = [486]", trunks()));
    let move_on = |at: usize| config.trunk[at].resolved(&config).unwrap().outbound.move_on.clone();
    assert!(move_on(0).contains(&502));
    assert_eq!(move_on(3), [486]);
}
