//! The trust domain of RFC 3325: trunks and session border controllers, known by their addresses.

mod index;

use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::str::FromStr;
use std::sync::Arc;

use bytes::Bytes;
use interface::identity::CONNECTED;
use ipnet::IpNet;
use sip_message::{Headers, Request};
use vocab::Peer;

use crate::ownership::Serves;
use crate::trunk::{self, TrunkPeer};
use crate::user::Bounds;
pub use index::PeerIndex;

/// How the header lines begin that tell who somebody really is, where that is, and how the call is
/// charged (RFC 3325 §5, RFC 5502 §7.2, RFC 7315 §4).
const ASSERTING: [&[u8]; 7] = [
    b"P-Asserted-Identity:",
    b"Remote-Party-ID:",
    b"P-Served-User:",
    b"P-Charging-Vector:",
    b"P-Charging-Function-Addresses:",
    b"P-Access-Network-Info:",
    b"P-Visited-Network-ID:",
];

/// The port of a sender that is no peer, whatever its host is.
const NO_PEER: u16 = 0;

/// An address, an address with its port, or a network.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Network {
    hosts: IpNet,
    port: Option<u16>,
}

impl FromStr for Network {
    type Err = ipnet::AddrParseError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let socket = text.parse::<SocketAddr>().ok();
        let hosts = match socket.map(|it| it.ip()).or(text.parse::<IpAddr>().ok()) {
            Some(ip) => ip.to_canonical().into(),
            None => text.parse::<IpNet>()?.trunc(),
        };
        Ok(Self { hosts, port: socket.map(|it| it.port()) })
    }
}

impl Network {
    /// Whether it has every address of its family.
    #[must_use]
    pub fn is_everybody(&self) -> bool {
        self.hosts.prefix_len() == 0
    }

    /// Of two networks that have one address, the narrower has the higher value.
    pub(crate) fn narrowness(&self) -> (u8, bool) {
        (self.hosts.prefix_len(), self.port.is_some())
    }

    /// Whether an address is in it.
    #[must_use]
    pub fn has(&self, address: SocketAddr) -> bool {
        self.hosts.contains(&address.ip().to_canonical())
            && self.port.is_none_or(|port| port == address.port())
    }
}

/// One trunk or session border controller.
#[derive(Clone, Debug, Default)]
pub struct TrustedPeer {
    /// What applications and accounting know it by. It has no white space.
    pub name: String,
    /// Where it sends from, and is sent to.
    pub networks: Vec<Network>,
    /// It stands in front of phones, which log in for their calls, too.
    pub is_for_phones: bool,
    /// It is an IMS core, and Rehome is its application server.
    pub is_ims: bool,
    /// It is a customer's PBX, which is outside the trust domain.
    pub is_pbx: bool,
    /// It calls out only with the numbers of its tenant.
    pub checks_caller: bool,
    /// How many calls it may make.
    pub bounds: Bounds,
    /// The destinations that the routes take from it.
    pub dial: Option<Vec<String>>,
    /// Of the carrier of a trunk.
    pub trunk: Option<TrunkPeer>,
    /// Whose calls it carries.
    pub serves: Serves,
}

impl TrustedPeer {
    /// Whether it is a trunk whose carrier writes the called number into To.
    pub(crate) fn is_called_in_to(&self) -> bool {
        self.trunk.as_ref().is_some_and(|trunk| trunk.is_called_in_to)
    }
}

/// Has the index of the peers. A process changes that index while its engines run, as trunks come
/// and go and as the DNS gives them other addresses.
pub trait PeerSource: Send + Sync {
    /// Calls `look` once.
    fn read(&self, look: &mut dyn FnMut(&PeerIndex));
}

impl PeerSource for PeerIndex {
    fn read(&self, look: &mut dyn FnMut(&PeerIndex)) {
        look(self);
    }
}

/// A handle of the peers of all offices. The rules of every tenant have the same one, so that no
/// phone passes for the carrier of another tenant.
#[derive(Clone, Default)]
pub struct Peers(Option<Arc<dyn PeerSource>>);

impl fmt::Debug for Peers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Peers")
    }
}

/// Makes peers that never change. Of two that name an address alike, the first has it.
impl FromIterator<TrustedPeer> for Peers {
    fn from_iter<I: IntoIterator<Item = TrustedPeer>>(peers: I) -> Self {
        let mut index = PeerIndex::default();
        for (rank, peer) in peers.into_iter().enumerate() {
            index.insert(Arc::new(peer), rank, &[]);
        }
        Self::new(Arc::new(index))
    }
}

impl Peers {
    /// The peers that a source has at the time of each question.
    #[must_use]
    pub fn new(source: Arc<dyn PeerSource>) -> Self {
        Self(Some(source))
    }

    fn ask<T: Default>(&self, question: impl Fn(&PeerIndex) -> T) -> T {
        let mut answer = T::default();
        if let Some(source) = &self.0 {
            source.read(&mut |index| answer = question(index));
        }
        answer
    }

    /// The peer that names this address most narrowly.
    #[must_use]
    pub fn at(&self, address: SocketAddr) -> Option<Arc<TrustedPeer>> {
        self.on_line(address, None, None)
    }

    /// The same; but of several trunks with one carrier, it is the one of this name or tenant.
    #[must_use]
    pub fn on_line(
        &self,
        address: SocketAddr,
        line: Option<&[u8]>,
        tenant: Option<&str>,
    ) -> Option<Arc<TrustedPeer>> {
        if address.port() == NO_PEER {
            return None;
        }
        self.ask(|index| index.on_line(address, line, tenant).cloned())
    }

    /// The trunk that the Request-URI names, by the `line` of its registered Contact or else by its
    /// account.
    pub(crate) fn named_in_uri(
        &self,
        source: SocketAddr,
        request: &Request,
    ) -> Option<Arc<TrustedPeer>> {
        self.ask(|index| {
            let by_line = trunk::line(request).and_then(|line| index.trunk_of_line(source, line));
            let by_account = || index.trunk_of_account(source, &trunk::account_in(&request.uri)?);
            by_line.or_else(by_account).cloned()
        })
    }

    /// The trunk whose account is in To.
    pub(crate) fn named_in_to(
        &self,
        source: SocketAddr,
        request: &Request,
    ) -> Option<Arc<TrustedPeer>> {
        let account = trunk::account_in(&request.headers.parsed_to()?.uri)?;
        self.ask(|index| index.trunk_of_account(source, &account).cloned())
    }

    /// The peer that has sent a request, once its tenant is known. Of several trunks of that tenant
    /// at one address, it is the one that the request names.
    pub(crate) fn sender_of(
        &self,
        request: &Request,
        source: SocketAddr,
        tenant: Option<&str>,
    ) -> Option<Arc<TrustedPeer>> {
        let first = self.on_line(source, None, tenant)?;
        let in_to = || self.named_in_to(source, request).filter(|trunk| trunk.serves.has(tenant));
        self.named_in_uri(source, request).or_else(in_to).or(Some(first))
    }

    /// Whether the address alone does not say which office a peer calls.
    pub(crate) fn has_several_offices_at(&self, address: SocketAddr) -> bool {
        self.ask(|index| index.has_several_offices_at(address))
    }

    /// The peer of this name.
    #[must_use]
    pub fn named(&self, name: &str) -> Option<Arc<TrustedPeer>> {
        self.ask(|index| index.named(name).cloned())
    }

    /// A copy of each peer, in the order of their names.
    #[must_use]
    pub fn to_vec(&self) -> Vec<TrustedPeer> {
        self.ask(|index| index.iter().cloned().collect())
    }

    pub(crate) fn has_any_with_bars(&self) -> bool {
        self.ask(|index| index.iter().any(TrustedPeer::has_bars))
    }

    /// Whether any carrier writes the called number into To.
    #[must_use]
    pub fn has_any_called_in_to(&self) -> bool {
        self.ask(PeerIndex::has_any_called_in_to)
    }

    /// The sender of a message, with the port by which it is known as a peer, or as none.
    ///
    /// A connection comes from any port, so the port in the Via of a `request` counts. A phone
    /// behind the peer's NAT names another host there. Any web page can open a WebSocket from the
    /// network of its reader, so that is never a peer.
    #[must_use]
    pub fn recognise(&self, sender: Peer, request: Option<&Headers>) -> Peer {
        if !sender.transport.is_stream() || !self.ask(|index| index.iter().next().is_some()) {
            return sender;
        }
        let at = |port| SocketAddr::new(sender.addr.ip(), port);
        let name_at = |address| self.at(address).map(|peer| peer.name.clone());
        if sender.transport.is_websocket() {
            return name_at(sender.addr).map_or(sender, |_| sender.at(at(NO_PEER)));
        }
        let is_its = |ip: IpAddr| ip.to_canonical() == sender.addr.ip().to_canonical();
        let via = request.and_then(|headers| headers.via_top().ok()?);
        let via = via.filter(|via| via.host.ip().is_none_or(is_its));
        let listens = via.map(|via| at(via.port.unwrap_or(sender.transport.default_port())));
        let is_news =
            |it: &SocketAddr| name_at(*it).is_some() && name_at(*it) != name_at(sender.addr);
        listens.filter(is_news).map_or(sender, |listens| sender.at(listens))
    }

    /// A message that we have printed, as this address may see it (RFC 3325 §5). That is decided as
    /// it leaves, because the address behind the name of a next hop is not known earlier.
    #[must_use]
    pub fn shown_to(&self, address: SocketAddr, message: Bytes) -> Bytes {
        let mut shown: Vec<&[u8]> = Vec::new();
        let mut start = 0;
        let mut copied = 0;
        let is_trusted = || self.at(address).is_some_and(|peer| !peer.is_pbx);
        for end in memchr::memchr_iter(b'\n', &message) {
            let line = &message[start..end];
            if line == b"\r" {
                break;
            }
            let is_named = |name: &&[u8]| {
                line.get(..name.len()).is_some_and(|it| it.eq_ignore_ascii_case(name))
            };
            if matches!(line, [b'P' | b'p' | b'R' | b'r', ..]) {
                if ASSERTING.iter().any(is_named) && !is_trusted() {
                    shown.push(&message[copied..start]);
                    copied = end + 1;
                } else if is_named(&CONNECTED.as_bytes())
                    && line.get(CONNECTED.len()) == Some(&b':')
                {
                    shown.push(&message[copied..start]);
                    // A carrier bills by an asserted identity, so it is told of no new partner.
                    if is_trusted() {
                        copied = end + 1;
                    } else {
                        shown.push(b"P-Asserted-Identity");
                        copied = start + CONNECTED.len();
                    }
                }
            }
            start = end + 1;
        }
        if shown.is_empty() {
            return message;
        }
        shown.push(&message[copied..]);
        shown.concat().into()
    }
}
