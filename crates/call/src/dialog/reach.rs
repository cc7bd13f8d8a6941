//! Where requests within a dialog go: to the peer's Contact, or to where the peer was heard from.
//!
//! RFC 3261 §12.2.1.1 sends them to the remote target. A phone behind NAT names an address there
//! that only its own network can reach; it hears what comes back the way on which it last sent
//! something. A peer that names no usable Contact at all is reached at the next hop that its INVITE
//! took. A dialog with a route set is another matter: its first entry says where requests go, if
//! the peer may name that place.
//!
//! A peer that speaks on a connection is reached on that (RFC 5626 §5.3, RFC 5923).

use std::net::SocketAddr;

use sip_message::{Headers, Request, Uri};
use vocab::{Peer, Transport};

use super::Dialog;
use crate::message::contact;
use crate::message::destination::Destination;
use crate::message::flow::{PeerFlow, edge_of};
use crate::message::routing::{TargetRoute, destination, hop, is_private};
use crate::setting::Setting;
use crate::setting::applications::record_of;
use crate::setting::phones::Nat;

impl TargetRoute {
    /// Has a dialog that begins go this way.
    pub(crate) fn lead(&self, dialog: &mut Dialog) {
        dialog.routes.clone_from(&self.path);
        if let Destination::Peer(peer) = self.to {
            (dialog.at, dialog.flow) = (self.is_behind_nat.then_some(peer.addr), edge_of(peer));
            dialog.peer_flow.clone_from(&self.peer_flow);
        }
    }
}

impl Nat {
    /// Where requests go in place of `target`, for a peer that was heard from `heard`. `None`:
    /// where the target says.
    fn way_round(self, target: Option<&Uri>, heard: SocketAddr) -> Option<SocketAddr> {
        let is_reachable = match target.and_then(destination) {
            // Nobody can be sent anything there: the `0.0.0.0` of old phones, port 0.
            None => false,
            // RFC 7118 §B.1: a browser does not know its address.
            Some(Destination::Host { name, .. }) if name.ends_with(b".invalid") => false,
            Some(Destination::Host { .. }) => self != Self::Always,
            Some(Destination::Peer(named)) => {
                let (ip, from) = (named.addr.ip().to_canonical(), heard.ip().to_canonical());
                match self {
                    Self::Auto => ip == from || !is_private(ip),
                    Self::Always => (ip, named.addr.port()) == (from, heard.port()),
                    Self::Never => true,
                }
            }
        };
        (!is_reachable).then_some(heard)
    }
}

impl Dialog {
    /// Notes where the peer was heard from, and its Contact if the message has one that counts.
    pub(crate) fn hear(&mut self, setting: &Setting, heard: Peer, contact: Option<&Headers>) {
        let heard = self.hear_on(heard, contact);
        let named = contact.and_then(|headers| Some((headers, contact::uri_of(headers)?)));
        if let Some((headers, target)) = named {
            let uri = headers.parsed_contact().map(|contact| &contact.uri);
            // A phone's Contact may name the port that its NAT has for the other edge.
            let keeps_way = setting.edges.are_fixed() && self.at == Some(heard.addr);
            if !keeps_way {
                self.at = setting.nat.way_round(uri, heard.addr);
            }
            self.target = target;
            self.features = contact::features_of(headers);
        } else if self.at.is_some() {
            self.at = Some(heard.addr);
        }
        self.flow = edge_of(heard).or(self.flow);
        // A party could name an expensive number at the trunk as its own address, or the trunk as
        // its proxy, and have that number called by a re-INVITE or by an INVITE with Replaces.
        if let Some(rules) = setting.rules.as_ref().filter(|_| contact.is_some()) {
            let has_tag = self.remote_tag.as_ref().is_none_or(|tag| !tag.is_empty());
            let is_held = setting.nat != Nat::Never
                && !rules.may_name(heard.addr, self.next_address(), has_tag);
            self.at = is_held.then_some(heard.addr).or(self.at);
            self.ignores_routes = is_held && !self.routes.is_empty();
        }
        if heard.is_hairpin() {
            self.at = Some(vocab::HAIRPIN);
        }
    }

    /// Whether the first route, and not the peer's own address, says where requests go.
    fn follows_routes(&self) -> bool {
        !self.routes.is_empty() && !self.ignores_routes
    }

    /// The same for the request that begins the dialog.
    pub(crate) fn hear_first(&mut self, setting: &Setting, heard: Peer, request: &Request) {
        self.hear(setting, heard, Some(&request.headers));
        if setting.edges.are_fixed() && self.names_other_mapping(setting, heard.addr) {
            self.at = Some(heard.addr);
        }
        let Some(peer_flow) = &mut self.peer_flow else { return };
        peer_flow.is_sips = request.uri.is_sips();
        // Where nobody logs in, From is believed as the To of a REGISTER is.
        if !request.headers.contains(&interface::identity::HEADER)
            && let Some(from) = request.headers.parsed_from()
            && record_of(from.uri.clone(), setting).is_some()
        {
            peer_flow.note_user(from.uri.to_string(), &request.headers);
        }
    }

    /// Whether a user's phone names its public address, but with another port than it has here.
    fn names_other_mapping(&self, setting: &Setting, heard: SocketAddr) -> bool {
        let is_phone = setting.has_users() && !setting.is_trusted(heard);
        is_phone
            && setting.nat == Nat::Auto
            && self.peer_flow.is_none()
            && self.next_address().is_some_and(|named| named.ip() == heard.ip() && named != heard)
    }

    /// Follows the peer to the connection that it speaks on. Returns where it is taken to be.
    fn hear_on(&mut self, heard: Peer, headers: Option<&Headers>) -> Peer {
        match (&mut self.peer_flow, heard.connection()) {
            (Some(peer_flow), on)
                if on == peer_flow.peer.connection() || !peer_flow.allows(heard.transport) =>
            {
                return peer_flow.peer;
            }
            (Some(peer_flow), Some(_)) => peer_flow.peer = heard,
            (None, Some(_)) => {
                let peer_flow = headers
                    .map_or_else(|| PeerFlow::to(heard), |it| PeerFlow::of_sender(heard, it));
                self.peer_flow = Some(Box::new(peer_flow));
            }
            (_, None) => self.peer_flow = None,
        }
        heard
    }

    /// Whether a peer that is no phone has named another machine for the rest of the dialog.
    fn leaves(&self, peer_flow: &PeerFlow, hop: &Uri) -> bool {
        let Some(Destination::Peer(named)) = destination(hop) else { return false };
        let ip = named.addr.ip().to_canonical();
        peer_flow.user.is_empty()
            && peer_flow.allows(named.transport)
            && ip != peer_flow.peer.addr.ip().to_canonical()
            && if self.follows_routes() { !is_private(ip) } else { self.at.is_none() }
    }

    /// Whether the first route, or else the target, asks for a connection.
    pub(crate) fn names_a_stream(&self) -> bool {
        let next = Uri::parse(&self.target).ok().and_then(|it| hop(&it, &self.routes));
        next.as_ref().and_then(destination).is_some_and(|to| match to {
            Destination::Peer(peer) => peer.transport.is_stream(),
            Destination::Host { choice, .. } => choice.transport.is_some_and(Transport::is_stream),
        })
    }

    /// The address that the first route names, or else the target.
    pub(crate) fn next_address(&self) -> Option<SocketAddr> {
        match destination(&hop(&Uri::parse(&self.target).ok()?, &self.routes)?)? {
            Destination::Peer(peer) => Some(peer.addr),
            Destination::Host { .. } => None,
        }
    }

    /// Whether a peer that speaks UDP names an unencrypted connection.
    ///
    /// **Deviation** from RFC 3263 §4.1: that is not followed. UDP is known to work, and if a
    /// firewall lets nothing else pass, the ACK and the BYE would be lost.
    fn stays_on_udp(&self, hop: &Uri) -> bool {
        let named = hop.param("transport").flatten().and_then(|name| Transport::parse(name));
        self.peer_flow.is_none()
            && matches!(named, Some(Transport::Tcp | Transport::Ws | Transport::Sctp))
    }

    /// Where a request of ours goes whose next hop has this URI.
    pub(crate) fn reach(&self, hop: &Uri) -> Option<Destination> {
        if let Some(peer_flow) =
            self.peer_flow.as_ref().filter(|peer_flow| !self.leaves(peer_flow, hop))
        {
            return Some(Destination::Peer(peer_flow.peer));
        }
        let to = match self.at.filter(|_| !self.follows_routes()) {
            Some(at) => Destination::from(at),
            None if self.stays_on_udp(hop) => destination(&hop.without_param("transport"))?,
            None => destination(hop)?,
        };
        Some(match to {
            Destination::Peer(peer) => Destination::Peer(Peer { flow: self.flow, ..peer }),
            Destination::Host { .. } => to,
        })
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;

    fn way_round(nat: Nat, contact: &'static str, heard: &str) -> Option<SocketAddr> {
        nat.way_round(contact.parse().ok().as_ref(), heard.parse().expect("an address"))
    }

    #[test]
    fn a_dialog_leaves_udp_only_for_tls() {
        let uri = |text: &str| text.parse::<Uri>().expect("a URI");
        let dialog = Dialog::begin(0, Bytes::new());
        for (named, taken) in [
            ("sip:192.0.2.1:5070;transport=TCP", "sip:192.0.2.1:5070"),
            ("sip:192.0.2.1;transport=ws", "sip:192.0.2.1:5060"),
            ("sip:sbc.example.com:5060;transport=tcp;lr", "sip:sbc.example.com:5060"),
            ("sip:192.0.2.1;transport=tls", "sips:192.0.2.1"),
            ("sips:192.0.2.1;transport=tcp", "sips:192.0.2.1"),
        ] {
            assert_eq!(dialog.reach(&uri(named)), destination(&uri(taken)), "{named}");
        }
    }

    #[test]
    fn a_private_contact_is_not_followed_across_a_nat() {
        let heard = "198.51.100.7:31244";
        for contact in
            ["sip:a@192.168.1.5", "sip:a@10.0.0.1:5062", "sip:a@100.72.0.9", "sip:a@[fd00::1]"]
        {
            assert_eq!(way_round(Nat::Auto, contact, heard), heard.parse().ok(), "{contact}");
            assert_eq!(way_round(Nat::Never, contact, heard), None, "{contact}");
        }
    }

    #[test]
    fn a_contact_that_can_be_reached_is_followed() {
        for (contact, heard) in [
            ("sip:a@192.168.1.5:5062", "192.168.1.5:5060"),
            // A carrier whose other machine takes what belongs to the call.
            ("sip:a@203.0.113.9", "198.51.100.7:5060"),
            ("sip:a@sbc.example.com", "198.51.100.7:5060"),
            ("sip:a@192.0.2.1", "[::ffff:192.0.2.1]:5060"),
        ] {
            assert_eq!(way_round(Nat::Auto, contact, heard), None, "{contact}");
        }
        let heard = "198.51.100.7:5060";
        assert_eq!(way_round(Nat::Always, "sip:a@203.0.113.9", heard), heard.parse().ok());
        assert_eq!(way_round(Nat::Always, "sip:a@198.51.100.7", heard), None);
    }

    #[test]
    fn a_contact_where_nobody_can_be_is_never_followed() {
        let heard = "198.51.100.7:5060";
        for contact in ["sip:a@0.0.0.0", "sip:a@224.0.0.1", "sip:a@203.0.113.9:0"] {
            for nat in [Nat::Auto, Nat::Always, Nat::Never] {
                assert_eq!(way_round(nat, contact, heard), heard.parse().ok(), "{contact}");
            }
        }
    }
}
