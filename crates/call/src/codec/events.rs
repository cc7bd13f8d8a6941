//! The journal of a record, and events as they wait in the outbox and cross to the backup site.

use std::net::SocketAddr;

use bytes::{Bytes, BytesMut};
use interface::{MessageLeft, Waypoint};
use servlet::EndReason;
use vocab::{CallKey, SiteId};
use wire::{
    DecodeError, EightBytes, Form, Frame, Message, Plain, Reader, Rest, Value, Variants, Writer,
    message, read_each, within, write_each,
};

use super::outbox::{Address, End as Why, Sixteen};
use crate::io::events::{Bill, Callee, Caller, End, Event, Events, Quality, Subject, Times};
use crate::message::destination::Destination;
use crate::state::journal::{Entry, Journal};

impl Events {
    /// Appends the events to the packed CDRs of a put, in a field of their own.
    pub fn pack(&self, packed: &mut BytesMut) {
        Plain::write(self, 2, &mut Writer::new(packed));
    }

    /// Reads what [`Self::pack`] has appended.
    ///
    /// # Errors
    /// When the bytes make no sense.
    pub fn unpack(packed: Bytes) -> Result<Vec<Self>, super::DecodeError> {
        let frame = Frame::from(packed);
        let from = &Reader::new(&frame);
        read_each!(from, all: Vec<Events> = 2);
        Ok(all)
    }
}

impl Message for Journal {
    const NAME: &'static str = "journal";
    const LAST: u32 = 8;

    fn write_fields(&self, base: u32, out: &mut Writer<'_>) {
        let Self {
            conversation,
            dials_for,
            newcomer,
            count,
            is_drill,
            is_withheld,
            waypoints,
            entries,
            ..
        } = self;
        write_each!(
            base, out,
            conversation: u64 = 1 as EightBytes,
            is_drill: bool = 2, is_withheld: bool = 3, waypoints: u32 = 4,
            entries: Vec<Entry> = 5, dials_for: Option<u64> = 6, count: u32 = 7,
            newcomer: Option<u16> = 8
        );
    }

    fn write_rest(&self, out: &mut Writer<'_>) {
        out.put(&self.newer);
    }

    fn read_fields(from: &Reader<'_>) -> Result<Self, DecodeError> {
        read_each!(
            from,
            conversation: u64 = 1 as EightBytes,
            is_drill: bool = 2, is_withheld: bool = 3, waypoints: u32 = 4,
            entries: Vec<Entry> = 5, dials_for: Option<u64> = 6, count: u32 = 7,
            newcomer: Option<u16> = 8, newer: Bytes = 9 as Rest
        );
        let fresh = Vec::new();
        Ok(Self {
            conversation,
            dials_for,
            newcomer,
            count,
            is_drill,
            is_withheld,
            waypoints,
            entries,
            fresh,
            newer,
        })
    }
}

within!(Journal);

message! {
    impl struct Entry {
        leg: u16 = 1,
        times: Times = 2,
        bill: Option<Box<Bill>> = 3,
        reason: Option<String> = 4,
        proxied_for: Option<u16> = 5,
        fork: u16 = 6,
        transfer: Option<Box<Event>> = 7,
    }
}

message! {
    impl struct Times { begun_ms: u64 = 1, rang_ms: Option<u64> = 2, answered_ms: Option<u64> = 3 }
}

message! {
    impl struct Bill {
        is_inbound: bool = 1,
        trunk: String = 2,
        from: String = 3,
        to: String = 4,
        payer: String = 5,
        call_id: String = 6,
        is_emergency: bool = 7,
        rang_at_takeover: bool = 8,
    }
}

message! {
    impl struct Events {
        subject: Subject = 1,
        site: SiteId = 2,
        at_ms: u64 = 3,
        age_ms: u64 = 4,
        list: Vec<Event> = 5 as KnownEvents,
        earlier: u32 = 6,
    }
}

message! {
    impl struct Subject {
        key: CallKey = 1 as Sixteen,
        salt: u32 = 2,
        conversation: u64 = 3 as EightBytes,
        tenant: String = 4,
        is_drill: bool = 5,
        is_withheld: bool = 6,
    }
}

message! {
    impl enum Event {
        Admitted(caller: Box<Caller> = 2) = 1,
        Attempt(callee: Box<Callee> = 2) = 2,
        Rang = 3 { leg: u16 = 2 },
        Answered = 4 { leg: u16 = 2, codec: Option<String> = 3 },
        Transferred = 5 {
            leg: u16 = 2, cseq: u32 = 3, to: String = 4, replaces: Option<String> = 5,
        },
        Ended(end: Box<End> = 2) = 6,
        Routed = 7 {
            number: u32 = 2, application: String = 3, waypoint: Box<Waypoint> = 4 as Noted,
        },
        MessageLeft(left: Box<MessageLeft> = 2 as Noted) = 8,
        Quality(quality: Box<Quality> = 2) = 9,
    }
}

message! {
    impl struct Caller {
        leg: u16 = 1,
        from: String = 2,
        to: String = 3,
        call_id: String = 4,
        user: Option<String> = 5,
        peer: Option<String> = 6,
        source: Option<SocketAddr> = 7 as Address,
        is_emergency: bool = 8,
    }
}

message! {
    impl struct Callee {
        leg: u16 = 1,
        to: String = 2,
        call_id: String = 3,
        trunk: Option<String> = 4,
        hop: Destination = 5,
    }
}

message! {
    impl struct End {
        leg: u16 = 1,
        why: EndReason = 2 as Why,
        reason: Option<String> = 4,
        by: String = 5,
        times: Times = 6,
        bill: Option<Box<Bill>> = 7,
    }
}

/// A list that leaves out the events of a later release, which must not make a record unreadable.
struct KnownEvents;

impl Form<Vec<Event>> for KnownEvents {
    fn write(value: &Vec<Event>, number: u32, out: &mut Writer<'_>) {
        Plain::write(value, number, out);
    }

    fn read(value: Value<'_>, from: &Reader<'_>) -> Result<Vec<Event>, DecodeError> {
        let event = from.within(value)?;
        if Event::KINDS.contains(&wire::kind_of(&event)?) {
            Ok(vec![Event::read_fields(&event)?])
        } else {
            Ok(Vec::new())
        }
    }

    fn absent() -> Result<Vec<Event>, DecodeError> {
        Ok(Vec::new())
    }

    fn take(
        slot: &mut Option<Vec<Event>>,
        value: Value<'_>,
        from: &Reader<'_>,
    ) -> Result<(), DecodeError> {
        slot.get_or_insert_default().extend(Self::read(value, from)?);
        Ok(())
    }
}

/// The note of an application, as JSON.
struct Noted;

impl<T: serde::Serialize + serde::de::DeserializeOwned> Form<T> for Noted {
    fn write(value: &T, number: u32, out: &mut Writer<'_>) {
        out.bytes(number, &serde_json::to_vec(value).expect("a note has only texts and numbers"));
    }

    fn read(value: Value<'_>, _from: &Reader<'_>) -> Result<T, DecodeError> {
        serde_json::from_slice(value.bytes()?).map_err(|_| DecodeError::Missing { what: "note" })
    }

    fn absent() -> Result<T, DecodeError> {
        Err(DecodeError::Missing { what: "note" })
    }
}
