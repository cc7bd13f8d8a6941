//! Schema 1 of the section that stays: transactions with the bytes they may send again.

use std::time::Duration;

use bytes::Bytes;
use sip_message::Method;
use vocab::{Instant, SiteId};
use wire::{
    DecodeError, Form, Message, Needed, Parts, Plain, Reader, Rest, Value, Writer, choice, message,
    read_each, within, write_each,
};

use super::outbox::{self, Address};
use crate::io::cdr::Cdr;
use crate::io::events::Events;
use crate::io::input_output::Effect;
use crate::message::destination::{Destination, TransportAddress};
use crate::state::client_transaction::{Acked, Cancel, ClientMachine, ClientTransaction, Purpose};
use crate::state::flow_recovery::FlowRecovery;
use crate::state::flow_recovery::LostRing;
use crate::state::local::{Local, Recent};
use crate::state::next_hop::{Fallback, Tried};
use crate::state::prack::{ReliableReceiver, ReliableSender};
use crate::state::server_transaction::{ServerMachine, ServerTransaction};
use crate::state::trunk::Login;
use crate::transaction::client::State as ClientState;
use crate::transaction::invite_client::State as InviteClientState;
use crate::transaction::invite_server::State as InviteServerState;
use crate::transaction::key::ServerId;
use crate::transaction::server::State as ServerState;
use crate::transaction::{
    Client, ClientKey, InviteClient, InviteServer, Packet, Reliability, Repeat, Server, ServerKey,
    Unacknowledged,
};

/// The transactions, and effects that were decided and are not released.
pub(super) fn write(local: &Local, unreleased: &[Effect], out: &mut Writer<'_>) {
    let Local { next_server_tx, server_txs, client_txs, recent, is_unheard, newer } = local;
    write_each!(
        0, out,
        next_server_tx: u16 = 1, server_txs: Vec<ServerTransaction> = 2,
        client_txs: Vec<ClientTransaction> = 3
    );
    outbox::write_messages(local, unreleased, 4, out);
    if let Some(Recent { last_at, close }) = recent {
        Plain::write(last_at, 5, out);
        Plain::write_unless_absent(close, 6, out);
    }
    outbox::write_accounts(unreleased, 7, out);
    Plain::write_unless_absent(is_unheard, 8, out);
    for effect in unreleased {
        if let Effect::Events(events) = effect {
            Plain::write(events, 9, out);
        }
    }
    out.put(newer);
}

pub(super) fn read(from: &Reader<'_>) -> Result<(Local, Vec<Effect>), DecodeError> {
    read_each!(
        from,
        next_server_tx: u16 = 1, server_txs: Vec<ServerTransaction> = 2,
        client_txs: Vec<ClientTransaction> = 3,
        unreleased: Vec<outbox::Unreleased> = 4, last_at: Option<Instant> = 5, close: u8 = 6,
        accounts: Vec<Cdr> = 7, is_unheard: bool = 8, events: Vec<Events> = 9,
        newer: Bytes = 10 as Rest
    );
    let recent = last_at.map(|last_at| Recent { last_at, close });
    let local = Local { next_server_tx, server_txs, client_txs, recent, is_unheard, newer };
    let mut effects = outbox::read(&local, unreleased, accounts)?;
    effects.extend(events.into_iter().map(Effect::Events));
    Ok((local, effects))
}

message! {
    impl struct ServerTransaction {
        id: u16 = 1,
        machine: ServerMachine = 2 as Parts,
        leg: Option<u16> = 5,
        fork: u16 = 6,
        application: u16 = 7,
        cseq: u32 = 8,
        call_id: Bytes = 9,
        from_tag: Bytes = 10,
        is_initial: bool = 11,
        tag: u16 = 12,
        site: SiteId = 13,
        request: Option<Bytes> = 14,
        unacknowledged: Option<Unacknowledged> = 15,
        is_deferred: bool = 16,
        deferred_until: Option<Instant> = 17,
        asked: u32 = 18,
        reliable: Option<ReliableSender> = 32,
        source: Option<std::net::SocketAddr> = 72 as Address,
        ringback_at: Option<Instant> = 73,
        newer: Bytes = 74 as Rest,
    }
}

message! {
    impl struct ClientTransaction {
        machine: ClientMachine = 1 as Parts,
        leg: u16 = 5,
        fork: u16 = 6,
        purpose: Purpose = 7 as Parts,
        cseq: u32 = 9,
        is_in_dialog: bool = 10,
        cancel: Cancel = 11,
        give_up_at: Option<Instant> = 12,
        acks: Vec<Acked> = 13,
        is_acknowledged: bool = 14,
        sdp_before: Option<Bytes> = 15,
        fallback: Option<Fallback> = 16,
        cancelled_by: Option<Bytes> = 17,
        flow_recovery: Option<Box<FlowRecovery>> = 24,
        withheld_at: Option<Instant> = 25,
        reliable: Vec<ReliableReceiver> = 32,
        login: Option<Box<Login>> = 40,
        tried: Option<Box<Tried>> = 72,
        is_barred: bool = 73,
        lost_ring: Option<LostRing> = 74,
        newer: Bytes = 75 as Rest,
    }
}

message! {
    impl struct Tried {
        addresses: Vec<TransportAddress> = 1,
        since: Instant = 2,
        has_more: bool = 3,
        has_answered: bool = 4,
    }
}

message! {
    impl enum Purpose {
        Ending = 0,
        Refresh = 1,
        Relay = 2 { server_tx: u16 = 2 },
        Own = 3,
        Offer = 4 { of: u16 = 2 },
        Proxy = 5 { server_tx: u16 = 2 },
        Subscription = 48,
    }
}

choice! { impl Cancel { No = 0, Wanted = 1, Sent = 2 } }
choice! { impl Reliability { Unreliable = 0, Reliable = 1 } }

message! {
    impl struct Acked { tag: Bytes = 1, packet: Packet = 2 }
}

message! {
    impl struct Packet { to: Destination = 1, bytes: Bytes = 2 }
}

message! {
    impl struct Repeat { at: Option<Instant> = 1, interval: Duration = 2 }
}

message! {
    impl struct Unacknowledged { response: Packet = 1, repeat: Repeat = 2, give_up_at: Instant = 3 }
}

// Where the machines stand. Each is numbered in the order of its diagram; field 6 is what the
// machine knows of its transport.

message! {
    impl enum InviteServerState {
        Proceeding = 0 { last: Option<Bytes> = 2 },
        Accepted = 1 { end_at: Instant = 5 },
        Completed = 2 { last: Bytes = 2 as Needed, repeat: Repeat = 3, give_up_at: Instant = 5 },
        Confirmed = 3 { end_at: Instant = 5 },
        Terminated = 4,
    }
}

message! {
    impl enum ServerState {
        Trying = 0 { trying: Bytes = 2 as Needed, trying_at: Instant = 4, end_at: Instant = 5 },
        Proceeding = 1 { last: Bytes = 2 as Needed, end_at: Instant = 5 },
        Completed = 2 { last: Bytes = 2 as Needed, end_at: Instant = 5 },
        Terminated = 3,
    }
}

message! {
    impl enum InviteClientState {
        Calling = 0 { repeat: Repeat = 3, give_up_at: Instant = 5 },
        Proceeding = 1,
        Accepted = 2 { end_at: Instant = 5 },
        Completed = 3 { ack: Option<Bytes> = 2, end_at: Instant = 5 },
        Terminated = 4,
    }
}

message! {
    impl enum ClientState {
        Trying = 0 { repeat: Repeat = 3, give_up_at: Instant = 5 },
        Proceeding = 1 { repeat: Repeat = 3, give_up_at: Instant = 5 },
        Completed = 2 { end_at: Instant = 5 },
        Terminated = 3,
    }
}

fn write_machine(state: &impl Message, reliability: Reliability, out: &mut Writer<'_>) {
    state.write(out);
    Plain::write_unless_absent(&reliability, 6, out);
}

fn read_machine<S: Message>(from: &Reader<'_>) -> Result<(S, Reliability), DecodeError> {
    read_each!(from, reliability: Reliability = 6);
    Ok((S::read_fields(from)?, reliability))
}

/// The method of its request tells which machine it is.
impl Message for ServerMachine {
    const NAME: &'static str = "server transaction";
    const LAST: u32 = 3;

    fn write_fields(&self, base: u32, out: &mut Writer<'_>) {
        let (key, to) = match self {
            Self::Invite(InviteServer { key, to, .. }) | Self::Other(Server { key, to, .. }) => {
                (key, to)
            }
        };
        write_each!(base, out, key: ServerKey = 1, to: Destination = 2);
        out.message(base + 3, |out| match self {
            Self::Invite(machine) => write_machine(&machine.state, machine.reliability, out),
            Self::Other(machine) => write_machine(&machine.state, machine.reliability, out),
        });
    }

    fn read_fields(from: &Reader<'_>) -> Result<Self, DecodeError> {
        read_each!(from, key: ServerKey = 1, to: Destination = 2);
        let machine = &from.inner(3)?;
        if key.method == Method::Invite {
            let (state, reliability) = read_machine(machine)?;
            return Ok(Self::Invite(InviteServer { key, to, reliability, state }));
        }
        let (state, reliability) = read_machine(machine)?;
        Ok(Self::Other(Server { key, to, reliability, state }))
    }
}

/// As a [`ServerMachine`].
impl Message for ClientMachine {
    const NAME: &'static str = "client transaction";
    const LAST: u32 = 4;

    fn write_fields(&self, base: u32, out: &mut Writer<'_>) {
        let (key, request) = match self {
            Self::Invite(InviteClient { key, request, .. })
            | Self::Other(Client { key, request, .. }) => (key, request),
        };
        write_each!(base, out, key: ClientKey = 1 as Parts, request: Packet = 3);
        out.message(base + 4, |out| match self {
            Self::Invite(machine) => write_machine(&machine.state, machine.reliability, out),
            Self::Other(machine) => write_machine(&machine.state, machine.reliability, out),
        });
    }

    fn read_fields(from: &Reader<'_>) -> Result<Self, DecodeError> {
        read_each!(from, key: ClientKey = 1 as Parts, request: Packet = 3);
        let machine = &from.inner(4)?;
        if key.method == Method::Invite {
            let (state, reliability) = read_machine(machine)?;
            return Ok(Self::Invite(InviteClient { key, request, reliability, state }));
        }
        let (state, reliability) = read_machine(machine)?;
        Ok(Self::Other(Client { key, request, reliability, state }))
    }
}

message! {
    impl struct ClientKey { branch: u16 = 1, method: Method = 2 as Name }
}

message! {
    impl struct ServerKey { method: Method = 1 as Name, id: ServerId = 2 as Parts }
}

/// A method by its name.
struct Name;

impl Form<Method> for Name {
    fn write(value: &Method, number: u32, out: &mut Writer<'_>) {
        out.bytes(number, value.as_bytes());
    }

    fn read(value: Value<'_>, _from: &Reader<'_>) -> Result<Method, DecodeError> {
        value.bytes().map(Method::parse)
    }

    fn absent() -> Result<Method, DecodeError> {
        Err(DecodeError::Missing { what: "method" })
    }
}

/// Fields 1 and 2 for a branch; for a peer of RFC 2543 a message in field 3.
impl Message for ServerId {
    const NAME: &'static str = "key of a server transaction";
    const LAST: u32 = 3;

    fn write_fields(&self, base: u32, out: &mut Writer<'_>) {
        match self {
            Self::Branch { branch, sent_by } => {
                write_each!(base, out, branch: Bytes = 1, sent_by: Bytes = 2);
            }
            Self::Rfc2543 { uri, to_tag, from_tag, call_id, cseq, via } => {
                out.message(base + 3, |out| {
                    write_each!(
                        0, out,
                        uri: Bytes = 1, to_tag: Option<Bytes> = 2, from_tag: Option<Bytes> = 3,
                        call_id: Bytes = 4, cseq: u32 = 5, via: Bytes = 6
                    );
                });
            }
        }
    }

    fn read_fields(from: &Reader<'_>) -> Result<Self, DecodeError> {
        let Some(old) = from.find(3)? else {
            read_each!(from, branch: Bytes = 1, sent_by: Bytes = 2);
            return Ok(Self::Branch { branch, sent_by });
        };
        let from = &from.within(old)?;
        read_each!(
            from,
            uri: Bytes = 1, to_tag: Option<Bytes> = 2, from_tag: Option<Bytes> = 3,
            call_id: Bytes = 4, cseq: u32 = 5, via: Bytes = 6
        );
        Ok(Self::Rfc2543 { uri, to_tag, from_tag, call_id, cseq, via })
    }
}

/// The next hop that is tried, and when.
impl Message for Fallback {
    const NAME: &'static str = "next hop";
    const LAST: u32 = 2;

    fn write_fields(&self, base: u32, out: &mut Writer<'_>) {
        let (to, at) = (&self.to(), &self.at);
        write_each!(base, out, to: Destination = 1, at: Instant = 2);
    }

    fn read_fields(from: &Reader<'_>) -> Result<Self, DecodeError> {
        read_each!(from, to: Destination = 1, at: Instant = 2);
        match to {
            Destination::Host { name, port, attempt, choice, at: _ } => {
                Ok(Self { at, name, port, attempt, choice })
            }
            Destination::Peer(_) => Err(DecodeError::Missing { what: "name of the next hop" }),
        }
    }
}

within!(Fallback);
