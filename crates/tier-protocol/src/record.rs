//! A record: a call's encoded state, behind a header that every crate may read.

use std::time::Duration;

use bytes::{Bytes, BytesMut};
use vocab::{CallKey, Epoch, Label, SiteId, Stamp, Version};
use wire::{
    DecodeError, Form, Frame, List, Message, Number, Numbers, Parts, Reader, Rest, Value, Writer,
    choice, message,
};

/// The schema number of plain records: registrations, and calls of the B2BUA alone.
pub const SCHEMA_FIRST: u32 = 1;
/// The schema that a gate announces to other sites and to engines. A process of release 0.5 turns
/// features off if it hears a lower number.
pub const SCHEMA_ANNOUNCED: u32 = 5;

choice! {
    /// What an application last said of a call; advice, never a command.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
    pub enum Hint {
        /// Nothing is expected soon.
        Steady = 1,
        /// More is about to happen.
        Busy = 2,
    }
}

message! {
    /// What replicas, engines and sites may know of a call without decoding it.
    ///
    /// Times are relative to the put that made the record; `age` is how long ago that was, and each
    /// holder adds its own wait before it hands the record on.
    #[derive(Clone, Debug, PartialEq, Eq)]
    pub struct RecordHeader {
        /// The call.
        pub key: CallKey = 1,
        /// Unique per put. `stamp.epoch.site` is the call's home.
        pub stamp: Stamp = 2,
        /// The site that owned the call first.
        pub origin: SiteId = 3,
        /// The site that keeps the dormant copy, if any.
        pub backup: Option<SiteId> = 4,
        /// The lowest version of the encoding of both sections that can read them; a reader of a
        /// lower one refuses them, and never guesses.
        pub schema: u32 = 5,
        /// Time since the put.
        pub age: Duration = 6,
        /// From the put to the earliest deadline in either section.
        pub deadline: Option<Duration> = 7,
        /// From the put to the earliest deadline in the crossing section alone.
        pub crossing_deadline: Option<Duration> = 8,
        /// The last hint of each application of the call, by its number in the deployment.
        pub hints: Vec<(u16, Hint)> = 9 as Hints,
        /// The newest stamp that each remote site has acknowledged; at most one entry a site.
        pub crossed: Vec<(SiteId, Stamp)> = 10 as List,
        /// What the call is counted and found by. A counted label is there once for each caller.
        pub labels: Box<[Label]> = 13 as Labels,
        /// Fields that this build does not know, as a newer one wrote them: they go with the
        /// record, and with what replaces it. Empty, or valid protocol buffers. The first of them
        /// is [`Self::topic`].
        pub newer: Newer = 14 as Rest,
    }
}

/// Fields of a newer build: nearly always none, and then of the size of a pointer, as records are
/// kept by the million.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Newer(Option<Box<Bytes>>);

impl Newer {
    pub(crate) fn shared(&self) -> Option<Bytes> {
        self.0.as_deref().cloned()
    }

    /// The fields as they were written.
    #[must_use]
    pub fn as_bytes(&self) -> &[u8] {
        self.0.as_ref().map_or(&[], |fields| fields)
    }
}

impl From<Bytes> for Newer {
    fn from(fields: Bytes) -> Self {
        Self((!fields.is_empty()).then(|| Box::new(fields)))
    }
}

impl AsRef<[u8]> for Newer {
    fn as_ref(&self) -> &[u8] {
        self.as_bytes()
    }
}

/// Numbers of which each has that of an application, and its hint in the low four bits.
struct Hints;

impl Form<Vec<(u16, Hint)>> for Hints {
    fn write(value: &Vec<(u16, Hint)>, number: u32, out: &mut Writer<'_>) {
        let numbers =
            value.iter().map(|(application, hint)| u64::from(*application) << 4 | hint.number());
        Numbers::write(&numbers.collect::<Vec<_>>(), number, out);
    }

    fn read(value: Value<'_>, from: &Reader<'_>) -> Result<Vec<(u16, Hint)>, DecodeError> {
        let numbers: Vec<u64> = Numbers::read(value, from)?;
        numbers.into_iter().map(|it| Ok((u16::of(it >> 4)?, Hint::of(it & 0xf)?))).collect()
    }

    fn absent() -> Result<Vec<(u16, Hint)>, DecodeError> {
        Ok(Vec::new())
    }
}

/// A list that is written behind the sections of the record, as [`Rest`] is. Written with the other
/// fields of the header, it would make every record pay for sorting its fields.
struct Labels;

impl Labels {
    const NUMBER: u32 = 13;
}

impl Form<Box<[Label]>> for Labels {
    const COUNT: u32 = 0;

    fn write(_value: &Box<[Label]>, _number: u32, _out: &mut Writer<'_>) {}

    fn write_rest(value: &Box<[Label]>, out: &mut Writer<'_>) {
        List::write(&value.to_vec(), Self::NUMBER, out);
    }

    fn read(value: Value<'_>, from: &Reader<'_>) -> Result<Box<[Label]>, DecodeError> {
        List::read(value, from).map(Vec::into_boxed_slice)
    }

    fn absent() -> Result<Box<[Label]>, DecodeError> {
        Ok(Box::default())
    }

    fn end(
        _: Option<Box<[Label]>>,
        number: u32,
        from: &Reader<'_>,
    ) -> Result<Box<[Label]>, DecodeError> {
        let behind = Frame::from(from.since(number)?);
        let behind = Reader::new(&behind);
        behind.find(number)?.map_or_else(Self::absent, |value| Self::read(value, &behind))
    }
}

impl RecordHeader {
    /// The number of the registrar among `hints`.
    pub const REGISTRAR: u16 = 1;
    /// A number among `hints` that no application has. Its record pings phones behind NAT, so a
    /// copy wakes as soon as its silent home is routed to the site that keeps it.
    pub const KEEPS_ALIVE: u16 = 2;
    /// Another such number. Nothing is left of its record at `deadline`, so an engine removes it
    /// then without decoding it. Every put writes `hints` anew, so this is never out of date.
    pub const ONLY_LINGERS: u16 = 3;
    /// Another such number. The record crosses with its transactions and its outbox, at once.
    pub const WHOLE: u16 = 4;
    /// Another one, of a whole record in which a peer waits for something. Its copy wakes as soon
    /// as its silent home is routed to the site that keeps it.
    pub const UNDER_WAY: u16 = 5;
    /// Another one, of a call or a subscription whose peers have yet to confirm it. A
    /// retransmission may have begun the same call at another site, and this one must not end that.
    pub const TENTATIVE: u16 = 6;
    /// Another one, of a call that has had an answered trunk leg or hairpin leg. Replicas save it
    /// on disk, so that it is billed and hung up even if all sites lose it.
    pub const BILLED: u16 = 7;
    /// Another one, of such a call that every site has denied having. It wakes to be hung up.
    pub const LOST: u16 = 8;
    /// Another such number. Its record came from a site's disk, and a silent site may have a
    /// newer one.
    pub const RESTORED: u16 = 254;
    /// The same of a record that was a dormant copy on that disk.
    pub const RESTORED_COPY: u16 = 255;

    /// Whether this number among `hints` describes the record, and names no application.
    #[must_use]
    pub fn is_flag(number: u16) -> bool {
        matches!(number, Self::ONLY_LINGERS..=Self::LOST | Self::RESTORED | Self::RESTORED_COPY)
    }

    /// Whether [`Self::WHOLE`] is among `hints`.
    #[must_use]
    pub fn is_whole(&self) -> bool {
        self.has_hint_of(Self::WHOLE)
    }

    /// Whether [`Self::TENTATIVE`] is among `hints`.
    #[must_use]
    pub fn is_tentative(&self) -> bool {
        self.has_hint_of(Self::TENTATIVE)
    }

    /// Whether [`Self::BILLED`] is among `hints`.
    #[must_use]
    #[inline]
    pub fn is_billed(&self) -> bool {
        self.has_hint_of(Self::BILLED)
    }

    /// Whether the record came from a disk, and no phone has changed it since.
    #[must_use]
    #[inline]
    pub fn is_restored(&self) -> bool {
        self.hints.iter().any(|(it, _)| matches!(*it, Self::RESTORED | Self::RESTORED_COPY))
    }

    /// Whether this number is among `hints`.
    #[must_use]
    pub fn has_hint_of(&self, application: u16) -> bool {
        self.hints.iter().any(|(number, _)| *number == application)
    }

    /// Whether the record only lingered, and its time is over.
    #[must_use]
    pub fn has_lapsed(&self) -> bool {
        self.has_hint_of(Self::ONLY_LINGERS) && self.deadline.is_some_and(|it| it <= self.age)
    }

    /// The site that owns the call.
    #[must_use]
    pub fn home(&self) -> SiteId {
        self.stamp.epoch.site
    }

    /// The newest stamp of the present home that the site has acknowledged. Puts of which that site
    /// need not hear leave it as it is.
    #[must_use]
    pub fn crossed_to(&self, site: SiteId) -> Option<Stamp> {
        let crossed = self.crossed.iter().find(|(known, _)| *known == site);
        crossed.map(|(_, stamp)| *stamp).filter(|stamp| stamp.epoch == self.stamp.epoch)
    }

    /// Whether every application of the call says that it is steady, and at least one does.
    #[must_use]
    pub fn is_steady(&self) -> bool {
        !self.hints.is_empty() && self.hints.iter().all(|(_, hint)| *hint == Hint::Steady)
    }
}

message! {
    /// A call record: the header and two opaque sections.
    #[derive(Clone, Debug, PartialEq, Eq)]
    pub struct Record {
        /// What everybody may read. It is in a box because every message between the cores is as
        /// large as the largest, and is moved a dozen times.
        pub header: Box<RecordHeader> = 1 as Parts,
        /// What a site needs to resume the call: dialogs, sessions, long timers.
        pub crossing: Bytes = 11,
        /// What it does not need: transactions, and the effects that the last put explains.
        pub local: Bytes = 12,
    }
}

impl Record {
    /// The record as it crosses to another site: trimmed, unless it is to cross whole.
    #[must_use]
    pub fn for_crossing(&self) -> Self {
        if !self.header.is_whole() {
            return self.trimmed();
        }
        let mut whole = self.clone();
        whole.header.crossed.clear();
        if whole.header.has_hint_of(RecordHeader::UNDER_WAY) {
            whole.header.crossing_deadline = whole.header.deadline;
        }
        whole
    }

    /// Bytes of the sections that cross.
    #[must_use]
    pub fn crossing_bytes(&self) -> usize {
        if self.header.is_whole() { self.body_bytes() } else { self.crossing.len() }
    }

    /// The record without the local section.
    #[must_use]
    pub fn trimmed(&self) -> Self {
        let mut header = self.header.clone();
        header.deadline = header.crossing_deadline;
        header.crossed.clear();
        header.hints.retain(|(it, _)| ![RecordHeader::WHOLE, RecordHeader::UNDER_WAY].contains(it));
        Self { header, crossing: self.crossing.clone(), local: Bytes::new() }
    }

    /// Bytes that both sections hold.
    #[must_use]
    pub fn body_bytes(&self) -> usize {
        self.crossing.len() + self.local.len()
    }

    /// Appends the record's bytes, by which a batch and a link carry it.
    pub fn encode(&self, out: &mut BytesMut) {
        self.write(&mut Writer::new(out));
    }

    /// Reads what `encode` wrote. The sections share the memory of `bytes`.
    ///
    /// # Errors
    /// When the bytes are not a record.
    pub fn decode(bytes: Bytes) -> Result<Self, DecodeError> {
        Self::read_fields(&Reader::new(&bytes.into()))
    }
}

message! {
    /// What is left of a call that ended: it crosses like a record and forbids every older one.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub struct Tombstone {
        /// The call.
        pub key: CallKey = 1,
        /// The stamp of the removal.
        pub stamp: Stamp = 2,
    }
}

impl Tombstone {
    /// The stamp of a removal of this site's copy alone, which the call's old home is not to
    /// follow. No put has the version 0.
    #[must_use]
    pub fn stamp_of_copy(stamp: Stamp) -> Stamp {
        Stamp { version: Version(0), ..stamp }
    }

    /// The removal of a [tentative](RecordHeader::TENTATIVE) call, which ends only dormant copies
    /// of its own epoch. Its stamp lies between this one and that of any later put.
    #[must_use]
    pub fn of_copies(self) -> Self {
        let mut stamp = Self::stamp_of_copy(self.stamp);
        stamp.token.counter += 1;
        Self { stamp, ..self }
    }

    /// Whether a record with this stamp is over by it.
    #[must_use]
    pub fn forbids(&self, stamp: Stamp) -> bool {
        self.stamp >= stamp && (!self.is_of_copy() || self.epoch() == stamp.epoch)
    }

    /// Whether its stamp was made by [`Self::stamp_of_copy`].
    #[must_use]
    pub fn is_of_copy(&self) -> bool {
        self.stamp.version == Version(0)
    }

    /// The home that ended the call, and since when it was home.
    #[must_use]
    pub fn epoch(&self) -> Epoch {
        self.stamp.epoch
    }
}
