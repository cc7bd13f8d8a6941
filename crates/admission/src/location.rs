//! Finds where the caller of an emergency call is. Help goes to the address that the carrier has
//! for the number which the call shows.

use std::net::SocketAddr;

use crate::peers::Network;
use crate::user::Name;

/// A building or a floor. One without users and networks is that of all other callers.
#[derive(Clone, Debug)]
pub struct Location {
    /// The number that its emergency calls show, with its `+`.
    pub number: String,
    /// Who usually sits there.
    pub users: Vec<Name>,
    /// From where its phones send.
    pub networks: Vec<Network>,
}

impl Location {
    pub(crate) fn is_default(&self) -> bool {
        self.users.is_empty() && self.networks.is_empty()
    }
}

/// The network counts before the user, who may have taken the phone to another building. Floors
/// may share a network, and the user then decides between them.
pub(crate) fn find<'a>(
    all: &'a [Location],
    user: Option<&Name>,
    sender: Option<SocketAddr>,
) -> Option<&'a Location> {
    let ranked = all.iter().rev().filter_map(|location| {
        let networks = location.networks.iter();
        let networks = networks.filter(|it| sender.is_some_and(|sender| it.has(sender)));
        let narrowness = networks.map(Network::narrowness).max();
        let has_user = user.is_some_and(|user| location.users.contains(user));
        let fits = narrowness.is_some() || has_user || location.is_default();
        fits.then_some(((narrowness, has_user, location.users.is_empty()), location))
    });
    ranked.max_by_key(|(rank, _)| *rank).map(|(_, location)| location)
}
