//! `[b2bua]`: the routing table.

use serde::Deserialize;

use super::next_hops::NextHop;

/// `[b2bua]`.
///
/// **Transport and port.** A next hop, here or in a group, is found as RFC 3263 says:
///
/// - `"pbx.example:5060"`: over UDP, at the addresses of the name.
/// - `"pbx.example:5061;transport=tls"`: likewise over `tcp`, `tls` or `sctp`. A certificate must
///   have the name.
/// - `"carrier.example;transport=tls"`: by the SRV records of that transport, with their priorities
///   and weights.
/// - `"carrier.example"`: by NAPTR and SRV records, over all transports that they offer, the
///   preferred one first. Without NAPTR records the order is UDP, TCP, TLS, and SCTP if
///   `sip.dns_sctp` allows it.
///
/// A name without SRV records is reached at its addresses, on port 5060 or, with TLS, 5061. Write
/// `;transport=tls` if calls must never fail over to a plain transport.
///
/// **When the DNS fails.** Name servers are asked in their order, 250 ms apart and for 2.5 s each.
/// The first answer counts, and the log names each question that has none.
///
/// - If some questions about a name fail, Rehome uses what the others give. Known servers stay in
///   front for ten look-ups.
/// - If all fail, known servers stay, for however long.
/// - If SRV fails and no server is known, calls fail, because the bare domain may be a web server.
///   Names in `/etc/hosts` and `NAME.local` are reached all the same. A port skips SRV.
/// - If the DNS says three times in a row that the name has no servers, Rehome forgets them.
///
/// **When a next hop does not answer.** If an address says nothing for 2 × T1 (1 s), or answers
/// 503, the call tries the next one, up to four, and rings there within 2 s. Each address of a host
/// name counts. Other requests than INVITE move on after a 503, when no connection opens, or after
/// 3 s in which nothing at all came from the address. Each address gets the request under a branch
/// of its own. The address is stored with the transaction, so retransmissions, the CANCEL and the
/// ACK of a failure go there from any engine. Only addresses that `sip.listen` can send to are
/// used, IPv4 or IPv6. They are kept for 30 s, and for longer while the DNS is away. If an address
/// said nothing to one call, other calls try it last for 30 s. If no address answers, the caller
/// gets 500 or 408.
///
/// `rehome check` looks names up too. It refuses a configuration whose `next_hop` is the process
/// itself, because its calls would come back to it until Max-Forwards ends them. `rehome serve`
/// warns if it can see this from the addresses in the file.
#[derive(Clone, Debug, Default, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct B2bua {
    /// Where calls go when no route matches: `"host:port"`, or the name of a `[[trunk]]` or of one
    /// of `[[next_hops]]`. A list of hosts, or of trunks, is tried in its order. Trunks share the
    /// calls if each is written as `{ trunk = "one", weight = 2 }`.
    pub next_hop: Option<NextHop>,
    /// The `[[route_table]]` that names the trunks. `next_hop` takes the numbers that it lacks.
    pub table: Option<String>,
    /// The `[service]` that is asked for the trunks of each call. `table` and `next_hop` count if
    /// it gives no reply within 2 s.
    pub ask: Option<String>,
    /// The host that `next_hop` expects in the Request-URI, such as `"carrier.example"`; a port may
    /// follow. Default: the `domain` of a trunk; else the Request-URI stays as it came.
    pub host: Option<String>,
    /// When the media of calls to `next_hop` is relayed. Default: `media.relay`.
    #[cfg_attr(test, schemars(with = "Option<crate::foreign::Relay>"))]
    pub relay: Option<interface::Relay>,
    /// The media profile that `next_hop` wants in SDP. With it, every call there is relayed.
    /// Default: plain RTP, if the call is relayed.
    #[cfg_attr(test, schemars(with = "Option<crate::foreign::Profile>"))]
    pub profile: Option<call::media::order::Profile>,
    /// Routes such as `{ user_prefix = "+49", next_hop = "10.0.0.7:5060" }`. The first that matches
    /// is used.
    #[serde(default)]
    pub routes: Vec<Route>,
    /// Ringing calls are replicated to the other site, from their first 1xx with a To tag on. When
    /// that site takes over, CANCEL, the 2xx and its ACK work. It costs each call one more copy, of
    /// about the size of an INVITE.
    #[serde(default)]
    pub early: bool,
}

impl B2bua {
    /// Replaces the route of the calls that no other one matches.
    pub(crate) fn set_default(&mut self, route: Route) {
        self.next_hop = Some(route.next_hop);
        self.table = route.table;
        self.ask = route.ask;
        self.host = route.host;
        self.relay = route.relay;
        self.profile = route.profile;
    }
}

/// One of `b2bua.routes`.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Route {
    /// Matches dialled numbers and names that begin with it: a number in every spelling, a name as
    /// it is written. `*21#` and `*21%23` are the same, in the file and in the message.
    pub user_prefix: Option<String>,
    /// Matches request-URIs of this host.
    pub domain: Option<String>,
    /// Where its calls go, written as `b2bua.next_hop`.
    pub next_hop: NextHop,
    /// The `[[route_table]]` that names the trunks, as in `b2bua.table`.
    pub table: Option<String>,
    /// The `[service]` that is asked for the trunks, as in `b2bua.ask`.
    pub ask: Option<String>,
    /// The host that this next hop expects in the Request-URI. With it, a `tel:` URI goes on as
    /// `sip:NUMBER@HOST;user=phone`.
    pub host: Option<String>,
    /// When the media of its calls is relayed. Default: `media.relay`.
    #[cfg_attr(test, schemars(with = "Option<crate::foreign::Relay>"))]
    pub relay: Option<interface::Relay>,
    /// The media profile that this next hop wants in SDP. With it, every call there is relayed.
    #[cfg_attr(test, schemars(with = "Option<crate::foreign::Profile>"))]
    pub profile: Option<call::media::order::Profile>,
}
