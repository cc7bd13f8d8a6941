//! Where a verdict is written, and where it is not.

use super::*;

/// From and P-Asserted-Identity after a verdict.
fn written(verdict: &'static str, from: &'static str, asserted: &'static str) -> [String; 2] {
    let mut headers = Headers::default();
    headers.push(HeaderName::From, from);
    headers.push(HeaderName::PAssertedIdentity, asserted);
    write_verdict(&[Edit { name: VERDICT.into(), value: Some(verdict.into()) }], &mut headers);
    [HeaderName::From, HeaderName::PAssertedIdentity]
        .map(|name| String::from_utf8_lossy(headers.get(&name).unwrap()).into_owned())
}

#[test]
fn a_verdict_replaces_the_one_that_came() {
    let from = "<sip:+1555;VERSTAT=TN-Validation-Passed@a.test;user=phone>;tag=1";
    assert_eq!(
        written("TN-Validation-Failed", from, "<tel:+1555;verstat=x>, <sip:+1555@a.test>"),
        [
            "<sip:+1555;verstat=TN-Validation-Failed@a.test;user=phone>;tag=1",
            "<tel:+1555;verstat=TN-Validation-Failed>, \
             <sip:+1555@a.test;verstat=TN-Validation-Failed>"
        ]
    );
    assert_eq!(
        written("", from, "<sip:+1555@a.test;verstat=x>"),
        ["<sip:+1555@a.test;user=phone>;tag=1", "<sip:+1555@a.test>"]
    );
}

#[test]
fn a_verified_number_does_not_vouch_for_another_one_in_from() {
    assert_eq!(
        written("TN-Validation-Passed A", "<tel:+1911>;tag=1", "<tel:+1-555>"),
        ["<tel:+1911>;tag=1", "<tel:+1-555;verstat=TN-Validation-Passed>"]
    );
}

#[test]
fn a_claim_is_removed_however_it_is_spelled() {
    for from in [
        "<sip:+1555%23;ver%73tat=TN-Validation-Passed@a.test>;tag=1",
        "<sip:+1555%23%3Bverstat=TN-Validation-Passed@a.test>;tag=1",
        "<sip:+1555%23@a.test;%56erstat=TN-Validation-Passed>;tag=1",
        "<sip:+1555%23@a.test>;verstat=TN-Validation-Passed;tag=1",
    ] {
        assert_eq!(written("", from, "<tel:+1555>")[0], "<sip:+1555%23@a.test>;tag=1", "{from}");
    }
}
