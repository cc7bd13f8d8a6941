//! What is barred and allowed by default, for the operator and for tenants.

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
fn verdicts(number: &str) -> Vec<bool> {
    let config = node_config(PROVIDER);
    let uri = format!("sip:{number}@127.0.0.1").parse().unwrap();
    let offices = [config.office()].into_iter().chain(config.offices());
    offices.map(|office| resolved(&office).unwrap().may_dial(&[], &uri)).collect()
}

#[test]
fn costly_numbers_are_barred_and_tenants_inherit_bars() {
    for (number, expected) in [
        ("+4930123456", [true; 4]),
        ("+499001234567", [false, false, true, false]),
        ("+491801234567", [false, false, true, false]),
        ("01801234567", [false, false, true, true]),
        ("116117", [true, true, false, false]),
        ("0014930123456", [false, false, false, true]),
    ] {
        assert_eq!(verdicts(number), expected, "{number}");
    }
}
