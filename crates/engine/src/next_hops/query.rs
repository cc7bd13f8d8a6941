//! Parses a next hop (host, port and transport), and defines the servers to which it resolves
//! (RFC 3263).

use std::fmt;
use std::net::{IpAddr, SocketAddr};

use bytes::Bytes;
use call::{Choice, Transport, TransportAddress};
use sip_message::{Host, Uri};

/// One of the places behind a name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Server {
    /// Its transport and address.
    pub place: TransportAddress,
    /// The position of its transport and its SRV priority: lower ones are tried first.
    pub rank: (u16, u16),
    /// Its share among those of its rank; `None` without an SRV record.
    pub weight: Option<u32>,
}

/// A host, with what its URI says of port and transport.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Query {
    /// A host name, an address, or the name of a group.
    pub name: Bytes,
    /// The port, unless an SRV record gives one.
    pub port: u16,
    /// How transport and port are found.
    pub choice: Choice,
}

impl Query {
    /// Reads `host`, `host:port`, or either with `;transport=udp`, `tcp`, `tls` or `sctp`. A single
    /// word is not read, because it is the name of a group.
    #[must_use]
    pub fn read(text: &str) -> Option<Self> {
        let (place, transport) = match text.split_once(";transport=") {
            Some((place, name)) => (place, Some(Transport::parse(name.as_bytes())?)),
            None => (text, None),
        };
        if place.contains(['@', ';', '?'])
            || !text.contains(['.', ':', ';'])
            || transport.is_some_and(Transport::is_websocket)
        {
            return None;
        }
        let uri: Uri = format!("sip:{place}").parse().ok()?;
        let port = uri.port().unwrap_or(transport.unwrap_or_default().default_port());
        let by_srv = uri.port().is_none() && matches!(uri.host()?, Host::Name(_));
        let name = uri.host()?.to_string().into();
        (port != 0).then_some(Self { name, port, choice: Choice { transport, by_srv } })
    }

    /// The host, if it is an address.
    #[must_use]
    pub fn ip(&self) -> Option<IpAddr> {
        str::from_utf8(&self.name).ok()?.trim_matches(['[', ']']).parse().ok()
    }

    /// The server at an address of the host.
    #[must_use]
    pub fn at(&self, ip: IpAddr) -> Server {
        let transport = self.choice.transport.unwrap_or_default();
        let place =
            TransportAddress { transport, addr: SocketAddr::new(ip.to_canonical(), self.port) };
        Server { place, rank: (0, 0), weight: None }
    }
}

impl fmt::Display for Query {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&String::from_utf8_lossy(&self.name))?;
        if !self.choice.by_srv {
            write!(f, ":{}", self.port)?;
        }
        self.choice.transport.map_or(Ok(()), |transport| write!(f, ";transport={transport}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_next_hop_is_read_with_the_port_of_its_transport() {
        let read = |text| Query::read(text).map(|query| (query.to_string(), query.port));
        for (text, printed, port) in [
            ("a.example", "a.example", 5060),
            ("a.example;transport=TLS", "a.example;transport=tls", 5061),
            ("[::1];transport=tls", "[::1]:5061;transport=tls", 5061),
            ("pbx:5070;transport=tcp", "pbx:5070;transport=tcp", 5070),
        ] {
            assert_eq!(read(text), Some((printed.to_owned(), port)));
        }
        for text in ["carrier", "a.example:0", "b@a.example", "a.example;lr", "a;transport=ws"] {
            assert_eq!(read(text), None, "{text}");
        }
    }
}
