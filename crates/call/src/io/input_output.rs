//! What goes into a step and what comes out of it: closed enums.

use std::fmt;

use bytes::Bytes;
use sip_message::{Request, Response};
use vocab::Peer;

use super::cdr::Cdr;
use super::events::Events;
use super::outside::{Heard, News, Notice, NoticeKind, Question, Replied, Told};
use crate::message::destination::Destination;
use crate::message::kind::MessageKind;

/// Everything that can happen to a call. A message stays its owner's: what is kept of it shares its
/// bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Input<'a> {
    /// A request; `received` and `rport` of its top Via are set already (RFC 3581 §4).
    Request {
        /// The request.
        request: &'a Request,
        /// Where it came from.
        source: Peer,
    },
    /// The same, about a dialog of another call, and written for the phone that has it by
    /// [`Call::aim`](crate::Call::aim).
    Aimed {
        /// The request.
        request: &'a Request,
        /// Where it came from.
        source: Peer,
        /// How that phone is reached, by [`Call::way_to`](crate::Call::way_to).
        to: Option<&'a Destination>,
    },
    /// A response to a request of ours.
    Response {
        /// The response.
        response: &'a Response,
        /// Where it came from.
        source: Peer,
    },
    /// The reply to a question. It counts if that question is still open.
    Replied(&'a Replied),
    /// An event from a program; answered by [`Effect::Heard`].
    Told(&'a Told),
    /// A deadline of the call has passed, or may have.
    Due,
    /// The call's home is this site from this step on.
    Activate,
    /// The same for a call that crossed with its transactions, which go on.
    Resume {
        /// Its state is older than 64 T1, so peers have given up what they retransmitted then.
        is_overdue: bool,
    },
    /// A relay or a mixer among [`Call::labels`](crate::Call::labels) may have died.
    Nudged,
    /// The state of the resource that the record is [`watching`](crate::Call::watching).
    News(&'a News),
}

/// Something that a step decided and that the world must not see before the state is stored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Send these bytes.
    Transmit {
        /// Where to.
        to: Destination,
        /// A whole message.
        bytes: Bytes,
        /// What that message is.
        kind: MessageKind,
    },
    /// Write this down. Behind all messages of the step.
    Cdr(Box<Cdr>),
    /// Add these to the feed. They are stored with the state, as a CDR is.
    Events(Events),
    /// Ask this. Like the two below it is not stored with the state: the call asks again by itself.
    Ask(Box<Question>),
    /// Answer the program that told an event.
    Heard {
        /// [`Told::ticket`].
        ticket: u64,
        /// What became of the event.
        heard: Heard,
    },
    /// Count this, and log it.
    Notice(Box<Notice>),
}

/// What a step decided.
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use = "a step's effects are lost unless they are stored and sent"]
pub struct Step {
    /// In the order in which they are to be sent.
    pub effects: Vec<Effect>,
    /// Which section of the state differs from what it was.
    pub changed: Changed,
}

/// Which section of the state a step changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Changed {
    /// None: the stored state explains the effects already.
    Nothing,
    /// Only what another site does not need.
    Local,
    /// What another site needs.
    Crossing,
}

impl Effect {
    /// Sends a message of which only the bytes were kept.
    #[must_use]
    pub fn printed(to: Destination, bytes: Bytes) -> Self {
        Self::Transmit { to, kind: MessageKind::of_printed(&bytes), bytes }
    }
}

impl Notice {
    pub(crate) fn effect(
        application: &str,
        call: impl fmt::Display,
        kind: NoticeKind,
        text: String,
    ) -> Effect {
        let (application, call) = (application.into(), call.to_string());
        Effect::Notice(Box::new(Self { application, call, kind, text }))
    }
}
