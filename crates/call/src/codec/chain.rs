//! What schema 2 adds to the section that crosses: applications, their questions, proxied calls.
//! Field numbers are never used again for something else.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use interface::LegState;
use interface::protocol::Happened;
use vocab::{CallKey, Instant};
use wire::{DecodeError, Form, Reader, Rest, Value, Writer, choice, message};

use crate::dialog::Dialog;
use crate::io::cdr::Cdr;
use crate::io::outside::Affinity;
use crate::message::destination::Destination;
use crate::message::header_rules::Edit;
use crate::state::chain::{
    Applications, End, Failure, First, Member, Open, OpenKind, Remembered, Sent, To, Waiting,
};
use crate::state::proxy::Proxied;

message! {
    impl struct Applications {
        members: Vec<Member> = 1,
        questions: Vec<Open> = 2,
        remembered: Vec<Remembered> = 3,
        order: u64 = 48,
    }
}

message! {
    impl struct Member {
        id: u64 = 1,
        origin: u32 = 2,
        name: String = 3,
        version: String = 4,
        state: Bytes = 5,
        is_named: bool = 6,
        is_busy: bool = 7,
        had_legs: bool = 8,
        counter: u32 = 9,
        ends: Vec<End> = 10,
        links: Vec<(String, String)> = 11,
        timers: BTreeMap<String, Instant> = 12,
        waiting: Vec<Waiting> = 13,
        stalled_until: Option<Instant> = 14,
        first: Option<First> = 15,
        next_uri: Bytes = 16,
        edits: Vec<(String, Edit)> = 17,
        failure: Option<Failure> = 18,
        told: Vec<Bytes> = 19,
        sent: Vec<Sent> = 20,
        payer: Bytes = 21,
        steps: u32 = 22,
        answered_as: u64 = 23,
        has_used_sound: bool = 24,
        key: String = 48,
        affinities: Vec<Affinity> = 49,
        kept: Vec<Bytes> = 72,
        needs_schema_5: bool = 73,
        is_ending: bool = 74,
        kept_until: Option<Instant> = 75,
        status_to: String = 76,
        reports: u32 = 77,
        proxies: Option<u16> = 78,
        newer: Bytes = 79 as Rest,
    }
}

message! {
    impl struct First {
        server_tx: u16 = 1,
        uri: Bytes = 2,
        edits: Vec<Edit> = 3,
        rest: Vec<Bytes> = 4,
        aimed_at: Option<Destination> = 5,
        forwards: u8 = 6,
        answered: Bytes = 7,
        payer: Option<String> = 8,
        chosen_by: Option<String> = 9,
        new_caller: Bytes = 10,
    }
}

message! {
    impl struct End {
        name: String = 1,
        to: To = 2,
        state: LegState = 3 as Standing,
        until: Option<Instant> = 4,
        uri: Bytes = 5,
        deferred: Bytes = 6,
        deferred_ring: Duration = 7,
    }
}

message! {
    impl struct Waiting {
        event: Happened = 1 as Json,
        at: Instant = 2,
        wall_ms: u64 = 3,
        server_tx: Option<u16> = 4,
        is_own: bool = 5,
        ends_bot: bool = 6,
        told: u64 = 7,
    }
}

message! {
    impl struct Failure {
        status: u16 = 1,
        reason: Option<Bytes> = 2,
        headers: Vec<(Bytes, Bytes)> = 3,
        body: Bytes = 4,
        by: Bytes = 5,
    }
}

message! {
    impl struct Sent {
        leg: String = 1,
        to: u16 = 2,
        method: String = 3,
    }
}

message! {
    impl struct Open {
        id: CallKey = 1,
        kind: OpenKind = 2,
        member: u64 = 3,
        origin: u32 = 4,
        application: String = 5,
        service: String = 6,
        name: String = 7,
        body: Bytes = 8,
        within: Duration = 9,
        until: Instant = 10,
        again_at: Instant = 11,
        affinities: Vec<Affinity> = 12,
        newer: Bytes = 13 as Rest,
    }
}

message! {
    impl struct Remembered {
        hash: u64 = 1,
        origin: u32 = 2,
        application: u16 = 3,
        until: Instant = 4,
        is_of_call: bool = 5,
        answer: Bytes = 6,
        error: String = 7,
    }
}

message! {
    impl struct Proxied {
        application: String = 1,
        route: Option<u16> = 2,
        server_tx: Option<u16> = 3,
        best: Bytes = 4,
        caller: Option<Dialog> = 5,
        callees: Vec<Dialog> = 6,
        to_caller: Vec<Edit> = 7,
        to_callees: Vec<Edit> = 8,
        account: Option<Cdr> = 9,
        until: Instant = 10,
        duration_max_s: u32 = 11,
        has_rung: bool = 12,
        newer: Bytes = 13 as Rest,
    }
}

message! {
    impl enum To {
        Planned = 0,
        Leg = 1 { leg: u16 = 2 },
        Member = 2 { id: u64 = 2 },
        Request = 3,
        Servlet = 4 { server_tx: u16 = 2 },
        Subscription = 48 { leg: u16 = 2 },
    }
}

message! { impl struct Affinity { session: u64 = 1, server: Bytes = 2, is_pinned: bool = 3 } }
message! { impl struct Edit { name: Bytes = 1, value: Option<Bytes> = 2 } }
choice! { impl OpenKind { Step = 0, Ask = 1, Tell = 2 } }

/// The state of a leg, by its place in [`STATES`].
struct Standing;

const STATES: [LegState; 3] = [LegState::Answered, LegState::Calling, LegState::Ringing];

impl Form<LegState> for Standing {
    fn write(value: &LegState, number: u32, out: &mut Writer<'_>) {
        let place = (0..).zip(STATES).find(|(_, state)| state == value);
        out.number(number, place.map_or(0, |(place, _)| place));
    }

    fn read(value: Value<'_>, _from: &Reader<'_>) -> Result<LegState, DecodeError> {
        let state = usize::try_from(value.number()?).ok().and_then(|place| STATES.get(place));
        state.copied().ok_or(DecodeError::Missing { what: "state of a leg" })
    }

    fn absent() -> Result<LegState, DecodeError> {
        Ok(STATES[0])
    }
}

/// An event, as the JSON that servers get.
struct Json;

impl Form<Happened> for Json {
    fn write(value: &Happened, number: u32, out: &mut Writer<'_>) {
        // The record format has no event `web`, so a waiting one is stored as `told`.
        if let Happened::Web { request } = value {
            return Self::write(&Happened::Told { body: request.to_told() }, number, out);
        }
        out.bytes(number, &serde_json::to_vec(value).expect("an event has only text as keys"));
    }

    fn read(value: Value<'_>, _from: &Reader<'_>) -> Result<Happened, DecodeError> {
        match serde_json::from_slice(value.bytes()?) {
            Ok(Happened::Told { body }) => Ok(Happened::of_told(body)),
            Ok(event) => Ok(event),
            Err(_) => Self::absent(),
        }
    }

    fn absent() -> Result<Happened, DecodeError> {
        Err(DecodeError::Missing { what: "event" })
    }
}
