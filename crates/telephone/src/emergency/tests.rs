//! Each country has its emergency numbers, and a carrier gets them as they were dialled.

use super::*;
use crate::{Format, Number, Plan};

#[test]
fn a_country_is_found_by_its_name_or_its_code() {
    for country in ["GB", " uk", "+44"] {
        assert!(emergency_numbers(country).eq(["112", "999"]), "{country}");
    }
    assert!(emergency_numbers("FR").eq(["15", "17", "18", "112"]));
    assert!(emergency_numbers("+1").eq(emergency_numbers("US")));
    for country in Plan::countries() {
        assert!(emergency_numbers(country).next().is_some(), "{country}");
    }
}

#[test]
fn no_format_of_a_carrier_changes_an_emergency_number() {
    for (region, code, numbers) in table::REGIONS {
        let plan = Plan::of(&format!("+{code}")).unwrap();
        for keys in numbers.split(' ') {
            let number = Number::dialled(keys, plan).unwrap();
            for format in [Format::Plus, Format::Digits, Format::International, Format::National] {
                assert_eq!(number.written(format), keys, "{region}");
            }
        }
    }
}
