//! What is kept of a call, or of another site's record, on which engines fail.
//!
//! Sections and SIP messages are plain bytes here, as everywhere in the state tier. They are kept
//! only so that an operator can inspect them.

use std::time::Duration;

use bytes::Bytes;
use vocab::{CallKey, EngineId, LockToken};
use wire::{
    DecodeError, Form, Message, Parts, Plain, Reader, Value, Writer, choice, message, read_each,
};

use crate::record::Record;

/// Bytes of a strike's text, and of its message, that are kept.
pub const WHAT_BYTES_MAX: usize = 256;
/// Bytes of the offending message that are kept.
pub const MESSAGE_BYTES_MAX: usize = 2_048;

choice! {
    /// What happened to a turn over a call.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
    pub enum StrikeKind {
        /// It panicked, and its engine caught that.
        Panicked = 1,
        /// The record's sections could not be decoded.
        Undecodable = 2,
        /// Its engine's link broke before it had put anything: an abort, or no memory left.
        Broken = 3,
        /// An entry of another site's batch could not be read.
        Unreadable = 4,
    }
}

message! {
    /// One turn that a call broke.
    #[derive(Clone, Debug, PartialEq, Eq)]
    pub struct Strike {
        /// What happened.
        pub kind: StrikeKind = 1,
        /// The engine whose turn it was.
        pub engine: EngineId = 2,
        /// The lock under which it happened: one lock counts once.
        pub token: LockToken = 3,
        /// Time since.
        pub age: Duration = 4,
        /// What the panic said, or what could not be read; at most [`WHAT_BYTES_MAX`].
        pub what: String = 5,
        /// The beginning of the offending message, if it was one; at most [`MESSAGE_BYTES_MAX`].
        pub message: Bytes = 6,
    }
}

message! {
    /// A call in quarantine.
    #[derive(Clone, Debug, PartialEq, Eq)]
    pub struct SetAside {
        /// The call.
        pub key: CallKey = 1,
        /// Its record as it was, both sections; `None` for an entry of a batch that could not be
        /// read.
        pub record: Option<Record> = 2,
        /// It slept here for another site, which may send a better version.
        pub dormant: bool = 3,
        /// Time since it was set aside.
        pub age: Duration = 4,
        /// What led to it, oldest first.
        pub strikes: Vec<Strike> = 5,
    }
}

/// Strikes that stand by themselves: the call of each is one more of its fields.
pub(crate) struct Keyed;

impl Form<Vec<(CallKey, Strike)>> for Keyed {
    fn write(value: &Vec<(CallKey, Strike)>, number: u32, out: &mut Writer<'_>) {
        for (key, strike) in value {
            out.message(number, |out| {
                strike.write_fields(0, out);
                Plain::write(key, Strike::LAST + 1, out);
            });
        }
    }

    fn read(value: Value<'_>, from: &Reader<'_>) -> Result<Vec<(CallKey, Strike)>, DecodeError> {
        let from = &from.within(value)?;
        read_each!(from, strike: Strike = 1 as Parts, key: CallKey = 7);
        Ok(vec![(key, strike)])
    }

    fn absent() -> Result<Vec<(CallKey, Strike)>, DecodeError> {
        Ok(Vec::new())
    }

    fn take(
        slot: &mut Option<Vec<(CallKey, Strike)>>,
        value: Value<'_>,
        from: &Reader<'_>,
    ) -> Result<(), DecodeError> {
        slot.get_or_insert_default().append(&mut Self::read(value, from)?);
        Ok(())
    }
}

impl SetAside {
    /// The kind of the last strike: the cause it is counted under.
    #[must_use]
    pub fn kind(&self) -> StrikeKind {
        self.strikes.last().map_or(StrikeKind::Panicked, |strike| strike.kind)
    }

    /// Bytes that it takes, about.
    #[must_use]
    pub fn bytes(&self) -> usize {
        let strikes = self.strikes.iter().map(|strike| strike.what.len() + strike.message.len());
        self.record.as_ref().map_or(0, Record::body_bytes) + strikes.sum::<usize>()
    }
}

/// The beginning of `text`, cut between two characters.
#[must_use]
pub fn shortened(text: &str) -> String {
    let mut end = text.len().min(WHAT_BYTES_MAX);
    while !text.is_char_boundary(end) {
        end -= 1;
    }
    text[..end].to_owned()
}

/// The beginning of a message, in memory of its own.
#[must_use]
pub fn beginning(message: &[u8]) -> Bytes {
    Bytes::copy_from_slice(&message[..message.len().min(MESSAGE_BYTES_MAX)])
}

#[cfg(test)]
mod tests;
