//! Which datagrams are sent again, and until when.

use super::*;

const TICK: Duration = Duration::from_millis(100);
const INVITE: &str = "INVITE sip:bob@example.net SIP/2.0";

fn party(last: u8) -> SocketAddr {
    SocketAddr::from(([192, 0, 2, last], 5060))
}

fn message(start: &str, call_id: &str, cseq: &str) -> Bytes {
    format!("{start}\r\nCall-ID: {call_id}\r\nCSeq: {cseq}\r\n\r\n").into()
}

fn on(lossy: LossyPaths) -> Resends {
    Resends { lossy, ..Resends::default() }
}

/// The ticks of the first second at which this message is sent again.
fn copies_of(resends: &mut Resends, message: &Bytes) -> Vec<u32> {
    let mut ticks = Vec::new();
    for tick in 0..10 {
        for (_, bytes) in resends.take_due(Instant(0) + TICK * tick, TICK) {
            assert_eq!(bytes, *message);
            ticks.push(tick);
        }
    }
    ticks
}

#[test]
fn only_what_a_caller_waits_for_is_sent_again_and_only_on_a_lossy_path() {
    let trunk = || LossyPaths::Trunks(vec![party(1)]);
    let cases = [
        (LossyPaths::All, 2, INVITE, "1 INVITE", true),
        (LossyPaths::All, 2, "SIP/2.0 200 OK", "2 BYE", true),
        (LossyPaths::All, 2, "SIP/2.0 180 Ringing", "1 INVITE", false),
        (LossyPaths::All, 2, "OPTIONS sip:example.net SIP/2.0", "1 OPTIONS", false),
        (LossyPaths::All, 2, "SIP/2.0 200 OK", "1 REGISTER", false),
        (trunk(), 1, INVITE, "1 INVITE", true),
        (trunk(), 2, INVITE, "1 INVITE", false),
        (LossyPaths::None, 1, INVITE, "1 INVITE", false),
    ];
    for (lossy, to, start, cseq, is_sent_again) in cases {
        let mut resends = on(lossy);
        let sent = message(start, "a", cseq);
        resends.note_sent(Instant(0), party(to), &sent);
        let expected = if is_sent_again { vec![1, 2, 3] } else { vec![] };
        assert_eq!(copies_of(&mut resends, &sent), expected, "{start} of {cseq} to {to}");
        assert_eq!(resends.sent, expected.len() as u64);
        assert!(resends.waiting.is_empty());
    }
}

#[test]
fn only_the_partys_own_reply_ends_the_copies() {
    let replies = [
        (1, "a", "7 INVITE", 0),
        (2, "a", "7 INVITE", 3),
        (1, "b", "7 INVITE", 3),
        (1, "a", "6 INVITE", 3),
    ];
    for (from, call_id, cseq, copies) in replies {
        let mut resends = on(LossyPaths::All);
        let invite = message(INVITE, "a", "7 INVITE");
        resends.note_sent(Instant(0), party(1), &invite);
        let reply = message("SIP/2.0 100 Trying", call_id, cseq);
        resends.note_received(party(from), &Scan::of(&reply));
        assert_eq!(copies_of(&mut resends, &invite).len(), copies, "{from} {call_id} {cseq}");
    }
}

#[test]
fn no_invite_follows_its_cancel_even_if_the_loss_has_ended() {
    for (lossy, copies) in [(LossyPaths::All, 3), (LossyPaths::None, 0)] {
        let mut resends = on(LossyPaths::All);
        resends.note_sent(Instant(0), party(1), &message(INVITE, "a", "1 INVITE"));
        resends.lossy = lossy;
        let cancel = message("CANCEL sip:bob@example.net SIP/2.0", "a", "1 CANCEL");
        resends.note_sent(Instant(0), party(1), &cancel);
        assert_eq!(copies_of(&mut resends, &cancel).len(), copies);
    }
}

#[test]
fn an_edge_that_has_stood_still_sends_nothing_old() {
    let mut resends = on(LossyPaths::All);
    resends.note_sent(Instant(0), party(1), &message(INVITE, "a", "1 INVITE"));
    assert_eq!(resends.take_due(Instant(0) + USEFUL_FOR, TICK), []);
}

#[test]
fn datagrams_beyond_the_bound_are_counted() {
    let mut resends = on(LossyPaths::All);
    for call in 0..WAITING_MAX + 2 {
        resends.note_sent(Instant(0), party(1), &message(INVITE, &call.to_string(), "1 INVITE"));
    }
    assert_eq!(resends.take_due(Instant(0) + TICK, TICK).len(), WAITING_MAX);
    assert_eq!(resends.skipped, 2);
}
