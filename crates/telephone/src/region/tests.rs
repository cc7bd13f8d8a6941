//! Dials libphonenumber's example numbers and emergency numbers in every region.

use std::collections::BTreeSet;

use super::*;
use crate::{Class, Format, Number, Plan};

const FORMATS: [Format; 4] =
    [Format::Plus, Format::Digits, Format::International, Format::National];

/// Each has the region, what is dialled there, its meaning, its class and its own region.
fn examples() -> impl Iterator<Item = [&'static str; 5]> {
    let lines = include_str!("examples.txt").lines().filter(|line| !line.starts_with('#'));
    lines.map(|line| line.split(' ').collect::<Vec<_>>().try_into().unwrap())
}

fn dial<'a>(region: &str, keys: &'a str) -> Number<'a> {
    Number::dialled(keys, Plan::of(region).expect(region)).unwrap()
}

#[test]
fn every_example_is_read_as_libphonenumber_means_it() {
    let wrong =
        examples().filter(|[region, keys, meant, ..]| dial(region, keys).canonical() != *meant);
    let wrong: Vec<_> = wrong.map(|[region, keys, ..]| format!("{region} {keys}")).collect();
    // docs/guide/numbers.md names these exceptions.
    assert_eq!(
        wrong.join(", "),
        "AR 0111523456789, CA 3101234, CN 16812345, NL 14020, NO 02000, NU 7012, SJ 02000, \
         TA 8999, TK 3101, TK 7290, UY 21123"
    );
    assert_eq!(examples().map(|[region, ..]| region).collect::<BTreeSet<_>>().len(), 245);
}

#[test]
fn every_example_is_read_back_from_the_international_formats() {
    let mut wrong = Vec::new();
    for [region, _, meant, ..] in examples() {
        for format in [Format::Plus, Format::Digits, Format::International] {
            let written = dial(region, meant).written(format);
            if dial(region, &written).sent_as(format).canonical() != meant {
                wrong.push((region, written));
            }
        }
    }
    // Without its `+`, so short a number could be an extension.
    assert_eq!(wrong, [("IR", "989601".to_owned())]);
}

#[test]
fn the_national_format_is_what_people_dial() {
    let mut wrong = Vec::new();
    for [region, keys, meant, _, owner] in examples() {
        let written = dial(region, meant).written(Format::National);
        // North America's 1 is not printed, but carriers take it.
        if owner == region && written != keys && !meant.starts_with("+1") {
            wrong.push(format!("{region} {keys}"));
        }
    }
    assert_eq!(
        wrong.join(", "),
        "AR 0111523456789, BY 88011234567, BY 89021234567, CN 16812345, GE 0706123456, NL 14020, \
         UY 21123"
    );
}

#[test]
fn every_example_has_its_class_and_its_region_at_home_and_from_abroad() {
    let mut wrong = Vec::new();
    for [region, _, meant, word, owner] in examples() {
        for number in [dial(region, meant), Number::dialled(meant, Plan::default()).unwrap()] {
            for class in ["mobile", "premium", "shared_cost", "personal", "carrier_selection"] {
                if number.is(Class::named(class).unwrap()) != (class == word) {
                    wrong.push((meant, class));
                }
            }
            if ["fixed", "mobile"].contains(&word) && number.region().unwrap().0 != owner {
                wrong.push((meant, owner));
            }
        }
    }
    assert_eq!(wrong, []);
}

#[test]
fn a_country_is_found_by_its_name_or_its_code() {
    for country in ["GB", " uk", "+44"] {
        assert!(emergency_numbers(country).eq(["112", "999"]), "{country}");
    }
    assert!(emergency_numbers("FR").eq(["15", "17", "18", "112"]));
    assert!(emergency_numbers("+1").eq(emergency_numbers("US")));
    let countries = Region::all().iter().map(|it| it.name).filter(|name| *name != WORLD);
    let without: Vec<_> = countries.filter(|it| emergency_numbers(it).next().is_none()).collect();
    assert_eq!(without, ["GN", "GQ", "IO", "TA", "TK"]);
}

#[test]
fn no_format_of_a_carrier_changes_an_emergency_number() {
    for region in Region::all() {
        for keys in region.emergency_numbers().chain(region.further_emergency_numbers()) {
            let of_code = Plan::of(&format!("+{}", region.code)).unwrap();
            for number in [dial(region.name, keys), Number::dialled(keys, of_code).unwrap()] {
                assert_eq!(FORMATS.map(|it| number.written(it)), [keys; 4], "{}", region.name);
            }
        }
    }
}

#[test]
fn an_extension_is_a_public_number_nowhere() {
    for region in Region::all().iter().filter(|region| region.name != WORLD) {
        for keys in ["10", "100", "119", "810", "990", "1100", "1600", "2000", "8101", "*9712345"] {
            assert_eq!(dial(region.name, keys).canonical(), keys, "{}", region.name);
        }
    }
}

#[test]
fn a_country_or_its_code_reads_numbers_by_its_own_prefixes() {
    for (country, keys, canonical) in [
        ("+82", "00133123456789", "+33123456789"),
        ("+55", "0211123456789", "+551123456789"),
        ("+7", "88121234567", "+78121234567"),
        ("IE", "1520123456", "+3531520123456"),
        ("AU", "131234", "+61131234"),
        ("SG", "61234567", "+6561234567"),
    ] {
        assert_eq!(dial(country, keys).canonical(), canonical);
    }
}

#[test]
fn the_lowest_number_of_a_block_is_a_whole_one() {
    for (block, lowest) in [
        ("+1212555", "+12125550000"),
        ("+4420794601", "+442079460100"),
        ("+4930123456", "+4930123456"),
        ("+999", "+999"),
    ] {
        assert_eq!(crate::lowest_number_of(block), lowest);
    }
}

#[test]
fn public_services_are_told_from_costly_short_codes() {
    for (country, public, others) in [
        ("GB", "101 105 111 116123", "100 118118 118500 61000 201"),
        ("US", "211 311 511 711 811 988", "411 611 24280 2000 101"),
        ("DE", "110 115 116117", "11833 11880 3311 100"),
        ("ES", "010 016 024 060 061", "11822 11888"),
        ("CH", "140 143 145 1414", "1818 200 10741"),
        ("NL", "113 14020", "1888 1850"),
        ("NO", "116117 120", "1881"),
        ("DK", "114 1813", "118"),
        ("AU", "106", "1223 12456"),
    ] {
        for keys in public.split(' ') {
            let number = dial(country, keys);
            assert!(number.is_public_service(), "{country} {keys}");
            assert_eq!(FORMATS.map(|format| number.written(format)), [keys; 4], "{country}");
        }
        for keys in others.split(' ') {
            assert!(!dial(country, keys).is_public_service(), "{country} {keys}");
        }
    }
}

#[test]
fn only_a_foreign_emergency_number_is_translated() {
    for (country, for_112, for_911) in [
        ("US", Some("911"), None),
        ("DE", None, Some("112")),
        ("GB", None, Some("999")),
        ("AU", Some("000"), Some("000")),
        // Japan has no one number for all services.
        ("JP", None, None),
    ] {
        assert_eq!(national_emergency_number(country, "112"), for_112, "{country}");
        assert_eq!(national_emergency_number(country, "911"), for_911, "{country}");
    }
}
