//! The frames between a balancer and its engines that concern connections.
//!
//! ```text
//! 0    1         2          10           18
//! kind|transport|connection|site or mark|length|name|length|ours
//! ```
//! These fields follow the header of an [edge frame](crate::edge_frame), whose address is the
//! peer's. That header's MAC covers them, so nobody else can name a connection. The SIP message
//! follows them.

use std::net::SocketAddr;

use bytes::{Buf, BufMut, Bytes};
use edge::{Outgoing, Remote};
use vocab::{Connection, Mark, SiteId, Transport};

const INBOUND: u8 = 1;
const OFFERED: u8 = 2;
const OUTBOUND: u8 = 3;
const BOUNCE: u8 = 4;
const TAKEN: u8 = 5;

/// A frame about a peer whose transport is not UDP.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StreamFrame {
    /// Balancer to engine, like [`crate::EdgeFrame::Inbound`].
    Inbound(Remote, Option<SiteId>, Bytes),
    /// Engine to balancer: send this.
    Outbound(Outgoing),
    /// Engine to balancer, like [`crate::EdgeFrame::Bounce`].
    Bounce(Remote, SiteId, Bytes),
    /// Engine to balancer: this message need not be repeated.
    Taken(Remote, Mark),
}

impl StreamFrame {
    /// Where the fields have the two bytes of a site: at the end of the number.
    pub(crate) const SITE_AT: usize = 16;

    /// Writes the fields, and returns the address of the peer and the message.
    pub(crate) fn put(&self, fields: &mut Vec<u8>) -> (SocketAddr, &[u8]) {
        let (kind, remote, number, message): (_, _, u64, &[u8]) = match self {
            Self::Inbound(source, None, bytes) => (INBOUND, source, 0, bytes),
            Self::Inbound(source, Some(site), bytes) => (OFFERED, source, site.0.into(), bytes),
            Self::Outbound(outgoing) => (OUTBOUND, &outgoing.to, 0, &outgoing.bytes),
            Self::Bounce(source, site, bytes) => (BOUNCE, source, site.0.into(), bytes),
            Self::Taken(source, mark) => (TAKEN, source, mark.0, &[]),
        };
        fields.reserve(64);
        fields.put_slice(&[kind, remote.transport as u8]);
        fields.put_u64(remote.connection.map_or(0, |connection| connection.0.get()));
        fields.put_u64(number);
        if let Self::Outbound(Outgoing { name, ours, .. }) = self {
            for text in [name.as_deref().unwrap_or_default(), ours] {
                let length = u8::try_from(text.len()).unwrap_or(u8::MAX);
                fields.put_u8(length);
                fields.put_slice(&text[..length.into()]);
            }
        }
        (remote.addr, message)
    }

    pub(crate) fn read(addr: SocketAddr, mut fields: Bytes, bytes: Bytes) -> Option<Self> {
        let kind = fields.try_get_u8().ok()?;
        let transport = Transport::of_number(fields.try_get_u8().ok()?)?;
        let connection = Connection::new(fields.try_get_u64().ok()?);
        let number = fields.try_get_u64().ok()?;
        let remote = Remote { transport, addr, connection };
        let site = u16::try_from(number).ok().map(SiteId);
        let mut text = || {
            let length = usize::from(fields.try_get_u8().ok()?);
            (length <= fields.len()).then(|| fields.split_to(length))
        };
        Some(match kind {
            INBOUND => Self::Inbound(remote, None, bytes),
            OFFERED => Self::Inbound(remote, Some(site?), bytes),
            OUTBOUND => {
                let name = Some(text()?).filter(|name| !name.is_empty());
                Self::Outbound(Outgoing { to: remote, name, ours: text()?, bytes })
            }
            BOUNCE => Self::Bounce(remote, site?, bytes),
            TAKEN => Self::Taken(remote, Mark(number)),
            _ => return None,
        })
    }
}
