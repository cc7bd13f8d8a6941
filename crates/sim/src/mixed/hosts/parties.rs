//! The users and the two carriers of a run: their names, numbers and addresses.

use std::net::{IpAddr, SocketAddr};

use crate::mixed::layout::{phone_address, phone_at};

/// The names of the trunks, in the order in which the tenant's calls try them.
pub(super) const CARRIERS: [&str; 2] = ["carrier", "spare"];
/// The beginning of all numbers of the tenant.
pub(super) const TENANT_PREFIX: &str = "+49305550";
/// The beginning of the outside numbers whose route has no relay.
pub(super) const DIRECT_PREFIX: &str = "+49891234";
/// The actors of the mixed world from this one on lend their addresses to users.
const FIRST_USER: usize = 256;

/// The far end of a path that begins at a host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Far {
    Host(usize),
    /// A carrier, by its place in [`CARRIERS`].
    Carrier(usize),
    Phones,
}

impl Far {
    /// Everybody who makes calls.
    pub(super) const PARTIES: [Self; 3] = [Self::Carrier(0), Self::Carrier(1), Self::Phones];

    /// The carrier or the phones that have this address.
    pub(super) fn party_at(ip: IpAddr) -> Option<Self> {
        let (actor, _) = phone_at(SocketAddr::new(ip, 5060))?;
        Some(if actor < FIRST_USER { Self::Carrier(actor - 1) } else { Self::Phones })
    }
}

pub(super) fn carrier_address(carrier: usize) -> SocketAddr {
    phone_address(1 + carrier, 0)
}

pub(super) fn user_address(call: usize, phone: usize) -> SocketAddr {
    phone_address(FIRST_USER + call, phone)
}

/// The call whose users have this address.
pub(super) fn call_of_user_at(address: SocketAddr) -> Option<usize> {
    phone_at(address)?.0.checked_sub(FIRST_USER)
}

/// The user who talks with the carrier in a call.
pub(super) fn user_of(call: usize) -> String {
    format!("user{call}")
}

/// The second user of a call, who rings in its group or parks it.
pub(super) fn colleague_of(call: usize) -> String {
    format!("colleague{call}")
}

/// The public number of a call's user, by which the carrier tells the calls apart.
pub(super) fn number_of_user(call: usize) -> String {
    format!("{TENANT_PREFIX}{call:02}")
}

/// The number at the carrier's end of a call.
pub(super) fn outside_number(call: usize) -> String {
    let prefix = if is_route_relayed(call) { "+49401234" } else { DIRECT_PREFIX };
    format!("{prefix}{call:02}")
}

pub(super) fn is_route_relayed(call: usize) -> bool {
    call % 4 != 3
}
