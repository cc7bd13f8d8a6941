//! The log with a reader that hangs.

use std::io::{BufRead as _, BufReader};

use super::*;

#[test]
fn a_log_that_nobody_reads_stops_nobody_and_counts_what_it_drops() {
    const LINES: usize = 5_000;
    let (reader, writer) = io::pipe().unwrap();
    let output = Output::start(writer).unwrap();
    for number in 0..LINES {
        output.add(format!("{number:1000}\n").as_bytes());
    }
    let mut lines = BufReader::new(reader).lines();
    let mut next = 0;
    let mut dropped = 0;
    while next < LINES {
        let line = lines.next().unwrap().unwrap();
        if let Some((_, count)) = line.split_once("left_out=") {
            dropped = count.parse().unwrap();
            next += dropped;
        } else {
            assert_eq!(line.trim().parse(), Ok(next));
            next += 1;
        }
    }
    assert_eq!(next, LINES);
    assert!(dropped > 0);
}
