//! What waits while an engine hangs.

use std::net::SocketAddr;

use super::*;

#[test]
fn a_datagram_that_hung_an_engine_outside_a_step_reaches_no_other() {
    let (mailbox, clock) = (Mailbox::default(), Clock::start());
    let source = SocketAddr::from(([127, 0, 0, 1], 5060)).into();
    for bytes in ["hangs", "hangs", "other"].map(Bytes::from) {
        mailbox.post(clock.now(), Input::Datagram { source, bytes, offered_by: None });
    }
    mailbox.next_input(0, clock, Instant::NEVER);
    mailbox.bar_last_datagram();
    let next = mailbox.next_input(0, clock, Instant::NEVER);
    assert!(matches!(next, Some((Input::Datagram { bytes, .. }, _)) if bytes == "other"));
}

#[test]
fn datagrams_are_bounded_and_wait_behind_the_tier_for_the_next_engine() {
    for (size, room) in [(1, OUTSIDE_MAX), (1 << 16, OUTSIDE_BYTES_MAX >> 16)] {
        let (mailbox, clock) = (Mailbox::default(), Clock::start());
        let source = SocketAddr::from(([127, 0, 0, 1], 5060)).into();
        let datagram =
            Input::Datagram { source, bytes: Bytes::from(vec![0; size]), offered_by: None };
        let fits = |input: &Input| mailbox.post(clock.now(), input.clone()).is_none();
        assert_eq!((0..room + 5).filter(|_| fits(&datagram)).count(), room);
        assert!(fits(&Input::TierDown { replica: vocab::ReplicaId(1) }));
        let successor = mailbox.dismiss();
        let next = |number| mailbox.next_input(number, clock, Instant::NEVER);
        assert!(next(successor - 1).is_none());
        assert!(matches!(next(successor), Some((Input::TierDown { .. }, _))));
        assert!(matches!(next(successor), Some((Input::Datagram { .. }, _))));
        assert!(fits(&datagram) && !fits(&datagram));
    }
}
