//! What would let tenants meet is a mistake, and is told at its line.

use crate::fixtures::node_text;
use crate::parse;

const TWO: &str = "registrar.domains = ['own.test']
users = {}
trunk = [
{ name = 'of-a', domain = 'c.test', tenant = 'a.test' }, { name = 'own', domain = 'c.test' },
]
[[tenant]]
domain = 'a.test'
numbers = ['+49 30 111']
[[tenant]]
domain = 'b.test'
";

#[test]
fn what_belongs_to_another_is_a_mistake() {
    assert!(parse("t", &node_text(TWO), None).is_ok());
    for (more, told) in [
        ("b2bua.next_hop = 'of-a'", "`of-a` is no trunk that"),
        ("b2bua.next_hop = 'own'", "`own` is no trunk that"),
        ("[b2bua]\nnext_hop = 'of-a'", "`of-a` is no trunk that"),
        ("numbers = ['+49301']", "overlaps with numbers of a.test"),
        ("numbers = ['+493011122']", "overlaps with numbers of a.test"),
        ("number = '+493011122'", "no number of this tenant"),
        ("home_prefixes = ['x']", "\"x\""),
        ("[[tenant.menu]]\nname = 'm'\notherwise = 'menu:none'", "no caller can be sent"),
        ("[[tenant]]\ndomain = 'OWN.test'", "is taken"),
        ("[[peer]]\nname = 'p'\naddress = '10.0.0.1'\ntenant = 'c.test'", "there is no tenant"),
        ("[[user]]\nname = 'u'\nnumbers = ['+493011122']", "no number of own.test"),
        ("[[user]]\ndomain = 'b.test'\nname = '+493011122'", "no number of b.test"),
    ] {
        let text = node_text(&format!("{TWO}{more}"));
        let [only] = &parse("t", &text, None).expect_err(more)[..] else { panic!("{more}") };
        assert!(only.what.contains(told) && only.line == text.lines().count(), "{only}");
    }
}

#[test]
fn several_domains_are_told_what_they_share() {
    let text = node_text("registrar.domains = ['a.test', 'b.test']\nusers = {}");
    let (_, warnings) = parse("t", &text, None).unwrap();
    assert!(warnings.iter().any(|it| it.what.contains("share trunks")));
}
