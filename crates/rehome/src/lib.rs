//! A SIP application server whose calls survive the loss of a data centre, as a library.

pub use interface::{
    Application, Begin, Body, CALLER, Call, Caller, Event, EventKind, Key, LegState, NEXT,
    NoSettings, REGISTRATIONS, Refused, RefusedKind, Reply, Request, Target, Unanswered, Value,
    Why, json,
};
