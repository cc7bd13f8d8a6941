//! Keys, stamps and addresses: what most messages are made of.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, SocketAddrV6};

use bytes::Bytes;
use vocab::{
    CallKey, Connection, Epoch, Flow, LockToken, Peer, SiteId, Stamp, Transport, Version,
    ViewNumber,
};

use crate::{DecodeError, EightBytes, Message, Needed, Reader, Writer};

crate::message! {
    impl struct Epoch { n: u64 = 1, site: SiteId = 2 }
}

crate::message! {
    impl struct LockToken { view: ViewNumber = 1, counter: u64 = 2 }
}

/// All five numbers side by side, as every record has several stamps.
impl Message for Stamp {
    const NAME: &'static str = "stamp";
    const LAST: u32 = 5;

    fn write_fields(&self, base: u32, out: &mut Writer<'_>) {
        let Self { epoch: Epoch { n, site }, token: LockToken { view, counter }, version } = self;
        crate::write_each!(
            base, out,
            n: u64 = 1, site: SiteId = 2, view: ViewNumber = 3, counter: u64 = 4,
            version: Version = 5
        );
    }

    fn read_fields(from: &Reader<'_>) -> Result<Self, DecodeError> {
        crate::read_each!(
            from,
            n: u64 = 1, site: SiteId = 2, view: ViewNumber = 3, counter: u64 = 4,
            version: Version = 5
        );
        Ok(Self { epoch: Epoch { n, site }, token: LockToken { view, counter }, version })
    }
}

/// Two numbers of eight bytes.
impl Message for CallKey {
    const NAME: &'static str = "call key";
    const LAST: u32 = 2;

    fn write_fields(&self, base: u32, out: &mut Writer<'_>) {
        let key = u128::from_be_bytes(self.0);
        let (high, low) = (&((key >> 64) as u64), &(key as u64));
        crate::write_each!(base, out, high: u64 = 1 as EightBytes, low: u64 = 2 as EightBytes);
    }

    fn read_fields(from: &Reader<'_>) -> Result<Self, DecodeError> {
        crate::read_each!(from, high: u64 = 1 as EightBytes, low: u64 = 2 as EightBytes);
        Ok(Self((u128::from(high) << 64 | u128::from(low)).to_be_bytes()))
    }
}

/// An address of four or sixteen bytes, its port, and what IPv6 adds to them.
impl Message for SocketAddr {
    const NAME: &'static str = "address";
    const LAST: u32 = 4;

    fn write_fields(&self, base: u32, out: &mut Writer<'_>) {
        let (flow, scope) = match self {
            Self::V4(_) => (0, 0),
            Self::V6(v6) => (v6.flowinfo(), v6.scope_id()),
        };
        match self.ip() {
            IpAddr::V4(ip) => out.bytes(base + 1, &ip.octets()),
            IpAddr::V6(ip) => out.bytes(base + 1, &ip.octets()),
        }
        let (port, flow, scope) = (&self.port(), &flow, &scope);
        crate::write_each!(base, out, port: u16 = 2, flow: u32 = 3, scope: u32 = 4);
    }

    fn read_fields(from: &Reader<'_>) -> Result<Self, DecodeError> {
        crate::read_each!(from, ip: Bytes = 1, port: u16 = 2, flow: u32 = 3, scope: u32 = 4);
        if let Ok(v4) = <[u8; 4]>::try_from(&ip[..]) {
            return Ok(Self::from((Ipv4Addr::from(v4), port)));
        }
        let v6 = <[u8; 16]>::try_from(&ip[..]).map_err(|_| DecodeError::OutOfRange {
            what: "length of an address",
            value: ip.len() as u64,
        })?;
        Ok(Self::V6(SocketAddrV6::new(Ipv6Addr::from(v6), port, flow, scope)))
    }
}

crate::choice! { impl Transport { Udp = 0, Tcp = 1, Tls = 2, Ws = 3, Wss = 4, Sctp = 5 } }

/// The parts of its flow stand beside its address.
impl Message for Peer {
    const NAME: &'static str = "peer";
    const LAST: u32 = 4;

    fn write_fields(&self, base: u32, out: &mut Writer<'_>) {
        let Self { transport, addr, flow } = self;
        let edge = &flow.map(|flow| flow.edge);
        let connection = &self.connection().map_or(0, |it| it.0.get());
        crate::write_each!(
            base, out,
            transport: Transport = 1, addr: SocketAddr = 2, edge: Option<SocketAddr> = 3,
            connection: u64 = 4
        );
    }

    fn read_fields(from: &Reader<'_>) -> Result<Self, DecodeError> {
        crate::read_each!(
            from,
            transport: Transport = 1, addr: SocketAddr = 2, edge: Option<SocketAddr> = 3,
            connection: u64 = 4
        );
        let flow = edge.map(|edge| Flow { edge, connection: Connection::new(connection) });
        Ok(Self { transport, addr, flow })
    }
}

crate::within!(Stamp, CallKey, SocketAddr, Peer);

/// A pair in a list of messages: fields 1 and 2.
impl<A, B> Message for (A, B)
where
    crate::Plain: crate::Form<A> + crate::Form<B>,
{
    const NAME: &'static str = "pair";
    const LAST: u32 = 2;

    fn write_fields(&self, base: u32, out: &mut Writer<'_>) {
        let (first, second) = self;
        crate::write_each!(base, out, first: A = 1, second: B = 2);
    }

    fn read_fields(from: &Reader<'_>) -> Result<Self, DecodeError> {
        crate::read_each!(from, first: A = 1, second: B = 2);
        Ok((first, second))
    }
}

/// A pair that may be absent, among the fields of a message: both fields, or none.
impl<A, B> Message for Option<(A, B)>
where
    crate::Plain: crate::Form<A> + crate::Form<B>,
{
    const NAME: &'static str = "pair";
    const LAST: u32 = 2;

    fn write_fields(&self, base: u32, out: &mut Writer<'_>) {
        if let Some((first, second)) = self {
            crate::write_each!(base, out, first: A = 1 as Needed, second: B = 2 as Needed);
        }
    }

    fn read_fields(from: &Reader<'_>) -> Result<Self, DecodeError> {
        crate::read_each!(from, first: Option<A> = 1, second: Option<B> = 2);
        Ok(first.zip(second))
    }
}
