//! The call as bytes: a versioned encoding of its two sections.
//!
//! Protocol buffers: `wire::message!` says of each field of a call under which number it is written
//! and read; golden bytes of every schema are kept in `golden/`. What a newer version added within
//! the schema is kept as it came, and written again. Instants are written as signed nanoseconds
//! from the moment of encoding: an instant of one process means nothing in another.

mod cdrs;
mod chain;
mod crossing;
mod events;
mod flows;
mod local;
mod media;
mod meter;
mod outbox;
mod paid;
mod prack;
mod subscription;
#[cfg(test)]
mod tests;
mod trunk;

use std::fmt;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use vocab::{CallKey, Instant};
use wire::{Clock, Frame, Message, Reader, Writer};

use crate::io::input_output::Effect;
use crate::setting::SCHEMA;
use crate::state::call::Call;

/// The field of the crossing section that has the transactions of legs that ring and may cross, as
/// the local section has them.
const EARLY: u32 = 6;

/// An encoded call. Durations count from the moment of encoding.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Encoded {
    /// The lowest version that can read both sections.
    pub schema: u32,
    /// What another site needs.
    pub crossing: Bytes,
    /// What it does not.
    pub local: Bytes,
    /// Time to the next deadline of the call.
    pub deadline: Option<Duration>,
    /// Time to the next deadline that another site would have to keep.
    pub crossing_deadline: Option<Duration>,
}

/// Why bytes are no call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DecodeError {
    /// A newer version wrote them in a form that this one cannot read: refused, never guessed.
    UnknownSchema(u32),
    /// They break the encoding; the text names what.
    Malformed(&'static str),
}

impl fmt::Display for DecodeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::UnknownSchema(schema) => {
                write!(f, "the call has schema {schema}, this version reads up to {SCHEMA}")
            }
            Self::Malformed(what) => write!(f, "malformed call: {what}"),
        }
    }
}

impl std::error::Error for DecodeError {}

impl From<wire::DecodeError> for DecodeError {
    fn from(error: wire::DecodeError) -> Self {
        match error {
            wire::DecodeError::Malformed { why: _ } => Self::Malformed("field"),
            wire::DecodeError::Missing { what }
            | wire::DecodeError::OutOfRange { what, value: _ }
            | wire::DecodeError::Unknown { what, value: _ } => Self::Malformed(what),
        }
    }
}

/// Few sections are larger.
const USUAL_BYTES: usize = 4096;

/// Appends a section to `room`, and says where it ends.
fn section(room: &mut BytesMut, now: Instant, write: impl FnOnce(&mut Writer<'_>)) -> usize {
    let mut out = Writer::new(room);
    out.clock.now = now;
    write(&mut out);
    room.len()
}

impl Call {
    /// The call as bytes, with the effects that were decided and not yet released.
    #[must_use]
    pub fn encode(&self, now: Instant, unreleased: &[Effect]) -> Encoded {
        self.encode_in(&mut BytesMut::with_capacity(USUAL_BYTES), now, unreleased)
    }

    /// The same, for whoever encodes many calls and keeps one `room` to write them in, which then
    /// stays in the processor's cache.
    #[must_use]
    pub fn encode_in(&self, room: &mut BytesMut, now: Instant, unreleased: &[Effect]) -> Encoded {
        room.clear();
        let crossing_len = section(room, now, |out| {
            self.crossing.write_fields(0, out);
            if let Some(early) = self.early_transactions() {
                out.message(EARLY, |out| local::write(&early, &[], out));
            }
            self.crossing.write_rest(out);
        });
        section(room, now, |out| local::write(&self.local, unreleased, out));
        // The sections share one copy, which keeps no memory that they do not fill.
        let mut local = Bytes::copy_from_slice(room);
        Encoded {
            schema: self.schema(),
            crossing: local.split_to(crossing_len),
            local,
            deadline: self.next_deadline().map(|at| at.since(now)),
            crossing_deadline: self.crossing_deadline().map(|at| at.since(now)),
        }
    }

    /// Reads a call that was encoded `age` before `now`, and its unreleased effects. An empty local
    /// section is that of a call that crossed.
    ///
    /// # Errors
    ///
    /// When they need a newer version, or are damaged.
    pub fn decode(
        key: CallKey,
        schema: u32,
        crossing: &Bytes,
        local: &Bytes,
        age: Duration,
        now: Instant,
    ) -> Result<(Self, Vec<Effect>), DecodeError> {
        if !(1..=SCHEMA).contains(&schema) {
            return Err(DecodeError::UnknownSchema(schema));
        }
        let clock = Clock { now, age };
        let crossing = Frame { bytes: crossing.clone(), clock };
        let local = Frame { bytes: local.clone(), clock };
        let (crossing, mut local) = (Reader::new(&crossing), Reader::new(&local));
        if local.is_empty()
            && let Some(early) = crossing.find(EARLY)?
        {
            local = crossing.within(early)?;
        }
        let (local, effects) = local::read(&local)?;
        Ok((Self { key, crossing: Message::read_fields(&crossing)?, local }, effects))
    }
}
