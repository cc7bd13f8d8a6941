//! Which numbers follow from `country`, and what is said of extensions that have one.

use crate::fixtures::{node_config, node_text};
use crate::parse;
use crate::sections::admission::resolved;
use crate::tests::assert_mistake;

const OFFICE: &str = "country = 'GB'\nregistrar.domains = ['d.test']\nusers = {}\n";

fn is_warned(more: &str, words: &str) -> bool {
    let (_, warnings) = parse("t", &node_text(&[OFFICE, more].concat()), None).unwrap();
    warnings.iter().any(|warning| warning.what.contains(words))
}

#[test]
fn the_numbers_of_the_country_count_wherever_no_list_is_written() {
    let tenants = "tenant = [{ domain = 'a.test' }, { domain = 'b.test', emergency = ['112'] }]";
    let config = node_config(&[OFFICE, "admission.nonce_s = 9\n", tenants].concat());
    let offices = [config.office()].into_iter().chain(config.offices());
    let numbers: Vec<Vec<String>> =
        offices.map(|it| resolved(&it).unwrap().emergency_numbers().cloned().collect()).collect();
    assert_eq!(numbers, [&["112", "911", "999"][..], &["112", "911", "999"], &["112"]]);
    assert!(is_warned(tenants, "add 999"));
    assert!(is_warned("admission.emergency = ['112']", "add 999"));
    assert!(!is_warned("admission.emergency = ['112', '999']", "lacks numbers"));
    let routes = "b2bua.routes = [{ user_prefix = '1', next_hop = '127.0.8.1:5060' }]";
    assert!(is_warned(routes, "no route takes the emergency number 999"));
}

#[test]
fn a_location_that_would_misdirect_help_is_a_mistake() {
    let first = "user = [{ name = 'al' }]\nadmission.location = [\
                 { name = 'a', number = '020 7946 0001', users = ['al'] },\n";
    for (second, cause) in [
        ("number = '12'", "no public number"),
        ("number = '+442079460001'", "has this number too"),
        ("number = '+442079460002', users = ['al@D.test']", "is in \"a\" too"),
        ("number = '+442079460002', users = ['la']", "no user of this office"),
        ("number = '+442079460002', networks = ['office']", "no address or network"),
    ] {
        assert_mistake(
            &node_text(&format!("{OFFICE}{first}{{ name = 'b', {second} }}]")),
            8,
            cause,
        );
    }
    for (key, cause) in [
        ("location = [{ name = 'a', number = '+442079460001' }]", "no public number of this"),
        ("emergency_notify = 'desk'", "no service `desk`"),
    ] {
        assert_mistake(
            &node_text(&format!("{OFFICE}[[tenant]]\ndomain = 'a.test'\n{key}")),
            8,
            cause,
        );
    }
}

#[test]
fn an_extension_with_such_a_number_is_a_flaw() {
    for extension in [
        "user = [{ name = '999' }]",
        "user = [{ name = 'al', numbers = ['9 99'] }]",
        "ring.numbers = { 999 = 'al' }",
        "menu = [{ name = 'm', number = '999', otherwise = 'al' }]",
        "admission.internal = ['999']",
        "tenant = [{ domain = 'a', menu = [{ name = 'm', number = '999', otherwise = '1' }] }]",
    ] {
        crate::tests::assert_flaw(&node_text(&[OFFICE, extension].concat()), 6, "999 reaches");
        assert!(!is_warned(&format!("{extension}\nadmission.emergency = ['112']"), "999 reaches"));
    }
}

#[test]
fn a_tenant_abroad_keeps_the_numbers_of_its_own_country_free() {
    let tenant = "[[tenant]]\ndomain = 'a.test'\ncountry = 'DE'\nhome_prefixes = []\n";
    for (number, is_taken) in [("110", true), ("999", false)] {
        for extension in [
            format!("[[user]]\nname = '{number}'\ndomain = 'a.test'"),
            format!("menu = [{{ name = 'm', number = '{number}', otherwise = '1' }}]"),
        ] {
            assert_eq!(
                is_warned(&format!("{tenant}{extension}"), " reaches "),
                is_taken,
                "{extension}"
            );
        }
    }
}
