//! Spellings of numbers and prefixes, with and without a country.

#[path = "../../../fuzz/checks/number.rs"]
mod checks;
#[path = "../../../fuzz/checks/corpus.rs"]
mod corpus;

use crate::{Number, NumberError, Plan};

fn plan(country: &str) -> Plan {
    if country.is_empty() { Plan::default() } else { Plan::of(country).expect(country) }
}

#[test]
fn every_spelling_of_a_number_has_one_canonical_form() {
    for (country, canonical, spellings) in [
        ("", "+4930123456", "+49 30 123456|+49-30-123456|+49 (0)30 1234.56|0049 ( 0 ) 30/123456"),
        ("", "+4930123456", "\u{202a}+49\u{a0}30\u{2011}123456\u{202c}\r\n|tel:+49-30-123456"),
        ("", "+81312", "＋８１（０）３－１２"),
        ("", "030123456", "(030) 123456|(0)30 123456"),
        ("", "+40912", "+4(0)912"),
        ("", "+4900882", "+49(0)0882"),
        ("de", "+4930123456", "030 123456|004930123456|+49030123456|4930123456"),
        ("DE", "+88213", "0088213|+490088213|004900490088213"),
        ("DE", "4930", "4930"),
        ("DE", "0", "0"),
        ("US", "+12125550100", "(212) 555-0100|1-212-555-0100|011 1 212 555 0100"),
        ("+1", "+442079460000", "011 44 20 7946 0000|0044 20 7946 0000"),
        ("US", "1234", "1234"),
        ("US", "101028801144", "1010288 011 44"),
        ("IT", "+390612345678", "06 1234 5678|+39 (0)6 1234 5678|390612345678"),
        ("ES", "+34912345678", "912 34 56 78|34912345678"),
        ("HU", "+3612345678", "06 1 234 5678"),
        ("AU", "+4420", "0011 44 20"),
        ("UK", "+442079460000", "020 7946 0000"),
        ("+995", "+995322123456", "032 212 34 56"),
    ] {
        for text in spellings.split('|') {
            let number = Number::typed(text, plan(country)).expect(text);
            assert_eq!(number.canonical(), canonical, "{text} in {country}");
        }
    }
}

#[test]
fn a_prefix_holds_in_every_spelling() {
    for (country, prefixes, with, without) in [
        ("", "+4940 004940 +4940*", "+49401 0049401", "0401 +49301"),
        ("", "0", "030 0", "0044 +44"),
        ("", "00 +", "0049 +49", "030"),
        ("", "*31#0", "*31#030", "*31#0044 030 *31#"),
        ("DE", "0900 +49900 0049900 +490900", "09001 +499001 +4909001 4990012345", "9001 +9001"),
        ("DE", "0 +49", "030 +4930 004930", "0044 +490044 110"),
        ("DE", "00", "0044 +44", "030 004930"),
        ("DE", "+ +4", "0044 030", "110"),
        ("DE", "+490 +4900", "", "030 +49030 0044"),
        ("US", "900 1900 +1900", "9005550100 19005550100 +19005550100", "+9005550100"),
        ("US", "+1", "2125550100", "100 911 901144207946 0114420794"),
        ("US", "1", "100 2125550100", "200"),
        ("ES", "803 +34803", "803123456 0034803123456", "+803123456"),
    ] {
        for text in prefixes.split(' ') {
            let prefix = Number::prefix(text, plan(country)).unwrap();
            for (numbers, expected) in [(with, true), (without, false)] {
                for number in numbers.split_whitespace() {
                    let has = Number::dialled(number, plan(country)).unwrap().starts_with(&prefix);
                    assert_eq!(has, expected, "{text} of {number} in {country}");
                }
            }
        }
    }
}

#[test]
fn a_prefix_covers_another_only_with_all_its_numbers() {
    for (country, wider, narrower, expected) in [
        ("DE", "+49", "030", true),
        ("DE", "+", "00", true),
        ("DE", "00", "+44", true),
        ("DE", "00", "+4", false),
        ("DE", "030", "+49", false),
        ("US", "212", "+12125", true),
        ("US", "+1", "911", false),
    ] {
        let [one, other] = [wider, narrower].map(|it| Number::prefix(it, plan(country)).unwrap());
        assert_eq!(one.covers(&other), expected, "{wider} {narrower}");
    }
}

#[test]
fn a_refusal_has_its_cause() {
    for (text, cause) in [
        (" - ", NumberError::Empty),
        ("0900X", NumberError::Character('X')),
        ("4.93E+9", NumberError::Character('E')),
        ("030, 040", NumberError::Character(',')),
        ("+49 +43", NumberError::InnerPlus),
        ("0900-0909", NumberError::Several),
        ("0900 / 01379", NumberError::Several),
        ("100\u{2013}199", NumberError::Several),
    ] {
        assert_eq!(Number::prefix(text, Plan::default()).err(), Some(cause), "{text}");
    }
    for dialled in ["030/0900", "0３0044", "030\r\n0900", "alice", ""] {
        assert!(Number::dialled(dialled, Plan::default()).is_none(), "{dialled}");
    }
    for country in ["", "Germany", "49", "+4", "+491", "+0"] {
        assert_eq!(Plan::of(country), None, "{country}");
    }
}

#[test]
fn the_corpus_of_number_passes() {
    corpus::replay("number", checks::check);
}

#[test]
fn every_short_row_of_the_pieces_that_matter_passes_the_checks_of_fuzzing() {
    let pieces = ["", "+", "0", "1", "49", "(0)", "*", "#", "9005550100"];
    for row in 0..pieces.len().pow(4) {
        let piece = |place| pieces[row / pieces.len().pow(place) % pieces.len()];
        checks::check((0..4).map(piece).collect::<String>().as_bytes());
    }
}

#[test]
fn a_number_is_written_in_each_format_and_read_back() {
    use crate::Format::{Digits, International, National, Plus};
    let dialled = |text| Number::dialled(text, Plan::of("DE").unwrap()).unwrap();
    for (text, all) in [
        ("030123456", ["+4930123456", "4930123456", "004930123456", "030123456"]),
        ("+44207946", ["+44207946", "44207946", "0044207946", "0044207946"]),
        ("112", ["112"; 4]),
    ] {
        for (format, written) in [Plus, Digits, International, National].into_iter().zip(all) {
            assert_eq!(dialled(text).written(format), written);
            assert_eq!(dialled(written).sent_as(format).canonical(), all[0]);
        }
    }
}
