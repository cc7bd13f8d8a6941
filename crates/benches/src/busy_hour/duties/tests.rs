//! A server that leaves out any one duty is found.

use super::*;

fn missed_after(change: fn(&mut Evidence)) -> String {
    let mut round = Evidence {
        seconds: 9.0,
        mix: Mix { phones: 1000, held_calls: 0, calls_per_s: 100, keys: 10 },
        tally: Tally {
            registrations: 400,
            pings: [450; 2],
            key_renewals: 28,
            calls_ended: 900,
            ..Tally::default()
        },
        right_lamps: 10_000,
        before: Books { copies: 1100, key_copies: Some(10_000), cdrs: 5000, unprotected_puts: 7 },
        after: Books { copies: 1100, key_copies: Some(10_000), cdrs: 5900, unprotected_puts: 7 },
    };
    change(&mut round);
    round.missed_duties().join("; ")
}

#[test]
fn each_duty_that_is_left_out_is_named() {
    assert_eq!(missed_after(|_| ()), "");
    assert!(missed_after(|round| round.tally.pings[1] = 0).contains("pings from host b"));
    assert!(missed_after(|round| round.tally.registrations = 200).contains("refreshes"));
    assert!(missed_after(|round| round.tally.calls_ended = 800).contains("800 calls"));
    assert!(missed_after(|round| round.after.cdrs = 5000).contains("0 CDRs"));
    assert!(missed_after(|round| round.after.copies = 1000).contains("copies"));
    assert!(missed_after(|round| round.after.unprotected_puts = 8).contains("without waiting"));
    assert!(missed_after(|round| round.tally.key_renewals = 0).contains("renewals of keys"));
    assert!(missed_after(|round| round.right_lamps = 9999).contains("9999 lamps"));
    assert!(missed_after(|round| round.after.key_copies = Some(0)).contains("subscriptions"));
    assert!(missed_after(|round| round.mix.held_calls = 1).contains("RTP"));
    assert!(missed_after(|round| round.tally.fault("INVITE got 403")).contains("403"));
}

#[test]
fn a_server_that_is_made_to_do_more_than_the_other_is_named_too() {
    assert!(missed_after(|round| round.tally.pings[0] = 900).contains("pings from host a"));
}
