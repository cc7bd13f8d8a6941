//! Notices that the machine at the other end of a link has died, or the network to it, while sent
//! bytes wait for an acknowledgement.
//!
//! An idle link has the kernel's keep-alives. For bytes on their way the kernel offers
//! `TCP_USER_TIMEOUT`. But that also ends a connection to a peer that is alive and does not read
//! for a while, because the time in which the peer's window is closed counts too. So this module
//! asks the kernel what it has heard: an answer to a probe of a closed window is a sign of life.
//! How much may wait for such a peer is limited elsewhere, by the owner.

use std::os::fd::AsFd;
use std::time::Duration;

use nix::libc;
use nix::sys::socket::getsockopt;
use tokio::time::{Instant, sleep};

const LOOK_EVERY: Duration = Duration::from_millis(500);
/// Beside the time until the first repetition and the next look, these are three seconds.
const UNANSWERED_MAX: Duration = Duration::from_millis(2_500);
/// Probes of a closed window without an answer: one is lost now and then, and the next one comes
/// after twice as long.
const PROBES_MAX: u8 = 3;

/// The beginning of the kernel's `tcp_info`.
#[repr(C)]
#[derive(Clone, Copy, Debug, Default)]
struct Heard {
    _state: [u8; 2],
    /// Repetitions in a row of the oldest bytes on their way.
    retransmits: u8,
    /// Probes in a row without an answer.
    probes: u8,
    _options: [u8; 4],
    _sizes: [u32; 12],
    /// Milliseconds.
    last_ack_recv: u32,
}

#[derive(Clone, Copy)]
struct TcpInfo;

nix::getsockopt_impl!(
    TcpInfo,
    libc::IPPROTO_TCP,
    libc::TCP_INFO,
    Heard,
    nix::sys::socket::sockopt::GetStruct<Heard>
);

/// Since when something waits for an answer.
#[derive(Debug, Default)]
struct Waiting(Option<Instant>);

impl Waiting {
    /// Whether the peer is to be taken for gone.
    fn note(&mut self, now: Instant, heard: Heard) -> bool {
        if heard.retransmits == 0 && heard.probes == 0 {
            self.0 = None;
            return false;
        }
        let since = *self.0.get_or_insert(now);
        let silent_for = Duration::from_millis(heard.last_ack_recv.into());
        (heard.retransmits > 0 || heard.probes >= PROBES_MAX)
            && now - since >= UNANSWERED_MAX
            && silent_for >= UNANSWERED_MAX
    }
}

/// Completes when the peer of a TCP connection is gone.
pub(super) async fn is_gone(stream: impl AsFd) {
    let mut waiting = Waiting::default();
    loop {
        sleep(LOOK_EVERY).await;
        // Of a connection that is closed already its reader knows.
        let heard = getsockopt(&stream, TcpInfo).unwrap_or_default();
        if waiting.note(Instant::now(), heard) {
            return;
        }
    }
}
