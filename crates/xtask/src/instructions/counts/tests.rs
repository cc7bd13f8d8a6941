//! Callgrind's output is summed by part of the code, and a rise in instructions is reported with
//! the functions that caused it.

use super::*;

/// Two calls, in whose step `malloc` takes so many instructions.
fn counts(malloc: u32) -> Counts {
    let (inner, outer) = (800 + malloc, 1_000 + malloc);
    let text = format!(
        "events: Ir\nsummary: 1\n\nfn=turn::carry\n0 10000\n\
         cfn=sip_message::parse::parse_datagram\ncalls=2 0\n* 600\n\
         cfn=<call::call::Call>::step\ncalls=2 0\n+1 {outer}\n\n\
         fn=sip_message::parse::parse_datagram\n0 400\n-3 200\n\n\
         fn=<call::call::Call>::step\n0 200\n\
         cfn=<call::call::Call>::step_since.llvm.{malloc}\ncalls=2 0\n0 {inner}\n\n\
         fn=<call::call::Call>::step_since.llvm.{malloc}\n0 800\n\
         cfn=malloc\ncalls=9 0\n0 {malloc}\n\nfn=malloc\n0 {malloc}\n"
    );
    Counts::read(&text, 2).unwrap()
}

#[test]
fn a_part_counts_once_with_all_that_it_calls() {
    let parts = [("parse", 300.0), ("step", 1_000.0), ("put", 0.0), ("print", 0.0)];
    assert_eq!(counts(1_000).parts(), [&parts[..], &[(WHOLE, 6_300.0)]].concat());
    assert!(table(&counts(1_000), None).contains("its functions did not run"));
    assert!(Counts::read("events: Ir\n", 2).is_err());
}

#[test]
fn three_percent_more_are_told_with_the_place() {
    assert_eq!(verdict(&counts(1_058), &counts(1_000)), "no part costs 3 % more\n");
    let told = verdict(&counts(1_102), &counts(1_000));
    let told: Vec<&str> = told.lines().map(str::trim).collect();
    assert_eq!(told[0], "DEARER: step costs 5.1 % more");
    assert_eq!(told[2..], ["+51  malloc", "most for <call::call::Call>::step_since"]);
}
