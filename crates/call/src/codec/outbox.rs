//! Schema 1 of the effects that were decided and not released: a put is also an outbox. A message
//! that a transaction holds anyway is written once.

use std::net::{IpAddr, SocketAddr};

use bytes::{BufMut, Bytes};
use servlet::EndReason;
use sip_message::StatusCode;
use vocab::{CallKey, Connection, Flow, Instant, Peer, Transport};
use wire::{
    DecodeError, Form, Message, Plain, Reader, Value, Writer, message, read_each, within,
    write_each,
};

use crate::io::cdr::Cdr;
use crate::io::input_output::Effect;
use crate::message::destination::{Choice, Destination, TransportAddress};
use crate::message::flow;
use crate::state::local::{Local, stored};

/// A message as it is written.
pub(super) struct Unreleased {
    to: Destination,
    /// The message, unless a transaction holds it.
    bytes: Option<Bytes>,
    /// Which of the stored messages it is, in the order of [`stored`].
    stored: u32,
}

message! {
    impl struct Unreleased { to: Destination = 1, bytes: Option<Bytes> = 2, stored: u32 = 3 }
}

message! {
    impl struct Cdr {
        key: CallKey = 1 as Sixteen,
        salt: u32 = 2,
        leg: u16 = 3,
        from: Bytes = 4,
        to: Bytes = 5,
        call_id: Bytes = 6,
        begun_at: Instant = 7,
        answered_at: Option<Instant> = 8,
        ended_at: Instant = 9,
        why: EndReason = 10 as End,
        call: String = 12,
        payer: Bytes = 13,
        dialled: Bytes = 14,
        reached: Bytes = 15,
        ended_by: Bytes = 16,
        referred_by: Bytes = 17,
        identity: Bytes = 18,
        ended_ms: u64 = 19,
        transport: Transport = 24,
        tenant: String = 72,
        trunk: String = 73,
    }
}

/// The messages among `effects`.
pub(super) fn write_messages(local: &Local, effects: &[Effect], number: u32, out: &mut Writer<'_>) {
    if effects.is_empty() {
        return;
    }
    let held = stored(local);
    for effect in effects {
        let Effect::Transmit { to, bytes, .. } = effect else { continue };
        let at = held.iter().position(|held| *held == bytes);
        let at = at.and_then(|at| u32::try_from(at).ok());
        out.message(number, |out| {
            Plain::write(to, 1, out);
            match at {
                Some(at) => Plain::write_unless_absent(&at, 3, out),
                None => Plain::write(bytes, 2, out),
            }
        });
    }
}

/// What is to be written down.
pub(super) fn write_accounts(effects: &[Effect], number: u32, out: &mut Writer<'_>) {
    for effect in effects {
        match effect {
            Effect::Transmit { .. }
            | Effect::Ask(_)
            | Effect::Heard { .. }
            | Effect::Notice(_)
            | Effect::Events(_) => {}
            Effect::Cdr(account) => Plain::write(&**account, number, out),
        }
    }
}

pub(super) fn read(
    local: &Local,
    unreleased: Vec<Unreleased>,
    accounts: Vec<Cdr>,
) -> Result<Vec<Effect>, DecodeError> {
    let held = stored(local);
    let messages = unreleased.into_iter().map(|Unreleased { to, bytes, stored }| {
        let held = || usize::try_from(stored).ok().and_then(|at| held.get(at).copied().cloned());
        let bytes = bytes.or_else(held);
        let bytes = bytes.ok_or(DecodeError::Missing { what: "message of an effect" })?;
        Ok(Effect::printed(to, bytes))
    });
    let accounts = accounts.into_iter().map(|account| Ok(Effect::Cdr(Box::new(account))));
    messages.chain(accounts).collect()
}

/// A key as its sixteen bytes.
pub(super) struct Sixteen;

impl Form<CallKey> for Sixteen {
    fn write(value: &CallKey, number: u32, out: &mut Writer<'_>) {
        out.bytes(number, &value.0);
    }

    fn read(value: Value<'_>, _from: &Reader<'_>) -> Result<CallKey, DecodeError> {
        let key = value.bytes()?.try_into().map(CallKey);
        key.map_err(|_| DecodeError::Missing { what: "key of an account" })
    }

    fn absent() -> Result<CallKey, DecodeError> {
        Err(DecodeError::Missing { what: "key of an account" })
    }
}

/// A reason by its number, and in the next field the status of a failure.
pub(super) struct End;

impl Form<EndReason> for End {
    const COUNT: u32 = 2;

    fn write(value: &EndReason, number: u32, out: &mut Writer<'_>) {
        let (why, status) = match value {
            EndReason::Bye => (0_u32, 0),
            EndReason::Cancelled => (1, 0),
            EndReason::Failed(status) => (2, status.code()),
            EndReason::Expired => (3, 0),
            EndReason::Lost => (4, 0),
            EndReason::Ended => (5, 0),
        };
        Plain::write_unless_absent(&why, number, out);
        Plain::write_unless_absent(&status, number + 1, out);
    }

    fn read(_value: Value<'_>, _from: &Reader<'_>) -> Result<EndReason, DecodeError> {
        Self::absent()
    }

    fn absent() -> Result<EndReason, DecodeError> {
        Ok(EndReason::Bye)
    }

    fn end(_: Option<EndReason>, number: u32, from: &Reader<'_>) -> Result<EndReason, DecodeError> {
        let from = &from.among(number, 2);
        read_each!(from, why: u32 = 1, status: u16 = 2);
        Ok(match why {
            0 => EndReason::Bye,
            1 => EndReason::Cancelled,
            2 => {
                let status = StatusCode::new(status);
                EndReason::Failed(status.ok_or(DecodeError::Missing { what: "status of an end" })?)
            }
            3 => EndReason::Expired,
            4 => EndReason::Lost,
            5 => EndReason::Ended,
            value => return Err(DecodeError::Unknown { what: "end of a call", value }),
        })
    }
}

/// A destination: an address of 4 or 16 bytes in field 1, or a name in field 2.
impl Message for Destination {
    const NAME: &'static str = "destination";
    const LAST: u32 = 27;

    fn write_fields(&self, base: u32, out: &mut Writer<'_>) {
        match self {
            Self::Peer(peer @ Peer { transport, addr, flow }) => {
                match addr.ip() {
                    IpAddr::V4(ip) => out.bytes(base + 1, &ip.octets()),
                    IpAddr::V6(ip) => out.bytes(base + 1, &ip.octets()),
                }
                let (port, connection) = (&addr.port(), &flow::number(*peer).unwrap_or(0));
                write_each!(
                    base, out,
                    port: u16 = 3, flow: Option<Flow> = 4 as ByEdge, transport: Transport = 24,
                    connection: u64 = 25
                );
            }
            Self::Host { name, port, attempt, choice: Choice { transport, by_srv }, at } => {
                write_each!(
                    base, out,
                    name: Bytes = 2, port: u16 = 3, attempt: u8 = 5,
                    transport: Option<Transport> = 24, by_srv: bool = 26,
                    at: Option<TransportAddress> = 27
                );
            }
        }
    }

    fn read_fields(from: &Reader<'_>) -> Result<Self, DecodeError> {
        read_each!(
            from,
            ip: Bytes = 1, name: Bytes = 2, port: u16 = 3, flow: Option<Flow> = 4 as ByEdge,
            attempt: u8 = 5,
            transport: Option<Transport> = 24, connection: u64 = 25, by_srv: bool = 26,
            at: Option<TransportAddress> = 27
        );
        if ip.is_empty() {
            let choice = Choice { transport, by_srv };
            return Ok(Self::Host { name, port, attempt, choice, at });
        }
        let ip = read_ip(&ip).ok_or(DecodeError::Missing { what: "address" })?;
        let flow = flow.map(|flow| Flow { connection: Connection::new(connection), ..flow });
        let transport = transport.unwrap_or_default();
        Ok(Self::Peer(Peer { transport, addr: (ip, port).into(), flow }))
    }
}

within!(Destination);

impl Message for TransportAddress {
    const NAME: &'static str = "address of a name";
    const LAST: u32 = 2;

    fn write_fields(&self, base: u32, out: &mut Writer<'_>) {
        let (addr, transport) = (&Some(self.addr), &self.transport);
        write_each!(base, out, addr: Option<SocketAddr> = 1 as Address, transport: Transport = 2);
    }

    fn read_fields(from: &Reader<'_>) -> Result<Self, DecodeError> {
        read_each!(from, addr: Option<SocketAddr> = 1 as Address, transport: Transport = 2);
        Ok(Self { transport, addr: addr.ok_or(DecodeError::Missing { what: "address" })? })
    }
}

within!(TransportAddress);

/// An address in one field: 4 or 16 bytes, and two of the port.
pub(super) struct Address;

impl Form<Option<SocketAddr>> for Address {
    fn write(value: &Option<SocketAddr>, number: u32, out: &mut Writer<'_>) {
        let Some(address) = value else { return };
        let mut bytes = [0; 18];
        let mut rest = &mut bytes[..];
        match address.ip() {
            IpAddr::V4(ip) => rest.put_slice(&ip.octets()),
            IpAddr::V6(ip) => rest.put_slice(&ip.octets()),
        }
        rest.put_u16(address.port());
        let left = rest.len();
        out.bytes(number, &bytes[..bytes.len() - left]);
    }

    fn read(value: Value<'_>, _from: &Reader<'_>) -> Result<Option<SocketAddr>, DecodeError> {
        let bytes = value.bytes()?;
        if bytes.is_empty() {
            return Ok(None);
        }
        let address = bytes
            .split_last_chunk()
            .and_then(|(ip, port)| Some(SocketAddr::new(read_ip(ip)?, u16::from_be_bytes(*port))));
        address.map(Some).ok_or(DecodeError::Missing { what: "address" })
    }

    fn absent() -> Result<Option<SocketAddr>, DecodeError> {
        Ok(None)
    }
}

/// A flow, as the address of its edge.
pub(super) struct ByEdge;

impl Form<Option<Flow>> for ByEdge {
    fn write(value: &Option<Flow>, number: u32, out: &mut Writer<'_>) {
        Address::write(&value.map(|flow| flow.edge), number, out);
    }

    fn read(value: Value<'_>, from: &Reader<'_>) -> Result<Option<Flow>, DecodeError> {
        Ok(Address::read(value, from)?.map(|edge| Flow { edge, connection: None }))
    }

    fn absent() -> Result<Option<Flow>, DecodeError> {
        Ok(None)
    }
}

fn read_ip(octets: &[u8]) -> Option<IpAddr> {
    let four = <[u8; 4]>::try_from(octets).map(IpAddr::from);
    four.ok().or_else(|| <[u8; 16]>::try_from(octets).map(IpAddr::from).ok())
}
