//! What a line says of a refusal, and how many lines there are.

use std::time::Duration;

use super::*;

#[test]
fn a_cause_is_told_whole_but_for_what_would_harm_a_terminal() {
    let told = |datagram: &str| cause(&Refusal::of(datagram.as_bytes()).expect("a refusal"));
    assert_eq!(
        told(
            "SIP/2.0 488 Not Here\r\nWarning: 305 h \"No G.722\"\r\nReason: Q.850;cause=65\r\n\r\n"
        ),
        "Not Here; 305 h \"No G.722\"; Q.850;cause=65"
    );
    assert_eq!(told("SIP/2.0 404 B\u{fc}ro zu\r\n\r\n"), "B\u{fc}ro zu");
    let odd = told(&format!("SIP/2.0 603 \u{1b}[31m\u{202e}{}\r\n\r\n", "x".repeat(5_000)));
    assert!(format!("{odd:?}").starts_with("\"\\u{1b}[31m\\u{202e}xx"), "{odd:?}");
    assert_eq!(odd.chars().count(), TEXT_MAX);
}

#[test]
fn lines_are_bounded_in_each_second_and_the_rest_is_counted() {
    let start = Instant::default();
    let mut log = RefusalLog::default();
    let told = |log: &mut RefusalLog, after_ms: u64| {
        let now = start + Duration::from_millis(after_ms);
        (0..LINES_PER_S + 7).filter_map(|_| log.admit(now)).collect::<Vec<_>>()
    };
    assert_eq!(told(&mut log, 5_000), vec![0; LINES_PER_S as usize]);
    assert!(told(&mut log, 5_999).is_empty());
    let next = told(&mut log, 6_000);
    assert_eq!(
        (next.len(), next[0], next[1]),
        (LINES_PER_S as usize, u64::from(LINES_PER_S) + 14, 0)
    );
    assert_eq!(log.all_left_out(), u64::from(LINES_PER_S) + 21);
}
