//! What Net-SNMP's daemon never asks, and so no end-to-end test shows: GetBulk, and broken input.

use agentx::encodings::{ID, SearchRangeList};

use super::*;

fn objects() -> Objects {
    (1..=1_000).map(|at| (ID::try_from(vec![1, at]).unwrap(), Value::Gauge32(at))).collect()
}

fn request(ranges: &[(&str, &str)], non_repeaters: u16, max_repetitions: u16) -> Vec<u8> {
    let range = |(start, end): &(&str, &str)| {
        SearchRange::new(start.parse().unwrap(), end.parse().unwrap())
    };
    let plain = GetBulk::new(SearchRangeList(ranges.iter().map(range).collect()));
    GetBulk { non_repeaters, max_repetitions, ..plain }.to_bytes().unwrap()
}

#[test]
fn a_bulk_repeats_within_its_ranges_and_its_bound() {
    let ask = |pdu: Vec<u8>| answer(&objects(), &Type::GetBulk, &pdu).unwrap();
    let found = ask(request(&[("1.7", ""), ("1", "1.2"), ("1.998", "")], 1, 9));
    let found: Vec<_> = found.iter().map(|it| format!("{} {:?}", it.name, it.data)).collect();
    let expected = "1.8 Gauge32(8), 1.1 Gauge32(1), 1.999 Gauge32(999), 1.1 EndOfMibView, \
                    1.1000 Gauge32(1000), 1.1 EndOfMibView, 1.1000 EndOfMibView";
    assert_eq!(found.join(", "), expected);
    assert_eq!(ask(request(&[("1", "")], 0, u16::MAX)).len(), BULK_MAX);
    assert_eq!(ask(request(&[("1", "")], 9, u16::MAX)).len(), 1);
}

#[test]
fn a_request_that_is_cut_off_is_an_error() {
    let (pdu, objects) = (request(&[("1.7", "1.9")], 0, 1), objects());
    // The first 24 bytes are a whole request for nothing.
    for length in (0..pdu.len()).filter(|length| *length != 24) {
        assert!(answer(&objects, &Type::GetBulk, &pdu[..length]).is_err(), "{length}");
    }
}
