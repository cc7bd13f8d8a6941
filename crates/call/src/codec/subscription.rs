//! Subscriptions and resources in the section that crosses, from schema 4 on. Field numbers are
//! never used again for something else.

use bytes::Bytes;
use interface::Body;
use vocab::{CallKey, Instant};
use wire::{
    DecodeError, Form, Plain, Reader, Rest, Value, Writer, choice, message, read_each, write_each,
};

use super::crossing::{read_leg, write_leg};
use crate::dialog::leg::Leg;
use crate::message::destination::Destination;
use crate::state::resource::{Content, Part, Resource};
use crate::state::subscription::{Client, Owed, Phase, Subscription};

message! {
    impl struct Subscription {
        leg: Leg = 1 as OneLeg,
        event_id: String = 2,
        resource: String = 3,
        resource_key: Option<CallKey> = 4,
        progress: u16 = 5,
        made_by: u64 = 6,
        granted_s: u32 = 7,
        until: Instant = 8,
        kept_until: Option<Instant> = 9,
        sent: u64 = 10,
        known: u64 = 11,
        entity: u64 = 12,
        condition: Option<u64> = 13,
        is_muted: bool = 14,
        owed: Owed = 15,
        phase: Phase = 16,
        failures: u8 = 17,
        silences: u8 = 18,
        has_answered: bool = 19,
        ending: String = 20,
        is_in_doubt: bool = 21,
        user: Bytes = 22,
        fingerprint: u32 = 23,
        newer: Bytes = 24 as Rest,
    }
}

message! {
    impl struct Client {
        leg: Leg = 1 as OneLeg,
        to: Destination = 2,
        method: String = 3,
        headers: Vec<(Bytes, Bytes)> = 4,
        body: Bytes = 5,
        forwards: u8 = 6,
        event: Bytes = 7,
        asks_s: u32 = 8,
        until: Instant = 9,
        again_at: Option<Instant> = 10,
        notified_by: Option<Instant> = 11,
        tag: Bytes = 12,
        given: u64 = 13,
        sent: u64 = 14,
        settled: u64 = 15,
        has_left: bool = 16,
        newer: Bytes = 17 as Rest,
    }
}

message! {
    impl struct Resource {
        name: String = 1,
        version: u64 = 2,
        parts: Vec<Part> = 3,
        merged: Option<Content> = 4,
        empty_until: Option<Instant> = 5,
        newer: Bytes = 6 as Rest,
    }
}

message! {
    impl struct Part {
        name: String = 1,
        content: Option<Content> = 2,
        until: Option<Instant> = 3,
        order: u64 = 4,
        newer: Bytes = 5 as Rest,
    }
}

message! {
    impl enum Phase {
        Idle = 0,
        Reading = 1 { again_at: Instant = 2, tries: u8 = 3 },
        Sending = 2,
        Pausing = 3 { until: Instant = 2 },
    }
}

choice! { impl Owed { Nothing = 0, Change = 1, State = 2, End = 3 } }

/// A leg that is linked with no other.
struct OneLeg;

impl Form<Leg> for OneLeg {
    fn write(value: &Leg, number: u32, out: &mut Writer<'_>) {
        out.message(number, |out| write_leg(value, None, out));
    }

    fn read(value: Value<'_>, from: &Reader<'_>) -> Result<Leg, DecodeError> {
        read_leg(&from.within(value)?, &[])
    }

    fn absent() -> Result<Leg, DecodeError> {
        Err(DecodeError::Missing { what: "leg" })
    }
}

impl Form<Content> for Plain {
    fn write(Content(Body { headers, text, .. }): &Content, number: u32, out: &mut Writer<'_>) {
        out.message(number, |out| {
            write_each!(0, out, headers: Vec<(String, String)> = 1, text: String = 2);
        });
    }

    fn read(value: Value<'_>, from: &Reader<'_>) -> Result<Content, DecodeError> {
        let from = &from.within(value)?;
        read_each!(from, headers: Vec<(String, String)> = 1, text: String = 2);
        let mut body = Body::default();
        (body.headers, body.text) = (headers, text);
        Ok(Content(body))
    }

    fn absent() -> Result<Content, DecodeError> {
        Err(DecodeError::Missing { what: "body" })
    }
}
