//! The provider that both servers play: its addresses, users and intervals.
//!
//! The addresses are those for benchmarks and examples (RFC 2544, RFC 5737). They exist only in the
//! bench's own namespaces.

use std::net::Ipv4Addr;
use std::time::Duration;

use md5::{Digest, Md5};

pub(super) const DOMAIN: &str = "provider.test";
pub(super) const HOST_NAMES: [&str; 3] = ["a", "b", "w"];
pub(super) const HOSTS: [Ipv4Addr; 3] =
    [Ipv4Addr::new(203, 0, 113, 1), Ipv4Addr::new(203, 0, 113, 2), Ipv4Addr::new(203, 0, 113, 3)];
pub(super) const CARRIER: Ipv4Addr = Ipv4Addr::new(198, 51, 100, 1);
/// Each phone has a NAT of its own in this network, whose prefix has 15 bits.
pub(super) const PHONES: Ipv4Addr = Ipv4Addr::new(198, 18, 0, 0);
/// The address that every phone believes it has.
pub(super) const PRIVATE: Ipv4Addr = Ipv4Addr::new(192, 168, 1, 10);
/// The SIP port of the phones and the carrier.
pub(super) const PARTY_PORT: u16 = 5070;

/// Phones refresh after nine tenths of the 25 s that they are granted.
pub(super) const REFRESH_EVERY: Duration = Duration::from_millis(22_500);
pub(super) const PING_EVERY: Duration = Duration::from_secs(20);
/// The seconds that a BLF key asks for. It renews after nine tenths of what it is granted.
pub(super) const KEY_EXPIRES_S: u32 = 3600;

/// A user with one phone.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct User(pub(super) u32);

impl User {
    /// The users of so many phones, and one more whose phone has a wrong password.
    pub(super) fn all(phones: u32) -> impl Iterator<Item = Self> {
        (0..=phones).map(Self)
    }

    pub(super) fn name(self) -> String {
        format!("u{}", self.0)
    }

    pub(super) fn password(self) -> String {
        format!("quiet-harbour-{}-lamp", self.0)
    }

    pub(super) fn number(self) -> String {
        format!("+49305{:06}", self.0)
    }

    pub(super) fn ip(self) -> Ipv4Addr {
        Ipv4Addr::from_bits(PHONES.to_bits() + 1 + self.0)
    }

    /// H(A1) of RFC 2617 §3.2.2.2.
    pub(super) fn hash(self) -> String {
        md5(&format!("{}:{DOMAIN}:{}", self.name(), self.password()))
    }
}

pub(crate) fn md5(text: &str) -> String {
    format!("{:032x}", u128::from_be_bytes(Md5::digest(text).into()))
}
