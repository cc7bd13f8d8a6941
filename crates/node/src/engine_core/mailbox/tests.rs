//! What waits while an engine hangs.

use std::net::SocketAddr;

use bytes::Bytes;

use super::*;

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
