//! The connection on which a peer is reached, and whose phone is at its other end (RFC 5626 §3).
//!
//! A connection can break in the middle of a call. User and instance say which new connection
//! belongs to the same phone.

use std::fmt;
use std::str::FromStr;

use interface::identity::{self, Identity};
use sip_message::{HeaderName, Headers};
use vocab::{Connection, Flow, Peer, Transport};

use super::destination::Destination;

/// A longer user or instance is not remembered.
const NAME_BYTES_MAX: usize = 256;

/// Begins the word of an identity that names the phone for which a request was aimed.
pub(crate) const AIMED: &str = " aimed=";

/// The way to a peer, with what is needed to find that peer again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PeerFlow {
    pub(crate) peer: Peer,
    /// The URI of the user. Empty for a trunk, a proxy or a stranger.
    pub(crate) user: String,
    /// The phone's `+sip.instance`. Empty if it is not known.
    pub(crate) instance: String,
    /// The connection on which the dialog began. Most phones name their instance only in a
    /// REGISTER, which has come on the same one.
    pub(crate) began_on: u64,
    /// The peer has called a `sips` URI.
    pub(crate) is_sips: bool,
}

impl PeerFlow {
    /// The line of a peer that is no user.
    pub(crate) fn to(peer: Peer) -> Self {
        let (user, instance) = Default::default();
        Self { peer, user, instance, began_on: number(peer).unwrap_or(0), is_sips: false }
    }

    /// The line of the sender of a message with these headers.
    pub(crate) fn of_sender(peer: Peer, headers: &Headers) -> Self {
        let mut peer_flow = Self::to(peer);
        if let Some(user) = Identity::of(headers).and_then(|identity| identity.user) {
            peer_flow.note_user(user, headers);
        }
        peer_flow
    }

    /// Notes who sent a request, unless the connection is that of a proxy in between.
    pub(crate) fn note_user(&mut self, user: String, headers: &Headers) {
        if headers.values(&HeaderName::Via).count() == 1 && user.len() <= NAME_BYTES_MAX {
            let contact = headers.contact().ok().flatten();
            let named = contact.as_ref().and_then(|it| it.params.value("+sip.instance"));
            let named = named.filter(|it| it.len() <= NAME_BYTES_MAX);
            (self.user, self.instance) = (user, named.map(|it| instance(it)).unwrap_or_default());
        }
    }

    /// Writes whose phone this is into a request that replaces or joins its dialog. The identity is
    /// the one header that goes wherever the request is stored, and never leaves.
    pub(crate) fn hand_on(&self, aimed: &mut Headers) -> Option<()> {
        let known = str::from_utf8(aimed.get(&identity::HEADER)?).ok()?.split(AIMED).next()?;
        let Self { user, instance, began_on, .. } = self;
        let word = format!("{began_on}>{user}>{instance}").replace(char::is_whitespace, "");
        aimed.set(identity::HEADER.clone(), [known, AIMED, &word].concat());
        Some(())
    }

    /// The line of the leg that such a request begins.
    pub(crate) fn handed_on(aimed: &Headers, to: &Destination) -> Option<Box<Self>> {
        let peer_flow = Self::to(connected(to)?);
        let (_, word) = str::from_utf8(aimed.get(&identity::HEADER)?).ok()?.split_once(AIMED)?;
        let mut parts = word.split('>');
        let began_on = parts.next()?.parse().ok()?;
        let (user, instance) = (parts.next()?.into(), parts.next()?.into());
        Some(Box::new(Self { user, instance, began_on, ..peer_flow }))
    }

    /// Whether the dialog may go on this way: what was encrypted stays so.
    pub(crate) fn allows(&self, other: Transport) -> bool {
        other.is_secure() || !self.peer.transport.is_secure()
    }
}

/// An instance as it is compared, from a Contact or from the registrar, which appends `reg-id`.
pub(crate) fn instance(written: &[u8]) -> String {
    let text = String::from_utf8_lossy(written).replace(['"', '<', '>'], "").to_ascii_lowercase();
    text.split(";reg-id=").next().unwrap_or_default().into()
}

/// Whether a Contact, or a request for it, has the address of a push (RFC 8599 §4.1.2).
pub(crate) fn is_woken_by_push(text: &[u8]) -> bool {
    let first_line = text.split(|byte| *byte == b'\r').next().unwrap_or_default();
    memchr::memmem::find(first_line, b";pn-prid=").is_some()
}

/// The number of a peer's connection.
pub(crate) fn number(peer: Peer) -> Option<u64> {
    Some(peer.connection()?.0.get())
}

/// The peer that a message is for, if it goes on one particular connection.
pub(crate) fn connected(to: &Destination) -> Option<Peer> {
    match to {
        Destination::Peer(peer) => number(*peer).map(|_| *peer),
        Destination::Host { .. } => None,
    }
}

/// The edge of a peer, without its connection.
pub(crate) fn edge_of(peer: Peer) -> Option<Flow> {
    peer.flow.map(|flow| Flow { connection: None, ..flow })
}

/// As it stands in `Target::edge`, which applications pass on unread: edge, connection, transport,
/// address, user and instance, with a space between each two.
impl fmt::Display for PeerFlow {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { peer, user, instance, .. } = self;
        let edge = peer.flow.map(|flow| flow.edge.to_string()).unwrap_or_default();
        let connection = number(*peer).map(|it| it.to_string()).unwrap_or_default();
        write!(f, "{edge} {connection} {} {} {user} {instance}", peer.transport, peer.addr)
    }
}

impl FromStr for PeerFlow {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let mut words = text.splitn(6, ' ');
        let [edge, connection, transport, addr, user, instance] =
            [(); 6].map(|()| words.next().filter(|it| it.len() <= NAME_BYTES_MAX).unwrap_or(""));
        let connection = connection.parse().ok().and_then(Connection::new);
        let peer = Peer {
            transport: Transport::parse(transport.as_bytes()).ok_or(())?,
            addr: addr.parse().or(Err(()))?,
            flow: edge.parse().ok().map(|edge| Flow { edge, connection }),
        };
        Ok(Self { user: user.into(), instance: instance.into(), ..Self::to(peer) })
    }
}
