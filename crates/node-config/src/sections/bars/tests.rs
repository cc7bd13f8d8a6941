//! What the edition bars and allows, for the operator and for tenants.

use crate::edition::preview;
use crate::fixtures::node_config;
use crate::sections::admission::resolved;

const PROVIDER: &str = "country = 'DE'
registrar.domains = ['d.test']
users.home_prefixes = ['+49', '!0180']
tenant = [
    { domain = 'a.test', home_prefixes = ['+49', '+43'] },
    { domain = 'b.test', home_prefixes = ['+49', '0180', 'premium', '!helpline'] },
    { domain = 'c.test', home_prefixes = ['+49', '+82'], country = '+82' },
]
";

/// Whether the operator and each tenant may dial a number.
fn verdicts(edition: &str, number: &str) -> Vec<bool> {
    let config = node_config(&[PROVIDER, edition].concat());
    let uri = format!("sip:{number}@127.0.0.1").parse().unwrap();
    let offices = [config.office()].into_iter().chain(config.offices());
    offices.map(|office| resolved(&office).unwrap().may_dial(&[], &uri)).collect()
}

#[test]
fn the_edition_bars_costly_numbers_and_tenants_inherit_bars() {
    for (number, before, after) in [
        ("+4930123456", [true; 4], [true; 4]),
        ("+499001234567", [true; 4], [false, false, true, false]),
        ("+491801234567", [false, true, true, true], [false, false, true, false]),
        ("01801234567", [false, true, true, true], [false, false, true, true]),
        ("116117", [false; 4], [true, true, false, false]),
        ("0014930123456", [false; 4], [false, false, false, true]),
    ] {
        assert_eq!(verdicts("", number), before, "{number}");
        assert_eq!(verdicts("edition = 2027", number), after, "{number}");
    }
}

#[test]
fn check_tells_a_file_without_the_edition_of_each_of_these() {
    let said = preview(&node_config(PROVIDER));
    let count = |words: &str| said.iter().filter(|it| it.what.contains(words)).count();
    assert_eq!(count("barred: premium, satellite"), 1);
    assert_eq!(count("inherit your bars [\"!0180\"]"), 2);
    assert_eq!(count("read otherwise"), 1, "{said:?}");
}
